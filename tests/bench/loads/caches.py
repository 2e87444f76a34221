"""A full cache. The client sets what it does not find."""

import bz2
import gzip
import itertools
import random
import statistics
import struct
import time
import zlib
from argparse import Namespace
from pathlib import Path

from pykit import select

from .figures import CPU, MEGABYTES, Figures, Unit
from .memory import Orders
from .subject import Request, Subject, with_plain_values

POLICIES = [f"{keys}-{order}" for keys in ("allkeys", "volatile") for order in ("lru", "lfu", "random")]
POLICIES.append("volatile-ttl")
KEYS = 1_000_000
ZIPF_EXPONENT = 0.99
BATCH = 500
BATCHES_A_SECOND = 100
HITS = Unit("hits, %", more_is_better=True)
KEPT = Unit("thousand keys", more_is_better=True)
MISSES = Unit("misses, %")
MISSED_BYTES = Unit("missed bytes, %")
TRACE_BATCH = 16
MEAN_BYTES = 7500


def _set(key: int, policy: str) -> Request:
    return "SET", f"key:{key}", b"x" * 100, *(["EX", 86400] if policy.startswith("volatile") else [])


def _hit_rate(server: Subject, policy: str, seconds: float) -> float:
    """Each server gets the same keys. Idle times count whole seconds, so the load is paced. Its second half counts."""
    weights = list(itertools.accumulate(rank**-ZIPF_EXPONENT for rank in range(1, KEYS + 1)))
    dice = random.Random(1)
    began = time.monotonic()
    misses = []
    for number in range(int(seconds * BATCHES_A_SECOND)):
        time.sleep(max(0, began + number / BATCHES_A_SECOND - time.monotonic()))
        keys = dice.choices(range(KEYS), cum_weights=weights, k=BATCH)
        values = server.command("MGET", *(f"key:{key}" for key in keys))
        missing = [_set(key, policy) for key, value in zip(keys, values, strict=True) if value is None]
        misses.append(len(server.send(missing, BATCH)))
    return 1 - statistics.mean(misses[len(misses) // 2 :]) / BATCH


def eviction(name: str, options: Namespace) -> Figures:
    name = with_plain_values(name)
    for policy in select(options.policies.split(","), POLICIES, "policy"):
        with Subject(name, "--maxmemory", "16mb", "--maxmemory-policy", policy, processors="0") as server:
            writes = map(_set, itertools.count(KEYS), itertools.repeat(policy))
            while server.field("stats", "evicted_keys") == "0":
                server.send(list(itertools.islice(writes, 10 * BATCH)), BATCH)
            costs = [server.cost_of(list(itertools.islice(writes, 60 * BATCH)), BATCH)[0] for _ in range(5)]
            yield CPU, f"SET under `{policy}`", statistics.median(costs)
            yield HITS, f"`{policy}`", 100 * _hit_rate(server, policy, options.seconds)
            yield KEPT, f"`{policy}`", server.command("DBSIZE") / 1000


def compressible(name: str, options: Namespace) -> Figures:
    """The limit is corrected once, so that all servers have about the same resident memory."""
    weights = list(itertools.accumulate(rank**-ZIPF_EXPONENT for rank in range(1, KEYS + 1)))
    dice = random.Random(1)
    orders = Orders()
    wanted = options.megabytes << 20
    with Subject(name, "--save", "", "--maxmemory", wanted * 3 // 4, "--maxmemory-policy", "allkeys-lru") as server:

        def resident() -> int:
            return server.process_figure("status", "RssAnon") * 1024

        def miss_rate() -> float:
            missed = 0
            for _ in range(options.requests // BATCH):
                keys = [f"order:{key}" for key in dice.choices(range(KEYS), cum_weights=weights, k=BATCH)]
                values = server.command("MGET", *keys)
                missing = [("SET", key, orders.next()) for key, value in zip(keys, values, strict=True) if not value]
                missed += len(server.send(missing, BATCH))
            return 100 * missed / int(options.requests)

        while server.field("stats", "evicted_keys") == "0":
            miss_rate()
        server.command("CONFIG", "SET", "maxmemory", wanted * 3 // 4 * wanted // resident())
        miss_rate()
        yield MISSES, "orders of 1 KB", miss_rate()
        yield MEGABYTES, "resident", resident() / 1e6
        yield KEPT, "kept", server.command("DBSIZE") / 1000


def _read_trace(path: Path, count: int) -> list[int]:
    """A .gz or .bz2 file of big-endian 32-bit keys, as in `traces` of github.com/cache2k/cache2k-benchmark."""
    with (bz2 if path.suffix == ".bz2" else gzip).open(path) as file:
        return [key for (key,) in struct.iter_unpack(">I", file.read(4 * count))]


def misses(name: str, options: Namespace) -> Figures:
    def size_of(key: int) -> int:
        """A trace has no sizes, so each key gets a fixed one between 200 bytes and 40 KB."""
        return MEAN_BYTES if options.equal else int(200 * 200 ** (zlib.crc32(b"%d" % key) / 2**32))

    name = with_plain_values(name)
    for path in map(Path, filter(None, options.traces.split(","))):
        keys = _read_trace(path, options.requests)
        missed: list[int] = []
        with Subject(name) as server:
            server.command("CONFIG", "SET", "maxmemory", server.used_memory() + (options.megabytes << 20))
            for first in range(0, len(keys), TRACE_BATCH):
                batch = keys[first : first + TRACE_BATCH]
                found = zip(batch, server.command("MGET", *batch), strict=True)
                if missing := {key: bytes(size_of(key)) for key, value in found if value is None}:
                    reply = server.command("MSET", *(word for pair in missing.items() for word in pair))
                    # Under LFU, Redis 8.8 refuses a write now and then, although it has keys to evict.
                    assert reply == b"OK" or not server.field("server", "simurgh_version"), reply
                    missed += missing
        title = path.name.split(".")[0].removeprefix("trace-")
        yield MISSES, title, 100 * len(missed) / len(keys)
        yield MISSED_BYTES, title, 100 * sum(map(size_of, missed)) / sum(map(size_of, keys))
