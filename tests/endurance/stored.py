"""Workloads whose writes stay in the servers. Each reads a key before it writes, so no write can hide a loss."""

import random
import time
from abc import abstractmethod

from programs import Program
from workload import Workload


class Stored(Workload):
    """Goes round a fixed set of keys, which bounds the data."""

    def __init__(self, name: str, client: Program, steps_per_second: float, keys: int) -> None:
        super().__init__(name, client, steps_per_second)
        self._keys = [f"k{number}" for number in range(keys)]
        self._steps = 0

    def prepare(self) -> None:
        self._call_patiently("prepare")
        for key in self._keys:
            request = self._next_write(key)
            self._call_patiently(*request)
            self.ledger.writes[-1].acknowledged = time.time()

    def _step(self) -> None:
        self._steps += 1
        key = self._keys[self._steps % len(self._keys)]
        self._compare(key, self._call("read", key))
        self._call(*self._next_write(key))
        self.ledger.writes[-1].acknowledged = time.time()

    def _audit(self) -> None:
        for key in self._keys:
            self._compare(key, self._call_patiently("read", key))

    @abstractmethod
    def _next_write(self, key: str) -> tuple[object, ...]:
        """Enters a write in the ledger, and returns its request."""

    @abstractmethod
    def _compare(self, key: str, stored: object) -> None: ...


class Texts(Stored):
    """Sessions or documents. A write replaces a key's text, and some writes delete it."""

    # A prime, so that each round deletes other keys.
    _DELETES_ONE_IN = 11

    def __init__(self, name: str, client: Program, steps_per_second: float, keys: int, text_bytes: int) -> None:
        super().__init__(name, client, steps_per_second, keys)
        self._text_bytes = text_bytes

    def _text(self, number: int | None) -> str | None:
        if number is None or number % self._DELETES_ONE_IN == 0:
            return None
        return f"{number} {random.Random(number).randbytes(self._text_bytes // 2).hex(' ', 8)}"

    def _next_write(self, key: str) -> tuple[object, ...]:
        text = self._text(self.ledger.add(key).number)
        return ("write", key, text) if text else ("delete", key)

    def _compare(self, key: str, stored: object) -> None:
        numbers = self.ledger.possibly_last(key)
        if stored not in [self._text(number) for number in numbers]:
            self._find(f"{key} has {stored!r:.40}, and not one of the writes {numbers}")

    def _stage_loss(self) -> str:
        key = next(key for key in self._keys if all(map(self._text, self.ledger.possibly_last(key))))
        self._call("delete", key)
        return f"{key} has None"


class Series(Stored):
    """A sample's timestamp and value are the number of its write."""

    _RETENTION = 2000

    def _next_write(self, key: str) -> tuple[object, ...]:
        return "write", key, self.ledger.add(key).number, self._RETENTION

    def _compare(self, key: str, stored: object) -> None:
        assert isinstance(stored, list)
        samples = {tuple(sample) for sample in stored}
        writes = self.ledger.writes_to(key)
        sent = {(write.number, write.number) for write in writes}
        oldest = writes[-1].number - self._RETENTION
        due = {(write.number, write.number) for write in writes if write.acknowledged and write.number > oldest}
        if lost := due - samples:
            self._find(f"{key} lacks {len(lost)} samples, such as {min(lost)}")
        if invented := samples - sent:
            self._find(f"{key} has {len(invented)} samples that were never sent, such as {min(invented)}")

    def _stage_loss(self) -> str:
        write = next(write for write in reversed(self.ledger.writes_to(self._keys[0])) if write.acknowledged)
        self._call("delete", self._keys[0], write.number)
        return f"{self._keys[0]} lacks 1 samples"
