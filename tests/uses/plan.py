"""What a seed chooses before a server starts."""

import random
from dataclasses import dataclass
from enum import StrEnum, auto

KB = 1 << 10
MB = 1 << 20
ROUNDS = 10

# With their defaults, these would make an outcome depend on the machine's speed.
TIMELESS = {
    "busy-reply-threshold": 600_000,
    "lfu-decay-time": 0,
    "client-output-buffer-limit": "pubsub 32mb 0 0",
    "auto-aof-rewrite-percentage": 0,
}


class Action(StrEnum):
    """What the operator does in a round."""

    NOTHING = auto()
    PAUSE = auto()
    SAVE = auto()
    REWRITE = auto()
    LOWER_LIMIT = auto()
    RESTORE_LIMIT = auto()


@dataclass(frozen=True)
class Plan:
    seed: int
    connections: int
    threads: int
    appendonly: str
    maxmemory: int
    policy: str
    maxmemory_clients: int
    timeout: int
    largest_value: int
    actions: tuple[Action, ...]

    def options(self) -> list[object]:
        """The command line that both servers share. The operator sets `timeout` later."""
        settings = TIMELESS | {
            "appendonly": self.appendonly,
            "maxmemory": self.maxmemory,
            "maxmemory-policy": self.policy,
            "maxmemory-clients": self.maxmemory_clients,
        }
        return [word for name, value in settings.items() for word in (f"--{name}", value)]

    def __str__(self) -> str:
        return (
            f"{self.connections} connections, threads {self.threads}, appendonly {self.appendonly}, "
            f"maxmemory {self.maxmemory // MB}mb {self.policy}, maxmemory-clients {self.maxmemory_clients // MB}mb, "
            f"timeout {self.timeout}, values up to {self.largest_value // KB} KB, operator: {' '.join(self.actions)}"
        )


def choose_plan(seed: int, megabytes: tuple[int, ...], policies: tuple[str, ...]) -> Plan:
    """`megabytes` and `policies` are the values of `maxmemory` and its policy that suit the model."""
    dice = random.Random(f"plan {seed}")
    actions = dice.sample(list(Action), 4)
    actions += [Action.NOTHING] * (ROUNDS - len(actions))
    dice.shuffle(actions)
    return Plan(
        seed=seed,
        connections=round(50 * 10 ** dice.random()),
        threads=dice.choice([1, 2, 8]),
        appendonly=dice.choice(["yes", "no"]),
        maxmemory=dice.choice(megabytes) * MB,
        policy=dice.choice(policies),
        maxmemory_clients=dice.choice([0, 0, 30, 100]) * MB,
        timeout=dice.choice([0, 0, 3]),
        largest_value=dice.choice([128, 400, 1024]) * KB,
        actions=tuple(actions),
    )
