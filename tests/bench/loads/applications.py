"""Loads as applications make them. The server and the load share all processors, and each row has a fresh server."""

import json
import os
import re
import signal
import subprocess
import time
from argparse import Namespace
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from pykit import ORACLES, Connection, select, wait_for

from .figures import CPU, RATE, Figures
from .generators import REDIS_BENCHMARK, begin, benchmark, endless, finish
from .subject import ALL_PROCESSORS, Request, Subject

SAVE_POINTS = "3600 1 300 100 60 10000"
# Connections, and the other options of memtier_benchmark.
ORDINARY = {
    "one-connection": (1, "--ratio 1:1 -d 100 --key-maximum 100000"),
    "cache-50": (50, "--ratio 1:10 -d 300 --key-maximum 20000"),
    "cache-1000": (1000, "--ratio 1:10 -d 300 --key-maximum 20000"),
    "quiet-day": (100, "--ratio 1:1 -d 300 --key-maximum 20000 --rate-limiting 50"),
    "sessions": (50, "--ratio 1:1 -d 2000 -R --key-maximum 100000 --expiry-range 1-3"),
    "pages": (20, "--ratio 1:4 -d 100000 -R --key-maximum 2000"),
    "filling": (10, "--ratio 1:0 -d 500 -R --pipeline 32 --key-maximum 2000000"),
    "short-connections": (20, "--ratio 1:4 -d 300 --key-maximum 20000 --reconnect-interval 10"),
}


def defaults(name: str, options: Namespace) -> Figures:
    for row in select(options.rows.split(","), ORDINARY, "row"):
        connections, shape = ORDINARY[row]
        threads = min(max(1, len(os.sched_getaffinity(0)) // 2), connections)
        with Subject(name, "--save", SAVE_POINTS, is_untuned=True, launcher=["setsid"]) as server:
            report = server.folder / "load.json"
            words = [options.memtier, "-s", "127.0.0.1", "-p", server.port, *shape.split(), "--distinct-client-seed"]
            words += ["-t", threads, "-c", connections // threads, "--test-time", options.seconds]
            time.sleep(0.2)
            before = server.cpu_ns_with_children()
            finish(begin([*words, "--json-out-file", report], stderr=subprocess.DEVNULL))
            cpu_ns = server.cpu_ns_with_children() - before
            # A child of Redis must not rewrite during the next measurement.
            os.killpg(server.process.pid, signal.SIGKILL)
            count = json.loads(report.read_text())["ALL STATS"]["Totals"]["Count"]
        yield CPU, row, cpu_ns / count / 1000
        yield RATE, row, count / options.seconds / 1000


@dataclass(frozen=True)
class Crowd:
    title: str
    request: Request
    clients: int = 50
    pipeline: int = 1


KEY = "k:__rand_int__"
OWN_KEY = ["eval", "redis.call('hset',KEYS[1],'f','v') redis.call('expire',KEYS[1],100)", 1, "h" + KEY]
FIXED_KEYS = ["eval", "for _,k in ipairs(KEYS) do redis.call('incr',k) end", 8, *"abcdefgh"]
NO_KEY = ["eval", "redis.call('incr','a') redis.call('incr','b')", 0]
CROWDS = {
    "script": Crowd("a script that writes its key", OWN_KEY),
    "script-pipeline": Crowd("a script that writes its key, pipeline 16", OWN_KEY, pipeline=16),
    "script-queue": Crowd("a script on 8 fixed keys, as in a job queue", FIXED_KEYS),
    "script-no-key": Crowd("a script that declares no key", NO_KEY),
    "dbsize": Crowd("DBSIZE", ["dbsize"]),
    "mget": Crowd("MGET of 100 keys", ["mget", *[KEY] * 100]),
    "mset": Crowd("MSET of 20 keys, 500 clients", ["mset", *[KEY, "v"] * 20], clients=500),
    "incr": Crowd("INCR of one key, pipeline 16", ["incr", "hot"], pipeline=16),
    "xadd": Crowd("XADD to one stream, pipeline 16", ["xadd", "x", "maxlen", "~", 1000, "*", "f", "v"], pipeline=16),
    "get": Crowd("GET", ["get", KEY]),
}
WARM_UP_SECONDS = 0.4
# A server that takes longer to answer a new client gets a rate of 0.
ANSWER_SECONDS_MAX = 4


def calls_of(port: int, command: object, timeout: float = 60) -> int:
    """As a new client sees them."""
    with Connection(port, timeout) as connection:
        calls = re.search(rf"cmdstat_{command}:calls=(\d+)", connection.command("INFO", "commandstats").decode())
    return int(calls[1]) if calls else 0


def _watch(server: Subject, title: str, count: Callable[[], int], seconds: float) -> Figures:
    def counters() -> tuple[int, float, int]:
        return count(), time.monotonic(), server.cpu_ns()

    before = counters()
    time.sleep(seconds)
    done, elapsed, cpu_ns = (last - first for first, last in zip(before, counters(), strict=True))
    yield RATE, title, done / elapsed / 1000
    if done:
        yield CPU, title, cpu_ns / done / 1000


def _crowd(server: Subject, crowd: Crowd, options: Namespace) -> Figures:
    def count() -> int:
        return calls_of(server.port, crowd.request[0], ANSWER_SECONDS_MAX)

    benchmark(server, 2 * options.keys, "-r", options.keys, "-P", 64, "set", KEY, "v", processors=ALL_PROCESSORS)
    shape = ["-r", options.keys, "-n", 10**9, "-c", crowd.clients, "-P", crowd.pipeline]
    with endless([REDIS_BENCHMARK, "-p", server.port, "-q", *shape, *crowd.request]):
        time.sleep(WARM_UP_SECONDS)
        try:
            yield from _watch(server, crowd.title, count, options.seconds)
        except TimeoutError:
            yield RATE, crowd.title, 0


def many_clients(name: str, options: Namespace) -> Figures:
    for row in select(options.rows.split(","), CROWDS, "row"):
        with Subject(name) as server:
            yield from _crowd(server, CROWDS[row], options)


def bullmq(name: str, options: Namespace) -> Figures:
    """One Node process completes empty jobs with a worker of concurrency 50, and adds a job for each that ends."""

    def completed() -> int:
        return int(server.command("ZCARD", "bull:bench:completed"))

    with Subject(name) as server:
        environment = os.environ | {"FRAMEWORK_PORT": str(server.port), "FRAMEWORK_HOME": str(ORACLES / "frameworks")}
        with endless(["node", Path(__file__).with_name("bullmq.mjs")], env=environment):
            wait_for(lambda: completed() >= 3000, "the jobs during which Node compiles its hot code")
            yield from _watch(server, "a job", completed, options.seconds)
