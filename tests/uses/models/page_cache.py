"""A full cache: every view reads small shared fragments, and crawlers fill it with pages that few read again."""

import time

from ..application import NOISE, Application
from ..measures import CACHE_UNUSED, HOT_KEYS_LOST, WRONG_VALUES
from ..plan import KB, MB
from ..pool import REST_SECONDS, Command, Pool

FRAGMENTS = 200
VIEWS = 30
RENDERERS = 8
DAY = 86_400


class PageCache(Application):
    megabytes = (32, 40, 48)
    policies = ("allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu")

    def start(self) -> None:
        self.fragments = {f"fragment:{n}": NOISE[: self.size(300, 0)] for n in range(FRAGMENTS)}
        self.page_sizes: dict[str, int] = {}
        self.missed: set[str] = set()
        # Redis keeps the buffer of a large request for two seconds. If the whole pool wrote pages into a full cache,
        # the machine's speed would decide how much Redis evicts. So the pool does that only in the cold start.
        self.renderers = Pool(self.dedicate(RENDERERS))
        self.crawl(self.pool)
        self.crawl(self.pool)
        time.sleep(REST_SECONDS)
        self.pool.run([("SET", key, value, "EX", DAY)] for key, value in self.fragments.items())

    def play(self, number: int) -> None:
        if self.plan.policy.endswith("lru"):
            # Redis tells ages apart in whole seconds. On a fast machine all keys would be equally old.
            time.sleep(1.1)
        self.view()
        self.crawl(self.renderers)

    def view(self) -> None:
        views = [list(self.fragments)[n % 10 :: 10] for n in range(VIEWS)]
        replies = self.burst([[("MGET", *keys), ("INCR", "views")] for keys in views])
        missing = set()
        for keys, (values, _) in zip(views, replies, strict=True):
            for key, value in zip(keys, values, strict=True):
                self.tally[WRONG_VALUES] += value not in (None, self.fragments[key])
                if value is None:
                    missing.add(key)
        self.pool.run([("SET", key, self.fragments[key], "EX", DAY)] for key in sorted(missing))
        self.missed |= missing

    def crawl(self, writers: Pool) -> None:
        """Writes a fifth of the cache, so that it always has pages that are older than the last view."""
        sizes: dict[str, int] = {}
        while sum(sizes.values()) < self.plan.maxmemory // 5:
            sizes[f"page:{len(self.page_sizes) + len(sizes)}"] = self.size(20 * KB, 0.03)
        self.page_sizes |= sizes
        writers.run([("GET", key), ("SET", key, NOISE[:size], "EX", DAY)] for key, size in sizes.items())
        again = self.dice.sample(list(sizes), 5)
        for key, (page,) in zip(again, self.pool.run([("GET", key)] for key in again), strict=True):
            self.tally[WRONG_VALUES] += page not in (None, NOISE[: sizes[key]])

    def pages_kept(self) -> list[str]:
        return sorted(key.decode() for key in self.operator.command("KEYS", "page:*"))

    def finish(self) -> None:
        self.view()
        self.tally[HOT_KEYS_LOST] = 100 * len(self.missed) // FRAGMENTS
        limit = int(self.operator.info("memory")["maxmemory"])
        self.cached_bytes = sum(self.page_sizes[key] for key in self.pages_kept())
        self.tally[CACHE_UNUSED] = (limit - self.cached_bytes) // KB

    def export(self) -> Command:
        """A new edge server warms its own cache."""
        room = self.dice.randint(8 * MB, 22 * MB)
        keys = list(self.fragments)
        for key in self.pages_kept():
            if self.page_sizes[key] <= room:
                room -= self.page_sizes[key]
                keys.append(key)
        return ("MGET", *keys)
