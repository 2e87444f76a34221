"""Records writes and reads for the judge of lost writes. sim/judges/src/writes has its rules.

Record a request before it is sent, and a reply after it has come. Any thread may record.
"""

import functools
import itertools
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from .programs import REPOSITORY

_PROGRAM = Path(os.environ.get("JUDGE_BINARY", REPOSITORY / "target/debug/judge"))
# Keeps the records in the order of their numbers, and an answer with its question.
_lock = threading.RLock()
_keys = itertools.count()


@functools.cache
def _judge() -> subprocess.Popen[str]:
    """It ends when this process does, which closes its input."""
    if not _PROGRAM.exists():
        sys.exit(f"{_PROGRAM} is missing: run cargo build")
    return subprocess.Popen([_PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def _record(*words: object) -> None:
    records = _judge().stdin
    assert records
    with _lock:
        try:
            records.write(" ".join(map(str, words)) + "\n")
            if words[1] == "show":
                records.flush()
        except OSError as error:
            # A client takes an OSError for a lost connection, and goes on.
            raise RuntimeError("the judge has ended") from error


def _answer() -> Iterable[str]:
    answers = _judge().stdout
    assert answers
    while (line := answers.readline()) != "\n":
        if not line:
            raise RuntimeError("the judge has ended")
        yield line.rstrip()


@dataclass(eq=False)
class Write:
    """`sent` and `acknowledged` are times. A write that is not acknowledged may have happened or not."""

    history: "History"
    index: int
    value: object
    sent: float
    acknowledged: float | None = None

    def acknowledge(self, position: int | None = None) -> None:
        """`position` is the value's index in a list."""
        now = self.history.clock()
        _record(self.history.key, "acknowledge", self.index, "" if position is None else position)
        self.acknowledged = now

    def refuse(self) -> None:
        """The server has said that it has not run the write."""
        _record(self.history.key, "refuse", self.index)

    def doubt(self) -> None:
        """The write may be lost from now on."""
        self.acknowledged = None
        _record(self.history.key, "doubt", self.index)


@dataclass(frozen=True)
class Finding:
    """`fault` is Lost, Withdrawn (a read has shown it before), Invented, Refused or Repeated."""

    fault: str
    write: Write | None
    text: str

    def __repr__(self) -> str:
        return self.text


class History:
    """The writes and reads of one key. A value's text has no spaces, and that of an empty register is `-`."""

    def __init__(self, rule: Literal["list", "set", "register"], clock: Callable[[], float] = time.monotonic) -> None:
        self.clock = clock
        self.writes: list[Write] = []
        self._reads = itertools.count()
        with _lock:
            self.key = next(_keys)
            _record(self.key, "begin", rule)

    def send(self, value: object) -> Write:
        with _lock:
            _record(self.key, "send", value)
            self.writes.append(Write(self, len(self.writes), value, self.clock()))
            return self.writes[-1]

    def ask(self) -> int:
        """Records a read, and returns its number for `show`."""
        with _lock:
            _record(self.key, "ask")
            return next(self._reads)

    def show(self, read: int, values: Iterable[object], first: int = 0) -> list[Finding]:
        """Judges the reply to a read. The reply from a list has all values from the index `first` on."""
        with _lock:
            _record(self.key, "show", read, first, *values)
            lines = [line.split(" ", 2) for line in _answer()]
        return [Finding(fault, None if write == "-" else self.writes[int(write)], text) for fault, write, text in lines]

    def read(self, fetch: Callable[[], Iterable[object]]) -> list[Finding]:
        """Judges a read of the whole key."""
        read = self.ask()
        return self.show(read, list(fetch()))


def lost_writes(findings: Iterable[Finding]) -> list[Write]:
    return [finding.write for finding in findings if finding.fault == "Lost" and finding.write]
