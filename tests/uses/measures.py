"""The outcomes of a run, and how much worse than Redis's each may be. Less is better in all of them."""

from collections import Counter
from dataclasses import dataclass

from .plan import KB, MB, Plan


@dataclass(frozen=True)
class Measure:
    """Without a factor or a slack, it counts broken promises, and one more than on Redis fails."""

    name: str
    factor: float = 1
    slack: int = 0

    def bound(self, on_redis: int) -> int:
        return int(max(on_redis, 0) * self.factor) + self.slack


Tally = Counter[Measure]

CUT = Measure("connections cut")
KEYS_LOST = Measure("keys lost below maxmemory")
WRONG_VALUES = Measure("wrong values")

# Both servers evict by random samples, so each loses a few hot keys by chance.
HOT_KEYS_LOST = Measure("hot keys evicted, in percent", factor=2, slack=5)
# Keys are weighed by size, because one large page frees as much as hundreds of small ones. The slack is for the last
# pages in flight, and for the fixed cost of threads and shards.
CACHE_UNUSED = Measure("KB of maxmemory that hold no page", factor=1.25, slack=6 * MB // KB)

# Memory is counted from the server's start. The factor allows for other layouts and size classes.
# Each of up to 256 shards takes 7 KB with its first key, and each thread has a Lua state and buffers to lend.
USED_AT_REST = Measure("KB used after the load", factor=1.5, slack=4 * MB // KB)
USED_WHEN_EMPTY = Measure("KB used after FLUSHALL", factor=1.5, slack=4 * MB // KB)
# Threads also keep their stacks and the allocator's caches.
RESIDENT_WHEN_EMPTY = Measure("KB resident after FLUSHALL", factor=1.5, slack=15 * MB // KB)


def peak(plan: Plan) -> Measure:
    # Each thread may work on two requests at once, and a value that a script decodes takes eight times its size.
    at_work = plan.threads * 2 * 8 * plan.largest_value
    # Allocators return freed pages by the clock, so Redis's own peak varies from run to run.
    not_returned = 20 * MB
    return Measure("KB resident at the peak", factor=1.5, slack=(at_work + not_returned) // KB)


def worse(tally: Tally, on_redis: Tally) -> list[Measure]:
    return [measure for measure, value in tally.items() if value > measure.bound(on_redis[measure])]
