"""Three nodes on hosts of their own: a group of ours, or Redis with three Sentinels."""

import io
import signal
import socket
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from network import Host, Network
from pykit import Connection, ErrorReply, Server, kill_all, program, wait_for

NAME = "mymaster"
PORT, SENTINEL_PORT, HTTP_PORT = 6379, 26379, 9121
REDIS = "redis-8.8.0"
Address = tuple[str, int]


class _WholeReader(io.BufferedReader):
    """A reply that breaks off with its connection must not pass for a shorter one."""

    def readline(self, size: int | None = -1) -> bytes:
        if not (line := super().readline(size)).endswith(b"\n"):
            raise ConnectionResetError("the connection ended before a reply did")
        return line

    def read(self, size: int | None = -1) -> bytes:
        if len(data := super().read(size)) != size:
            raise ConnectionResetError("the connection ended before a reply did")
        return data


class HostConnection(Connection):
    """A connection to any host."""

    def __init__(self, address: Address, timeout: float | None = 10) -> None:
        self.socket = socket.create_connection(address, timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._reader = _WholeReader(self.socket.makefile("rb", buffering=0))


def ask(address: Address, *words: object, password: str | None = None) -> Any:
    """Sends one command on a new connection, since a failover closes old ones. An error reply is an AssertionError."""
    with HostConnection(address) as connection:
        assert not password or connection.command("AUTH", password) == b"OK", "the password is refused"
        reply = connection.command(*words)
    assert not isinstance(reply, ErrorReply), f"{address[0]} answers {words} with {reply!r}"
    return reply


def info(address: Address, section: str) -> dict[str, str]:
    lines = ask(address, "INFO", section).decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


class _HostServer(Server):
    def __init__(self, host: Host, path: str, *options: object, **settings: Any) -> None:
        self._host = host
        super().__init__(path, "--bind", host.address, "--protected-mode", "no", *options, **settings)

    def _answers(self) -> bool:
        """Any reply will do: a node may not serve before the others have started."""
        with HostConnection((self._host.address, self.port)) as probe:
            return bool(probe.command("PING"))


class Node:
    """A server that keeps its folder, address and earlier logs when it is started again."""

    def __init__(
        self, host: Host, folder: Path, server: str, *options: object, port: int = PORT, file: str | None = None
    ) -> None:
        """`file` is the text of a configuration file, which Sentinel needs and rewrites."""
        self.host, self.name, self.address = host, folder.name, (host.address, port)
        self._folder, self._path, self._options = folder, program(server), options
        self._launcher = host.launcher
        self._starts = 0
        folder.mkdir()
        if file is not None:
            (folder / "server.conf").write_text(file)
            self._launcher += ("sh", "-c", 'exec "$0" server.conf "$@"')
        self.start()

    def start(self) -> None:
        if self._starts:
            self.kill()
            self.server.log.rename(self._folder / f"start-{self._starts}.log")
        self._starts += 1
        settings = {"folder": self._folder, "port": self.address[1], "launcher": self._launcher}
        self.server: Server = _HostServer(self.host, self._path, *self._options, **settings)

    def kill(self) -> None:
        self.server.kill()

    def freeze(self) -> None:
        self.server.process.send_signal(signal.SIGSTOP)

    def wake(self) -> None:
        self.server.process.send_signal(signal.SIGCONT)


class Group(ABC):
    nodes: list[Node]
    hosts: list[Host]

    def settle(self, seconds: float = 60) -> Node:
        """Waits until all nodes are well and follow one primary, and returns it."""

        def primary() -> Node | None:
            if ended := [node for node in self.nodes if node.server.has_ended()]:
                raise RuntimeError(f"node {ended[0].name} has ended:\n{ended[0].server.output()[-2000:]}")
            return self._settled_primary()

        return wait_for(primary, "a settled group", seconds=seconds, pause=0.1, passing=(AssertionError, OSError))

    def end(self) -> None:
        """Kills the nodes, and fails if one has panicked."""
        kill_all(node.server for node in self.nodes)

    @abstractmethod
    def _settled_primary(self) -> Node | None: ...

    @abstractmethod
    def sentinels(self, primary: Node) -> dict[str, list[Address]]:
        """Returns each list of addresses that answer SENTINEL. The primary comes first, which is the worst case."""

    @abstractmethod
    def switch_over(self, primary: Node, number: int) -> None:
        """Asks for a planned change of primary. `number` chooses among the ways to ask."""


class OurGroup(Group):
    def __init__(
        self,
        network: Network,
        folder: Path,
        sentinel_password: str | None = None,
        is_cluster: bool = False,
        further: Sequence[str] = (),
    ) -> None:
        """Without a password, the sentinel port takes no SENTINEL FAILOVER from another host."""
        self._sentinel_password, self.is_cluster = sentinel_password, is_cluster
        self.hosts = [network.add_host() for _ in range(3)]
        peers = [f"{host.address}:{PORT}" for host in self.hosts]
        options = ["--group-peers", *peers, "--group-secret", "the secret of this test"]
        options += ["--group-sentinel-port", str(SENTINEL_PORT), "--http-port", str(HTTP_PORT), "--http-bind", "*"]
        options += ["--group-sentinel-password", sentinel_password] if sentinel_password else []
        options += ["--cluster-enabled", "yes"] if is_cluster else []
        self.nodes = [
            Node(host, folder / name, "ours", *options, *further, "--group-node-name", name)
            for name, host in zip("abc", self.hosts, strict=True)
        ]

    def _settled_primary(self) -> Node | None:
        views = [info(node.address, "group") for node in self.nodes]
        assert len({(view["group_primary"], view["group_epoch"]) for view in views}) == 1, views
        assert all((view["group_state"], view["group_members"]) == ("ok", "3") for view in views), views
        assert sorted(view["group_role"] for view in views) == ["primary", "replica", "replica"], views
        return next(node for node in self.nodes if node.name == views[0]["group_primary"])

    def sentinels(self, primary: Node) -> dict[str, list[Address]]:
        nodes = sorted(self.nodes, key=lambda node: node is not primary)
        ports = {"client port": PORT, "sentinel port": SENTINEL_PORT}
        return {kind: [(node.host.address, port) for node in nodes] for kind, port in ports.items()}

    def switch_over(self, primary: Node, number: int) -> None:
        replica = [node for node in self.nodes if node is not primary][number // 4 % 2]
        address, *words = [
            (primary.address, "GROUP", "SWITCHOVER"),
            ((replica.host.address, SENTINEL_PORT), "SENTINEL", "FAILOVER", NAME),
            (primary.address, "FAILOVER", "TO", *replica.address),
            (replica.address, "GROUP", "SWITCHOVER", replica.name),
        ][number % 4]
        ask(address, *words, password=self._sentinel_password if address[1] == SENTINEL_PORT else None)


class RedisGroup(Group):
    """With the time-out of our groups, and every write synced. The Sentinels have a fourth host."""

    def __init__(self, network: Network, folder: Path) -> None:
        self.hosts = [network.add_host() for _ in range(4)]
        file = "appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n"
        self.nodes = [Node(self.hosts[number], folder / name, REDIS, file=file) for number, name in enumerate("abc")]
        for replica in self.nodes[1:]:
            ask(replica.address, "REPLICAOF", *self.nodes[0].address)
        file = (
            f"sentinel monitor {NAME} {self.hosts[0].address} {PORT} 2\n"
            f"sentinel down-after-milliseconds {NAME} 1000\nsentinel failover-timeout {NAME} 3000\n"
        )
        self._sentinels = [
            Node(self.hosts[3], folder / f"sentinel-{port}", REDIS, "--sentinel", port=port, file=file).address
            for port in range(SENTINEL_PORT, SENTINEL_PORT + 3)
        ]
        # Shorter periods save time. They also demote an old primary sooner, so Redis loses less than by default.
        for sentinel in self._sentinels:
            ask(sentinel, *"SENTINEL DEBUG info-period 500 publish-period 500 ping-period 500".split())

    def _settled_primary(self) -> Node | None:
        def fields(reply: list[bytes], *names: str) -> list[str]:
            return [reply[reply.index(name.encode()) + 1].decode() for name in names]

        primaries = set()
        for sentinel in self._sentinels:
            primary, *state = fields(ask(sentinel, "SENTINEL", "MASTER", NAME), "ip", "flags", "num-other-sentinels")
            replicas = [
                fields(replica, "flags", "role-reported", "master-link-status", "master-host")
                for replica in ask(sentinel, "SENTINEL", "REPLICAS", NAME)
            ]
            assert (state, replicas) == (["master", "2"], 2 * [["slave", "slave", "ok", primary]]), (state, replicas)
            primaries.add(primary)
        return next((node for node in self.nodes if primaries == {node.host.address}), None)

    def sentinels(self, primary: Node) -> dict[str, list[Address]]:
        return {"sentinel port": self._sentinels}

    def switch_over(self, primary: Node, number: int) -> None:
        ask(self._sentinels[number % 3], "SENTINEL", "FAILOVER", NAME)


SYSTEMS: dict[str, type[OurGroup | RedisGroup]] = {"ours": OurGroup, "redis": RedisGroup}
