"""What a snapshot, a rewrite or a command on a huge collection does to other clients."""

import json
import multiprocessing
import random
import re
import tempfile
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from pykit import REPOSITORY, Connection, encode, select, wait_for

from .figures import MEGABYTES, MILLISECONDS, SECONDS, Figures, percentile
from .generators import begin, fill, finish
from .subject import Request, Subject, pour

JOBS_IN_A_RUN = 3
PROBED_KEYS = 64
PROBES = 4
ELEMENTS_IN_A_REQUEST = 200


def _is_saving(server: Subject) -> bool:
    fields = "rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"
    text = server.command("INFO", "persistence").decode()
    return any(f"{field}:1" in text for field in fields)


def _shared_bytes(server: Subject) -> int:
    """Of the process and its children. What they share counts once."""
    own = server.process.pid
    total = 0
    for process in own, *Path(f"/proc/{own}/task/{own}/children").read_text().split():
        # A child may have ended meanwhile.
        with suppress(OSError, IndexError):
            total += int(re.findall(r"^Pss:\s+(\d+)", Path(f"/proc/{process}/smaps_rollup").read_text(), re.M)[0])
    return total * 1024


def _during(job: str, server: Subject, options: Namespace) -> Figures:
    """The load sends 10,000 SETs and GETs a second. Memory has a run of its own, because asking for it takes time."""
    words = [REPOSITORY / options.generator, "--port", server.port, "--keys", options.keys, "--connections", 10]
    words += ["--rate", 10_000, "--job", job]
    lines = finish(begin([*words, "--seconds", options.seconds, "--repeat", JOBS_IN_A_RUN])).splitlines()
    at_rest, during = map(json.loads, lines)
    yield MILLISECONDS, f"p99.9 at rest, before {job}", at_rest["p999"]
    yield MILLISECONDS, f"p99.9 during {job}", during["p999"]
    yield MILLISECONDS, f"longest wait during {job}", during["max"]
    yield SECONDS, job, during["seconds"] / JOBS_IN_A_RUN
    load = begin([*words, "--seconds", 2, "--repeat", 1])
    samples = []
    while load.poll() is None:
        samples.append((_shared_bytes(server), _is_saving(server)))
        time.sleep(0.1)
    finish(load)
    start = next((at for at, (_, is_saving) in enumerate(samples) if is_saving), len(samples))
    extra = max(samples[start:] or samples)[0] - max(samples[:start] or samples[:1])[0]
    yield MEGABYTES, f"extra memory during {job}", extra / 1e6


def save(name: str, options: Namespace) -> Figures:
    with tempfile.TemporaryDirectory() as folder:
        with Subject(name, folder=folder) as server:
            fill(server, options.keys)
            yield from _during("BGSAVE", server, options)
        with Subject(name, folder=folder) as server:
            assert server.command("DBSIZE") == options.keys, "the snapshot lacks keys"
            yield SECONDS, "start from a snapshot", server.start_seconds
    with tempfile.TemporaryDirectory() as folder:
        logging = ["--appendonly", "yes", "--appendfsync", "everysec"]
        with Subject(name, *logging, folder=folder) as server:
            fill(server, options.keys)
            server.stop()
        with Subject(name, *logging, folder=folder) as server:
            assert server.command("DBSIZE") == options.keys, "the append-only file lacks keys"
            yield SECONDS, "start from an append-only file", server.start_seconds
            yield from _during("BGREWRITEAOF", server, options)


@dataclass(frozen=True)
class Collection:
    """`big` is filled by `add`, and `other` has a tenth of its elements. `change` goes on while it is saved."""

    add: str
    element: Callable[[int], Request]
    change: Callable[[int], Request]
    operations: list[str]


COLLECTIONS = {
    "set": Collection(
        "SADD",
        lambda at: [f"member:{at:09}"],
        lambda at: ["SREM", "big", f"member:{at:09}"],
        ["SUNIONSTORE result big other", "SMEMBERS big", "SINTERCARD 2 big other"],
    ),
    "zset": Collection(
        "ZADD",
        lambda at: [at, f"member:{at:09}"],
        lambda at: ["ZADD", "big", 1, f"member:{at:09}"],
        ["ZUNIONSTORE result 2 big other", "ZRANGE big 0 -1", "ZCOUNT big -inf +inf"],
    ),
    "hash": Collection(
        "HSET",
        lambda at: [f"field:{at:09}", "value"],
        lambda at: ["HSET", "big", f"field:{at:09}", "other"],
        ["HGETALL big", "HRANDFIELD big 1000000"],
    ),
    "list": Collection(
        "RPUSH",
        lambda at: [f"element:{at:09}"],
        lambda at: ["LSET", "big", at, "other"],
        ["LRANGE big 0 -1", "LPOS big missing"],
    ),
    "stream": Collection(
        "XADD",
        lambda at: [f"{at + 1}-1", "field", f"{at:09}"],
        lambda at: ["XDEL", "big", f"{at + 1}-1"],
        ["XRANGE big - +"],
    ),
}


def _filling(kind: Collection, key: str, count: int) -> Iterator[bytes]:
    step = 1 if kind.add == "XADD" else ELEMENTS_IN_A_REQUEST
    for first in range(0, count, step):
        elements = map(kind.element, range(first, min(first + step, count)))
        yield encode(kind.add, key, *(word for element in elements for word in element))


def _probe(port: int, request: Callable[[], Request], is_over: Callable[[], bool]) -> list[float]:
    """Sends a request every millisecond. Returns how many ms after its due time each was answered."""
    delays = []
    with Connection(port) as connection:
        due = time.perf_counter()
        while not delays or not is_over():
            connection.command(*request())
            now = time.perf_counter()
            delays.append((now - due) * 1000)
            due += 0.001
            if due > now:
                time.sleep(due - now)
                # Oversleeping is not the server's delay.
                due = max(due, time.perf_counter() - 0.0005)
    return delays


@contextmanager
def _probed(port: int) -> Iterator[list[float]]:
    """The list has the delays of GETs afterwards. They come from another process, which long replies do not hold up."""
    context = multiprocessing.get_context("fork")
    over = context.Event()
    results = context.SimpleQueue()

    def probe_all() -> None:
        def probe(_: int) -> list[float]:
            return _probe(port, lambda: ("GET", f"key:{random.randrange(PROBED_KEYS)}"), over.is_set)

        with ThreadPoolExecutor(PROBES) as pool:
            results.put([delay for delays in pool.map(probe, range(PROBES)) for delay in delays])

    prober = context.Process(target=probe_all, daemon=True)
    prober.start()
    time.sleep(0.5)
    delays: list[float] = []
    yield delays
    over.set()
    delays += results.get()
    prober.join()


def _timed(server: Subject, title: str, work: Callable[[], object]) -> Figures:
    with _probed(server.port) as delays:
        start = time.perf_counter()
        work()
        seconds = time.perf_counter() - start
    yield SECONDS, title, seconds
    yield MILLISECONDS, f"p99.9 of GET during {title}", percentile(delays, 0.999)
    yield MILLISECONDS, f"longest GET during {title}", max(delays)


def _saved_under_changes(server: Subject, title: str, change: Callable[[], Request]) -> Figures:
    changes: list[float] = []

    def work() -> None:
        over = threading.Event()
        server.send([["BGSAVE"]])
        with ThreadPoolExecutor(1) as pool:
            changing = pool.submit(_probe, server.port, change, over.is_set)
            try:
                wait_for(lambda: not _is_saving(server), "the save", seconds=600, pause=0.005)
            finally:
                over.set()
            changes.extend(changing.result())

    yield from _timed(server, title, work)
    yield MILLISECONDS, f"longest {change()[0]} during {title}", max(changes)


def collections(name: str, options: Namespace) -> Figures:
    def measure(type_name: str, kind: Collection) -> Figures:
        with Subject(name) as server:
            server.send([("SET", f"key:{at}", "x" * 16) for at in range(PROBED_KEYS)])
            pour(server.port, _filling(kind, "big", options.elements))
            pour(server.port, _filling(kind, "other", options.elements // 10))
            title = f"BGSAVE ({type_name})"
            yield from _saved_under_changes(server, title, lambda: kind.change(random.randrange(options.elements)))
            for operation in *kind.operations, "DEL big":
                request = [encode(*operation.split())]
                yield from _timed(server, f"{operation} ({type_name})", partial(pour, server.port, request))

    for type_name in select(options.types.split(","), COLLECTIONS, "type"):
        yield from measure(type_name, COLLECTIONS[type_name])
