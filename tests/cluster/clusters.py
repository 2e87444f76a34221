"""Clusters of ours, of Redis or of Valkey. They take fixed ports, so scripts make them within `on_own_loopback`."""

import binascii
import itertools
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Self

from pykit import ORACLES, Connection, ErrorReply, Server, encode, kill_all, program, wait_for

SLOTS = 16384
REDIS, VALKEY = "redis-8.8.0", "valkey-9.1.2"
_TOOL_SECONDS_MAX = 120
# Some of redis-py's tests expect nodes at the first two.
_ports = itertools.count(16379)


def slot_of(key: str) -> int:
    tag, brace, _ = key.partition("{")[2].partition("}")
    return binascii.crc_hqx((tag if tag and brace else key).encode(), 0) % SLOTS


def _find_tags() -> dict[int, str]:
    """The numbers below 110,000 reach every slot."""
    return {binascii.crc_hqx(b"%d" % number, 0) % SLOTS: f"{{{number}}}" for number in range(110_000)}


# Found before any thread starts, since each would otherwise do the same work.
_TAGS = _find_tags()


def tag_of(slot: int) -> str:
    """Returns a hash tag, with its braces, that puts a key into the slot."""
    return _TAGS[slot]


def fields_of(reply: list[Any]) -> dict[str, Any]:
    """Reads a map as RESP2 sends it."""
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2], strict=True)}


class Node:
    """A server that keeps its folder, port and earlier logs when it is started again."""

    def __init__(
        self, server: str, folder: Path, options: Sequence[object], password: str | None, port: int | None = None
    ) -> None:
        self.port = port or next(_ports)
        self.address = f"127.0.0.1:{self.port}"
        self._program, self._folder, self._password = program(server), folder / str(self.port), password
        self._options = [*options, *(["--requirepass", password, "--masterauth", password] if password else [])]
        self._starts = 0
        self._folder.mkdir()
        self.start()

    def __repr__(self) -> str:
        return self.address

    def start(self) -> None:
        if self._starts:
            self.kill()
            self.server.log.rename(self._folder / f"start-{self._starts}.log")
        self._starts += 1
        self.server: Server = Server(self._program, *self._options, folder=self._folder, port=self.port)
        self.was_killed = False

    def kill(self) -> None:
        self.server.kill()
        self.was_killed = True

    def pipeline(self, requests: Iterable[Sequence[object]]) -> list[Any]:
        """Uses a new connection, since a change of role closes old ones. An error reply is an AssertionError."""
        login = [("AUTH", self._password)] if self._password else []
        requests = [*login, *requests]
        with Connection(self.port, timeout=60) as connection:
            connection.socket.sendall(b"".join(encode(*words) for words in requests))
            replies = [connection.reply() for _ in requests]
        for words, reply in zip(requests, replies, strict=True):
            assert not isinstance(reply, ErrorReply), f"{self} answers {words} with {reply!r}"
        return replies[len(login) :]

    def ask(self, *words: object) -> Any:
        return self.pipeline([words])[0]

    def info(self, *words: object) -> dict[str, str]:
        """Returns the fields of a reply such as that to INFO."""
        return dict(line.split(":", 1) for line in self.ask(*words).decode().splitlines() if ":" in line)

    @property
    def id(self) -> str:
        return str(self.ask("CLUSTER", "MYID").decode())

    def slot_map(self) -> list[tuple[int, int, int, list[int]]]:
        """Returns each range's first and last slot, the port of its primary, and those of its replicas."""
        return sorted(
            (first, last, primary[1], sorted(replica[1] for replica in replicas))
            for first, last, primary, *replicas in self.ask("CLUSTER", "SLOTS")
        )

    def is_primary(self) -> bool:
        return bool(self.ask("ROLE")[0] == b"master")


class Cluster:
    """`nodes` are those that are expected to be up and to know each other."""

    def __init__(
        self, server: str, folder: Path, *options: object, password: str | None = None, tool: str = REDIS
    ) -> None:
        self.server, self.password = server, password
        self.nodes: list[Node] = []
        self._started: list[Node] = []
        self._folder, self._tool = folder, ORACLES / tool / "redis-cli"
        self._options = ["--cluster-enabled", "yes", "--appendonly", "yes", *options]
        if server != "ours":
            self._options += ["--repl-diskless-sync-delay", 0, "--repl-ping-replica-period", 1]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        kill_all(node.server for node in self._started)

    def start_node(self) -> Node:
        """Starts an empty node, which has yet to be introduced to the others."""
        node = Node(self.server, self._folder, self._options, self.password)
        self._started.append(node)
        self.nodes.append(node)
        return node

    def tool(self, *words: object, status: int = 0, typed: str = "") -> str:
        """Runs `redis-cli --cluster`, and returns what it has printed. `typed` answers its questions."""
        login = ["-a", self.password, "--no-auth-warning"] if self.password else []
        command = [str(word) for word in (self._tool, *login, "--cluster", *words)]
        done = subprocess.run(
            command, input=typed, capture_output=True, text=True, timeout=_TOOL_SECONDS_MAX, check=False
        )
        output = done.stdout + done.stderr
        assert done.returncode == status, f"--cluster {words[0]} ends with {done.returncode}:\n{output[-3000:]}"
        return output

    def create(self, primaries: int = 3, replicas: int = 1) -> None:
        """Starts nodes, and has redis-cli make a cluster of them."""
        nodes = [self.start_node() for _ in range(primaries * (1 + replicas))]
        self.tool("create", *nodes, "--cluster-replicas", replicas, "--cluster-yes")
        self.settle()

    def settle(self) -> None:
        """Waits until all nodes are well, agree on the map, and list every replica."""
        wait_for(self._is_settled, "a settled cluster", pause=0.05, passing=(AssertionError, OSError))

    def _is_settled(self) -> bool:
        if ended := [node for node in self.nodes if node.server.has_ended()]:
            raise RuntimeError(f"{ended[0]} has ended:\n{ended[0].server.output()[-2000:]}")
        expected = self.nodes[0].slot_map()
        for node in self.nodes:
            state = node.info("CLUSTER", "INFO")
            assert (state["cluster_state"], int(state["cluster_known_nodes"])) == ("ok", len(self.nodes)), (node, state)
            assert (seen := node.slot_map()) == expected, f"{node} has the map {seen}, and not {expected}"
            # redis-cli leaves out the nodes that the one it asks has not heard yet.
            assert not re.search(rb"disconnected|fail", lines := node.ask("CLUSTER", "NODES")), (node, lines)
            role = node.info("INFO", "replication")
            is_listed = any(node.port in replicas for *_, replicas in expected)
            assert is_listed == (role["role"] == "slave"), f"{node} is a {role['role']} in the map {expected}"
            assert role.get("master_link_status", "up") == "up", f"{node} has no link to its primary"
        return True

    def describe(self) -> None:
        """Prints what each running node sees, and the errors that it has sent. Libraries hide those that they retry."""
        for node in (node for node in self.nodes if not node.server.has_ended()):
            state = node.info("CLUSTER", "INFO")["cluster_state"]
            print(node, state, node.info("INFO", "errorstats"), node.info("INFO", "group"))

    def at(self, port: int) -> Node:
        return next(node for node in self._started if node.port == port)

    def group_of(self, slot: int) -> list[Node]:
        """Returns the slot's primary, and then its replicas."""
        for first, last, primary, replicas in self.nodes[0].slot_map():
            if first <= slot <= last:
                return [self.at(port) for port in (primary, *replicas)]
        raise AssertionError(f"slot {slot} has no owner")

    def owner(self, slot: int) -> Node:
        return self.group_of(slot)[0]

    def slots_of(self, node: Node) -> list[int]:
        ranges = self.nodes[0].slot_map()
        return [slot for first, last, primary, _ in ranges if primary == node.port for slot in range(first, last + 1)]

    def route(self, requests: Sequence[Sequence[Any]]) -> list[Any]:
        """Sends each request to the owner of its second word, and returns the replies. A redirect is an error."""
        owners = {slot: port for first, last, port, _ in self.nodes[0].slot_map() for slot in range(first, last + 1)}
        shares = defaultdict(list)
        for index, words in enumerate(requests):
            shares[owners[slot_of(words[1])]].append(index)
        replies: dict[int, Any] = {}
        for port, indexes in shares.items():
            replies.update(zip(indexes, self.at(port).pipeline(requests[index] for index in indexes), strict=True))
        return [replies[index] for index in range(len(requests))]

    def count_keys(self) -> int:
        return sum(node.ask("DBSIZE") for node in self.nodes if node.is_primary())


def migrate(source: Node, target: Node, first: int, last: int) -> None:
    """Moves slots atomically, and returns once the source reports success and the target knows that it owns them."""

    def migrations() -> list[dict[str, Any]]:
        return [fields_of(entry) for entry in source.ask("CLUSTER", "GETSLOTMIGRATIONS")]

    def ended() -> dict[str, Any] | None:
        ours = (entry for entry in migrations() if entry["name"] not in earlier)
        return next((entry for entry in ours if entry["state"] in (b"success", b"failed", b"cancelled")), None)

    def has_arrived() -> bool:
        return any(low <= first and last <= high and port == target.port for low, high, port, _ in target.slot_map())

    earlier = {entry["name"] for entry in migrations()}
    source.ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", target.id)
    outcome = wait_for(ended, "the end of the migration", seconds=120, pause=0.01, passing=())
    assert outcome["state"] == b"success", outcome
    wait_for(has_arrived, "the slots in the target's map", pause=0.005)
