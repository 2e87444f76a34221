"""The storage engines. The CPU includes the merges that follow a test. Each server writes a log, and syncs it later.

For RocksDB and LMDB the build needs their features: see docs/contributors/adding-an-engine.md.
"""

import functools
import json
import random
import statistics
import time
from argparse import Namespace
from collections.abc import Callable
from contextlib import suppress

from pykit import ORACLES, select

from .figures import CPU, RATE, Figures, Unit, draw
from .generators import Strings, begin, compiled, finish
from .subject import Request, Subject

# In the order that YCSB advises.
WORKLOADS = ["load", "a", "b", "c", "f", "d", "e"]
YCSB_THREADS = 16
# A scan reads 50 records on average.
SCAN_SHARE = 25
ELEMENT_BYTES = 200
ELEMENT_READS = 300
ELEMENT_WRITES = 20_000
BATCH = 100
MIB = 1 << 20
WRITTEN = Unit("bytes written for a byte")
MEBIBYTES = Unit("MiB")


def measured(server: Subject, title: str, run: Callable[[], dict[str, float]], writes_bytes: int = 0) -> Figures:
    before = server.cpu_ns()
    # Counts `write` and its kin, but not `send`.
    written = server.process_figure("io", "wchar")
    report = run()
    server.await_idleness(0.2)
    yield CPU, title, (server.cpu_ns() - before) / report["requests"] / 1000
    yield RATE, title, report["rate"] / 1000
    if writes_bytes:
        yield WRITTEN, title, (server.process_figure("io", "wchar") - written) / report["requests"] / writes_bytes


def ycsb(server: Subject, options: Namespace) -> Figures:
    """A record has about 1.1 KB."""
    records = options.records

    def run(workload: str) -> dict[str, float]:
        nonlocal records
        operations = options.operations // (SCAN_SHARE if workload == "e" else 1)
        words = [compiled("ycsb"), server.port, workload, YCSB_THREADS, records, operations]
        report: dict[str, float] = json.loads(finish(begin(words)))
        records = int(report["records"])
        return report

    for workload in WORKLOADS:
        title = "YCSB load" if workload == "load" else f"YCSB {workload.upper()}"
        yield from measured(server, title, functools.partial(run, workload))


def strings(server: Subject, options: Namespace, pipeline: int = 16) -> Figures:
    def run(test: str, keys: int) -> dict[str, float]:
        return Strings(test, 16, pipeline, 2, keys, 1000).run(server, "0,1")

    how = "" if pipeline > 1 else ", no pipeline"
    yield from measured(server, f"SET of new keys{how}", lambda: run("fill", options.records))
    yield from measured(server, f"GET of all keys{how}", lambda: run("get", options.records))
    run("get", 1000)
    yield from measured(server, f"GET of hot keys{how}", lambda: run("get", 1000))
    yield from measured(server, f"SET of all keys{how}", lambda: run("set", options.records), writes_bytes=1000)


def elements(server: Subject, options: Namespace) -> Figures:
    """Other keys push the collections out of memory first. Few elements are read, so that most pages are still cold."""
    dice = random.Random(1)

    def send(requests: list[Request]) -> dict[str, float]:
        began = time.monotonic()
        assert None not in server.send(requests, BATCH), "an element is missing"
        return {"requests": len(requests), "rate": len(requests) / (time.monotonic() - began)}

    def text(number: int) -> bytes:
        return random.Random(number).randbytes(ELEMENT_BYTES)

    kinds: dict[str, tuple[Callable[[int], Request], Callable[[int], Request]]] = {
        "LINDEX": (lambda at: ("RPUSH", text(at)), lambda at: (at,)),
        "HGET": (lambda at: ("HSET", at, text(at)), lambda at: (at,)),
        "ZSCORE": (lambda at: ("ZADD", at, text(at)), lambda at: (text(at),)),
        "XRANGE": (lambda at: ("XADD", f"{at}-1", "field", text(at)), lambda at: (at, at)),
        "GETBIT": (lambda at: ("SETBIT", at * ELEMENT_BYTES * 8, 1), lambda at: (at * ELEMENT_BYTES * 8,)),
        "ZINCRBY": (lambda at: ("ZADD", at, text(at)), lambda at: (dice.randrange(options.records), text(at))),
    }
    keys = [(read, size) for read in kinds for size in (options.records // 10, options.records)]
    for read, size in keys:
        send([(name, f"{read}{size}", *words) for name, *words in map(kinds[read][0], range(size))])
    Strings("fill", 16, 16, 0, 1500 * options.megabytes, 1000).run(server, "0,1")
    server.await_idleness(0.2)
    for read, size in keys:
        # Writes must be so many that their checkpoints count.
        count = min(size, ELEMENT_WRITES) if read == "ZINCRBY" else ELEMENT_READS
        reads = [(read, f"{read}{size}", *kinds[read][1](at)) for at in dice.sample(range(size), count)]
        yield from measured(server, f"{read} among {size:,}", functools.partial(send, reads))


PARTS: dict[str, Callable[[Subject, Namespace], Figures]] = {
    "ycsb": ycsb,
    "strings": strings,
    "single": functools.partial(strings, pipeline=1),
    "elements": elements,
}


def beside_kvrocks(name: str, options: Namespace) -> Figures:
    directives: list[object] = ["--maxmemory", f"{options.megabytes}mb"]
    if name == "kvrocks":
        name = str(ORACLES / "kvrocks/bin/kvrocks")
        # It has buffers for writes besides this cache.
        directives = ["--dir", ".", "--rocksdb.block_cache_size", 32, "--rocksdb.compression", "no"]
    for part in select(options.parts.split(","), PARTS, "part"):
        with Subject(name, *directives, is_untuned=True) as server:
            yield from PARTS[part](server, options)
            yield MEBIBYTES, f"most resident memory, {part}", server.process_figure("status", "VmHWM") / 1024


SOAK_VALUE_BYTES = 1000
SAMPLE_SECONDS = 5
SAVE_SECONDS = 120
EXPIRY_SECONDS = 30
# The last third of the run may be this much above the second third.
TREND_MAX = 1.1
FILES = "the engine's files"
LIVE = "live data"


def _sizes(server: Subject) -> dict[str, float]:
    """In MiB."""
    files = 0
    for path in server.folder.glob("**/engine/**/*"):
        with suppress(FileNotFoundError):
            files += path.stat().st_blocks * 512
    live = server.command("DBSIZE") * SOAK_VALUE_BYTES
    return {FILES: files / MIB, LIVE: live / MIB, "resident memory": server.process_figure("status", "VmRSS") / 1024}


def _overwrite(server: Subject, options: Namespace) -> dict[float, dict[str, float]]:
    """Returns the sizes by minute. The values do not compress."""
    dice = random.Random(1)

    def request() -> Request:
        value = dice.randbytes(SOAK_VALUE_BYTES)
        if dice.random() < 0.25:
            return "SET", f"session:{dice.getrandbits(64)}", value, "EX", EXPIRY_SECONDS
        return "SET", f"key:{dice.randrange(options.keys)}", value

    server.send([("SET", f"key:{key}", dice.randbytes(SOAK_VALUE_BYTES)) for key in range(options.keys)], BATCH)
    samples: dict[float, dict[str, float]] = {}
    began = time.monotonic()
    saves = 0
    while (seconds := time.monotonic() - began) < options.minutes * 60:
        server.send([request() for _ in range(BATCH)], BATCH)
        if seconds >= len(samples) * SAMPLE_SECONDS:
            samples[seconds / 60] = _sizes(server)
        if seconds >= (saves + 1) * SAVE_SECONDS:
            server.command("BGSAVE", "SCHEDULE")
            saves += 1
        time.sleep(max(0, began + seconds + BATCH / options.rate - time.monotonic()))
    return samples


def soak(name: str, options: Namespace) -> Figures:
    """Fails if the files exceed three times the live data plus 128 MiB, or if a size trends upwards."""
    with Subject(name, "--maxmemory", "32mb", is_untuned=True) as server:
        samples = _overwrite(server, options)
    lines = {title: [(minute, sizes[title]) for minute, sizes in samples.items()] for title in samples[min(samples)]}
    top = max(max(sizes.values()) for sizes in samples.values())
    across = {options.minutes * sixth / 6: f"{options.minutes * sixth / 6:.3g} min" for sixth in range(7)}
    draw("soak", "MiB", across, {float(mark): mark for mark in range(0, int(top) + 101, 100)}, lines)
    assert all(0 < sizes[FILES] < 3 * sizes[LIVE] + 128 for sizes in samples.values()), "the files are too large"
    third = len(samples) // 3
    for title, line in lines.items():
        figures = [figure for _, figure in line]
        second, last = (statistics.mean(figures[first : first + third]) for first in (third, 2 * third))
        assert last <= TREND_MAX * second, f"{title}: {second:.0f} MiB in the second third, and {last:.0f} in the last"
        yield MEBIBYTES, f"{title}, at most", max(figures)
