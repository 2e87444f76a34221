"""What a stage came to, read from its exit status and its log."""

import re
from dataclasses import dataclass

from pykit.outcome import count

from .stage import Stage

_NAMES_A_FAILURE = re.compile(
    r"^(FAILED|ERROR|error)\b"  # our runners, pytest, cargo
    r"|^test .* FAILED$"  # cargo test
    r"|^ *✖ "  # node
    r"|^\|.*\| FAILED"  # a row of a table
    r"|: replay with `|: not found by |without an excuse: \[\""  # the simulator
)
_BEGINS_A_PANIC = re.compile(r"^thread '.*' .*panicked at .*:$")
_NAMES_A_SLOW_TEST = re.compile(r"^(test \S+) has been running for over ")
# The two sides of a failed comparison follow its message.
_PANIC_LINES = 4
_LAST_LINES = 5


@dataclass(frozen=True)
class Cost:
    """In seconds. `began` counts from the start of the run."""

    began: float
    wall: float = 0
    cpu: float = 0


@dataclass(frozen=True)
class Result:
    name: str
    passed: int
    failed: int
    lines: list[str]
    cost: Cost

    def marked(self, mark: str) -> list[str]:
        return [line for line in self.lines if line.startswith(mark)]

    def failures(self) -> list[str]:
        """The lines that name the failed tests and their panics, or else the end of the log."""
        if not self.failed:
            return []
        ended = {line.split(" ... ")[0] for line in self.lines if " ... " in line}
        named: list[str] = []
        for index, line in enumerate(self.lines):
            slow = _NAMES_A_SLOW_TEST.search(line)
            if _BEGINS_A_PANIC.search(line):
                named += self.lines[index : index + _PANIC_LINES]
            elif _NAMES_A_FAILURE.search(line) or (slow and slow[1] not in ended):
                named.append(line)
        return list(dict.fromkeys(filter(None, map(str.strip, named)))) or self.lines[-_LAST_LINES:]


def judge(stage: Stage, output: str, status: int, cost: Cost) -> Result:
    passed, failed = count(output, status) if stage.counts_tests else (int(status == 0), int(status != 0))
    lines = output.splitlines()
    if failed:
        lines.append(f"the stage ended with {status} after {passed} passed tests")
    return Result(stage.name, passed, failed, lines, cost)
