"""The server that is measured."""

import itertools
import os
import re
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from pykit import Connection, ErrorReply, Server, encode, program

ALL_PROCESSORS = ",".join(map(str, sorted(os.sched_getaffinity(0))))
Request = Sequence[object]


class Subject(Server):
    """A server by its name on the command line. It has no persistence, unless `is_untuned` or its options say so."""

    def __init__(
        self,
        name: str,
        *options: object,
        processors: str = ALL_PROCESSORS,
        is_untuned: bool = False,
        launcher: Sequence[object] = (),
        **settings: Any,
    ) -> None:
        server, *directives = name.split(":")
        own = [word for directive in directives for word in f"--{directive}".split("=", 1)]
        defaults = [] if is_untuned else ["--appendonly", "no", "--auto-aof-rewrite-percentage", 0]
        path = server if "/" in server else program(server)
        super().__init__(path, *defaults, *options, *own, launcher=["taskset", "-c", processors, *launcher], **settings)

    def _about(self, file: str) -> str:
        return Path(f"/proc/{self.process.pid}/{file}").read_text()

    def process_figure(self, file: str, name: str) -> int:
        """A figure in a file such as /proc/PID/status."""
        return int(re.findall(rf"^{name}:\s+(\d+)", self._about(file), re.MULTILINE)[0])

    def resident_bytes(self) -> int:
        return self.process_figure("smaps_rollup", "Rss") * 1024

    def cpu_ns(self) -> int:
        """The CPU of all its threads, also of those that have ended."""
        clock = (~self.process.pid << 3) | 2  # As clock_getcpuclockid builds it.
        return time.clock_gettime_ns(clock)

    def cpu_ns_with_children(self) -> int:
        """Redis saves in a child, which counts once it has ended."""
        fields = self._about("stat").rpartition(")")[2].split()
        return self.cpu_ns() + (int(fields[13]) + int(fields[14])) * 10**9 // os.sysconf("SC_CLK_TCK")

    def field(self, section: str, name: str) -> str:
        """A field of INFO, or nothing. Unlike `info`, it opens no connection, which would be work for the server."""
        found = re.search(rf"^{name}:(\S*)", self.command("INFO", section).decode(), re.MULTILINE)
        return found[1] if found else ""

    def used_memory(self) -> int:
        return int(self.field("memory", "used_memory"))

    def await_idleness(self, seconds: float = 0.02) -> None:
        """Waits until it uses less than a twentieth of a processor, so that its work after a reply counts too."""
        while True:
            before = self.cpu_ns()
            time.sleep(seconds)
            if self.cpu_ns() - before < seconds * 5e7:
                return

    def send(self, requests: Sequence[Request], pipeline: int = 50) -> list[Any]:
        """Returns the replies, of which none may be an error."""
        starts = range(0, len(requests), pipeline)
        replies = [reply for at in starts for reply in self.connection.commands(requests[at : at + pipeline])]
        errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
        assert not errors, errors[0]
        return replies

    def cost_of(self, requests: Sequence[Request], pipeline: int = 50) -> tuple[float, list[Any]]:
        """The microseconds of CPU for one request, and the replies."""
        before = self.cpu_ns()
        replies = self.send(requests, pipeline)
        self.await_idleness()
        return (self.cpu_ns() - before) / len(requests) / 1000, replies


def with_plain_values(name: str) -> str:
    """Values of one repeated byte would shrink to nothing, and hide what is measured."""
    return f"{name}:string-compression=no" if name.startswith("ours") else name


def pour(port: int, requests: Iterable[bytes], batch: int = 1000) -> None:
    """Sends encoded requests and drops their replies unparsed, which leaves the processors to the server."""
    requests = iter(requests)
    with Connection(port) as connection:
        while some := b"".join(itertools.islice(requests, batch)):
            connection.socket.sendall(some + encode("ECHO", "THE-END"))
            tail = b""
            while tail != b"THE-END\r\n":
                received = connection.socket.recv(1 << 18)
                assert received, "the server has closed the connection"
                tail = (tail + received[-9:])[-9:]
