"""Measures the servers from outside, through /proc and their folders."""

import os
import statistics
import threading
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from deployments import Deployment
from nodes import InstalledNode
from workload import Workload

MEMORY, DISK, FILES, P99 = "resident memory, MiB", "disk, MiB", "open files", "p99, ms"
_MIB = 1 << 20
_SAMPLE_SECONDS = 5
_P99_SECONDS = 60

# Moments and values.
Curve = list[tuple[float, float]]


def _with_children(process: int) -> list[int]:
    """After `simurgh upgrade`, a server is several processes."""
    lists = Path(f"/proc/{process}/task").glob("*/children")
    children = [int(child) for path in lists for child in path.read_text().split()]
    return [process, *(each for child in children for each in _with_children(child))]


def _anonymous_bytes(process: int) -> int:
    """Leaves out the binary's pages. The kernel drops those that lie idle, and that would hide a leak."""
    resident, of_files = map(int, Path(f"/proc/{process}/statm").read_text().split()[1:3])
    return (resident - of_files) * os.sysconf("SC_PAGE_SIZE")


def _measure(node: InstalledNode) -> dict[str, float]:
    processes = _with_children(node.process.pid)
    return {
        MEMORY: sum(map(_anonymous_bytes, processes)) / _MIB,
        DISK: sum(path.stat().st_blocks * 512 for path in node.data.rglob("*")) / _MIB,
        FILES: sum(len(os.listdir(f"/proc/{process}/fd")) for process in processes),
    }


class Sampler:
    def __init__(self, deployment: Deployment) -> None:
        self.curves: dict[str, dict[InstalledNode, Curve]] = {name: defaultdict(list) for name in (MEMORY, DISK, FILES)}
        self._deployment = deployment
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        while not self._is_over.wait(_SAMPLE_SECONDS):
            for node in self._deployment.nodes:
                # A process or a file can vanish while it is measured.
                with suppress(OSError):
                    if node.is_running():
                        for name, value in _measure(node).items():
                            self.curves[name][node].append((time.time(), value))

    def stop(self) -> None:
        self._is_over.set()
        self._thread.join()


def p99_curve(workloads: Iterable[Workload], begin: float, end: float) -> Curve:
    """The 99th percentile of each minute, over all calls that the libraries have answered without an error."""
    minutes = defaultdict(list)
    for workload in workloads:
        for moment, milliseconds in list(workload.latencies):
            if begin <= moment < end:
                minutes[(moment - begin) // _P99_SECONDS].append(milliseconds)
    return [
        (begin + (minute + 0.5) * _P99_SECONDS, statistics.quantiles(values, n=100)[-1])
        for minute, values in sorted(minutes.items())
        if len(values) >= 100
    ]
