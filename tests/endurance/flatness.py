"""Whether a resource is flat in the second half: the last quarter of the run is compared with the third."""

import statistics
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from samples import DISK, FILES, MEMORY, P99, Curve

# In a shorter run the bounded data is still growing, and a quarter has too few rewrites and checkpoints.
MINUTES_MIN = 60


def _upper_level(values: Sequence[float]) -> float:
    """Files grow and shrink like a saw, so the tips of its teeth count."""
    return statistics.quantiles(values, n=20)[-1]


@dataclass(frozen=True)
class Bound:
    level: Callable[[Sequence[float]], float]
    factor: float
    slack: float

    def __str__(self) -> str:
        return f"at most {self.factor:g} times as much, plus {self.slack:g}"


BOUNDS = {
    MEMORY: Bound(statistics.median, factor=1.05, slack=2),
    DISK: Bound(_upper_level, factor=1.1, slack=4),
    FILES: Bound(statistics.median, factor=1, slack=8),
    P99: Bound(statistics.median, factor=2, slack=2),
}


def levels(resource: str, curve: Curve, begin: float, end: float) -> tuple[float, float]:
    """Returns the level of the third quarter and that of the fourth."""
    quarter = (end - begin) / 4

    def level_from(first: float) -> float:
        values = [value for moment, value in curve if first <= moment < first + quarter]
        assert len(values) >= 10, f"a quarter has only {len(values)} samples"
        return BOUNDS[resource].level(values)

    return level_from(end - 2 * quarter), level_from(end - quarter)


def judge(resource: str, name: str, curves: Iterable[Curve], begin: float, end: float) -> None:
    """Judges the sum of the curves."""
    third, fourth = map(sum, zip(*(levels(resource, curve, begin, end) for curve in curves), strict=True))
    bound = BOUNDS[resource]
    print(f"{name}, {resource}: {third:.1f} in the third quarter, {fourth:.1f} in the fourth")
    assert fourth <= third * bound.factor + bound.slack, f"it may be {bound}"
