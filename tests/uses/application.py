"""What every model has: a pool, seeded values, and clients that give up or leave."""

import random
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Any

from pykit import encode

from .measures import Tally
from .operations import Operator
from .plan import MB, Plan
from .pool import Client, Command, Pipeline, Pool

# Values are cut from this, so that compression saves neither server any memory.
NOISE = random.Random(0).randbytes(MB)


class Application(ABC):
    """No use of `dice` may depend on a reply, or the two servers would get different loads."""

    # The choices for `maxmemory` and its policy. By default the data fit with room to spare.
    megabytes: tuple[int, ...] = (0, 128)
    policies: tuple[str, ...] = ("noeviction",)

    def __init__(self, port: int, plan: Plan, sockets: ExitStack) -> None:
        self._port = port
        self._sockets = sockets
        self.plan = plan
        self.dice = random.Random(f"load {plan.seed}")
        self.tally = Tally()
        self.operator = Operator(port, plan, self.tally)
        self.pool = Pool([self.connect() for _ in range(plan.connections)])
        # Subscribers and blocked workers, which must outlast `timeout`.
        self.listeners: list[Client] = []
        # What a full cache holds at the end. It is left out of the memory in use, because keeping more is no fault.
        self.cached_bytes = 0

    @abstractmethod
    def start(self) -> None:
        """Loads scripts and the first data."""

    @abstractmethod
    def play(self, number: int) -> None:
        """Runs one round of the load, and reads all its replies."""

    @abstractmethod
    def finish(self) -> None:
        """Counts what is left, and leaves the connections as they are in a quiet hour."""

    def export(self) -> Command:
        """The application's largest read. Its reply is an array of strings."""
        return ("KEYS", "*")

    def connect(self) -> Client:
        return self._sockets.enter_context(Client(self._port, self.tally))

    def dedicate(self, count: int) -> list[Client]:
        """Takes connections out of the pool for good."""
        return [self.pool.clients.pop() for _ in range(count)]

    def script(self, source: str) -> Command:
        """Loads a script, and returns the first words of a call."""
        return ("EVALSHA", self.pool.take().command("SCRIPT", "LOAD", source))

    def size(self, usual: int, large_share: float) -> int:
        if self.dice.random() < large_share:
            return self.dice.randint(self.plan.largest_value // 4, self.plan.largest_value)
        return self.dice.randint(usual // 8, usual * 2)

    def send_burst(self, clients: Sequence[Client], pipelines: Sequence[Pipeline]) -> None:
        """Sends a short pipeline on each connection. The operator's pause, if one is due, falls on this moment."""
        with ExitStack() as stack:
            if self.operator.wants_pause:
                stack.enter_context(self.operator.pausing())
                # Some callers time out in the pause, close, and try again on another connection.
                impatient = []
                for pipeline in pipelines[::10]:
                    impatient.append(self.connect())
                    impatient[-1].send(pipeline)
                stack.callback(self.operator.see_off, impatient)
            for client, pipeline in zip(clients, pipelines, strict=True):
                client.send(pipeline)

    def burst(self, pipelines: Sequence[Pipeline]) -> list[list[Any]]:
        """Like `send_burst`, on connections of the pool. Returns the replies to each pipeline."""
        clients = [self.pool.take() for _ in pipelines]
        self.send_burst(clients, pipelines)
        return [client.receive() for client in clients]

    def restart_a_process(self) -> None:
        """Two connections end in the middle of a request, and new ones take their places."""
        for index in self.dice.sample(range(len(self.pool.clients)), 2):
            request = encode("SET", "unfinished", NOISE[: self.size(1000, 0.2)])
            self.pool.clients[index].socket.sendall(request[: len(request) // 2])
            self.pool.clients[index].close()
            self.pool.clients[index] = self.connect()
