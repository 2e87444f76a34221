#!/usr/bin/env python3
"""SETs a second that are on two of three disks when they are acknowledged. Prints Markdown.

usage: tests/bench/quorum.py [ROUNDS [SECONDS]]

Ours is a group of three with its default settings. Valkey is a primary and two replicas with `appendfsync always`,
and each SET has `WAITAOF 1 1 0` behind it in the same packet. Every figure comes from a fresh start, in shuffled order.
The nodes and the load share all processors and one disk; TMPDIR chooses the disk.

The load is valkey-benchmark, because it can send two commands as one request. It needs
`tests/oracles/install --with-bench`.
"""

import contextlib
import functools
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

from loads import print_table, rounds
from pykit import ORACLES, Connection, Server, free_port, program, wait_for

VALKEY = "valkey-sid"
NAMES = ["ours", VALKEY]
CONNECTIONS = 50, 300
SET = ["SET", "key:__rand_int__", "__data__"]
GOAL = 1.5


def info(server: Server, section: str) -> str:
    with Connection(server.port) as connection:
        return str(connection.command("INFO", section).decode())


def start_group(stack: contextlib.ExitStack) -> Server:
    ports = [(free_port(), free_port()) for _ in range(3)]
    peers = [f"127.0.0.1:{port}@{group_port}" for port, group_port in ports]
    nodes = [
        stack.enter_context(Server(program("ours"), "--group-peers", *peers, "--group-port", group_port, port=port))
        for port, group_port in ports
    ]
    wait_for(lambda: all("group_state:ok" in info(node, "group") for node in nodes), "a group")
    return next(node for node in nodes if "group_role:primary" in info(node, "group"))


def start_valkey(stack: contextlib.ExitStack) -> Server:
    options = ["--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", 0]
    primary = stack.enter_context(Server(program(VALKEY), *options))
    for _ in range(2):
        stack.enter_context(Server(program(VALKEY), *options, "--replicaof", "127.0.0.1", primary.port))
    primary.command("SET", "first", 1)
    wait_for(lambda: primary.command("WAITAOF", 1, 2, 1000) == [1, 2], "two replicas that sync")
    return primary


def count_sets(primary: Server) -> tuple[int, float]:
    """Returns the SETs so far and the time. A connection has one at most that is not yet acknowledged."""
    found = re.search(r"cmdstat_set:calls=(\d+)", info(primary, "commandstats"))
    return int(found[1]) if found else 0, time.monotonic()


def sets_a_second(primary: Server, request: list[str], connections: int, seconds: float) -> float:
    options = ["-h", "127.0.0.1", "-p", primary.port, "-c", connections, "-r", 1_000_000, "-d", 64, "-n", 2_000_000_000]
    command = [ORACLES / VALKEY / "valkey-benchmark", *options, "-q", "--", *request]
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.DEVNULL) as load:
        try:
            wait_for(lambda: count_sets(primary)[0] > 10 * connections, "the load")
            before, start = count_sets(primary)
            time.sleep(seconds)
            after, end = count_sets(primary)
            # valkey-benchmark ends at the first error reply.
            if load.poll() is not None:
                sys.exit("the load has failed")
        finally:
            load.kill()
    return (after - before) / (end - start)


def measure(seconds: float, name: str) -> Iterator[tuple[str, float]]:
    start, request = (start_group, SET) if name == "ours" else (start_valkey, [*SET, ";", "WAITAOF", "1", "1", "0"])
    for connections in CONNECTIONS:
        with contextlib.ExitStack() as stack:
            yield f"{connections} connections", sets_a_second(start(stack), request, connections, seconds) / 1000


def main(count: str = "5", seconds: str = "10") -> None:
    results = rounds(int(count), NAMES, functools.partial(measure, float(seconds)))
    print_table("thousand SETs a second", results, NAMES)
    print()
    for row, figures in results.items():
        ours, theirs = (statistics.median(figures[name]) for name in NAMES)
        print(f"{row}: {ours / theirs:.2f} times Valkey; the goal is {GOAL}")


if __name__ == "__main__":
    if len(sys.argv) > 3 or not all(word.isdigit() and int(word) for word in sys.argv[1:]):
        sys.exit(__doc__)
    main(*sys.argv[1:])
