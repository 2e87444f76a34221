"""What was sent to a deployment and what it has acknowledged, and which answers that allows."""

import time
from collections import defaultdict
from dataclasses import dataclass


@dataclass
class Write:
    number: int
    sent: float
    # None if the write may have happened or not.
    acknowledged: float | None = None


class Ledger:
    def __init__(self) -> None:
        self.writes: list[Write] = []
        self._by_key: dict[str, list[Write]] = defaultdict(list)

    def add(self, key: str) -> Write:
        write = Write(len(self.writes), time.time())
        self.writes.append(write)
        self._by_key[key].append(write)
        return write

    def writes_to(self, key: str) -> list[Write]:
        return self._by_key[key]

    def possibly_last(self, key: str) -> list[int | None]:
        """The last acknowledged write and the unsure ones after it. None stands for a key that was never written."""
        numbers: list[int | None] = []
        for write in reversed(self._by_key[key]):
            numbers.append(write.number)
            if write.acknowledged:
                return numbers
        return [*numbers, None]

    def doubt_since(self, moment: float) -> None:
        """For a restore: a backup promises only the writes that were acknowledged before it began."""
        for write in self.writes:
            if write.acknowledged and write.acknowledged >= moment:
                write.acknowledged = None
