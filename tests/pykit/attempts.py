"""Second attempts. Only the tests of other projects that `tests/clock-dependent.txt` lists get one."""

from collections.abc import Callable

from .outcome import Outcome
from .programs import REPOSITORY


def _listed(part: str) -> set[str]:
    lines = (REPOSITORY / "tests/clock-dependent.txt").read_text().splitlines()
    return {line.removeprefix(f"{part}: ") for line in lines if line.startswith(f"{part}: ")}


def with_second_attempt(part: str, run: Callable[[], Outcome]) -> Outcome:
    """Runs a part of a suite, and runs it once more if nothing but listed tests have failed.

    Every failure of the second attempt counts. So does a failure of the first that the second has not reached.
    """
    first = run()
    listed = _listed(part)
    # A test of pytest is listed without its parameters.
    is_final = any(it.is_fatal or listed.isdisjoint([it.name, it.name.split("[")[0]]) for it in first.failed)
    if is_final or not first.failed:
        return first
    second = run()
    reached = {*second.passed, *(failure.name for failure in second.failed)}
    second.failed += [failure for failure in first.failed if failure.name not in reached]
    second.repeated = first.failed
    second.seconds += first.seconds
    return second
