"""A cluster of ours or of Redis with each node on a host of its own. It runs within `run_isolated`."""

import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "group"))
from clusters import REDIS
from groups import HostConnection
from network import CUT, Network
from pykit import ENVIRONMENT, ORACLES, OURS, ErrorReply, encode, program, wait_for
from pykit.server import panic_in

PORT = 6379
NODE_TIMEOUT_SECONDS = 2
# The slots of the tags are 3300, 7365 and 15495: one for each third.
TAGS = ["b", "c", "a"]
KEYS = [f"{{{tag}}}{number}" for tag in TAGS for number in range(20)]
_OPTIONS = f"--cluster-enabled yes --protected-mode no --cluster-node-timeout {NODE_TIMEOUT_SECONDS * 1000}"


def text_of(reply: Any) -> str:
    return reply.decode() if isinstance(reply, bytes) else str(reply)


def ask_at(address: str, *words: object) -> Any:
    with HostConnection((address, PORT), 25) as connection:
        return connection.command(*words)


class Node:
    """`folder` is the data folder. The log lies beside it."""

    def __init__(self, cluster: "HostedCluster", folder: Path) -> None:
        self._cluster, self.folder = cluster, folder
        self.server, self.options = cluster.server, list(cluster.options)
        self.host = cluster.network.add_host()
        self.process: subprocess.Popen[bytes] | None = None
        folder.mkdir()

    def __repr__(self) -> str:
        return f"{self.host.address}:{PORT}"

    def launch(self) -> None:
        words = [*self.host.launcher, program(self.server), *_OPTIONS.split(), *self.options]
        environment = ENVIRONMENT | self._cluster.variables
        with self.folder.with_suffix(".log").open("ab") as log:
            self.process = subprocess.Popen(words, cwd=self.folder, env=environment, stdout=log, stderr=log)

    def start(self) -> None:
        self.launch()
        wait_for(lambda: not self.ask("PING").startswith("LOADING"), f"the start of {self}", passing=(OSError,))

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def send_signal(self, number: signal.Signals) -> None:
        assert self.process
        self.process.send_signal(number)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        if self.process and self.is_running():
            self.send_signal(number)
            self.process.wait(60)

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def move(self) -> None:
        """Gives the stopped node another address."""
        self.host = self._cluster.network.add_host()

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.folder)
        self.folder.mkdir()

    def copy_folder(self, name: str) -> Path:
        """As a snapshot of its volume."""
        self.send_signal(signal.SIGSTOP)
        copy = shutil.copytree(self.folder, self.folder.with_suffix(f".{name}"))
        self.send_signal(signal.SIGCONT)
        return Path(copy)

    def put_back(self, copy: Path) -> None:
        self.wipe()
        shutil.copytree(copy, self.folder, dirs_exist_ok=True)

    def log(self) -> str:
        return self.folder.with_suffix(".log").read_text(errors="replace")

    def ask(self, command: str, *more: object) -> str:
        """Returns the reply as text, also an error."""
        return text_of(ask_at(self.host.address, *command.split(), *more))

    def order(self, command: str, *more: object) -> None:
        reply = self.ask(command, *more)
        assert reply == "OK", f"{self} answers {command} with {reply}"

    @property
    def id(self) -> str:
        return self.ask("CLUSTER MYID")

    def meet(self, other: "Node") -> str:
        return self.ask(f"CLUSTER MEET {other.host.address} {PORT}")

    def is_primary(self) -> bool:
        return "role:master" in self.ask("INFO replication")

    def is_voter(self) -> bool:
        own = next(line for line in self.ask("GROUP STATUS").splitlines() if line.endswith("this node"))
        return "no vote" not in own

    def keys(self) -> set[str]:
        names = ask_at(self.host.address, "KEYS", "*")
        assert isinstance(names, list), f"{self} answers KEYS with {text_of(names)}"
        return {key.decode() for key in names}


class HostedCluster:
    """After `create`, the first nodes are the primaries in the order of their slots. Their replicas follow."""

    def __init__(self, server: str, folder: Path) -> None:
        self.server, self.folder, self.network = server, folder, Network()
        self.options = ["--appendonly", "yes", "--repl-diskless-sync-delay", "0"]
        self.variables: dict[str, str] = {}
        self.nodes: list[Node] = []

    def add_node(self) -> Node:
        node = Node(self, self.folder / f"node-{len(self.nodes)}")
        self.nodes.append(node)
        node.start()
        return node

    def running(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running()]

    def create(self, primaries: int = 3, replicas: int = 1, *options: str) -> list[Node]:
        """Forms the cluster, and writes KEYS."""
        self.options += options
        nodes = [self.add_node() for _ in range(primaries * (1 + replicas))]
        for number, node in enumerate(nodes[:primaries]):
            first, end = (16384 * place // primaries for place in (number, number + 1))
            node.order(f"CLUSTER ADDSLOTSRANGE {first} {end - 1}")
        for node in nodes[1:]:
            node.meet(nodes[0])
        for number, node in enumerate(nodes[primaries:]):
            self.replicate(node, nodes[number % primaries])
        self.settle()
        self.fill()
        return nodes

    def replicate(self, node: Node, primary: Node) -> None:
        wait_for(lambda: node.ask("CLUSTER REPLICATE", primary.id) == "OK", f"{node} to follow {primary}", pause=0.1)

    def settle(self) -> None:
        """Waits until the running nodes serve, know each other's roles, and have their copies."""

        def is_settled() -> bool:
            nodes = self.running()
            replicas = [node for node in nodes if not node.is_primary()]
            for node in nodes:
                lines = [line for line in node.ask("CLUSTER NODES").splitlines() if ",fail" not in line]
                assert "cluster_state:ok" in node.ask("CLUSTER INFO"), node
                assert (len(lines), sum("slave" in line for line in lines)) == (len(nodes), len(replicas)), lines
            is_whole = self.server != "ours" or all("group_state:ok" in node.ask("INFO group") for node in nodes)
            has_copies = all("master_link_status:up" in node.ask("INFO replication") for node in replicas)
            if self.server != "ours":
                has_copies &= all(map(self._follows_a_primary, replicas))
            return has_copies and (is_whole or len(nodes) < len(self.nodes))

        wait_for(is_settled, "a settled cluster", seconds=40, pause=0.1, passing=(AssertionError, OSError))

    def _follows_a_primary(self, replica: Node) -> bool:
        """A replica of Redis that has missed a failover can stay with the former primary, and would never take over."""

        def source_of(node: Node) -> Node:
            info = node.ask("INFO replication")
            return next((other for other in self.nodes if f"master_host:{other.host.address}\r" in info), node)

        source = source_of(replica)
        if source.is_primary():
            return True
        replica.ask("CLUSTER REPLICATE", source_of(source).id)
        return False

    def route(self, entry: Node, *words: object) -> Any:
        address = entry.host.address
        reply = ask_at(address, *words)
        for _ in range(3):
            if not isinstance(reply, ErrorReply) or not reply.startswith((b"MOVED", b"ASK")):
                break
            with HostConnection((reply.decode().split()[-1].rpartition(":")[0], PORT)) as connection:
                connection.socket.sendall(encode("ASKING") + encode(*words))
                reply = [connection.reply(), connection.reply()][1]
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
            assert not (panic := panic_in(node.log())), f"{node} has panicked: {panic}"
