"""A stage: one command, what it needs, and where it runs."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum, auto

# An input starts only within this share of the time in which its stage may start: 34 of 40 minutes.
_INPUT_SHARE = 0.85


class Lane(Enum):
    """The value is how many stages of a lane run side by side."""

    # They share apt's lock.
    INSTALL = 1
    # Each takes all processors most of the time. The second fills the gaps of the first.
    COMPUTING = 2
    # Stages with real servers wait much of their time.
    SERVERS = 4

    @property
    def width(self) -> int:
        return self.value


class Network(Enum):
    # For downloads, and for scripts that make their own namespaces.
    HOST = auto()
    # A namespace that has only loopback, in which the stage counts as root.
    LOOPBACK = auto()
    # The same, as the user who runs the gate.
    AS_CALLER = auto()
    # The same, as an ordinary user even if root runs the gate.
    AS_USER = auto()


@dataclass(frozen=True)
class Stage:
    name: str
    # A line for bash, which runs it in the repository's folder.
    command: str
    lane: Lane
    # The stages that build or install its inputs.
    needs: tuple[str, ...] = ()
    # Parts of paths, with spaces between them. The gate prefers the stage if a changed path has one.
    about: str = ""
    # The second of the run after which the stage is left out if it has not started.
    latest_start: float = math.inf
    # Only a stage that hangs should reach this, even on a slow and busy machine.
    seconds_max: float = 40 * 60
    network: Network = Network.HOST
    # How much of its lane's width it takes.
    width: int = 1
    # Work without a clock gives way to tests that have time-outs.
    niceness: int = 10
    # Otherwise it is one check, such as a build. A stage that should count its tests fails if it counts none.
    counts_tests: bool = True


def with_inputs(stages: Iterable[Stage], known: dict[str, Stage]) -> list[Stage]:
    """Puts each input before the first stage that needs it, and leaves it time to finish before that one is late."""
    chosen: dict[str, Stage] = {}
    for stage in stages:
        inputs = (replace(known[name], latest_start=stage.latest_start * _INPUT_SHARE) for name in stage.needs)
        for it in [*with_inputs(inputs, known), stage]:
            chosen.setdefault(it.name, it)
    return list(chosen.values())
