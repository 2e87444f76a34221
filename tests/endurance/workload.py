"""One use of a deployment: a thread that sends requests through a library at a steady rate, and records them."""

import threading
import time
from abc import ABC, abstractmethod
from collections import Counter
from typing import Any

from programs import LibraryError, Program
from pykit import wait_for
from pykit.history import Write

# Between the events. A library may find a dead connection late, and a busy machine can cause a time-out or a failover.
_CALM_ERROR_SHARE_MAX = 0.01
_CALM_ERRORS_EXCUSED = 10


class Workload(ABC):
    def __init__(self, name: str, client: Program, steps_per_second: float) -> None:
        self.name = name
        # To all its keys. The index of a write is its number.
        self.writes: list[Write] = []
        # When each answer came, and after how many milliseconds.
        self.latencies: list[tuple[float, float]] = []
        self.errors: Counter[str] = Counter()
        # True during an event, when requests may fail.
        self.is_disturbed = False
        self._calm_errors = 0
        self._findings: list[str] = []
        self._client = client
        self._pause = 1 / steps_per_second
        self._is_paused = threading.Event()

    def open(self) -> None:
        self._client.start()

    def close(self) -> None:
        self._client.kill()

    def resume(self) -> None:
        self._is_paused.clear()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def pause(self) -> None:
        self._is_paused.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._is_paused.wait(self._pause):
            try:
                self._step()
            except LibraryError as error:
                self.errors[str(error)[:100]] += 1
                self._calm_errors += not self.is_disturbed
            except (AssertionError, OSError) as error:
                self._find(str(error))
                self._client.kill()
                self._client.start()

    def _call(self, *request: object) -> Any:
        result, milliseconds = self._client.call(*request)
        self.latencies.append((time.time(), milliseconds))
        return result

    def _call_patiently(self, *request: object) -> Any:
        """For a library that may not have noticed yet that its servers are back."""
        return wait_for(lambda: [self._call(*request)], f"an answer to {self.name}", passing=(LibraryError,))[0]

    def _find(self, finding: str) -> None:
        self._findings.append(f"{time.strftime('%T')} {finding}")

    def await_progress(self) -> None:
        count = len(self.writes)
        wait_for(lambda: self._has_served(count), f"progress of {self.name}", seconds=120, pause=0.2)

    def _has_served(self, first: int) -> bool:
        return any(write.acknowledged for write in self.writes[first:])

    def forget_since(self, moment: float) -> None:
        """For a restore: a backup promises only the writes that were acknowledged before it began."""
        for write in self.writes:
            if write.acknowledged and write.acknowledged >= moment:
                write.doubt()

    def judge(self) -> None:
        """Fails for all that was found since the last call. The workload must be paused."""
        self._audit()
        findings, self._findings = self._findings, []
        assert not findings, f"{len(findings)} findings:\n    " + "\n    ".join(findings[:10])

    def judge_errors(self) -> None:
        """The judge excuses a write that has failed, so it would prove little if many did."""
        allowed = _CALM_ERRORS_EXCUSED + _CALM_ERROR_SHARE_MAX * len(self.writes)
        assert self._calm_errors <= allowed, f"{self._calm_errors} requests failed between the events"

    def prove_judge(self) -> None:
        """Deletes something that was acknowledged, which the judge must notice."""
        expected = self._stage_loss()
        self._audit()
        findings, self._findings = self._findings, []
        assert any(expected in finding for finding in findings), f"{expected!r} is not among {findings[:10]}"

    def _acknowledged(self) -> int:
        return sum(write.acknowledged is not None for write in self.writes)

    def summary(self) -> str:
        errors = f"{self.errors.total()} errors ({self._calm_errors} between the events)"
        return f"{self._acknowledged()} of {len(self.writes)} writes acknowledged, {errors}"

    @abstractmethod
    def prepare(self) -> None:
        """Creates what must exist before the first step."""

    @abstractmethod
    def _step(self) -> None: ...

    @abstractmethod
    def _audit(self) -> None:
        """Judges all that is stored."""

    @abstractmethod
    def _stage_loss(self) -> str:
        """Returns a part of the finding that must follow."""
