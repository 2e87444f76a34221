"""The seeded schedules of `tests/cluster/schedules`. A schedule names nodes by their roles, so it fits any server."""

import random
from dataclasses import dataclass

GROUPS = 3
NODE_TIMEOUT_SECONDS = 4
# No fault lasts for about the node timeout, where luck would decide.
BRIEF_SECONDS = 1.5
LONG_SECONDS = 2 * NODE_TIMEOUT_SECONDS


@dataclass(frozen=True)
class Fault:
    """`place` 0 is the primary of the group at the start of the episode. The next fault follows after `seconds`."""

    kind: str
    group: int
    place: int
    seconds: float

    def __str__(self) -> str:
        return f"{self.kind} {'replica' if self.place else 'primary'} {self.group}.{self.place}, {self.seconds} s"


@dataclass(frozen=True)
class Episode:
    """All faults begin, and then all end. Service is judged after each step that lasts long."""

    begins: list[Fault]
    ends: list[Fault]

    def __str__(self) -> str:
        return "; ".join([*map(str, self.begins), *(f"end of {fault}" for fault in self.ends)])


@dataclass(frozen=True)
class Schedule:
    replicas: int
    directives: list[str]
    episodes: list[Episode]


def _draw_episode(chance: random.Random, replicas: int) -> Episode:
    nodes = [(group, place) for group in range(GROUPS) for place in range(1 + replicas)]
    chance.shuffle(nodes)
    if chance.random() < 1 / 4:
        kinds = [chance.choice(["stop", "stop", "kill", "slow-disk"])] * len(nodes)
        gaps: list[float] = [0, 0, 0.2]
    else:
        # Faults within one group meet each other.
        nodes.sort(key=lambda node: node[0] != 0 and chance.random() < 3 / 4)
        nodes = nodes[: chance.randint(1, 3)]
        common = ["kill", "kill", "stop", "pause", "cut", "slow-disk"]
        kinds = [chance.choice(common if place else [*common, "script"]) for _, place in nodes]
        gaps = [0, 0, 0.2, LONG_SECONDS]
    struck = list(zip(kinds, nodes, strict=True))
    waits = [*chance.choices(gaps, k=len(struck) - 1), chance.choice([BRIEF_SECONDS, LONG_SECONDS, LONG_SECONDS])]
    begins = [Fault(kind, *node, seconds) for (kind, node), seconds in zip(struck, waits, strict=True)]
    chance.shuffle(struck)
    waits = [*[0] * len(struck), chance.choice([0, LONG_SECONDS]), 0][2:]
    return Episode(begins, [Fault(kind, *node, seconds) for (kind, node), seconds in zip(struck, waits, strict=True)])


def draw_schedule(seed: int) -> Schedule:
    chance = random.Random(seed)
    replicas = chance.choice([1, 1, 2])
    directives = ["--cluster-node-timeout", str(NODE_TIMEOUT_SECONDS * 1000)]
    directives += ["--cluster-require-full-coverage", chance.choice(["yes", "no"])]
    directives += ["--appendfsync", chance.choice(["everysec", "everysec", "no"]), "--shutdown-timeout", "1"]
    return Schedule(replicas, directives, [_draw_episode(chance, replicas) for _ in range(2)])
