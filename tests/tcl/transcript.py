"""Reads what a Tcl suite prints."""

import re

from pykit.outcome import Failure, Outcome

# How the death of a server shows in a file that starts its own. The suites cut ten characters off a message,
# so "I/O error reading reply" arrives as its last two words.
_LOST_SERVER = re.compile(r"I/O error|reading reply|connection (refused|reset)|broken pipe|Can't start", re.I)


def read_transcript(output: str, status: int | None) -> Outcome:
    """The lines are `[ok]: NAME (N ms)`, `[skip]: NAME`, and `[err]: NAME in FILE` followed by the reason.

    No status means a hang.
    """
    outcome = Outcome(output=re.sub(r"\x1b\[[0-9;]*m", "", output))
    lines = outcome.output.splitlines()
    for at, line in enumerate(lines):
        if found := re.match(r"\[ok\]: (.*?)(?: \(\d+ ms\))?$", line):
            outcome.passed.append(found[1].rstrip())
        elif found := re.match(r"\[skip\]: (.*)$", line):
            outcome.skipped.append(found[1].rstrip())
        elif found := re.match(r"\[err\]: (.*) in tests/\S+$", line):
            why = "".join(lines[at + 1 : at + 2])
            outcome.failed.append(Failure(found[1].rstrip(), why, is_fatal=bool(_LOST_SERVER.search(why))))
        elif found := re.match(r"\[(err|exception|TIMEOUT)\]: ", line):
            outcome.break_off(f"({found[1]})", "\n".join(lines[at : at + 12]))
    is_complete = "The End" in map(str.strip, lines) and status == int(bool(outcome.failed))
    if status is None:
        outcome.break_off("(the file)", "it did not end in time")
    elif not is_complete and not any(failure.is_fatal for failure in outcome.failed):
        outcome.break_off("(the suite)", f"it ended with {status}:\n{outcome.output[-1500:]}")
    return outcome
