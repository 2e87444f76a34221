"""Clusters of ours, of Redis or of Valkey. They take fixed ports, so scripts make them within `on_own_loopback`."""

import binascii
import itertools
import re
import subprocess
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .deployment import Deployment
from .node import Login, Node, kill_all
from .programs import ORACLES, REDIS, program
from .waiting import wait_for

SLOTS = 16384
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


class Cluster(Deployment):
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
        if password:
            self._options += ["--requirepass", password, "--masterauth", password]

    def end(self) -> None:
        kill_all(self._started)

    def start_node(self) -> Node:
        """Starts an empty node, which has yet to be introduced to the others."""
        port = next(_ports)
        login = Login(self.password) if self.password else None
        node = Node(program(self.server), self._folder / str(port), *self._options, port=port, login=login)
        self._started.append(node)
        self.nodes.append(node)
        return node.start()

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
        self.wait_for(self._is_settled, "a settled cluster", pause=0.05)

    def _is_settled(self) -> bool:
        expected = self.nodes[0].slot_map()
        for node in self.nodes:
            state = node.fields("CLUSTER", "INFO")
            assert (state["cluster_state"], int(state["cluster_known_nodes"])) == ("ok", len(self.nodes)), (node, state)
            assert (seen := node.slot_map()) == expected, f"{node} has the map {seen}, and not {expected}"
            # redis-cli leaves out the nodes that the one it asks has not heard yet.
            assert not re.search(rb"disconnected|fail", lines := node.ask("CLUSTER", "NODES")), (node, lines)
            role = node.info("replication")
            is_listed = any(node.port in replicas for *_, replicas in expected)
            assert is_listed == (role["role"] == "slave"), f"{node} is a {role['role']} in the map {expected}"
            assert role.get("master_link_status", "up") == "up", f"{node} has no link to its primary"
        return True

    def describe(self) -> None:
        """Prints what each running node sees, and the errors that it has sent. Libraries hide those that they retry."""
        for node in self.running():
            state = node.fields("CLUSTER", "INFO")["cluster_state"]
            print(node, state, node.info("errorstats"), node.info("group"))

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
        return sum(node.ask("DBSIZE") for node in self.primaries())


def form(nodes: Sequence[Node], shares: Sequence[range]) -> None:
    """Makes a cluster of empty nodes by commands. The first ones get the shares of slots, and the rest follow them."""
    for node, share in zip(nodes, shares, strict=False):
        node.order("CLUSTER ADDSLOTSRANGE", share[0], share[-1])
    for node in nodes[1:]:
        node.meet(nodes[0])
    for number, node in enumerate(nodes[len(shares) :]):
        replicate(node, nodes[number % len(shares)])


def replicate(node: Node, primary: Node) -> None:
    """Waits until the node knows the primary, and makes it a replica."""
    wait_for(lambda: node.query("CLUSTER REPLICATE", primary.id) == "OK", f"{node} to follow {primary}", pause=0.1)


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
