"""A server process: ours or an oracle."""

import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Self

from .connection import Connection, ErrorReply
from .ports import free_port
from .programs import ENVIRONMENT
from .waiting import wait_for

# Rust prints this for a panic, also for one that ends only a connection.
PANIC = "panicked at "
INTERNAL_ERROR = "internal error, please report it"
_START_SECONDS_MAX = 600
# Short, because benchmarks report how long a start takes.
_START_PAUSE = 0.005


class StartError(RuntimeError):
    """The server ended at its start, or did not get ready. The text has the end of its log."""


class PanicError(RuntimeError):
    """The server's log has a panic."""


def panic_in(log: str) -> str:
    """Returns the first panic and what follows it, or an empty text."""
    _, panic, rest = log.partition(PANIC if PANIC in log else INTERNAL_ERROR)
    return panic + rest[:1500]


class Server:
    """Starts `program` on a free port of 127.0.0.1, without snapshots by time, and waits until it serves.

    `options` follow those defaults on the command line, so they can override them.

    * `folder` is the working directory and holds the log. Without it the server gets a temporary one.
    * `launcher` is a command that runs the server, such as `taskset -c 0`.
    * `environment` has further variables.
    * `tls` makes the port a TLS port, and closes the plain one.
    * `until` is a text in the log to wait for, in place of an answer to PING.
    * `may_fail` accepts a server that ends at its start.
    * `may_panic` accepts a panic in the log. Without it, `stop` and `kill` raise a PanicError.
    """

    def __init__(
        self,
        program: str | Path,
        *options: object,
        folder: str | Path | None = None,
        port: int | None = None,
        launcher: Sequence[object] = (),
        environment: Mapping[str, str] | None = None,
        tls: bool = False,
        until: str | None = None,
        may_fail: bool = False,
        may_panic: bool = False,
    ) -> None:
        self._checks_log = not may_panic
        self.port = port or free_port()
        self._owns_folder = folder is None
        self.folder = Path(folder or tempfile.mkdtemp(prefix="simurgh-")).resolve()
        self.log = self.folder / f"server-{self.port}.log"
        self._connection: Connection | None = None
        ports = ["--port", 0, "--tls-port", self.port] if tls else ["--port", self.port]
        # A relative path would be looked for in the server's folder.
        path = Path(program).absolute()
        command = [*launcher, path, *ports, "--bind", "127.0.0.1", "--save", "", *options]
        begin = time.perf_counter()
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                [str(word) for word in command],
                cwd=self.folder,
                env=ENVIRONMENT | dict(environment or {}),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self._wait_for_start(until or ("Ready to accept" if tls else None), may_fail)
        self.start_seconds = time.perf_counter() - begin

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def _wait_for_start(self, until: str | None, may_fail: bool) -> None:
        def is_decided() -> bool:
            return self.has_ended() or (until in self.output() if until else self._answers())

        try:
            wait_for(is_decided, seconds=_START_SECONDS_MAX, pause=_START_PAUSE, passing=(OSError,))
            if may_fail or not self.has_ended():
                return
        except AssertionError:
            pass
        output = self.output()
        self._checks_log = False
        self.kill()
        raise StartError(f"{self.process.args!r} did not start:\n{output[-2000:]}")

    def _answers(self) -> bool:
        with Connection(self.port) as probe:
            reply = probe.command("PING")
        return not (isinstance(reply, ErrorReply) and reply.startswith(b"LOADING"))

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def output(self) -> str:
        """Returns all that the server has printed."""
        return self.log.read_text(errors="replace")

    @property
    def connection(self) -> Connection:
        """The connection of `command`. It is opened at its first use."""
        if self._connection is None:
            self._connection = Connection(self.port)
        return self._connection

    def command(self, *words: object) -> Any:
        return self.connection.command(*words)

    def stop(self) -> None:
        """Ends the server in order, and removes a temporary folder."""
        self.process.terminate()
        self._clean_up()

    def kill(self) -> None:
        """Ends the server at once, and removes a temporary folder."""
        self.process.kill()
        self._clean_up()

    def _clean_up(self) -> None:
        self.process.wait()
        if self._connection:
            self._connection.close()
        panic = panic_in(self.output()) if self._checks_log and self.log.exists() else ""
        # A server may be ended twice.
        self._checks_log = False
        if self._owns_folder:
            shutil.rmtree(self.folder, ignore_errors=True)
        if panic:
            raise PanicError(f"the server of {self.log} has panicked: {panic}")


def kill_all(servers: Iterable[Server]) -> None:
    """Ends every server, even if one of them has panicked."""
    with ExitStack() as stack:
        for server in servers:
            stack.callback(server.kill)
