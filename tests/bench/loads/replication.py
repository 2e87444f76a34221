"""What replicas cost: a backlog, a full sync, the stream, and writes that wait for a quorum."""

import gc
import itertools
import os
import random
import re
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from pykit import ORACLES, Connection, Group, Node, encode, wait_for

from .applications import calls_of
from .figures import CPU, MICROSECONDS, MILLISECONDS, PERCENT, RATE, SECONDS, Figures, percentile
from .generators import Strings, benchmark, endless, fill
from .subject import ALL_PROCESSORS, Subject

AT_ONCE = ["--repl-diskless-sync-delay", 0]
INTERVAL = 0.001
BATCH = 20
SET = ["SET", "key:__rand_int__", "__data__"]


def backlog(name: str, options: Namespace) -> Figures:
    def offset_of(server: Subject) -> int:
        return int(server.field("replication", "master_repl_offset"))

    def catch_up(end: int) -> None:
        wait_for(lambda: offset_of(replica) >= end, pause=0.005)

    with (
        Subject(name, "--client-output-buffer-limit", "replica 0 0 0", *AT_ONCE, processors="0,1") as primary,
        Subject(name, "--replicaof", *primary.address, processors="0,1") as replica,
    ):
        wait_for(lambda: replica.field("replication", "master_link_status") == "up")
        fill(primary, options.keys)
        for pipeline in 16, 64:
            catch_up(offset_of(primary))
            replica.freeze()
            figures = Strings("set", 24, pipeline, options.seconds, options.keys).run(primary, "0,1", copies=2)
            end = offset_of(primary)
            before = replica.cpu_ns()
            began = time.monotonic()
            replica.wake()
            catch_up(end)
            seconds = time.monotonic() - began
            yield MICROSECONDS, f"the replica's real time, pipeline {pipeline}", seconds * 1e6 / figures["requests"]
            yield CPU, f"the primary, pipeline {pipeline}", figures["cpu"]
            yield CPU, f"the replica, pipeline {pipeline}", (replica.cpu_ns() - before) / figures["requests"] / 1000


def _write_until(port: int, title: str, batches: list[bytes], is_over: Callable[[], bool]) -> Figures:
    """Sends a batch every millisecond.

    From the due time a stall counts once for each batch that it delays; from the send it counts once.
    """
    since_due = []
    since_sent = []
    with Connection(port) as connection, connection.socket.makefile("rb") as replies:
        start = time.monotonic()
        for number, batch in enumerate(itertools.cycle(batches)):
            due = start + number * INTERVAL
            time.sleep(max(0, due - time.monotonic()))
            sent = time.monotonic()
            connection.socket.sendall(batch)
            assert replies.read(5 * BATCH) == b"+OK\r\n" * BATCH
            since_sent.append(time.monotonic() - sent)
            since_due.append(time.monotonic() - due)
            if number % 50 == 49 and is_over():
                break
    yield MILLISECONDS, f"{title}, p99.9 from the due time", percentile(since_due, 0.999) * 1000
    yield MILLISECONDS, f"{title}, p99.9 from the send", percentile(since_sent, 0.999) * 1000


def _full_sync(title: str, primary: Subject, replica: Subject, options: Namespace) -> Figures:
    """The same writes run without a sync first. That shows the stalls that the machine itself causes."""

    def memory() -> int:
        """Resident bytes, plus the pages that a forked child no longer shares."""
        forks = not primary.field("server", "simurgh_version")
        copied = int(primary.field("persistence", "current_cow_size")) if forks else 0
        return primary.process_figure("status", "VmRSS") * 1024 + copied

    def is_online() -> bool:
        sizes.append(memory())
        return bool(re.search(r"state=online,offset=[1-9]", primary.field("replication", "slave0")))

    primary.send([("DEBUG", "POPULATE", options.keys, "key", 64)])
    writes = (encode("SET", f"key:{random.randrange(options.keys)}", "x" * 64) for _ in itertools.count())
    batches = [b"".join(itertools.islice(writes, BATCH)) for _ in range(min(20_000, options.keys))]
    gc.freeze()
    time.sleep(2 * options.seconds)
    end = time.monotonic() + options.seconds
    yield from _write_until(primary.port, f"{title}, without a sync", batches, lambda: time.monotonic() > end)
    sizes = [memory()]
    start = time.monotonic()
    replica.connection.socket.sendall(encode("REPLICAOF", *primary.address))
    yield from _write_until(primary.port, f"{title}, during a sync", batches, is_online)
    yield SECONDS, f"{title}, the full sync", time.monotonic() - start
    yield PERCENT, f"{title}, the primary's extra memory", (max(sizes) / sizes[0] - 1) * 100


@contextmanager
def _pair(name: str, own: str, others: str, *replica_launcher: str) -> Iterator[tuple[Subject, Subject]]:
    """A primary on the processors `own`. Its future replica and this script run on `others`."""
    directives = ["--enable-debug-command", "yes", *AT_ONCE, "--repl-diskless-load", "swapdb"]
    with ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, os.sched_getaffinity(0))
        os.sched_setaffinity(0, map(int, others.split(",")))
        primary = stack.enter_context(Subject(name, *directives, processors=own))
        yield primary, stack.enter_context(Subject(name, *directives, processors=others, launcher=replica_launcher))


def full_sync_and_stream(name: str, options: Namespace) -> Figures:
    first, _, rest = ALL_PROCESSORS.partition(",")
    for title, own, others in ("own processor", first, rest), ("shared processors", ALL_PROCESSORS, ALL_PROCESSORS):
        # At idle priority, a loading replica delays the measuring client less.
        with _pair(name, own, others, "chrt", "--idle", "0") as (primary, replica):
            yield from _full_sync(title, primary, replica, options)
        with _pair(name, own, others) as (primary, replica):
            replica.send([("REPLICAOF", *primary.address)])
            for pipeline, requests in (16, options.requests), (1, options.requests // 5):
                primary.send([("SET", "a", "b"), ("WAIT", 1, 0)])
                before = primary.cpu_ns_with_children()
                benchmark(primary, requests, "-t", "set", "-P", pipeline, "-r", 100_000, "-d", 64, processors=others)
                primary.send([("SET", "a", "b"), ("WAIT", 1, 0)])
                cost = (primary.cpu_ns_with_children() - before) / requests / 1000
                yield CPU, f"{title}, a replicated SET at pipeline {pipeline}", cost


@contextmanager
def _three_disks(name: str) -> Iterator[tuple[Node, list[str]]]:
    """Yields a primary and its request. Ours is a group with its defaults, and Valkey's SET has a WAITAOF behind it."""
    with ExitStack() as stack:
        if name == "ours":
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            yield stack.enter_context(Group(folder)).settle(), SET
            return
        directives = ["--appendonly", "yes", "--appendfsync", "always", *AT_ONCE]
        primary = stack.enter_context(Subject(name, *directives, is_untuned=True))
        for _ in range(2):
            stack.enter_context(Subject(name, *directives, "--replicaof", *primary.address, is_untuned=True))
        primary.command("SET", "first", 1)
        wait_for(lambda: primary.command("WAITAOF", 1, 2, 1000) == [1, 2], "two replicas that sync")
        yield primary, [*SET, ";", "WAITAOF", "1", "1", "0"]


def _sets_a_second(primary: Node, request: list[str], connections: int, seconds: float) -> float:
    """valkey-benchmark can send two commands as one request. A connection has at most one unacknowledged SET."""
    shape = ["-c", connections, "-r", 1_000_000, "-d", 64, "-n", 2_000_000_000]
    with endless([ORACLES / "valkey-sid/valkey-benchmark", "-p", primary.port, *shape, "-q", "--", *request]):
        wait_for(lambda: calls_of(primary.port, "set") > 10 * connections, "the load")
        before = calls_of(primary.port, "set")
        start = time.monotonic()
        time.sleep(seconds)
        return (calls_of(primary.port, "set") - before) / (time.monotonic() - start)


def quorum(name: str, options: Namespace) -> Figures:
    for connections in 50, 300:
        with _three_disks(name) as (primary, request):
            rate = _sets_a_second(primary, request, connections, options.seconds)
        yield RATE, f"{connections} connections", rate / 1000
