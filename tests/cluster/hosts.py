"""A cluster of ours or of Redis with each node on a host of its own. It runs within `run_isolated`."""

import subprocess
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from pykit import ENVIRONMENT, ORACLES, OURS, REDIS, Connection, Deployment, ErrorReply, Node, program, wait_for
from pykit.cluster import SLOTS, form
from pykit.network import CUT, Network
from pykit.node import panic_in

PORT = 6379
NODE_TIMEOUT_SECONDS = 2
# The slots of the tags are 3300, 7365 and 15495: one for each third.
TAGS = ["b", "c", "a"]
KEYS = [f"{{{tag}}}{number}" for tag in TAGS for number in range(20)]
_OPTIONS = f"--cluster-enabled yes --protected-mode no --cluster-node-timeout {NODE_TIMEOUT_SECONDS * 1000}"


class HostedCluster(Deployment):
    """After `create`, the first nodes are the primaries in the order of their slots. Their replicas follow."""

    def __init__(self, server: str, folder: Path) -> None:
        self.server, self.folder, self.network = server, folder, Network()
        self.options = ["--appendonly", "yes", "--repl-diskless-sync-delay", "0"]
        self.variables: dict[str, str] = {}
        self.nodes: list[Node] = []

    def add_node(self) -> Node:
        """Its folder is the data folder. The log lies beside it, and `check_logs` reports a panic."""
        folder = self.folder / f"node-{len(self.nodes)}"
        node = Node(
            program(self.server),
            folder,
            *_OPTIONS.split(),
            *self.options,
            port=PORT,
            host=self.network.add_host(),
            bare=True,
            environment=self.variables,
            log=folder.with_suffix(".log"),
            timeout=25,
            may_panic=True,
        )
        self.nodes.append(node)
        return node.start()

    def move(self, node: Node) -> None:
        """Gives a stopped node another address."""
        node.host = self.network.add_host()

    def change_server(self, server: str) -> None:
        """All nodes run this server from their next start on."""
        self.server = server
        for node in self.nodes:
            node.program = program(server)

    def create(self, primaries: int = 3, replicas: int = 1, *options: str) -> list[Node]:
        """Forms the cluster, and writes KEYS."""
        self.options += options
        nodes = [self.add_node() for _ in range(primaries * (1 + replicas))]
        form(nodes, [range(SLOTS * part // primaries, SLOTS * (part + 1) // primaries) for part in range(primaries)])
        self.settle()
        self.fill()
        return nodes

    def settle(self) -> None:
        """Waits until the running nodes serve, know each other's roles, and have their copies."""

        def is_settled() -> bool:
            nodes = self.running()
            replicas = [node for node in nodes if not node.is_primary()]
            for node in nodes:
                lines = [line for line in node.query("CLUSTER NODES").splitlines() if ",fail" not in line]
                assert "cluster_state:ok" in node.query("CLUSTER INFO"), node
                assert (len(lines), sum("slave" in line for line in lines)) == (len(nodes), len(replicas)), lines
            is_whole = self.server != "ours" or all("group_state:ok" in node.query("INFO group") for node in nodes)
            has_copies = all("master_link_status:up" in node.query("INFO replication") for node in replicas)
            if self.server != "ours":
                has_copies &= all(map(self._follows_a_primary, replicas))
            return has_copies and (is_whole or len(nodes) < len(self.nodes))

        wait_for(is_settled, "a settled cluster", seconds=40, pause=0.1, passing=(AssertionError, OSError))

    def _follows_a_primary(self, replica: Node) -> bool:
        """A replica of Redis that has missed a failover can stay with the former primary, and would never take over."""

        def source_of(node: Node) -> Node:
            info = node.query("INFO replication")
            return next((other for other in self.nodes if f"master_host:{other.host.address}\r" in info), node)

        source = source_of(replica)
        if source.is_primary():
            return True
        replica.query("CLUSTER REPLICATE", source_of(source).id)
        return False

    def route(self, entry: Node, *words: object) -> Any:
        with entry.connect() as connection:
            reply = connection.command(*words)
        for _ in range(3):
            if not isinstance(reply, ErrorReply) or not reply.startswith((b"MOVED", b"ASK")):
                break
            with Connection(PORT, 10, host=reply.decode().split()[-1].rpartition(":")[0]) as connection:
                reply = connection.commands([["ASKING"], words])[1]
        return reply

    def fill(self) -> None:
        """Writes KEYS, and waits until the replicas have them and the disks have synced them."""
        for tag in TAGS:
            words = [word for key in KEYS if key.startswith(f"{{{tag}}}") for word in (key, "value")]

            def is_written(words: list[str] = words) -> bool:
                return self.route(self.running()[0], "MSET", *words) == b"OK"

            # A new cluster of Redis can still refuse a write after all its nodes have reported `cluster_state:ok`.
            if self.server != "ours":
                wait_for(is_written, "Redis's first write", pause=0.1)
            assert is_written()
        wait_for(lambda: all(node.keys() for node in self.running() if not node.is_primary()), "the replicas' keys")
        time.sleep(1.2)

    def served(self) -> int:
        """Returns how many of KEYS a client reads from a group that also takes its writes, by way of the best node."""

        def through(entry: Node, tag: str) -> int:
            try:
                if self.route(entry, "DEL", f"{{{tag}}}probe") != 0:
                    return 0
                return sum(self.route(entry, "GET", key) == b"value" for key in KEYS if key.startswith(f"{{{tag}}}"))
            except OSError:
                return 0

        return max(sum(through(entry, tag) for tag in TAGS) for entry in self.running()[:2])

    def kept(self) -> int:
        """Returns how many of KEYS some running node has."""
        return len(set(KEYS) & set().union(*(node.keys() for node in self.running())))

    def switch_over(self, replica: Node) -> None:
        replica.order("CLUSTER FAILOVER")
        wait_for(replica.is_primary, "the switchover")
        self.settle()

    def part(self, minority: Iterable[Node]) -> None:
        cut_off = list(minority)
        for node in cut_off:
            self.network.impair(CUT, node.host, [other.host for other in self.nodes if other not in cut_off])

    def restart_all(self, between: Callable[[], object] = lambda: None) -> None:
        for node in self.nodes:
            node.kill()
        between()
        for node in self.nodes:
            node.start()

    def _run(self, *words: object) -> tuple[int, str]:
        command = [str(word) for word in words]
        done = subprocess.run(
            command, input="yes\n", capture_output=True, text=True, timeout=120, env=ENVIRONMENT, check=False
        )
        print(f"$ {' '.join(command[1:])}\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
        return done.returncode, done.stdout + done.stderr

    def redis_cli(self, *words: object) -> tuple[int, str]:
        """Runs `redis-cli --cluster`. Returns its exit status and its output."""
        return self._run(ORACLES / REDIS / "redis-cli", "--cluster", *words, "--cluster-yes")

    def tool(self, *words: object) -> tuple[int, str]:
        """The same for `simurgh cluster`."""
        return self._run(OURS, "cluster", *words)

    def check_logs(self) -> None:
        for node in self.nodes:
            assert not (panic := panic_in(node.output())), f"{node} has panicked: {panic}"
