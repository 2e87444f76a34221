"""What a run of tests came to, and the lines in which a runner tells that to the gate."""

import re
import textwrap
from dataclasses import dataclass, field

# The gate's summary repeats the lines that begin with these.
FAILED = "FAILED "
SECOND_ATTEMPT = "SECOND ATTEMPT "
STALE_EXCLUSION = "EXCLUDED BUT PASSES "

_CARGO_RESULT = re.compile(r"^test result: .*? (\d+) passed; (\d+) failed", re.M)
# Our own last line, and pytest's. A count after a name, as in `unit/geo: 3 passed`, is no total.
_TOTAL = re.compile(r"^(?:=+ )?(\d+ (?:passed|failed|error).*)$", re.M)


def count(output: str, status: int) -> tuple[int, int]:
    """Returns how many tests passed and failed. A bad exit status is a failure, and so is a run without a test."""
    passed = failed = 0
    if results := _CARGO_RESULT.findall(output):
        passed = sum(int(good) for good, _ in results)
        failed = sum(int(bad) for _, bad in results)
    elif totals := _TOTAL.findall(output):
        passed = sum(map(int, re.findall(r"(\d+) passed", totals[-1])))
        failed = sum(map(int, re.findall(r"(\d+) (?:failed|error)", totals[-1])))
    return passed, max(failed, int(status != 0 or passed == 0))


@dataclass(frozen=True)
class Failure:
    name: str
    why: str = ""
    # A crash, a hang or a run that broke off, as against a wrong answer.
    is_fatal: bool = False


@dataclass
class Outcome:
    """The tests of one run. Several may have one name, and a test that was only counted has the empty name."""

    passed: list[str] = field(default_factory=list)
    failed: list[Failure] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    # The failures of a first attempt, if this is the second.
    repeated: list[Failure] = field(default_factory=list)
    output: str = ""
    seconds: float = 0

    def break_off(self, name: str, why: str) -> None:
        self.failed.append(Failure(name, why, is_fatal=True))

    def details(self) -> str:
        """The end of the output, without pytest's list of all tests. It is indented, so that no line is counted."""
        return textwrap.indent(self.output.split("short test summary info")[0][-20000:], "  | ")

    def report(self, part: str) -> None:
        print(f"{part}: {len(self.passed)} passed, {len(self.failed)} failed, {self.seconds:.0f} s", flush=True)
        for mark, failures in (SECOND_ATTEMPT, self.repeated), (FAILED, self.failed):
            for failure in failures:
                print(f"{mark}{part}: {failure.name}", *failure.why.splitlines(), sep="\n    ", flush=True)


def names_after(word: str, output: str) -> list[str]:
    """Returns the tests that have this word, such as PASSED, in the summary of pytest."""
    return list(dict.fromkeys(re.findall(rf"^{word} (?:tests?/)?(\S.*?)(?: - .*)?$", output, re.M)))


def read_outcome(output: str, status: int | None) -> Outcome:
    """Reads what pytest prints, or a program with its lines `FAILED name` and its total. No status means a hang."""
    passed, failed = count(output, 0)
    names = names_after("PASSED", output)
    outcome = Outcome(passed=names + [""] * (passed - len(names)), output=output)
    has_hung = "Failed: Timeout" in output
    outcome.failed += [Failure(name, is_fatal=has_hung) for name in names_after("FAILED", output)]
    for name in names_after("ERROR", output):
        outcome.break_off(name, "its set-up or clean-up failed")
    if status is None:
        outcome.break_off("(the run)", "it did not end in time")
    elif status != int(bool(outcome.failed)) or failed != len(outcome.failed) or not _TOTAL.search(output):
        outcome.break_off("(the run)", f"it ended with {status} after {passed} passed tests")
    return outcome


def conclude(passed: int, failed: int) -> int:
    """Prints a runner's last line, and returns its exit status."""
    if not passed + failed:
        print(f"{FAILED}no test ran")
        failed = 1
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0
