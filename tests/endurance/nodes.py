"""A server as an operator has it: an installed binary, a configuration file, a data folder, and a log beside it."""

import os
import shutil
import signal
from pathlib import Path

from pykit import Login, Node, wait_for

# `Node` switches the save points off, and a long run should have them.
_SAVE_POINTS = ["--save", "3600 1 300 100 60 10000"]
_FILE = "simurgh.conf"


class InstalledNode(Node):
    """With a login, it speaks only TLS. The judge of the logs reports a panic, so that the run can go on after one."""

    def __init__(self, binary: Path, home: Path, port: int, login: Login | None = None) -> None:
        super().__init__(
            binary, home, *_SAVE_POINTS, port=port, file=_FILE, tls=bool(login), login=login, timeout=30, may_panic=True
        )
        self.data = self.folder / "data"
        self.data.mkdir()

    def __repr__(self) -> str:
        return f"{self.folder.parent.name}:{self.port}"

    def configure(self, lines: str) -> None:
        (self.folder / _FILE).write_text(f"dir {self.data}\n{lines}")

    def kill(self) -> None:
        """After `simurgh upgrade`, the process that serves is a child of the one that was started."""
        os.kill(int(self.info("server")["process_id"]), signal.SIGKILL)
        wait_for(self.has_ended, f"the end of {self}")

    def stop(self) -> None:
        self.process.terminate()
        wait_for(self.has_ended, f"the end of {self}")
        assert self.process.returncode == 0, f"{self} ends with {self.process.returncode} at SIGTERM"

    def empty(self) -> None:
        shutil.rmtree(self.data)
        self.data.mkdir()
