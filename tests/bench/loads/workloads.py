"""Server CPU a request on the workloads by which Redis measures itself, as written and with a pipeline of 16.

--suites is the folder `test-suites` of the PyPI package redis-benchmarks-specification, and --match a regular
expression for their names. --real-time counts that in place of CPU, so a ratio below 1 is a higher rate.
Each workload is shrunk (`specification.py`), and each round runs it on fresh servers. They have processor 0 and
the load processor 1, unless --unpinned. A replica's CPU counts too. A figure is the median of its rounds.
A ratio is the first server's CPU divided by that of the best other one. A server that answers errors has no figure.
The commands that a script calls count as requests.
The ratios are kept in target/bench/workloads.json. --again RATIO repeats the workloads that were above that ratio.
"""

import argparse
import itertools
import json
import math
import os
import re
import selectors
import signal
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from pykit import Connection, ErrorReply, encode, wait_for

from . import specification
from .figures import OUT, draw
from .specification import MemtierLoad, Request, UnsupportedError, Workload
from .subject import ALL_PROCESSORS, Subject

AS_WRITTEN, PIPELINED = "as written", "pipeline 16"
PIPELINE, PRELOAD_PIPELINE = 16, 100
SECONDS_MAX = 30
# A paced load may send only one request a second.
PACED_SECONDS = 1.1
# Requests that cost more get one connection in a pipeline. The server would need seconds for all that are in flight.
SLOW_US = 500
LOSS = 1.15
RATIOS_FILE = OUT / "workloads.json"
# For each way of running, the ratio of each workload.
Ratios = dict[str, dict[str, float]]


def ask(server: Subject, *words: object) -> object:
    reply = server.command(*words)
    if isinstance(reply, ErrorReply):
        raise UnsupportedError(reply.decode(errors="replace")[:60])
    return reply


@contextmanager
def listening(server: Subject, listeners: list[list[Request]]) -> Iterator[None]:
    """Opens connections that drop whatever they get."""
    with ExitStack() as stack:
        selector, has_ended = stack.enter_context(selectors.DefaultSelector()), threading.Event()
        for requests in listeners:
            connection = stack.enter_context(Connection(server.port))
            for request in requests:
                connection.socket.sendall(encode(*request))
            selector.register(connection.socket, selectors.EVENT_READ, connection)

        def drain() -> None:
            while listeners and not has_ended.is_set():
                for key, _ in selector.select(0.05):
                    key.data.socket.recv(1 << 20)

        reader = threading.Thread(target=drain)
        reader.start()
        try:
            yield
        finally:
            has_ended.set()
            reader.join()


@dataclass(frozen=True)
class Cost:
    nanoseconds: int = 0
    requests: int = 0

    def __add__(self, other: "Cost") -> "Cost":
        return Cost(self.nanoseconds + other.nanoseconds, self.requests + other.requests)

    def __sub__(self, other: "Cost") -> "Cost":
        return Cost(self.nanoseconds - other.nanoseconds, self.requests - other.requests)

    def us_each(self) -> float:
        return self.nanoseconds / max(1, self.requests) / 1000


class Trial:
    """One workload on one fresh server."""

    def __init__(self, workload: Workload, name: str, options: argparse.Namespace, stack: ExitStack) -> None:
        self.workload, self.options, self.stack = workload, options, stack
        self.server_processors, self.load_processors = [ALL_PROCESSORS] * 2 if options.unpinned else ["0", "1"]
        self.servers = [self.start(name)]
        self.own_commands = 0
        # For each way of running.
        self.costs: dict[str, Cost] = {}
        if workload.preload:
            self.preload(workload.preload)
        for request in workload.setup:
            ask(self.servers[0], *request)
        if workload.has_replica:
            self.servers.append(self.start(name))
            start = self.total()
            self.settle()
            if workload.is_full_sync:
                self.costs[AS_WRITTEN] = Cost((self.total() - start).nanoseconds, 1)

    def start(self, name: str) -> Subject:
        settings = ["--enable-debug-command", "yes", "--repl-diskless-sync-delay", 0]
        server = self.stack.enter_context(Subject(name, *settings, processors=self.server_processors))
        for setting in self.workload.settings.items():
            ask(server, "CONFIG", "SET", *setting)
        return server

    def begin(self, load: MemtierLoad, *more: object) -> tuple[subprocess.Popen[bytes], Path]:
        server = self.servers[0]
        report = server.folder / f"report-{id(load)}.json"
        words = ["taskset", "-c", self.load_processors, self.options.memtier, "-s", "127.0.0.1", "-p", server.port]
        words += [*load.words, *more, "--json-out-file", report]
        process = subprocess.Popen([str(word) for word in words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return process, report

    def await_connections(self, count: int, processes: list[subprocess.Popen[bytes]]) -> None:
        """Waits until the server has had so many connections, or a load has ended."""
        wait_for(lambda: self.connections() >= count or any(it.poll() is not None for it in processes), pause=0.005)

    def connections(self) -> int:
        self.own_commands += 1
        return int(self.servers[0].field("stats", "total_connections_received"))

    def total(self) -> Cost:
        """All that the servers have done, without the commands by which this class counts."""
        self.own_commands += 1
        commands = int(self.servers[0].field("stats", "total_commands_processed")) - self.own_commands
        if self.options.real_time:
            return Cost(time.monotonic_ns(), commands)
        return Cost(sum(map(Subject.cpu_ns_with_children, self.servers)), commands)

    def preload(self, load: MemtierLoad) -> None:
        """memtier_benchmark notices the end of its thread only once a second, unless a signal wakes it."""
        before = self.connections()
        process, report = self.begin(load, "-c", 1, "--pipeline", PRELOAD_PIPELINE, "-n", load.requests)
        self.await_connections(before + 1, [process])
        deadline = time.monotonic() + SECONDS_MAX
        while process.poll() is None and len(os.listdir(f"/proc/{process.pid}/task")) > 1:
            if time.monotonic() > deadline:
                raise UnsupportedError("the load does not end")
            time.sleep(0.01)
        process.send_signal(signal.SIGINT)
        self.finish((process, report))

    def finish(self, running: tuple[subprocess.Popen[bytes], Path]) -> int:
        """Returns the number of answered requests."""
        process, report = running
        try:
            status = process.wait(SECONDS_MAX)
        except subprocess.TimeoutExpired:
            raise UnsupportedError("the load does not end") from None
        count = status == 0 and re.search(rb'"Totals":\s*\{\s*"Count":\s*([1-9]\d*)', report.read_bytes())
        if not count:
            raise UnsupportedError("the load has failed")
        return int(count[1])

    def settle(self) -> None:
        """Waits for a save, and until a replica has everything."""
        primary, *replicas = self.servers
        wait_for(lambda: primary.field("persistence", "rdb_bgsave_in_progress") == "0", seconds=SECONDS_MAX)
        for replica in replicas:
            ask(replica, "REPLICAOF", "127.0.0.1", primary.port)
            wait_for(lambda it=replica: it.field("replication", "master_link_status") == "up", seconds=SECONDS_MAX)
            ask(primary, "SET", "last-write", 1)
            ask(primary, "WAIT", 1, 1000 * SECONDS_MAX)

    def run_loads(self, pipeline: int | None, connections_max: int) -> Cost:
        """The server counts the requests, because it has also run some that are not answered yet."""
        workload, running, start, opened = self.workload, [], self.total(), self.connections()
        more = ["-n", 1] if workload.is_one_request else ["--test-time", SECONDS_MAX]
        # With the default seed, every connection of every turn would draw the same few keys.
        more += ["--randomize", "--distinct-client-seed"]
        for load in workload.loads:
            connections = min(load.connections, connections_max)
            running.append(self.begin(load, "-c", connections, "--pipeline", pipeline or load.pipeline, *more))
            opened += connections
        if workload.is_one_request:
            requests = sum(map(self.finish, running))
            self.settle()
            return Cost((self.total() - start).nanoseconds, requests)
        processes = [process for process, _ in running]
        self.await_connections(opened, processes)
        connected = self.total()
        time.sleep(PACED_SECONDS if workload.is_paced else self.options.seconds)
        # The load needs a moment to build a pipeline of large requests.
        deadline = time.monotonic() + PACED_SECONDS
        while (cost := self.total() - connected).requests < 1 and time.monotonic() < deadline:
            time.sleep(self.options.seconds)
        self.end_loads(processes)
        self.settle()
        # A replica may run its last commands later.
        return self.total() - connected if workload.has_replica else cost

    def end_loads(self, processes: list[subprocess.Popen[bytes]]) -> None:
        """Returns once the server has run all that it has got."""
        if any(process.poll() for process in processes):
            raise UnsupportedError("the load has failed")
        for process in processes:
            process.kill()
            process.wait()
        earlier, latest = None, self.total().requests
        while earlier != latest:
            time.sleep(0.002)
            earlier, latest = latest, self.total().requests

    def errors(self) -> int:
        return int(self.servers[0].field("stats", "total_error_replies"))

    def take_turn(self, way: str) -> None:
        """Runs the loads once, and adds what they cost."""
        is_slow = way == PIPELINED and self.costs.get(AS_WRITTEN, Cost()).us_each() > SLOW_US
        if self.workload.needs_new_keys:
            ask(self.servers[0], "FLUSHALL", "SYNC")
        with listening(self.servers[0], self.workload.listeners):
            errors = self.errors()
            cost = self.run_loads(PIPELINE if way == PIPELINED else None, 1 if is_slow else sys.maxsize)
        if self.errors() - errors > cost.requests / 100:
            raise UnsupportedError("it answers errors")
        self.costs[way] = self.costs.get(way, Cost()) + cost


def measure(workload: Workload, options: argparse.Namespace, failures: dict[str, Exception]) -> dict[str, Trial]:
    """Returns a finished trial for each server that has not failed.

    The servers take short turns, so that a slow second of a shared machine does not fall on one of them.
    """
    trials: dict[str, Trial] = {}

    @contextmanager
    def noting_failure(name: str) -> Iterator[None]:
        try:
            yield
        except (UnsupportedError, AssertionError, OSError) as error:
            failures[name] = error
            trials.pop(name, None)

    ways = [AS_WRITTEN]
    ways += [PIPELINED] if workload.may_be_pipelined else []
    turns = 0 if workload.is_full_sync else 1 if workload.is_one_request or workload.is_paced else options.turns
    with ExitStack() as stack:
        for name in options.servers:
            with noting_failure(name):
                trials[name] = Trial(workload, name, options, stack)
        for way, _ in itertools.product(ways, range(turns)):
            for name, trial in list(trials.items()):
                with noting_failure(name):
                    trial.take_turn(way)
    return trials


def compare(workload: Workload, options: argparse.Namespace, ratios: Ratios) -> None:
    rounds: dict[str, dict[str, list[float]]] = {AS_WRITTEN: {}, PIPELINED: {}}
    failures: dict[str, Exception] = {}
    for _ in range(options.rounds):
        for name, trial in measure(workload, options, failures).items():
            for way, cost in trial.costs.items():
                rounds[way].setdefault(name, []).append(cost.us_each())
                if cost.requests <= 0:
                    failures[name] = UnsupportedError("it has ended no request")
    ours, *peers = options.servers
    for way, figures in rounds.items():
        whole = {name: figures[name] for name in figures if name not in failures}
        if ours in whole and (others := [whole[name] for name in peers if name in whole]):
            best = min(others, key=statistics.median)
            each = [own / peer for own, peer in zip(whole[ours], best, strict=True)]
            ratios[way][workload.name] = statistics.median(each)
            spread = f" ({min(each):.2f} to {max(each):.2f})" if len(each) > 1 else ""
            cells = " | ".join(f"{statistics.median(whole[it]):.2f}" if it in whole else "" for it in options.servers)
            print(f"| {workload.name} | {way} | {statistics.median(each):.2f}{spread} | {cells} |", flush=True)
    for name, error in failures.items():
        print(f"no figure: {workload.name} on {name}: {error}", file=sys.stderr, flush=True)


def draw_ratios(ratios: Ratios) -> None:
    """All ratios in order, on a logarithmic scale."""
    lines = {}
    for way, figures in ratios.items():
        in_order = enumerate(sorted(figures.values()))
        lines[f"{way}: {len(figures)} workloads"] = [((at + 0.5) / len(figures), math.log2(it)) for at, it in in_order]
    up = {float(power): f"{2**power:g}" for power in range(-3, 4)}
    draw("workloads", "Server CPU a request, as a share of the better peer's", {0: "best", 1: "worst"}, up, lines)


def compare_all(options: argparse.Namespace) -> None:
    paths = [path for path in sorted(Path(options.suites).glob("memtier_*.yml")) if re.search(options.match, path.stem)]
    if not paths:
        sys.exit(f"{options.suites} has no such workload")
    OUT.mkdir(parents=True, exist_ok=True)
    ratios: Ratios = {AS_WRITTEN: {}, PIPELINED: {}}
    if options.again:
        ratios = json.loads(RATIOS_FILE.read_text())
        above = {name for figures in ratios.values() for name, ratio in figures.items() if ratio > options.again}
        paths = [path for path in paths if specification.name_of(path) in above]
    print("| workload | run | ratio | " + " | ".join(f"{name}, µs" for name in options.servers) + " |")
    print("| --- " * (3 + len(options.servers)) + "|")
    for path in paths:
        try:
            compare(specification.read(path), options, ratios)
        except UnsupportedError as error:
            print(f"left out: {path.stem}: {error}", file=sys.stderr)
        RATIOS_FILE.write_text(json.dumps(ratios, indent=1))
    for way, figures in ratios.items():
        if figures:
            mean, losses = statistics.geometric_mean(figures.values()), sum(it > LOSS for it in figures.values())
            print(f"\n{way}: {len(figures)} workloads, geometric mean {mean:.2f}, {losses} above {LOSS}")
    draw_ratios(ratios)
