"""Clients race for leases on documents. A winner rewrites its document, and then releases the lock or dies."""

from pykit import wait_for

from ..application import NOISE, Application
from ..measures import Measure
from ..plan import ROUNDS
from ..pool import HANG_SECONDS, Command

SHARED = Measure("locks with two holders")
UNCLAIMED = Measure("free locks that nobody got")
WRONG_RELEASES = Measure("releases with a wrong answer")
UPDATES_LOST = Measure("updates lost")
# No lease of a living holder ends during a run.
LEASE_MS = 3_600_000

ACQUIRE = """
if redis.call('EXISTS', KEYS[1]) == 1 then return false end
return redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
"""
RELEASE = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('PUBLISH', 'released', KEYS[1])
return redis.call('DEL', KEYS[1])
"""


class Lock(Application):
    def start(self) -> None:
        self.acquire_script = self.script(ACQUIRE)
        self.release_script = self.script(RELEASE)
        self.locks = [f"lock:{n}" for n in range(self.dice.choice([1, 5, 20]))]
        self.listeners = self.dedicate(3)
        for listener in self.listeners:
            listener.command("SUBSCRIBE", "released")

    def acquire(self, lock: str, token: int) -> Command:
        if self.dice.random() < 0.5:
            return ("SET", lock, token, "NX", "PX", LEASE_MS)
        return (*self.acquire_script, 1, lock, token, LEASE_MS)

    def play(self, number: int) -> None:
        claims = [(self.locks[n % len(self.locks)], self.dice.getrandbits(64)) for n in range(len(self.pool.clients))]
        replies = self.burst([[self.acquire(*claim)] for claim in claims])
        winners = [claim for claim, reply in zip(claims, replies, strict=True) if reply == [b"OK"]]
        held = {lock for lock, _ in winners}
        self.tally[SHARED] += len(winners) - len(held)
        self.tally[UNCLAIMED] += len(self.locks) - len(held)
        self.rewrite([lock for lock, _ in winners])

        abandoned = {lock for lock in self.locks if self.dice.random() < 0.1 or lock not in held}
        # The losers release too, as a careless `finally` does.
        self.release([claim for claim in claims if claim[0] not in abandoned], winners)
        # This stands for the rest of a dead holder's lease.
        self.pool.run([("PEXPIRE", lock, 20)] for lock in sorted(abandoned))
        wait_for(lambda: not self.operator.command("EXISTS", *self.locks), "free locks", seconds=HANG_SECONDS)

    def rewrite(self, locks: list[str]) -> None:
        sizes = {lock: self.size(4000, 0.2) for lock in self.locks}
        documents = self.pool.run([("HMGET", f"document:{lock}", "version", "body")] for lock in locks)
        self.pool.run(
            [("HSET", f"document:{lock}", "version", int(version or 0) + 1, "body", NOISE[: sizes[lock]])]
            for lock, ((version, _),) in zip(locks, documents, strict=True)
        )

    def release(self, claims: list[tuple[str, int]], winners: list[tuple[str, int]]) -> None:
        replies = self.pool.run([(*self.release_script, 1, *claim)] for claim in claims)
        for claim, (released,) in zip(claims, replies, strict=True):
            self.tally[WRONG_RELEASES] += released != (claim in winners)
            if released == 1:
                for listener in self.listeners:
                    listener.reply()

    def finish(self) -> None:
        versions = self.pool.run([("HGET", f"document:{lock}", "version")] for lock in self.locks)
        self.tally[UPDATES_LOST] = sum(ROUNDS - int(version or 0) for (version,) in versions)
