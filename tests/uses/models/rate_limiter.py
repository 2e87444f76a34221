"""Gateways ask three usual kinds of limiter, in pipelines. The window is a day, so no quota comes back in a run."""

from collections import Counter

from ..application import Application
from ..measures import Measure
from ..plan import ROUNDS
from ..pool import Command

OVER = Measure("requests admitted over the limit")
UNDER = Measure("requests refused below the limit")
BACKWARDS = Measure("scripts that saw the time go back")
REQUESTS = 8000
DAY = 86_400

SLIDING_LOG = """
local now = redis.call('TIME')
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now[1] - ARGV[2])
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
redis.call('ZADD', KEYS[1], now[1], now[1] .. ':' .. now[2])
redis.call('EXPIRE', KEYS[1], ARGV[2])
return 1
"""
TOKEN_BUCKET = """
local time = redis.call('TIME')
local now = time[1] * 1e6 + time[2]
local bucket = redis.call('HMGET', KEYS[1], 'tokens', 'at')
local elapsed = now - (bucket[2] or now)
if elapsed < 0 then redis.call('INCR', KEYS[2]) end
local tokens = (bucket[1] or ARGV[1]) + math.max(elapsed, 0) / 1e6 / ARGV[2]
local taken = tokens >= 1 and 1 or 0
redis.call('HSET', KEYS[1], 'tokens', tokens - taken, 'at', string.format('%.0f', now))
return taken
"""
FIXED_WINDOW = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[2]) end
return count <= tonumber(ARGV[1]) and 1 or 0
"""


class RateLimiter(Application):
    policies = ("noeviction", "volatile-ttl")

    def start(self) -> None:
        self.limiters = [self.script(source) for source in (SLIDING_LOG, TOKEN_BUCKET, FIXED_WINDOW)]
        self.limit = self.dice.choice([10, 100])
        self.depth = self.dice.choice([1, 8, 50])
        self.asked: Counter[int] = Counter()
        self.admitted: Counter[int] = Counter()

    def ask(self, user: int) -> Command:
        limiter = self.limiters[user % len(self.limiters)]
        return (*limiter, 2, f"quota:{user}", f"skew:{user}", self.limit, DAY)

    def play(self, number: int) -> None:
        gateways = min(self.plan.connections, REQUESTS // ROUNDS // self.depth)
        # A few users send most requests, and they change from round to round.
        batches = [[number + int(self.dice.paretovariate(0.7)) for _ in range(self.depth)] for _ in range(gateways)]
        replies = self.burst([[self.ask(user) for user in users] for users in batches])
        for users, answers in zip(batches, replies, strict=True):
            self.asked.update(users)
            self.admitted.update(user for user, answer in zip(users, answers, strict=True) if answer == 1)

    def finish(self) -> None:
        due = Counter({user: min(count, self.limit) for user, count in self.asked.items()})
        self.tally[OVER] = (self.admitted - due).total()
        self.tally[UNDER] = (due - self.admitted).total()
        skews = self.pool.take().command("MGET", *(f"skew:{user}" for user in self.asked))
        self.tally[BACKWARDS] = sum(int(count or 0) for count in skews)
