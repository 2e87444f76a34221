"""What a key costs in memory: the growth of a fresh server's resident memory, divided by its keys of 16 bytes."""

import json
import random
import tempfile
import time
import uuid
from argparse import Namespace
from collections.abc import Callable

from pykit import encode, wait_for

from .figures import BYTES, CPU, MEGABYTES, Figures
from .subject import Request, Subject, pour, with_plain_values

TEMPLATES = 20_000
SETTLE_SECONDS = 12
DOCUMENT_BYTES_MIN = 960
WORDS = ["blue", "green", "large", "small", "cotton", "steel", "wooden", "garden", "kitchen", "travel", "lamp", "chair"]
WORDS += ["shirt", "bottle", "cable", "notebook", "blanket", "knife", "basket", "charger", "set", "pack", "pro", "mini"]
FIELDS = ["name", "Ada Lovelace", "email", "ada@example.org", "age", "36", "city", "London", "plan", "premium"]


def key(number: int) -> bytes:
    return b"key:%012d" % number


# Each row's share of the keys, and its request for a key's number.
KINDS: dict[str, tuple[float, Callable[[int], Request]]] = {
    "16 bytes": (1, lambda number: (b"SET", key(number), b"v" * 16)),
    "a counter": (1, lambda number: (b"INCRBY", key(number), 100_000 + number)),
    "64 bytes with an expiry": (1, lambda number: (b"SET", key(number), b"v" * 64, b"EX", b"3600")),
    "a hash of five short fields": (1, lambda number: (b"HSET", key(number), *FIELDS)),
    "1,000 bytes": (0.3, lambda number: (b"SET", key(number), b"v" * 1000)),
    "1,010 bytes": (0.3, lambda number: (b"SET", key(number), b"v" * 1010)),
}


def _resident_after(server: Subject, count: int, request: Callable[[int], Request]) -> int:
    pour(server.port, (encode(*request(number)) for number in range(count)))
    # Redis finishes growing its table in the background.
    time.sleep(1)
    return server.resident_bytes()


def by_kind(name: str, options: Namespace) -> Figures:
    name = with_plain_values(name)
    for title, (share, request) in KINDS.items():
        count = int(share * options.keys)
        with Subject(name, processors="0,1") as server:
            time.sleep(0.2)
            empty = server.resident_bytes()
            yield BYTES, title, (_resident_after(server, count, request) - empty) / count
    with Subject(name, "--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru", processors="0,1") as server:
        resident = _resident_after(server, int(0.6 * options.keys), lambda number: (b"SET", key(number), b"v" * 64))
        yield MEGABYTES, "in all at `maxmemory 32mb`", resident / 1e6


def order(number: int) -> str:
    """An order of a shop, with random ids, times and prices."""
    chance = random.Random(number)
    customer = chance.randrange(10**6)
    items: list[dict[str, object]] = []
    document = {
        "id": str(uuid.UUID(int=chance.getrandbits(128))),
        "customer": {"id": customer, "name": f"customer {chance.randrange(10**6)}", "email": f"{customer}@example.org"},
        "status": chance.choice(["open", "paid", "shipped"]),
        "created_at": time.strftime("%FT%TZ", time.gmtime(1_760_000_000 + chance.randrange(10**7))),
        "items": items,
    }
    while len(json.dumps(document)) < DOCUMENT_BYTES_MIN:
        product = {"sku": f"SKU-{chance.randrange(10**6):06}", "title": " ".join(chance.sample(WORDS, 3))}
        items.append(product | {"quantity": chance.randrange(1, 5), "price": chance.randrange(100, 20000) / 100})
    return json.dumps(document)


def order_template(number: int) -> bytes:
    """An order whose id and customer are left open. Making each of millions anew would take longer than the load."""
    document = json.loads(order(number))
    document["id"] = "%032x"
    document["customer"] = {"id": "%d", "email": "%d@example.org"}
    return json.dumps(document).encode()


class Orders:
    """JSON texts of about 1 KB. No two are equal, and a sample holds too few of one template to learn it."""

    def __init__(self) -> None:
        self._templates = [order_template(number) for number in range(TEMPLATES)]
        self._chance = random.Random(0)

    def next(self) -> bytes:
        customer = self._chance.randrange(10**6)
        return self._chance.choice(self._templates) % (self._chance.getrandbits(128), customer, customer)

    def write(self, server: Subject, count: int) -> None:
        pour(server.port, (encode("SET", key(number), self.next()) for number in range(count)))


def _settled_bytes(server: Subject) -> int:
    time.sleep(SETTLE_SECONDS)
    return server.process_figure("status", "RssAnon") * 1024


def _await_keys(server: Subject, count: int) -> None:
    wait_for(lambda: server.command("DBSIZE") == count, "all keys are loaded", seconds=600)


def compression(name: str, options: Namespace) -> Figures:
    orders = Orders()
    count = options.keys
    with tempfile.TemporaryDirectory() as folder:
        with Subject(name, "--save", "", folder=folder) as server:
            empty = server.process_figure("status", "RssAnon") * 1024
            orders.write(server, count)
            yield BYTES, "filled", (_settled_bytes(server) - empty) / count
            orders.write(server, count)
            yield BYTES, "every key rewritten", (_settled_bytes(server) - empty) / count
            gets = [("GET", key(number)) for number in random.Random(0).sample(range(count), min(count, 50_000))]
            yield CPU, "GET of a cold key", server.cost_of(gets, 16)[0]
            limit = ["--save", "", "--maxmemory", server.used_memory()]
            with Subject(name, *limit, "--replicaof", "127.0.0.1", server.port) as replica:
                _await_keys(replica, count)
                yield BYTES, "a new replica", (_settled_bytes(replica) - empty) / count
            server.command("SAVE")
        # The node is full under this limit, and evicts nothing.
        with Subject(name, *limit, folder=folder) as server:
            _await_keys(server, count)
            yield BYTES, "restarted", (_settled_bytes(server) - empty) / count
