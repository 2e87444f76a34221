"""Runs the program of a test suite to its end, or to a time limit."""

import contextlib
import os
import signal
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from .node import panic_in
from .outcome import Outcome
from .server import Server


def run_suite(
    command: Sequence[object], folder: str | Path, environment: Mapping[str, str] | None, seconds: float
) -> tuple[str, int | None]:
    """Returns the program's output and its exit status, which is None after a hang. Its children end with it."""
    with tempfile.TemporaryFile() as log:
        words = [str(word) for word in command]
        process = subprocess.Popen(
            words, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
        )
        status = None
        with contextlib.suppress(subprocess.TimeoutExpired):
            status = process.wait(seconds)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        log.seek(0)
        return log.read().decode(errors="replace"), status


def note_crash(server: Server, outcome: Outcome) -> None:
    """Fails the outcome if the server has ended or panicked. Start it with `may_panic`, since this reports it."""
    log = server.output()
    if server.has_ended():
        outcome.break_off("(the server)", f"it ended with {server.process.returncode}:\n{log[-1500:]}")
    elif panic := panic_in(log):
        outcome.break_off("(the server)", panic)
