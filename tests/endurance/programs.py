"""The processes of apps/, which use the real libraries."""

import json
import os
import select
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pykit import ENVIRONMENT, ORACLES

APPS = Path(__file__).resolve().parent / "apps"
PYTHON = [ORACLES / "frameworks/venv/bin/python", "-B"]
_ANSWER_SECONDS_MAX = 90


class LibraryError(RuntimeError):
    """The library has given the application an error, so a write may have happened or not."""


class Program:
    """Its errors go to `stem`.log. A worker notes what it does in `stem`.journal."""

    def __init__(self, command: Sequence[object], access: Mapping[str, object], stem: Path) -> None:
        self.journal = stem.with_suffix(".journal")
        self._log = stem.with_suffix(".log")
        self._command = [str(word) for word in command]
        self._environment = ENVIRONMENT | {
            "ACCESS": json.dumps(access),
            "JOURNAL": str(self.journal),
            "ORACLES": str(ORACLES),
            "PYTHONPATH": str(APPS),
        }

    def start(self) -> None:
        with self._log.open("a") as log:
            pipe = subprocess.PIPE
            self._process = subprocess.Popen(
                self._command, env=self._environment, stdin=pipe, stdout=pipe, stderr=log, text=True, process_group=0
            )

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def last_error(self) -> str:
        return self._log.read_text(errors="replace").rstrip().rpartition("\n")[2]

    def kill(self) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.communicate()

    def call(self, *request: object) -> tuple[Any, float]:
        """Returns the result, and how many milliseconds the library took."""
        assert self._process.stdin and self._process.stdout
        print(json.dumps(request), file=self._process.stdin, flush=True)
        readable, _, _ = select.select([self._process.stdout], [], [], _ANSWER_SECONDS_MAX)
        assert readable, f"no answer to {request[:2]} for {_ANSWER_SECONDS_MAX} s; see {self._log}"
        line = self._process.stdout.readline()
        assert line, f"the program has ended; see {self._log}"
        answer = json.loads(line)
        if "error" in answer:
            raise LibraryError(answer["error"])
        return answer.get("result"), answer["milliseconds"]
