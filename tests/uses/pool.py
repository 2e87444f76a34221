"""An application's connections. One thread sends on many of them before it reads, so a seed fixes the requests."""

import select
from collections.abc import Iterable, Sequence
from typing import Any

from pykit import Connection, ErrorReply, encode

from .measures import Measure, Tally
from .plan import MB

Command = tuple[object, ...]
Pipeline = Sequence[Command]

# Only a hang takes this long.
HANG_SECONDS = 180
# Redis shrinks the buffers of idle clients within this time. If it is late, the bounds only get wider.
REST_SECONDS = 4
# Unanswered requests count against memory limits. Without a bound, their sum would depend on the server's speed.
IN_FLIGHT_MAX = 2 * MB


class Client(Connection):
    """A connection that counts its error replies by their code."""

    def __init__(self, port: int, tally: Tally) -> None:
        super().__init__(port, HANG_SECONDS)
        self._tally = tally
        self._unanswered = 0
        self.id: int = self.command("CLIENT", "ID")

    def reply(self) -> Any:
        reply = super().reply()
        if isinstance(reply, ErrorReply):
            self._tally[Measure(f"{reply.split()[0].decode()} errors")] += 1
        return reply

    def send(self, pipeline: Pipeline) -> int:
        """Returns the number of bytes sent."""
        request = b"".join(encode(*command) for command in pipeline)
        self.socket.sendall(request)
        self._unanswered += len(pipeline)
        return len(request)

    def receive(self) -> list[Any]:
        """Returns the replies to all that `send` has sent."""
        replies = [self.reply() for _ in range(self._unanswered)]
        self._unanswered = 0
        return replies

    def pipeline(self, pipeline: Pipeline) -> list[Any]:
        self.send(pipeline)
        return self.receive()


def count_readable(clients: Iterable[Client]) -> int:
    """Counts the clients that have got a reply, or the end of their connection."""
    poll = select.poll()
    for client in clients:
        poll.register(client.socket, select.POLLIN)
    return len(poll.poll(0))


class Pool:
    """Lends its connections in turn."""

    def __init__(self, clients: list[Client]) -> None:
        self.clients = clients
        self._turn = 0

    def take(self) -> Client:
        self._turn += 1
        return self.clients[self._turn % len(self.clients)]

    def run(self, pipelines: Iterable[Pipeline]) -> list[list[Any]]:
        """Runs the pipelines side by side, and returns the replies to each."""
        replies: list[list[Any]] = []
        busy: list[Client] = []
        in_flight = 0
        for pipeline in pipelines:
            busy.append(self.take())
            in_flight += busy[-1].send(pipeline)
            if len(busy) == len(self.clients) or in_flight > IN_FLIGHT_MAX:
                replies += [client.receive() for client in busy]
                busy.clear()
                in_flight = 0
        return replies + [client.receive() for client in busy]
