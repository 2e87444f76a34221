"""What the benchmarks that use `load.c` share: servers by name, the load, and rounds of fresh starts."""

import functools
import json
import os
import random
import re
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from pykit import REPOSITORY, Server, program

OUT = REPOSITORY / "target/bench"
# Debian's Valkey has jemalloc, as most installations do. `tests/oracles/install --with-bench` installs it.
PEERS = ["redis-8.8.0", "valkey-sid"]
ALL_PROCESSORS = ",".join(map(str, sorted(os.sched_getaffinity(0))))
# For each row and server, the figure of each round.
Results = dict[Hashable, dict[str, list[float]]]


class Subject(Server):
    """A server without persistence. Its name may have directives behind it, as in `ours:threads=2`, or be a path."""

    def __init__(self, name: str, *options: object, processors: str = "0,1") -> None:
        server, *directives = name.split(":")
        for directive in directives:
            key, _, value = directive.partition("=")
            options += (f"--{key}", value)
        path = server if "/" in server else program(server)
        defaults = ["--appendonly", "no", "--auto-aof-rewrite-percentage", 0]
        super().__init__(path, *defaults, *options, launcher=["taskset", "-c", processors])

    def cpu_ns(self) -> int:
        tasks = Path(f"/proc/{self.process.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text().split()[0]) for task in tasks)

    def resident_bytes(self) -> int:
        rollup = Path(f"/proc/{self.process.pid}/smaps_rollup").read_text()
        return int(re.findall(r"^Rss:\s+(\d+)", rollup, re.MULTILINE)[0]) * 1024


def cpu_ns_of(server: Server) -> int:
    """The CPU of all its threads, also of those that have ended."""
    clock = (~server.process.pid << 3) | 2  # As clock_getcpuclockid builds it.
    return time.clock_gettime_ns(clock)


@functools.cache
def generator() -> Path:
    OUT.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cc", "-O2", "-Wall", "-o", OUT / "load", Path(__file__).with_name("load.c")], check=True)
    return OUT / "load"


@dataclass(frozen=True)
class Load:
    """The arguments of `load.c`."""

    test: str
    connections: int = 50
    pipeline: int = 1
    seconds: float = 1.0
    keys: int = 1_000_000
    value_bytes: int = 64
    rate: float = 0

    def start(self, server: Server, processors: str) -> subprocess.Popen[bytes]:
        arguments = ["taskset", "-c", processors, generator(), server.port, *vars(self).values()]
        return subprocess.Popen([str(word) for word in arguments], stdout=subprocess.PIPE)

    def run(self, server: Subject, processors: str = "1", copies: int = 1) -> dict[str, float]:
        """Returns the first generator's figures, with the rate of all and the server's CPU for a request."""
        before = server.cpu_ns()
        reports = [finish(load) for load in [self.start(server, processors) for _ in range(copies)]]
        requests, rate = (sum(report[figure] for report in reports) for figure in ("requests", "rate"))
        return reports[0] | {"rate": rate, "cpu_ns": (server.cpu_ns() - before) / requests}


def finish(load: subprocess.Popen[bytes]) -> dict[str, float]:
    output = load.communicate()[0]
    if load.returncode:
        sys.exit("the load has failed")
    return json.loads(output)


def fill(server: Subject, keys: int = 1_000_000, value_bytes: int = 64) -> None:
    Load("fill", 4, max(1, 16384 // value_bytes), keys=keys, value_bytes=value_bytes).run(server)


def rounds(count: int, names: Sequence[str], measure: Callable[[str], Iterable[tuple[Hashable, float]]]) -> Results:
    """Calls `measure` for each server in shuffled order, `count` times. It yields rows with their figures."""
    results: Results = defaultdict(lambda: defaultdict(list))
    for number in range(count):
        for name in random.Random(number).sample(names, len(names)):
            for row, figure in measure(name):
                results[row][name].append(figure)
    return results


def print_table(title: str, results: Results, names: Sequence[str]) -> None:
    """Prints medians, each with the lowest and highest figure."""

    def cell(figures: list[float]) -> str:
        return f"{statistics.median(figures):.4g} ({min(figures):.4g} to {max(figures):.4g})" if figures else ""

    print(f"\n| {title} | " + " | ".join(names) + " |\n" + "| --- " * (len(names) + 1) + "|")
    for row, figures in results.items():
        print(f"| {row} | " + " | ".join(cell(figures[name]) for name in names) + " |", flush=True)
