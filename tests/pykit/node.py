"""A server that keeps its folder, its address and its log when it is started again."""

import shutil
import signal
import ssl
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from .connection import Connection, ErrorReply
from .network import LOOPBACK, Host
from .programs import ENVIRONMENT
from .waiting import wait_for

# Rust prints this for a panic, also for one that ends only a connection.
PANIC = "panicked at "
INTERNAL_ERROR = "internal error, please report it"
_WAIT_SECONDS_MAX = 600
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


@dataclass(frozen=True)
class Login:
    """With `authority`, the connection has TLS and trusts that certificate."""

    password: str
    user: str | None = None
    authority: Path | None = None


class Node:
    """`program` runs in `folder`, once `start` is called. `program`, `options` and `host` may change between starts.

    The node listens on `port` of its host, and makes no snapshots by time. `options` follow those defaults on the
    command line, so they can override them.

    * `file` names a configuration file in the folder.
    * `bare` leaves the defaults out, so `file` and `options` must make the node listen on `port`.
    * `tls` makes the port a TLS port, and closes the plain one.
    * `launcher` is a command that runs the server, such as `taskset -c 0`.
    * `environment` has further variables.
    * `log` is another place for the log than the folder.
    * `timeout` is how many seconds a reply may take.
    * `awaits_loading=False` makes `start` content with any reply.
    * `may_panic` accepts a panic in the log. Without it, `stop` and `kill` raise a PanicError.
    """

    def __init__(
        self,
        program: str | Path,
        folder: Path,
        *options: object,
        port: int,
        host: Host = LOOPBACK,
        file: str | None = None,
        bare: bool = False,
        tls: bool = False,
        login: Login | None = None,
        launcher: Sequence[object] = (),
        environment: Mapping[str, str] | None = None,
        log: Path | None = None,
        timeout: float = 60,
        awaits_loading: bool = True,
        may_panic: bool = False,
    ) -> None:
        self.program = program
        self.folder = folder.resolve()
        self.options = list(options)
        self.port = port
        self.host = host
        self.log = log or self.folder / f"server-{port}.log"
        self.starts = 0
        self.was_killed = False
        self._file = file
        self._is_bare = bare
        self._has_tls = tls
        self._login = login
        self._launcher = launcher
        self._environment = environment or {}
        self._timeout = timeout
        self._awaits_loading = awaits_loading
        self._may_panic = may_panic
        # Where the log of the latest start begins, and how far the log has been searched for a panic.
        self._log_start = 0
        self._log_checked = 0
        self.folder.mkdir(parents=True, exist_ok=True)

    def __repr__(self) -> str:
        return f"{self.host.address}:{self.port}"

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def address(self) -> tuple[str, int]:
        return self.host.address, self.port

    # --- its process

    def _arguments(self) -> list[object]:
        file = [self._file] if self._file else []
        if self._is_bare:
            return [*file, *self.options]
        ports = ["--port", 0, "--tls-port", self.port] if self._has_tls else ["--port", self.port]
        strangers = [] if self.host == LOOPBACK else ["--protected-mode", "no"]
        return [*file, *ports, "--bind", self.host.address, *strangers, "--save", "", *self.options]

    def launch(self) -> None:
        """Starts the process without waiting for it. An earlier one is killed."""
        self._end(signal.SIGKILL)
        # A relative path would be looked for in the server's folder.
        command = [*self.host.launcher, *self._launcher, Path(self.program).absolute(), *self._arguments()]
        with self.log.open("ab" if self.starts else "wb") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen(
                [str(word) for word in command],
                cwd=self.folder,
                env=ENVIRONMENT | dict(self._environment),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self.starts += 1
        self.was_killed = False

    def start(self, until: str | None = None, may_fail: bool = False) -> Self:
        """Waits for an answer to PING, or for the text `until` in the log. `may_fail` accepts a server that ends."""
        text = until or ("Ready to accept" if self._has_tls else None)

        def is_decided() -> bool:
            return self.has_ended() or (text in self._output_from(self._log_start) if text else self._answers())

        self.launch()
        try:
            wait_for(is_decided, seconds=_WAIT_SECONDS_MAX, pause=_START_PAUSE, passing=(OSError,))
            if may_fail or not self.has_ended():
                return self
        except AssertionError:
            pass
        output = self.output()
        self._may_panic = True
        self._end(signal.SIGKILL)
        raise StartError(f"{self.process.args!r} did not start:\n{output[-2000:]}")

    def _answers(self) -> bool:
        with Connection(self.port, self._timeout, host=self.host.address) as probe:
            reply = probe.command("PING")
        return not (self._awaits_loading and isinstance(reply, ErrorReply) and reply.startswith(b"LOADING"))

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def is_running(self) -> bool:
        return self.starts > 0 and not self.has_ended()

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def wake(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def stop(self) -> None:
        """Ends the server in order."""
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        """Ends the server at once."""
        self.was_killed = True
        self._end(signal.SIGKILL)

    def _end(self, number: signal.Signals) -> None:
        """A server may be ended twice, and a panic is reported once."""
        if not self.starts:
            return
        self.process.send_signal(number)
        self.process.wait(_WAIT_SECONDS_MAX)
        if self._may_panic or not self.log.exists():
            return
        unchecked = self._output_from(self._log_checked)
        self._log_checked = self.log.stat().st_size
        if panic := panic_in(unchecked):
            raise PanicError(f"the server of {self.log} has panicked: {panic}")

    def output(self) -> str:
        """Returns all that the server has printed, in all its starts."""
        return self.log.read_text(errors="replace")

    def _output_from(self, offset: int) -> str:
        return self.log.read_bytes()[offset:].decode(errors="replace")

    # --- its folder. The log must lie elsewhere.

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.folder)
        self.folder.mkdir()

    def copy_folder(self, name: str) -> Path:
        """As a snapshot of its volume."""
        self.freeze()
        copy = shutil.copytree(self.folder, self.folder.with_suffix(f".{name}"))
        self.wake()
        return Path(copy)

    def put_back(self, copy: Path) -> None:
        self.wipe()
        shutil.copytree(copy, self.folder, dirs_exist_ok=True)

    # --- requests. Each has a new connection, since a change of role closes old ones.

    def connect(self, timeout: float | None = None) -> Connection:
        """Returns a connection that has logged in."""
        login = self._login
        tls = ssl.create_default_context(cafile=login.authority) if login and login.authority else None
        with ExitStack() as stack:
            connection = stack.enter_context(Connection(self.port, timeout or self._timeout, tls, self.host.address))
            if login:
                reply = connection.command("AUTH", *([login.user] if login.user else []), login.password)
                assert reply == b"OK", f"{self} answers AUTH with {reply!r}"
            stack.pop_all()
        return connection

    def pipeline(self, requests: Iterable[Sequence[object]]) -> list[Any]:
        """An error reply is an AssertionError."""
        requests = list(requests)
        with self.connect() as connection:
            replies = connection.commands(requests)
        for words, reply in zip(requests, replies, strict=True):
            assert not isinstance(reply, ErrorReply), f"{self} answers {words} with {reply!r}"
        return replies

    def ask(self, *words: object) -> Any:
        """An error reply is an AssertionError."""
        return self.pipeline([words])[0]

    def query(self, command: str, *more: object) -> str:
        """Returns the reply as text, also an error. `command` is split at its spaces."""
        with self.connect() as connection:
            reply = connection.command(*command.split(), *more)
        return reply.decode() if isinstance(reply, bytes) else str(reply)

    def order(self, command: str, *more: object) -> None:
        """As `query`, for a command that must be answered with OK."""
        reply = self.query(command, *more)
        assert reply == "OK", f"{self} answers {command} with {reply}"

    def fields(self, *words: object) -> dict[str, str]:
        """Reads a reply such as that to CLUSTER INFO."""
        return dict(line.split(":", 1) for line in self.ask(*words).decode().splitlines() if ":" in line)

    def info(self, section: str) -> dict[str, str]:
        return self.fields("INFO", section)

    def is_primary(self) -> bool:
        return "role:master" in self.query("INFO replication")

    def keys(self) -> set[str]:
        return {key.decode() for key in self.ask("KEYS", "*")}

    @property
    def id(self) -> str:
        return self.query("CLUSTER MYID")

    def meet(self, other: "Node") -> str:
        return self.query("CLUSTER MEET", *other.address)

    def slot_map(self) -> list[tuple[int, int, int, list[int]]]:
        """Returns each range's first and last slot, the port of its primary, and those of its replicas."""
        return sorted(
            (first, last, primary[1], sorted(replica[1] for replica in replicas))
            for first, last, primary, *replicas in self.ask("CLUSTER", "SLOTS")
        )


def kill_all(nodes: Iterable[Node]) -> None:
    """Ends every node, even if one of them has panicked."""
    with ExitStack() as stack:
        for node in nodes:
            stack.callback(node.kill)
