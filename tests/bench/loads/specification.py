"""Reads a workload of Redis's benchmark specification, and shrinks it for a machine with two processors."""

import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

KEYS_MAX, CONNECTIONS_MAX = 100_000, 20
# Large values get fewer keys.
DATA_BYTES_MAX = 128 << 20
MAXMEMORY = "8mb"
# Every server gets these from the benchmark, or they belong to one server only.
IGNORED_SETTINGS = {"save", "appendonly", "enable-debug-command", "rdbchecksum", "repl-rdb-channel"}
LOAD_TOOL, SUBSCRIBER_TOOL, TRACKING_TOOL = "memtier_benchmark", "pubsub-sub-bench", "bcast-listener"
Request = list[str]


class UnsupportedError(Exception):
    """The workload cannot run here. The text says why."""


class Arguments:
    """The command line of a tool."""

    def __init__(self, text: str) -> None:
        words = shlex.split(text)
        self.words = [part for word in words for part in (word.split("=", 1) if word.startswith("--") else [word])]

    def get(self, default: object, *names: str) -> str:
        values = [value for name, value in zip(self.words, self.words[1:], strict=False) if name in names]
        return values[-1] if values else str(default)

    def take(self, default: object, *names: str) -> str:
        value = self.get(default, *names)
        while places := [at for at, word in enumerate(self.words) if word in names]:
            del self.words[places[0] : places[0] + 2]
        return value


@dataclass(frozen=True)
class MemtierLoad:
    """One run of memtier_benchmark, without its length and its pipeline."""

    words: list[str]
    connections: int
    pipeline: int
    # All requests of a load that ends by itself.
    requests: int
    is_paced: bool

    @classmethod
    def shrunk(cls, text: str, keys_max: int) -> "MemtierLoad":
        arguments = Arguments(text)
        connections = int(arguments.take(50, "-c", "--clients")) * int(arguments.take(4, "-t", "--threads"))
        requests, pipeline = arguments.take(KEYS_MAX, "-n"), int(arguments.take(1, "--pipeline"))
        low, high = int(arguments.take(1, "--key-minimum")), int(arguments.take(10**7, "--key-maximum"))
        arguments.take(0, "--test-time", "--run-count", "--thread-conn-start-max-jitter-micros")
        # Newer versions of the tool refuse the pattern of its own commands beside a given one.
        if "--command" in arguments.words and (pattern := arguments.take("", "--key-pattern")):
            arguments.words += ["--command-key-pattern", pattern[0]]
        keys = min(high - low + 1, keys_max)
        words = [*arguments.words, "--key-minimum", str(low), "--key-maximum", str(low + keys - 1), "-t", "1"]
        total = keys if requests == "allkeys" else min(int(requests) * connections, keys_max)
        is_paced = "--rate-limiting" in words
        return cls(words, connections if is_paced else min(connections, CONNECTIONS_MAX), pipeline, total, is_paced)


@dataclass(frozen=True)
class Workload:
    name: str
    settings: dict[str, object]
    preload: MemtierLoad | None
    setup: list[Request]
    loads: list[MemtierLoad]
    # For each connection that only listens, the requests that it sends first.
    listeners: list[list[Request]]
    has_replica: bool
    # Its commands fail on a key that exists.
    needs_new_keys: bool

    @property
    def is_one_request(self) -> bool:
        """Whether it measures one long command, such as SAVE."""
        return self.loads[0].requests == 1

    @property
    def is_full_sync(self) -> bool:
        """Whether it measures a replica's full sync, and no requests."""
        return self.has_replica and "fullsync" in self.name

    @property
    def is_paced(self) -> bool:
        return any(load.is_paced for load in self.loads)

    @property
    def may_be_pipelined(self) -> bool:
        """Whether a pipeline of 16 is the same work."""
        reconnects = any("--reconnect-interval" in load.words for load in self.loads)
        scans = any("--scan-incremental-iteration" in load.words for load in self.loads)
        return not (self.is_one_request or self.is_full_sync or reconnects or scans or self.is_paced)


def subscribers(arguments: Arguments) -> list[list[Request]]:
    low, high = int(arguments.get(1, "-channel-minimum")), int(arguments.get(100, "-channel-maximum"))
    channels = [arguments.get("channel-", "-subscriber-prefix") + str(number) for number in range(low, high + 1)]
    each, count = int(arguments.get(1, "-min-number-channels-per-subscriber")), int(arguments.get(50, "-clients"))
    command = arguments.get("subscribe", "-mode").upper()
    return [[[command, *(channels[(first + at) % len(channels)] for at in range(each))]] for first in range(count)]


def trackers(arguments: Arguments) -> list[list[Request]]:
    tracking = ["CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", arguments.get("", "--tracking-prefix")]
    patterns = [f"~{pattern}" for pattern in arguments.get("", "--acl-user-patterns").split(",") if pattern]
    user = [["ACL", "SETUSER", "listener", "on", "nopass", "+@all", *patterns], ["AUTH", "listener", "any"]]
    return [[*(user if patterns else []), ["HELLO", "3"], tracking]] * int(arguments.get(1, "--listener-count"))


def keys_max_of(database: dict[str, Any]) -> int:
    """The keys that the preload and the loads share."""
    preload = Arguments(database.get("preload_tool", {}).get("arguments", ""))
    values = max(1, " ".join(preload.words).count("__data__"))
    return max(1, min(KEYS_MAX, DATA_BYTES_MAX // (values * int(preload.get(32, "--data-size", "-d")))))


def name_of(path: Path) -> str:
    return path.stem.removeprefix("memtier_benchmark-")


def read(path: Path) -> Workload:
    """Raises `UnsupportedError`."""
    description = yaml.load(path.read_text(), yaml.CSafeLoader)
    database, topology = description["dbconfig"], description["redis-topologies"][0]
    clients = description.get("clientconfigs") or [description["clientconfig"]]
    if "dataset" in database:
        raise UnsupportedError("it downloads its data")
    if "cluster" in topology:
        raise UnsupportedError("it needs a cluster")
    if any(client["tool"] not in (LOAD_TOOL, SUBSCRIBER_TOOL, TRACKING_TOOL) for client in clients):
        raise UnsupportedError("it needs a job framework")

    def arguments_of(tool: str) -> list[str]:
        return [client["arguments"] for client in clients if client["tool"] == tool]

    given, keys_max = database["configuration-parameters"], keys_max_of(database)
    settings = {name: value for name, value in given.items() if name not in IGNORED_SETTINGS}
    if "maxmemory" in settings:
        settings["maxmemory"] = MAXMEMORY
    lines = database.get("init_commands", [])
    lines = [lines] if isinstance(lines, str) else lines
    setup = [shlex.split(line) if isinstance(line, str) else line for line in lines]
    if "init_lua" in database:
        setup.append(["EVAL", database["init_lua"], "0"])
    if database.get("rdb_checks", {}).get("operation") == "load":
        setup += [["SAVE"], ["FLUSHALL"]]
    listeners = [it for text in arguments_of(SUBSCRIBER_TOOL) for it in subscribers(Arguments(text))]
    listeners += [it for text in arguments_of(TRACKING_TOOL) for it in trackers(Arguments(text))]
    preload = database.get("preload_tool")
    needs_new_keys = "load-new-keys" in path.stem
    # A cache must get new keys all the time. Beside one huge value, the numbers of the keys are offsets.
    load_keys_max = 10**9 if "maxmemory" in settings or needs_new_keys or keys_max == 1 else keys_max
    return Workload(
        name=name_of(path),
        settings=settings,
        preload=preload and MemtierLoad.shrunk(preload["arguments"], keys_max),
        setup=setup,
        loads=[MemtierLoad.shrunk(text, load_keys_max) for text in arguments_of(LOAD_TOOL)],
        listeners=listeners,
        has_replica="replicas" in topology,
        needs_new_keys=needs_new_keys,
    )
