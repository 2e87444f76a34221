"""What the benchmarks of documents and vectors share: a server's CPU and memory for requests, and vectors to send."""

import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from pykit import ErrorReply, Server, encode

PIPELINE = 50
DIMENSION, FREEDOM, CLUSTERS = 384, 48, 200

Request = Sequence[object]


def synthetic(count: int) -> Any:
    """Like embeddings, these vectors form clusters and have far fewer degrees of freedom than dimensions."""
    random = numpy.random.default_rng(1)
    centres = random.normal(size=(CLUSTERS, FREEDOM))
    points = centres[random.integers(CLUSTERS, size=count)] + 1.5 * random.normal(size=(count, FREEDOM))
    return points @ random.normal(size=(FREEDOM, DIMENSION)) + 3 * random.normal(size=(count, DIMENSION))


def load_vectors(file: Path | None, count: int) -> Any:
    """The first rows of a file that numpy has saved, or synthetic ones."""
    rows = numpy.load(file)[:count] if file else synthetic(count)
    if len(rows) < count:
        raise SystemExit(f"the file needs {count} vectors")
    return rows.astype("<f4")


def cpu_ns(server: Server) -> int:
    """Reads the clock that `clock_getcpuclockid` gives for the process. It includes threads that have ended."""
    return time.clock_gettime_ns((~server.process.pid << 3) | 2)


def settle(server: Server) -> None:
    """Waits until the server is idle, so that the work that it does after a reply is counted too."""
    while True:
        before = cpu_ns(server)
        time.sleep(0.02)
        if cpu_ns(server) - before < 1_000_000:
            return


def run(server: Server, requests: Sequence[Request]) -> tuple[float, list[Any]]:
    """The server's microseconds of CPU for one request, and the replies."""
    before = cpu_ns(server)
    replies = []
    for start in range(0, len(requests), PIPELINE):
        batch = requests[start : start + PIPELINE]
        server.connection.socket.sendall(b"".join(encode(*request) for request in batch))
        replies += [server.connection.reply() for _ in batch]
    errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
    assert not errors, errors[0]
    settle(server)
    return (cpu_ns(server) - before) / len(requests) / 1000, replies


def used_memory(server: Server) -> int:
    return int(server.command("INFO", "memory").split(b"used_memory:")[1].split()[0])
