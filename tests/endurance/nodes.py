"""A server as an operator has it: an installed binary, a configuration file, a data folder, and logs beside it."""

import os
import shutil
import signal
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pykit import Connection, ErrorReply, Server, wait_for

# `Server` switches the save points off, and a long run should have them.
_SAVE_POINTS = "3600 1 300 100 60 10000"
_WITH_FILE = ("sh", "-c", 'exec "$0" simurgh.conf "$@"')


@dataclass(frozen=True)
class Login:
    """For a node that speaks only TLS."""

    user: str
    password: str
    authority: Path


class Node:
    def __init__(self, binary: Path, home: Path, port: int, login: Login | None = None) -> None:
        self.port = port
        self.home = home
        self.data = home / "data"
        self.data.mkdir(parents=True)
        self.starts = 0
        self._binary = binary
        self._login = login

    def __repr__(self) -> str:
        return f"{self.home.parent.name}:{self.port}"

    def configure(self, lines: str) -> None:
        (self.home / "simurgh.conf").write_text(f"dir {self.data}\n{lines}")

    def start(self) -> None:
        if self.starts:
            self.server.stop()
            self.server.log.rename(self.home / f"start-{self.starts}.log")
        # The judge of the logs reports a panic, so that the run can go on after one.
        self.server: Server = Server(
            self._binary,
            "--save",
            _SAVE_POINTS,
            folder=self.home,
            port=self.port,
            launcher=_WITH_FILE,
            tls=self._login is not None,
            may_panic=True,
        )
        self.starts += 1

    def is_running(self) -> bool:
        return self.starts > 0 and not self.server.has_ended()

    def kill(self) -> None:
        """After `simurgh upgrade`, the process that serves is a child of the one that was started."""
        os.kill(int(self.info("server")["process_id"]), signal.SIGKILL)
        wait_for(self.server.has_ended, f"the end of {self}")

    def stop(self) -> None:
        self.server.process.terminate()
        wait_for(self.server.has_ended, f"the end of {self}")
        assert self.server.process.returncode == 0, f"{self} ends with {self.server.process.returncode} at SIGTERM"

    def empty(self) -> None:
        shutil.rmtree(self.data)
        self.data.mkdir()

    def connect(self) -> Connection:
        tls = ssl.create_default_context(cafile=self._login.authority) if self._login else None
        return Connection(self.port, timeout=30, tls=tls)

    def ask(self, *words: object) -> Any:
        """Uses a new connection, since a change of role closes old ones. An error reply is an AssertionError."""
        with self.connect() as connection:
            if self._login:
                connection.command("AUTH", self._login.user, self._login.password)
            reply = connection.command(*words)
        assert not isinstance(reply, ErrorReply), f"{self} answers {words} with {reply!r}"
        return reply

    def info(self, section: str) -> dict[str, str]:
        return dict(line.split(":", 1) for line in self.ask("INFO", section).decode().splitlines() if ":" in line)

    def is_primary(self) -> bool:
        return self.info("replication")["role"] == "master"
