"""A single server for one test: ours or an oracle."""

import shutil
import signal
import tempfile
import time
from pathlib import Path
from typing import Any, Self

from .connection import Connection
from .node import Node
from .ports import free_port


class Server(Node):
    """A node that starts at once, on a free port of 127.0.0.1.

    Without `folder` it gets a temporary one, which its end removes. `until` and `may_fail` are those of `start`.
    """

    def __init__(
        self,
        program: str | Path,
        *options: object,
        folder: str | Path | None = None,
        port: int | None = None,
        until: str | None = None,
        may_fail: bool = False,
        **settings: Any,
    ) -> None:
        self._owns_folder = folder is None
        self._connection: Connection | None = None
        home = Path(folder or tempfile.mkdtemp(prefix="simurgh-"))
        super().__init__(program, home, *options, port=port or free_port(), timeout=600, **settings)
        begin = time.perf_counter()
        self.start(until, may_fail)
        self.start_seconds = time.perf_counter() - begin

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    @property
    def connection(self) -> Connection:
        """The connection of `command`. It is opened at its first use."""
        if self._connection is None:
            self._connection = Connection(self.port)
        return self._connection

    def command(self, *words: object) -> Any:
        return self.connection.command(*words)

    def _end(self, number: signal.Signals) -> None:
        try:
            super()._end(number)
        finally:
            if self._connection:
                self._connection.close()
            if self._owns_folder and self.starts:
                shutil.rmtree(self.folder, ignore_errors=True)
