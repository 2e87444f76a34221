#!/usr/bin/env python3
"""Follows docs/getting-started.md from top to bottom, with the ports that it names, in a network of its own.

A block `sh` is typed in the first terminal, and a block `text` is what that terminal must show next.
A block `console` is typed in the second terminal, and holds its output.
In both kinds of output, `...` stands for any text. The install is left to tests/packages/cargo_install.
"""

import os
import re
import signal
import subprocess
import sys
import urllib.request
from functools import partial
from pathlib import Path

from pykit import ENVIRONMENT, OURS, REPOSITORY, Checks, on_own_loopback, wait_for

PAGE = (REPOSITORY / "docs/getting-started.md").read_text()
# A block with its kind, or the address of the console.
STEP = re.compile(r"^```(\w+)\n(.*?)^```$|<(http://localhost[^>]*)>", re.MULTILINE | re.DOTALL)


def pattern(line: str) -> str:
    return ".*".join(map(re.escape, line.split("...")))


class Reader:
    def __init__(self, folder: Path) -> None:
        (folder / "simurgh").symlink_to(OURS)
        self.environment = ENVIRONMENT | {"PATH": f"{folder}:{os.environ['PATH']}"}
        self.folder = folder
        self.screen = folder / "first-terminal"
        self.seen = 0
        self.running: subprocess.Popen[bytes] | None = None

    def type_in_first_terminal(self, line: str) -> None:
        if not line.startswith("simurgh"):
            done = subprocess.run(
                ["bash", "-ec", f"{line}; pwd"], cwd=self.folder, capture_output=True, text=True, check=True
            )
            self.folder = Path(done.stdout.strip())
            return
        self.press_ctrl_c()
        self.seen = 0
        with self.screen.open("w") as screen:
            self.running = subprocess.Popen(
                line.split(), cwd=self.folder, env=self.environment, stdout=screen, stderr=screen
            )

    def press_ctrl_c(self) -> None:
        if self.running:
            self.running.send_signal(signal.SIGINT)
            assert self.running.wait(120) in (0, -signal.SIGKILL), self.screen.read_text()

    def read_first_terminal(self, lines: str) -> None:
        for line in lines.splitlines():
            wanted = re.compile(f"^{pattern(line)}$", re.MULTILINE)
            self.seen = wait_for(lambda wanted=wanted: wanted.search(self.screen.read_text(), self.seen), line).end()

    def type_in_second_terminal(self, block: str) -> None:
        lines = block.splitlines()
        script = "\n".join(line.removeprefix("$ ") for line in lines if line.startswith("$ "))
        # `script` gives the commands a terminal, so the client prints what a person sees.
        command = ["script", "--quiet", "--return", "--command", f"set -e\n{script}", "/dev/null"]
        environment = self.environment | {"SHELL": "/bin/bash"}
        done = subprocess.run(
            command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=120
        )
        expected = "".join(f"{pattern(line)}\n" for line in lines if not line.startswith("$ "))
        assert done.returncode == 0, done.stdout
        assert re.fullmatch(expected, done.stdout), done.stdout

    def take(self, kind: str, block: str, address: str) -> None:
        if address:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, timeout=60) as page:
                assert b"<title>" in page.read()
        elif kind == "sh":
            self.type_in_first_terminal(block.strip())
        elif kind == "text":
            self.read_first_terminal(block)
        else:
            self.type_in_second_terminal(block)


def follow_page(folder: Path) -> int:
    reader = Reader(folder)
    checks = Checks()
    steps = [step for step in STEP.findall(PAGE) if not step[1].startswith("cargo install")]
    if all(checks.run(block or address, partial(reader.take, kind, block, address)) for kind, block, address in steps):
        checks.run("Ctrl-C stops the group", reader.press_ctrl_c)
    return checks.conclude()


if __name__ == "__main__":
    sys.exit(on_own_loopback(follow_page))
