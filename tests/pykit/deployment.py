"""Nodes that belong together."""

from collections.abc import Callable
from typing import Self, TypeVar

from .node import Node, kill_all
from .waiting import wait_for

Result = TypeVar("Result")


class Deployment:
    """Its end kills the nodes, and fails if one has panicked."""

    nodes: list[Node]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def end(self) -> None:
        kill_all(self.nodes)

    def running(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running()]

    def primaries(self) -> list[Node]:
        return [node for node in self.nodes if node.is_primary()]

    def wait_for(
        self, condition: Callable[[], Result | None], what: str, seconds: float = 60, pause: float = 0.1
    ) -> Result:
        """Waits through failed assertions and lost connections. A node that has ended fails it at once."""

        def check() -> Result | None:
            if ended := [node for node in self.nodes if node.has_ended()]:
                raise RuntimeError(f"{ended[0]} has ended:\n{ended[0].output()[-2000:]}")
            return condition()

        return wait_for(check, what, seconds=seconds, pause=pause, passing=(AssertionError, OSError))
