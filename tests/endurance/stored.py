"""Workloads whose writes stay in the servers. Each reads a key before it writes, so no write can hide a loss."""

import hashlib
import random
import time
from abc import abstractmethod
from collections.abc import Callable
from typing import Any

from programs import Program
from pykit.history import History
from workload import Workload


class Stored(Workload):
    """Goes round a fixed set of keys, which bounds the data."""

    def __init__(self, name: str, client: Program, steps_per_second: float, histories: list[History]) -> None:
        super().__init__(name, client, steps_per_second)
        self._histories = {f"k{number}": history for number, history in enumerate(histories)}
        self._keys = list(self._histories)
        self._steps = 0

    def prepare(self) -> None:
        self._call_patiently("prepare")
        for key in self._keys:
            self._write(key, self._call_patiently)

    def _step(self) -> None:
        self._steps += 1
        key = self._keys[self._steps % len(self._keys)]
        self._read(key, self._call)
        self._write(key, self._call)

    def _audit(self) -> None:
        for key in self._keys:
            self._read(key, self._call_patiently)

    def _write(self, key: str, call: Callable[..., Any]) -> None:
        request, value = self._next_write(key, len(self.writes))
        self.writes.append(self._histories[key].send(value))
        call(*request)
        self.writes[-1].acknowledge()

    def _read(self, key: str, call: Callable[..., Any]) -> None:
        if findings := self._histories[key].read(lambda: self._values_in(call("read", key))):
            self._find(f"{key} has {len(findings)} faults, such as {findings[0]}")

    @abstractmethod
    def _next_write(self, key: str, number: int) -> tuple[tuple[object, ...], str]:
        """Returns a request, and the value that it has in the key's history."""

    @abstractmethod
    def _values_in(self, stored: Any) -> list[str]: ...


class Texts(Stored):
    """Sessions or documents. A write replaces a key's text, and some writes delete it."""

    # A prime, so that each round deletes other keys.
    _DELETES_ONE_IN = 11

    def __init__(self, name: str, client: Program, steps_per_second: float, keys: int, text_bytes: int) -> None:
        super().__init__(name, client, steps_per_second, [History("register", time.time) for _ in range(keys)])
        self._text_bytes = text_bytes

    def _next_write(self, key: str, number: int) -> tuple[tuple[object, ...], str]:
        if number % self._DELETES_ONE_IN == 0:
            return ("delete", key), _digest(None)
        text = f"{number} {random.Random(number).randbytes(self._text_bytes // 2).hex(' ', 8)}"
        return ("write", key, text), _digest(text)

    def _values_in(self, stored: Any) -> list[str]:
        return [_digest(stored)]

    def _stage_loss(self) -> str:
        last_writes = ((key, history.writes[-1]) for key, history in self._histories.items())
        key, write = next((key, write) for key, write in last_writes if write.acknowledged and write.value != "-")
        self._call("delete", key)
        return f"{key} has 1 faults, such as lost write: {write.value}"


def _digest(text: object) -> str:
    """Begins with the first word of a text, which is the number of its write."""
    if text is None:
        return "-"
    return f"{''.join(str(text).split()[:1])[:12]}/{hashlib.sha256(repr(text).encode()).hexdigest()[:16]}"


class Series(Stored):
    """A sample's timestamp and value are the number of its write."""

    _RETENTION = 2000

    def __init__(self, name: str, client: Program, steps_per_second: float, keys: int) -> None:
        super().__init__(name, client, steps_per_second, [History("set", time.time) for _ in range(keys)])
        self._expired = 0

    def _next_write(self, key: str, number: int) -> tuple[tuple[object, ...], str]:
        # This sample ends the retention of the old ones in its own series.
        for write in self._histories[key].writes:
            if write.acknowledged and _timestamp(write.value) <= number - self._RETENTION:
                write.doubt()
                self._expired += 1
        return ("write", key, number, self._RETENTION), _sample(number, number)

    def _values_in(self, stored: Any) -> list[str]:
        assert isinstance(stored, list)
        return [_sample(*sample) for sample in stored]

    def _acknowledged(self) -> int:
        return super()._acknowledged() + self._expired

    def _stage_loss(self) -> str:
        key = self._keys[0]
        write = next(write for write in reversed(self._histories[key].writes) if write.acknowledged)
        self._call("delete", key, _timestamp(write.value))
        return f"{key} has 1 faults, such as lost write: {write.value}"


def _sample(timestamp: int, value: float) -> str:
    return f"{timestamp}={float(value)}"


def _timestamp(sample: object) -> int:
    return int(str(sample).partition("=")[0])
