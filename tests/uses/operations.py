"""The operator, who watches a server, pauses it, saves and changes limits."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from pykit import Connection, ErrorReply, wait_for

from .measures import Measure, Tally
from .plan import Action, Plan
from .pool import HANG_SECONDS, Client

FAILED_SAVES = Measure("failed saves")
PATIENCE_SECONDS = 30


def allow_time_for(condition: Callable[[], bool]) -> None:
    """Waits for something that a faulty server may never do. The run then goes on, and counts the damage."""
    with suppress(AssertionError):
        wait_for(condition, seconds=PATIENCE_SECONDS, pause=0.2, passing=())


class Operator:
    def __init__(self, port: int, plan: Plan, tally: Tally) -> None:
        self._port = port
        self._plan = plan
        self._tally = tally
        self.wants_pause = False

    def command(self, *words: object) -> Any:
        # A connection of its own, which `timeout` cannot have closed.
        with Connection(self._port, HANG_SECONDS) as connection:
            reply = connection.command(*words)
        assert not isinstance(reply, ErrorReply), f"{words} got {reply!r}"
        return reply

    def info(self, section: str) -> dict[str, str]:
        lines = self.command("INFO", section).decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def see_off(self, clients: list[Client]) -> None:
        """Closes the connections, and lets the server notice."""
        for client in clients:
            client.close()
        allow_time_for(lambda: not self.command("CLIENT", "LIST", "ID", *(client.id for client in clients)))

    @contextmanager
    def pausing(self) -> Iterator[None]:
        self.wants_pause = False
        self.command("CLIENT", "PAUSE", 3_600_000, "WRITE")
        yield
        self.command("CLIENT", "UNPAUSE")

    @contextmanager
    def doing(self, action: Action) -> Iterator[None]:
        """Starts the action before a round, and waits for its end after the round."""
        match action:
            case Action.PAUSE:
                self.wants_pause = True
            case Action.SAVE:
                self.command("BGSAVE")
            case Action.REWRITE:
                self.command("BGREWRITEAOF")
            case Action.LOWER_LIMIT:
                self.command("CONFIG", "SET", "maxmemory", self._plan.maxmemory * 4 // 5)
            case Action.RESTORE_LIMIT:
                self.command("CONFIG", "SET", "maxmemory", self._plan.maxmemory)
        yield
        if action in (Action.SAVE, Action.REWRITE):
            wait_for(self._has_saved, "the end of a save", seconds=HANG_SECONDS, pause=0.1)
            status = "rdb_last_bgsave_status" if action is Action.SAVE else "aof_last_bgrewrite_status"
            self._tally[FAILED_SAVES] += self.info("persistence")[status] != "ok"

    def _has_saved(self) -> bool:
        info = self.info("persistence")
        return info["rdb_bgsave_in_progress"] == info["aof_rewrite_in_progress"] == "0"
