"""A queue with a producer and a worker. The worker's journal, a plain file, says which jobs have run.

Both libraries promise to run a job at least once. A journal has these lines, each with its time:

* `ran NUMBER`
* `completed NUMBER`: the server has acknowledged the job's end, so it must not run again. Only BullMQ tells that.
* `disconnected`: Celery takes a job by BRPOP, and only then records that it has it. So it loses the one job that
  was under way when its connection broke, on any server.
"""

import time
from contextlib import suppress
from dataclasses import dataclass

from programs import Program
from pykit import wait_for
from pykit.history import Finding, History, Write
from workload import Workload

# Celery looks for abandoned jobs only every 100 seconds.
_DRAIN_SECONDS_MAX = 150
# How long after a job was sent its worker can notice the broken connection that took the job.
_UNDER_WAY_SECONDS = 10
# Celery's worker ends with this if its broker goes away while it has an unacknowledged job, also with Redis.
_CELERY_CRASH = "AttributeError: 'NoneType' object has no attribute 'hostname'"


@dataclass(frozen=True)
class Entry:
    moment: float
    event: str
    number: int | None


class Jobs(Workload):
    def __init__(self, name: str, client: Program, steps_per_second: float, worker: Program) -> None:
        super().__init__(name, client, steps_per_second)
        # The journal is the set of jobs that have run.
        self._history = History("set", time.time)
        self.writes = self._history.writes
        self._worker = worker
        self._worker.journal.touch()
        self._drain_seconds = _DRAIN_SECONDS_MAX
        self._crashes = 0
        # From the start of a backup to its restore. A job that ended in between is back in the queue.
        self._undone = (0.0, 0.0)

    def open(self) -> None:
        super().open()
        self._worker.start()

    def close(self) -> None:
        super().close()
        self._worker.kill()

    def prepare(self) -> None:
        self._call_patiently("prepare")

    def _step(self) -> None:
        write = self._history.send(len(self.writes))
        self._call("add", write.value)
        write.acknowledge()

    def forget_since(self, moment: float) -> None:
        super().forget_since(moment)
        self._undone = (moment, time.time())

    def _entries(self) -> list[Entry]:
        # The last line is empty, or still being written.
        lines = (line.split() for line in self._worker.journal.read_text().split("\n")[:-1])
        return [Entry(float(moment), event, int(rest[0]) if rest else None) for moment, event, *rest in lines]

    def _runs(self) -> list[int]:
        return [entry.number for entry in self._entries() if entry.event == "ran" and entry.number is not None]

    def _has_served(self, first: int) -> bool:
        if self._worker.has_ended():
            if self._worker.last_error() != _CELERY_CRASH:
                raise RuntimeError(f"the worker of {self.name} has ended")
            # A supervisor would do the same. Each job must still run.
            self._crashes += 1
            self._worker.kill()
            self._worker.start()
        return max(self._runs(), default=-1) >= first

    def _judge_runs(self) -> tuple[list[Finding], list[Write]]:
        """Returns the findings without an excuse, and the lost jobs that have one."""
        findings = self._history.read(self._runs)
        breaks = [entry.moment for entry in self._entries() if entry.event == "disconnected"]
        unexcused = []
        excused = []
        for finding in findings:
            lost = finding.write if finding.fault == "Lost" else None
            if lost and (near := [moment for moment in breaks if 0 <= moment - lost.sent <= _UNDER_WAY_SECONDS]):
                breaks.remove(near[0])
                excused.append(lost)
            else:
                unexcused.append(finding)
        return unexcused, excused

    def _audit(self) -> None:
        with suppress(AssertionError):
            wait_for(lambda: not self._judge_runs()[0], seconds=self._drain_seconds, pause=0.5)
        for finding in self._judge_runs()[0]:
            self._find(f"{finding} in the journal")
        completed = set()
        for entry in self._entries():
            if entry.event == "completed" and not self._undone[0] <= entry.moment <= self._undone[1]:
                completed.add(entry.number)
            elif entry.event == "ran" and entry.number in completed:
                self._find(f"job {entry.number} ran again after its end was acknowledged")

    def _stage_loss(self) -> str:
        self._worker.kill()
        self._step()
        lost = self.writes[-1].index
        self._call("purge")
        self._worker.start()
        self._step()
        wait_for(lambda: self._has_served(lost + 1), "the job after the deleted one", pause=0.2)
        self._drain_seconds = 0
        return f"lost write: {lost} in the journal"

    def summary(self) -> str:
        runs = self._runs()
        repeated = len(runs) - len(set(runs))
        excused = len(self._judge_runs()[1])
        crashes = f", {self._crashes} crashes of the worker" if self._crashes else ""
        return f"{super().summary()}, {repeated} jobs repeated, {excused} under way when a connection broke{crashes}"
