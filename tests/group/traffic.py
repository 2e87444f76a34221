"""Writers and readers that stay with one node.

Writers append unique numbers to a few lists, and the reply to RPUSH says where a number stands. A reader asks for a
list from the furthest index that is known, so a stale answer lacks something.
"""

import contextlib
import itertools
import queue
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pykit import Connection, ErrorReply, Node, encode
from pykit.history import Finding, History, Write, lost_writes

_LISTS = 4
_WRITE_PAUSE, _READ_PAUSE = 0.005, 0.02
# For a node that is down, or refuses. This is also how exactly the start of a new primary is seen.
_RETRY_PAUSE = 0.01
# Few enough for the buffers of a frozen node's socket.
_UNANSWERED_MAX = 400
# Commands, and what takes the reply to the last.
Request = tuple[list[tuple[object, ...]], Callable[[Any], None]]


@dataclass
class Verdict:
    """Each list holds one kind of wrong answer."""

    lost: list[Write]
    stale: list[str]
    other: list[Finding]


class Traffic:
    """The requests of one round, and what the clients were told."""

    def __init__(self, name: str) -> None:
        self.histories = {f"{name}:{number}": History("list") for number in range(_LISTS)}
        # For each acknowledgement, the name of the node and the time.
        self.acknowledged: list[tuple[str, float]] = []
        self.sound_reads = 0
        self._stale: list[str] = []
        self._keys = list(self.histories)
        self._furthest = dict.fromkeys(self._keys, 0)
        self._numbers = itertools.count()
        self._turns = itertools.count()
        self._lock = threading.Lock()

    def _reach(self, key: str, position: int) -> None:
        with self._lock:
            self._furthest[key] = max(position, self._furthest[key])

    def write(self, node: str) -> Request:
        number = next(self._numbers)
        key = self._keys[number % _LISTS]
        write = self.histories[key].send(number)

        def take(reply: Any) -> None:
            if isinstance(reply, int):
                self.acknowledged.append((node, time.monotonic()))
                write.acknowledge(reply - 1)
                self._reach(key, reply - 1)
            elif reply.startswith(b"READONLY"):
                write.refuse()

        return [("RPUSH", key, number)], take

    def read(self, node: str, with_role: bool) -> Request:
        """Only a primary's answer is judged. Others redirect the read or, `with_role`, say their role beside it."""
        key = self._keys[next(self._turns) % _LISTS]
        first = self._furthest[key]
        read = self.histories[key].ask()

        def take(reply: Any) -> None:
            if isinstance(reply, ErrorReply) or (with_role and reply[0][0] != b"master"):
                return
            numbers = [int(number) for number in (reply[1] if with_role else reply)]
            if findings := self.histories[key].show(read, numbers, first):
                self._stale.append(f"{node} shows {numbers[:3]} from index {first} of {key}: {findings[0]}")
            elif numbers:
                self.sound_reads += 1
                self._reach(key, first + len(numbers) - 1)

        command = ("LRANGE", key, first, -1)
        return [("MULTI",), ("ROLE",), command, ("EXEC",)] if with_role else [command], take

    def judge(self, lists: dict[str, list[int]]) -> Verdict:
        """`lists` were read after the clients had stopped."""
        findings = [it for key, history in self.histories.items() for it in history.show(history.ask(), lists[key])]
        return Verdict(lost_writes(findings), self._stale, [it for it in findings if it.fault != "Lost"])


class Client:
    """Sends requests to one node at a steady pace, and connects to it again whenever it can.

    It has no time-out, and does not wait for replies. So a primary that wakes finds requests in its sockets that were
    sent after its successor had acknowledged writes.
    """

    def __init__(self, node: Node, request: Callable[[], Request], pause: float, greeting: tuple[str, ...]) -> None:
        self._node, self._request, self._pause, self._greeting = node, request, pause, greeting
        self._stopping = threading.Event()
        self._is_refused = False
        self._failure: Exception | None = None
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @classmethod
    def writer(cls, node: Node, traffic: Traffic) -> "Client":
        return cls(node, lambda: traffic.write(node.name), _WRITE_PAUSE, ("CLIENT", "SETNAME", "writer"))

    @classmethod
    def reader(cls, node: Node, traffic: Traffic, redirects: bool) -> "Client":
        greeting = ("CLIENT", "CAPA", "REDIRECT") if redirects else ("CLIENT", "SETNAME", "reader")
        return cls(node, lambda: traffic.read(node.name, not redirects), _READ_PAUSE, greeting)

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join()
        if self._failure:
            raise self._failure

    def _run(self) -> None:
        while not self._stopping.wait(_RETRY_PAUSE):
            with contextlib.suppress(OSError), self._node.connect() as connection:
                connection.socket.settimeout(None)
                connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._converse(connection)

    def _converse(self, connection: Connection) -> None:
        unanswered: queue.SimpleQueue[Request | None] = queue.SimpleQueue()
        receiver = threading.Thread(target=self._receive, args=(connection, unanswered), daemon=True)
        receiver.start()
        try:
            connection.socket.sendall(encode(*self._greeting))
            while receiver.is_alive() and not self._stopping.is_set():
                if unanswered.qsize() < _UNANSWERED_MAX:
                    request = self._request()
                    unanswered.put(request)
                    connection.socket.sendall(b"".join(encode(*words) for words in request[0]))
                time.sleep(max(self._pause, _RETRY_PAUSE * self._is_refused))
        finally:
            unanswered.put(None)
            with contextlib.suppress(OSError):
                connection.socket.shutdown(socket.SHUT_RDWR)
            receiver.join()

    def _receive(self, connection: Connection, unanswered: "queue.SimpleQueue[Request | None]") -> None:
        try:
            if connection.reply() != b"OK":
                return
            for commands, take in iter(unanswered.get, None):
                reply = [connection.reply() for _ in commands][-1]
                self._is_refused = isinstance(reply, ErrorReply)
                take(reply)
        except OSError:
            pass
        except Exception as error:
            self._failure = error
