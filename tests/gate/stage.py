"""A stage: one command, what it needs, and where it runs."""

from dataclasses import dataclass
from enum import Enum, auto

from .plan import Mode


class Lane(Enum):
    """Stages of one lane take turns, because they share the lock of apt or of a build folder, or the processors."""

    INSTALL = auto()
    RELEASE = auto()
    DEBUG = auto()
    SIMULATOR = auto()
    CHECKS = auto()
    SERVERS = auto()

    @property
    def width(self) -> int:
        """Stages with real servers wait much of their time, so several run side by side."""
        return 4 if self is Lane.SERVERS else 1


class Network(Enum):
    # For downloads, and for scripts that make their own namespaces.
    HOST = auto()
    # A namespace that has only loopback, in which the stage counts as root.
    LOOPBACK = auto()
    # The same, for tests that must stay the user that they are.
    LOOPBACK_AS_USER = auto()


@dataclass(frozen=True)
class Stage:
    name: str
    # A line for bash, which runs it in the repository's folder.
    command: str
    lane: Lane
    # The stages that build or install its inputs.
    needs: tuple[str, ...] = ()
    # The smallest run that has it.
    since: Mode = Mode.QUICK
    network: Network = Network.HOST
    # How much of its lane's width it takes.
    width: int = 1
    # Work without a clock gives way to tests that have time-outs.
    niceness: int = 10
    # Otherwise it is one check, such as a build. A stage that should count its tests fails if it counts none.
    counts_tests: bool = True


def with_inputs(stages: list[Stage], names: set[str]) -> list[Stage]:
    """Returns the named stages and all that they need, in the table's order."""
    chosen = [stage for stage in stages if stage.name in names]
    needed = {name for stage in chosen for name in stage.needs}
    return chosen if needed <= names else with_inputs(stages, names | needed)
