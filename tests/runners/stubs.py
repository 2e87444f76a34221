"""Loads a runner, and gives it a server and a suite that only pretend."""

import sys
from dataclasses import dataclass, field
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import ModuleType, SimpleNamespace

import pytest
from pykit import REPOSITORY, attempts

CLOCK = "clock"


@dataclass(frozen=True)
class Attempt:
    """What a suite prints and ends with, and what becomes of its server. No status means a hang."""

    output: str
    status: int | None
    kills_server: bool = False
    log: str = ""


@dataclass
class Stubs:
    folder: Path
    coming: list[Attempt]
    made: list[Attempt] = field(default_factory=list)

    def run_suite(self, *_: object) -> tuple[str, int | None]:
        self.made.append(self.coming.pop(0))
        return self.made[-1].output, self.made[-1].status

    def start_server(self, *_: object, **_options: object) -> SimpleNamespace:
        attempt = self.coming[0]
        return SimpleNamespace(
            port=0,
            folder=self.folder,
            process=SimpleNamespace(returncode=-6),
            has_ended=lambda: attempt.kills_server,
            output=lambda: attempt.log,
            kill=lambda: None,
        )

    def run(self, script: str, *arguments: str) -> int:
        """Runs a runner, for which the folder holds the oracles and only the test CLOCK is listed."""
        path = REPOSITORY / script
        runner = ModuleType("runner")
        runner.__file__ = str(path)
        with pytest.MonkeyPatch.context() as patch:
            patch.syspath_prepend(path.parent)
            patch.setattr(sys, "argv", [script, *arguments])
            patch.setattr(attempts, "_listed", lambda _: {CLOCK})
            SourceFileLoader("runner", str(path)).exec_module(runner)
            vars(runner).update(run_suite=self.run_suite, Server=self.start_server, ORACLES=self.folder)
            return int(runner.main())
