"""Starts each stage once its inputs exist and its lane has room, and ends it at its deadline."""

import math
import os
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from pykit.outcome import FAILED

from .launch import adopt_orphans, end_session, launch
from .result import Cost, Result, judge
from .stage import Lane, Stage
from .summary import announce

_POLL_SECONDS = 0.02


@dataclass
class _Running:
    stage: Stage
    process: subprocess.Popen[bytes]
    began: float
    cpu: float = 0
    # Why the scheduler has killed it, if it has.
    cut_short: str = ""


@dataclass(frozen=True)
class Pace:
    """If `stage` has not ended after `seconds`, the machine is too slow for all but the stages in `kept`."""

    stage: str
    seconds: float
    kept: frozenset[str]


class Scheduler:
    """Prefers earlier stages to later ones. An input that is not among the stages is taken to exist."""

    def __init__(
        self, stages: list[Stage], logs: Path, seconds_max: float = math.inf, pace: Pace | None = None
    ) -> None:
        # The stages for which there was no time.
        self.left_out: set[str] = set()
        self._names = {stage.name for stage in stages}
        self._waiting = list(stages)
        self._running: dict[int, _Running] = {}
        self._results: dict[str, Result] = {}
        self._logs = logs
        self._began = time.monotonic()
        self._seconds_max = seconds_max
        self._pace = pace
        self._interruption = ""

    def stop_on_signals(self) -> None:
        """After such a signal, `run` kills the running stages, and returns them and the waiting ones as failed."""
        for ending in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
            if signal.getsignal(ending) != signal.SIG_IGN:
                signal.signal(ending, self._interrupt)

    def _interrupt(self, number: int, _frame: object) -> None:
        self._interruption = f"the run was stopped by {signal.Signals(number).name}"

    def run(self) -> list[Result]:
        self._logs.mkdir(parents=True, exist_ok=True)
        adopt_orphans()
        try:
            self._start_ready()
            while self._running:
                self._kill_overdue()
                self._judge_pace()
                if self._collect_one():
                    self._start_ready()
                else:
                    time.sleep(_POLL_SECONDS)
        finally:
            for pid in self._running:
                end_session(pid)
        for stage in self._waiting:
            reason = self._interruption or f"for want of {', '.join(self._missing(stage))}"
            self._results[stage.name] = Result(stage.name, 0, 1, [f"{FAILED}not run, {reason}"], Cost(self._now()))
        return list(self._results.values())

    def _now(self) -> float:
        return time.monotonic() - self._began

    def _log(self, stage: Stage) -> Path:
        return self._logs / f"{stage.name}.log"

    def _missing(self, stage: Stage) -> list[str]:
        done = {name for name, result in self._results.items() if not result.failed}
        return [name for name in stage.needs if name in self._names - done]

    def _room(self, lane: Lane) -> int:
        return lane.width - sum(it.stage.width for it in self._running.values() if it.stage.lane is lane)

    def _start_ready(self) -> None:
        if self._interruption:
            return
        for stage in self._waiting:
            if self._now() > stage.latest_start or self.left_out.intersection(stage.needs):
                self.left_out.add(stage.name)
        self._waiting = [it for it in self._waiting if it.name not in self.left_out]
        for lane in Lane:
            for stage in [it for it in self._waiting if it.lane is lane and not self._missing(it)]:
                # Narrow stages must not overtake a wide one for ever.
                if stage.width > self._room(lane):
                    break
                self._waiting.remove(stage)
                process = launch(stage, self._log(stage))
                self._running[process.pid] = _Running(stage, process, self._now())

    def _kill_overdue(self) -> None:
        if self._now() > self._seconds_max:
            self._interruption = f"the run did not end within {self._seconds_max:g} s"
        for pid, running in self._running.items():
            if self._interruption or self._now() - running.began > running.stage.seconds_max:
                running.cut_short = self._interruption or f"it did not end within {running.stage.seconds_max:g} s"
                end_session(pid)

    def _judge_pace(self) -> None:
        pace = self._pace
        if not pace or self._now() < pace.seconds or pace.stage in self._results:
            return
        self._pace = None
        print(f"slow machine: {pace.stage} has not ended within {pace.seconds:g} s, so fewer stages run", flush=True)
        self.left_out |= self._names - pace.kept - self._results.keys()
        for pid, running in self._running.items():
            if running.stage.name in self.left_out:
                end_session(pid)

    def _collect_one(self) -> bool:
        """Returns whether a process had ended."""
        # An orphan's session tells which stage it belongs to, and can be read only before it is collected.
        child = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT | os.WNOHANG)
        if not child:
            return False
        owner = self._running.get(os.getsid(child.si_pid))
        pid, status, usage = os.wait4(child.si_pid, 0)
        if owner:
            owner.cpu += usage.ru_utime + usage.ru_stime
        if pid in self._running:
            self._finish(self._running.pop(pid), status)
        return True

    def _finish(self, ended: _Running, status: int) -> None:
        ended.process.returncode = os.waitstatus_to_exitcode(status)
        end_session(ended.process.pid)
        if ended.stage.name in self.left_out:
            return
        cost = Cost(ended.began, self._now() - ended.began, ended.cpu)
        log = self._log(ended.stage)
        if ended.cut_short and status:
            with log.open("a") as out:
                print(f"\n{FAILED}killed, {ended.cut_short}", file=out)
        result = judge(ended.stage, log.read_text(errors="replace"), ended.process.returncode, cost)
        self._results[result.name] = result
        announce(result, log)
