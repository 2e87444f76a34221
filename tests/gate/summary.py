"""What the gate prints."""

from pathlib import Path

from pykit.outcome import SECOND_ATTEMPT, STALE_EXCLUSION, conclude

from .result import Cost, Result

_LOG_LINES = 40
_LINE_LENGTH_MAX = 300


def announce(result: Result, log: Path) -> None:
    verdict = "FAILED" if result.failed else "ok"
    counts = f"{result.passed} passed, {result.failed} failed"
    print(f"{verdict:<8} {result.cost.wall:4.0f} s  {result.name:<30} {counts}", flush=True)
    if result.failed:
        print(f"  --- the end of {log}", *result.lines[-_LOG_LINES:], sep="\n  ", flush=True)


def _print_row(name: str, *cells: object) -> None:
    print(f"{name:<30}", *(f"{cell!s:>8}" for cell in cells))


def _total(results: list[Result]) -> Result:
    end = max((it.cost.began + it.cost.wall for it in results), default=0)
    cost = Cost(0, end, sum(it.cost.cpu for it in results))
    return Result("all", sum(it.passed for it in results), sum(it.failed for it in results), [], cost)


def summarise(results: list[Result], left_out: dict[str, list[str]] | None = None) -> int:
    """Returns the exit status. `left_out` has the slices of each round for which there was no time.

    The failed tests come last, because a CI service may keep only the end of the output.
    """
    total = _total(results)
    print()
    _print_row("stage", "passed", "failed", "began", "seconds", "CPU")
    for it in [*sorted(results, key=lambda it: -it.cost.cpu), total]:
        _print_row(it.name, it.passed, it.failed, round(it.cost.began), round(it.cost.wall), round(it.cost.cpu))
    print()
    for name, slices in (left_out or {}).items():
        if slices:
            print(f"not run, of --round {name}: {','.join(slices)}")
    notes = [(it.name, line) for it in results for line in it.marked(STALE_EXCLUSION)]
    repeated = [(it.name, line) for it in results for line in it.marked(SECOND_ATTEMPT)]
    failures = [(it.name, line) for it in results for line in it.failures()]
    for name, line in notes + repeated + failures:
        print(f"{name}: {line[:_LINE_LENGTH_MAX]}")
    print(f"second attempts: {len(repeated)}")
    return conclude(total.passed, total.failed)
