"""Starts each stage once its inputs exist and its lane has room."""

import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from pykit.outcome import FAILED

from .launch import adopt_orphans, end_session, launch
from .result import Cost, Result, judge
from .stage import Lane, Stage
from .summary import announce


@dataclass
class _Running:
    stage: Stage
    process: subprocess.Popen[bytes]
    began: float
    cpu: float = 0


class Scheduler:
    """Prefers earlier stages to later ones. An input that is not among the stages is taken to exist."""

    def __init__(self, stages: list[Stage], logs: Path) -> None:
        self._names = {stage.name for stage in stages}
        self._waiting = list(stages)
        self._running: dict[int, _Running] = {}
        self._results: dict[str, Result] = {}
        self._logs = logs
        self._began = time.monotonic()

    def run(self) -> list[Result]:
        self._logs.mkdir(parents=True, exist_ok=True)
        adopt_orphans()
        try:
            self._start_ready()
            while self._running:
                self._await_one()
                self._start_ready()
        finally:
            for pid in self._running:
                end_session(pid)
        for stage in self._waiting:
            reason = f"{FAILED}not run, for want of {', '.join(self._missing(stage))}"
            self._results[stage.name] = Result(stage.name, 0, 1, [reason], Cost(self._now()))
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
        for lane in Lane:
            for stage in [it for it in self._waiting if it.lane is lane and not self._missing(it)]:
                # Narrow stages must not overtake a wide one for ever.
                if stage.width > self._room(lane):
                    break
                self._waiting.remove(stage)
                process = launch(stage, self._log(stage))
                self._running[process.pid] = _Running(stage, process, self._now())

    def _await_one(self) -> None:
        # An orphan's session tells which stage it belongs to, and can be read only before it is collected.
        child = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)
        assert child
        owner = self._running.get(os.getsid(child.si_pid))
        pid, status, usage = os.wait4(child.si_pid, 0)
        if owner:
            owner.cpu += usage.ru_utime + usage.ru_stime
        if pid in self._running:
            self._finish(self._running.pop(pid), status)

    def _finish(self, ended: _Running, status: int) -> None:
        ended.process.returncode = os.waitstatus_to_exitcode(status)
        end_session(ended.process.pid)
        cost = Cost(ended.began, self._now() - ended.began, ended.cpu)
        log = self._log(ended.stage)
        result = judge(ended.stage, log.read_text(errors="replace"), ended.process.returncode, cost)
        self._results[result.name] = result
        announce(result, log)
