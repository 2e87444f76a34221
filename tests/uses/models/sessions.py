"""A shop's sessions: a hash with a sliding expiry, a cart in JSON that scripts change, and tokens that expire."""

import json
from collections import Counter

from ..application import NOISE, Application
from ..measures import KEYS_LOST, WRONG_VALUES, Measure
from ..operations import allow_time_for
from ..plan import MB, ROUNDS
from ..pool import Command, Pipeline

EXPIRED_KEPT = Measure("expired keys that stay")
USERS = 500
DAY = 86_400
ITEM = b'{"sku":"a1","count":2,"price":5}'
# Bounds the CPU time of a seed.
LARGE_CARTS_BYTES = 8 * MB

UPDATE_CART = """
local stored = redis.call('GET', KEYS[1])
if not stored then return false end
local cart = cjson.decode(stored)
cart.total = 0
for _, item in ipairs(cart.items) do
    item.price = tonumber(ARGV[1])
    cart.total = cart.total + item.count * item.price
end
cart.version = cart.version + 1
redis.call('SET', KEYS[1], cjson.encode(cart), 'KEEPTTL')
return cart.version
"""


def cart(size: int) -> bytes:
    return b'{"version":0,"items":[%s]}' % b",".join([ITEM] * (size // (len(ITEM) + 1) + 1))


class Sessions(Application):
    megabytes = (0, 64, 128)
    policies = ("noeviction", "volatile-lru", "volatile-ttl", "allkeys-lru")

    def start(self) -> None:
        self.update_cart = self.script(UPDATE_CART)
        self.versions: Counter[int] = Counter()
        self.sale_round = self.dice.randrange(ROUNDS)
        sizes: list[int] = []
        while sum(sizes) < LARGE_CARTS_BYTES and len(sizes) < self.plan.connections:
            sizes.append(self.size(0, 1))
        self.wholesalers = range(len(sizes))
        self.shoppers = range(len(sizes), USERS)
        sizes += [self.size(300, 0) for _ in self.shoppers]
        self.pool.run(self.log_in(user, size) for user, size in enumerate(sizes))

    def log_in(self, user: int, cart_size: int) -> Pipeline:
        return [
            ("MULTI",),
            ("HSET", f"session:{user}", "profile", NOISE[: self.size(500, 0.005)], "visits", 0),
            ("EXPIRE", f"session:{user}", DAY),
            ("SET", f"cart:{user}", cart(cart_size), "EX", DAY),
            ("EXEC",),
        ]

    def update(self, user: int) -> Command:
        self.versions[user] += 1
        return (*self.update_cart, 1, f"cart:{user}", self.dice.randint(1, 9))

    def visit(self, user: int) -> Pipeline:
        return [
            ("HINCRBY", f"session:{user}", "visits", 1),
            ("HGETALL", f"session:{user}"),
            ("EXPIRE", f"session:{user}", DAY),
            ("SET", f"token:{self.dice.getrandbits(64)}", user, "PX", self.dice.randint(1, 500)),
            self.update(user),
        ]

    def play(self, number: int) -> None:
        self.burst([self.visit(user) for user in self.dice.choices(self.shoppers, k=50)])
        if number == self.sale_round:
            self.burst([[self.update(user)] for user in self.wholesalers])

    def finish(self) -> None:
        for user in range(USERS):
            exists, stored = self.pool.take().pipeline([("EXISTS", f"session:{user}"), ("GET", f"cart:{user}")])
            self.tally[KEYS_LOST] += (not exists) + (stored is None)
            if stored:
                self.tally[WRONG_VALUES] += json.loads(stored)["version"] != self.versions[user]
        allow_time_for(lambda: self.operator.command("DBSIZE") <= 2 * USERS)
        self.tally[EXPIRED_KEPT] = max(self.operator.command("DBSIZE") - 2 * USERS, 0)

    def export(self) -> Command:
        return ("MGET", *(f"cart:{user}" for user in range(USERS)))
