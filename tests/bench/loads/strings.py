"""GET and SET. The server has processor 0 and the load processor 1, or they share both."""

import functools
import math
import time
from argparse import Namespace

from pykit import Connection, encode

from .figures import CPU, MICROSECONDS, MILLISECONDS, PERCENT, RATE, Figures, Results, draw, label_of, medians
from .generators import Strings, benchmark, fill, finish
from .subject import Subject

BOTH = "0,1"
SPIN = "local stop = redis.call('TIME')[1] + ARGV[1] while redis.call('TIME')[1] + 0 < stop do end"


def throughput(name: str, options: Namespace) -> Figures:
    with Subject(name, processors=BOTH) as server:
        fill(server, options.keys)
        for pipeline in 1, 4, 16, 64, 256:
            figures = Strings("get", 24, pipeline, options.seconds, options.keys).run(server, BOTH, copies=2)
            yield RATE, f"pipeline {pipeline}", figures["rate"] / 1000


def draw_throughput(results: Results, options: Namespace) -> None:
    lines = {label_of(name): list(enumerate(medians(results[RATE], name))) for name in options.servers}
    millions = math.ceil(max(rate for line in lines.values() for _, rate in line) / 1000)
    up = {1000.0 * mark: mark for mark in range(millions + 1)}
    draw("throughput", "Million GETs a second on two processors", dict(enumerate(results[RATE])), up, lines)


@functools.cache
def _half_rate(names: tuple[str, ...], keys: int, seconds: float) -> float:
    rates = []
    for name in names:
        with Subject(name, processors=BOTH) as server:
            fill(server, keys)
            rates.append(Strings("get", 50, 1, seconds, keys).run(server, BOTH)["rate"])
    return min(rates) / 2


def latency(name: str, options: Namespace) -> Figures:
    rate = _half_rate(tuple(options.servers), options.keys, options.seconds)
    with Subject(name, processors=BOTH) as server:
        fill(server, options.keys)
        figures = Strings("get", 50, 1, options.seconds, options.keys, rate=rate).run(server, BOTH)
    for percentile in "p50", "p90", "p99", "p99.9":
        yield MICROSECONDS, percentile, figures[percentile]


def draw_latency(results: Results, options: Namespace) -> None:
    table = results[MICROSECONDS]
    lines = {label_of(name): list(enumerate(map(math.log10, medians(table, name)))) for name in options.servers}
    powers = [power for line in lines.values() for _, power in line]
    up = {float(power): f"{10**power:,}" for power in range(math.floor(min(powers)), math.floor(max(powers)) + 2)}
    rate = _half_rate(tuple(options.servers), options.keys, options.seconds)
    draw("latency", f"Microseconds for a GET, at {rate:,.0f} a second", dict(enumerate(table)), up, lines)


def sharing(name: str, options: Namespace) -> Figures:
    def sets(keys: int) -> Strings:
        return Strings("set", 24, 64, options.seconds, keys)

    def rate(keys: int, copies: int = 1) -> float:
        return sets(keys).run(server, BOTH, copies)["rate"] / 1000

    with Subject(name, "--threads", 2, processors=BOTH) as server:
        fill(server, options.keys)
        yield RATE, "SET", rate(options.keys, copies=2)
        for title, keys in ("all keys", options.keys), ("one key", 1):
            other = sets(keys).begin(server, BOTH)
            yield RATE, f"SET, one load beside a load on {title}", rate(options.keys)
            finish(other)
        # A pipeline over all keys would meet the script's shard at once, so this load has one key in another shard.
        yield RATE, "SET of one key", rate(1)
        with Connection(server.port) as script:
            script.socket.sendall(encode("EVAL", SPIN, 1, "busy", math.ceil(options.seconds) + 2))
            time.sleep(0.1)
            yield RATE, "SET of one key beside a busy script", rate(1)
    evicting = "--maxmemory 64mb --maxmemory-policy allkeys-lru"
    for title, directives in ("eight threads", "--threads 8"), ("evicting", evicting):
        with Subject(name, *directives.split(), processors=BOTH) as server:
            fill(server, options.keys)
            yield RATE, f"SET, {title}", rate(options.keys, copies=2)


def backends(name: str, options: Namespace) -> Figures:
    with Subject(name, processors="0") as server:
        fill(server, options.keys)
        for connections in 50, 1000:
            for pipeline in 1, 16:
                figures = Strings("get", connections, pipeline, options.seconds, options.keys).run(server)
                yield CPU, f"{connections} connections, pipeline {pipeline}", figures["cpu"]


def polling(name: str, options: Namespace) -> Figures:
    with Subject(name, processors="0") as server:
        fill(server, options.keys)
        for rate in 1000, 20_000:
            figures = Strings("get", 10, 1, options.seconds, options.keys, rate=rate).run(server)
            for percentile in "p50", "p99":
                yield MICROSECONDS, f"{percentile} at {rate} a second", figures[percentile]
            yield PERCENT, f"of a processor, at {rate} a second", figures["cpu"] * figures["rate"] / 1e4
        before = server.cpu_ns()
        time.sleep(0.5)
        yield PERCENT, "of a processor, idle", (server.cpu_ns() - before) / 0.5e7


def large(name: str, options: Namespace) -> Figures:
    for title, test, has_log in ("GET of 32 KiB", "get", "no"), ("SET of 32 KiB with `everysec`", "set", "yes"):
        with Subject(name, "--appendonly", has_log, "--appendfsync", "everysec", processors="0") as server:
            fill(server, 2000, 32768)
            yield CPU, title, Strings(test, 50, 1, options.seconds, 2000, 32768).run(server)["cpu"]
    with Subject(name, processors="0") as server:
        longest = Strings("fill", 4, 32, 0, options.keys).run(server)["max"]
        yield MILLISECONDS, f"longest wait while {options.keys:,} keys come", longest / 1000


def everysec(name: str, options: Namespace) -> Figures:
    for title, processors in ("one processor", "0"), ("two processors", BOTH):
        with Subject(name, "--appendonly", "yes", "--appendfsync", "everysec", processors=processors) as server:
            fill(server, options.keys)
            for pipeline, factor in (1, 1), (16, 4), (64, 6):
                words = ["-t", "set", "-P", pipeline, "-r", options.keys, "-d", 64]
                yield CPU, f"{title}, pipeline {pipeline}", benchmark(server, factor * options.requests, *words)


def always(name: str, options: Namespace) -> Figures:
    with Subject(name, "--appendonly", "yes", "--appendfsync", "always", processors="0") as server:
        for connections in 1, 50, 300:
            figures = Strings("set", connections, 1, options.seconds, options.keys).run(server)
            yield RATE, f"{connections} connections", figures["rate"] / 1000
