"""Writers and readers that stay with one node, and the record by which they are judged.

Writers append unique numbers to a few lists. The reply to RPUSH says where the number stands, so each acknowledgement
is a fact: this list has this number at this index. So is the last element that a read returns. A fact must hold for
ever, and a read must show the furthest fact of its list that was known before the read was sent.
"""

import contextlib
import itertools
import queue
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

from groups import HostConnection, Node
from pykit import ErrorReply, encode

_LISTS = 4
_WRITE_PAUSE, _READ_PAUSE = 0.005, 0.02
# For a node that is down, or refuses. This is also how exactly the start of a new primary is seen.
_RETRY_PAUSE = 0.01
# Few enough for the buffers of a frozen node's socket.
_UNANSWERED_MAX = 400
# Commands, and what takes the reply to the last.
Request = tuple[list[tuple[object, ...]], Callable[[Any], None]]


class Fact(NamedTuple):
    position: int
    number: int
    key: str
    node: str
    time: float

    def holds(self, lists: dict[str, list[int]]) -> bool:
        return lists[self.key][self.position : self.position + 1] == [self.number]


@dataclass
class Verdict:
    """Each list holds one kind of wrong answer."""

    lost: list[Fact]
    stale: list[str]
    other: list[str]


class History:
    """What the clients of one round were told."""

    def __init__(self, name: str) -> None:
        self.keys = [f"{name}:{number}" for number in range(_LISTS)]
        self.writes: list[Fact] = []
        self.reads: list[Fact] = []
        self._stale: list[str] = []
        self._refused: set[int] = set()
        self._furthest: dict[str, Fact] = {}
        self._numbers, self._turns = itertools.count(), itertools.count()
        self._lock = threading.Lock()

    def _learn(self, facts: list[Fact], fact: Fact) -> None:
        with self._lock:
            facts.append(fact)
            self._furthest[fact.key] = max(fact, self._furthest.get(fact.key, fact))

    def write(self, node: str) -> Request:
        number = next(self._numbers)
        key = self.keys[number % _LISTS]

        def take(reply: Any) -> None:
            if isinstance(reply, int):
                self._learn(self.writes, Fact(reply - 1, number, key, node, time.monotonic()))
            elif reply.startswith(b"READONLY"):
                self._refused.add(number)

        return [("RPUSH", key, number)], take

    def read(self, node: str, with_role: bool) -> Request:
        """Only a primary's answer is judged. Others redirect the read or, `with_role`, say their role beside it."""
        key = self.keys[next(self._turns) % _LISTS]
        known = self._furthest.get(key)
        first = known.position if known else 0

        def take(reply: Any) -> None:
            if isinstance(reply, ErrorReply) or (with_role and reply[0][0] != b"master"):
                return
            numbers = [int(number) for number in (reply[1] if with_role else reply)]
            if known and numbers[:1] != [known.number]:
                self._stale.append(f"{node} shows {numbers[:1]} in place of {known}")
            elif numbers:
                self._learn(self.reads, Fact(first + len(numbers) - 1, numbers[-1], key, node, time.monotonic()))

        command = ("LRANGE", key, first, -1)
        return [("MULTI",), ("ROLE",), command, ("EXEC",)] if with_role else [command], take

    def judge(self, lists: dict[str, list[int]]) -> Verdict:
        stored = [number for key in self.keys for number in lists[key]]
        other = [f"read, and later gone: {fact}" for fact in self.reads if not fact.holds(lists)]
        other += [f"refused, yet stored: {number}" for number in self._refused.intersection(stored)]
        other += [f"stored twice: {one}" for one, two in itertools.pairwise(sorted(stored)) if one == two]
        return Verdict([fact for fact in self.writes if not fact.holds(lists)], self._stale, other)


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
    def writer(cls, node: Node, history: History) -> "Client":
        return cls(node, lambda: history.write(node.name), _WRITE_PAUSE, ("CLIENT", "SETNAME", "writer"))

    @classmethod
    def reader(cls, node: Node, history: History, redirects: bool) -> "Client":
        greeting = ("CLIENT", "CAPA", "REDIRECT") if redirects else ("CLIENT", "SETNAME", "reader")
        return cls(node, lambda: history.read(node.name, not redirects), _READ_PAUSE, greeting)

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join()
        if self._failure:
            raise self._failure

    def _run(self) -> None:
        while not self._stopping.wait(_RETRY_PAUSE):
            with contextlib.suppress(OSError), HostConnection(self._node.address) as connection:
                connection.socket.settimeout(None)
                self._converse(connection)

    def _converse(self, connection: HostConnection) -> None:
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

    def _receive(self, connection: HostConnection, unanswered: "queue.SimpleQueue[Request | None]") -> None:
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
