"""The programs that send requests faster than Python can."""

import functools
import json
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pykit import ORACLES

from .figures import OUT
from .subject import ALL_PROCESSORS, Subject

REDIS_BENCHMARK = ORACLES / "redis-7.0.15/redis-benchmark"
Process = subprocess.Popen[bytes]


def begin(words: Iterable[object], processors: str = ALL_PROCESSORS, **settings: Any) -> Process:
    settings.setdefault("stdout", subprocess.PIPE)
    return subprocess.Popen(["taskset", "-c", processors, *map(str, words)], **settings)


def finish(process: Process) -> bytes:
    """Returns its output."""
    output = process.communicate()[0]
    assert process.returncode == 0, f"the load has failed: {process.args!r}"
    return output


@contextmanager
def endless(words: Iterable[object], **settings: Any) -> Iterator[None]:
    """Runs a load meanwhile. It must not end, as a generator does at the first error reply."""
    with begin(words, stdout=subprocess.DEVNULL, **settings) as process:
        try:
            yield
            assert process.poll() is None, f"the load has failed: {process.args!r}"
        finally:
            process.kill()


@functools.cache
def compiled(name: str) -> Path:
    OUT.mkdir(parents=True, exist_ok=True)
    source = Path(__file__).with_name(f"{name}.c")
    subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", OUT / name, source, "-lm"], check=True)
    return OUT / name


def benchmark(server: Subject, requests: int, *words: object, processors: str = "1") -> float:
    """Runs redis-benchmark, and returns the server's microseconds of CPU for a request."""
    before = server.cpu_ns_with_children()
    finish(begin([REDIS_BENCHMARK, "-p", server.port, "-q", "-n", requests, *words], processors))
    return (server.cpu_ns_with_children() - before) / requests / 1000


@dataclass(frozen=True)
class Strings:
    """The arguments of `load.c`."""

    test: str
    connections: int
    pipeline: int
    seconds: float
    keys: int
    value_bytes: int = 64
    rate: float = 0

    def begin(self, server: Subject, processors: str) -> Process:
        return begin([compiled("load"), server.port, *vars(self).values()], processors)

    def run(self, server: Subject, processors: str = "1", copies: int = 1) -> dict[str, float]:
        """Returns the first generator's figures, with the requests and rate of all, and the CPU for a request in µs."""
        compiled("load")
        before = server.cpu_ns()
        reports = [json.loads(finish(load)) for load in [self.begin(server, processors) for _ in range(copies)]]
        sums = {figure: sum(report[figure] for report in reports) for figure in ("requests", "rate")}
        return {**reports[0], **sums, "cpu": (server.cpu_ns() - before) / sums["requests"] / 1000}


def fill(server: Subject, keys: int, value_bytes: int = 64) -> None:
    """Writes the keys that `load.c`, `save_load` and redis-benchmark ask for."""
    Strings("fill", 4, max(1, 16384 // value_bytes), 0, keys, value_bytes).run(server)
