"""What happens to a deployment during a run, and when."""

import itertools
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from applications import workloads_of
from deployments import Cluster, Deployment, Group
from pykit import Checks, Node

# Each event of the second half is a kill.
_LATE_KILLS = [0.56, 0.68, 0.81, 0.93]
# No application writes it, so it shows whether a restore has gone back to the backup.
_LATE_KEY = "written after the backup"


@dataclass(frozen=True)
class Event:
    moment: float
    name: str


class Schedule:
    def __init__(self, deployment: Deployment) -> None:
        self.deployment = deployment
        self.workloads = list(workloads_of(deployment))
        self.checks = Checks()
        self.events: list[Event] = []
        # The only node that is killed in the second half. A restart would hide a leak, so the others are judged.
        self.victim: Node | None = None
        self._kills = itertools.count()

    def check(self, name: str, check: Callable[[], object]) -> bool:
        return self.checks.run(f"{self.deployment.name}: {name}", check)

    def begin(self) -> None:
        self.deployment.start()
        for workload in self.workloads:
            workload.open()
        for workload in self.workloads:
            workload.prepare()
        for workload in self.workloads:
            workload.resume()
        self._await_service()

    def _plan(self) -> Iterator[tuple[float, str, Callable[[], None]]]:
        """Each event with its share of the run. The last leaves the servers time to settle before the second half."""
        yield 0.04, "upgrade", self.deployment.upgrade
        yield 0.09, "kill", self._kill_primary
        if isinstance(self.deployment, Group):
            yield 0.13, "certificate", self.deployment.renew_certificate
        yield 0.17, "kill", self._kill_primary
        yield 0.22, "restore", self._back_up_and_restore
        yield 0.27, "kill", self._kill_primary
        if isinstance(self.deployment, Cluster):
            yield 0.31, "reshard", self.deployment.reshard
        yield 0.36, "kill", self._kill_primary

    def run(self, begin: float, seconds: float) -> None:
        """In a short run, an event may have to wait for the one before it."""
        late = [(share, "kill of a replica", self._kill_victim) for share in _LATE_KILLS]
        for share, name, cause in [*self._plan(), *(late if len(self.deployment.nodes) > 1 else [])]:
            time.sleep(max(0, begin + share * seconds - time.time()))
            event = Event(time.time(), name)
            self.events.append(event)
            if self.check(name, partial(self._go_through, cause)):
                took = time.time() - event.moment
                print(f"{time.strftime('%T')} {self.deployment.name}: {name}, all served again after {took:.0f} s")
        time.sleep(max(0, begin + seconds - time.time()))

    def _go_through(self, cause: Callable[[], None]) -> None:
        for workload in self.workloads:
            workload.is_disturbed = True
        try:
            cause()
            self._await_service()
        finally:
            for workload in self.workloads:
                workload.is_disturbed = False

    def _await_service(self) -> None:
        self.deployment.settle()
        for workload in self.workloads:
            workload.await_progress()

    def _kill_primary(self) -> None:
        primaries = self.deployment.primaries()
        self.deployment.kill(primaries[next(self._kills) % len(primaries)])

    def _kill_victim(self) -> None:
        self.victim = self.victim or next(node for node in self.deployment.nodes if not node.is_primary())
        self.deployment.kill(self.victim)

    def _back_up_and_restore(self) -> None:
        """The backup is taken under load. The applications stop for the restore, and go on with the restored data."""
        begin = time.time()
        self.deployment.back_up()
        self._pause_and_judge("before the restore")
        for workload in self.workloads:
            workload.close()
            workload.forget_since(begin)
        try:
            self.deployment.command("SET", _LATE_KEY, 1)
            self.deployment.restore()
            assert self.deployment.command("EXISTS", _LATE_KEY) == "0", "the data is newer than the backup"
        finally:
            for workload in self.workloads:
                workload.open()
            for workload in self.workloads:
                self.check(f"{workload.name} after the restore", workload.judge)
                workload.resume()

    def _pause_and_judge(self, when: str) -> None:
        for workload in self.workloads:
            workload.pause()
        for workload in self.workloads:
            self.check(f"{workload.name} {when}", workload.judge)

    def finish(self) -> None:
        self.check("whole at the end", self.deployment.settle)
        self._pause_and_judge("at the end")
        for workload in self.workloads:
            lines = [f"{self.deployment.name}, {workload.name}: {workload.summary()}"]
            lines += [f"    {count} times {error}" for error, count in workload.errors.most_common(4)]
            print("\n".join(lines))
            self.check(f"{workload.name} has few errors", workload.judge_errors)
            self.check(f"the judge of {workload.name} notices a staged loss", workload.prove_judge)
            workload.close()
        self.check("no panic", self.deployment.judge_logs)
