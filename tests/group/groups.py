"""Three nodes on hosts of their own: a group of ours, or Redis with three Sentinels."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from pykit import REDIS, Connection, Deployment, ErrorReply, Group, Node, program
from pykit.network import Host, Network

NAME = "mymaster"
PORT, SENTINEL_PORT, HTTP_PORT = 6379, 26379, 9121
Address = tuple[str, int]
# A node may not serve before the others have started.
make_node = partial(Node, timeout=10, awaits_loading=False)


def ask_sentinel(address: Address, *words: object, password: str | None = None) -> Any:
    """An error reply is an AssertionError."""
    with Connection(address[1], 10, host=address[0]) as connection:
        assert not password or connection.command("AUTH", password) == b"OK", "the password is refused"
        reply = connection.command("SENTINEL", *words)
    assert not isinstance(reply, ErrorReply), f"{address[0]} answers {words} with {reply!r}"
    return reply


def start_redis(host: Host, folder: Path, *options: object, port: int = PORT, lines: str = "") -> Node:
    """`lines` go into a configuration file, which Sentinel needs and rewrites."""
    node = make_node(program(REDIS), folder, *options, port=port, host=host, file="server.conf")
    (folder / "server.conf").write_text(lines)
    return node.start()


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
        self._sentinel_password = sentinel_password
        self.is_cluster = is_cluster
        self.hosts = [network.add_host() for _ in range(3)]
        options = ["--group-secret", "the secret of this test"]
        options += ["--group-sentinel-port", str(SENTINEL_PORT), "--http-port", str(HTTP_PORT), "--http-bind", "*"]
        options += ["--group-sentinel-password", sentinel_password] if sentinel_password else []
        options += ["--cluster-enabled", "yes"] if is_cluster else []
        super().__init__(folder, *options, *further, places=[(host, PORT) for host in self.hosts], make=make_node)

    def sentinels(self, primary: Node) -> dict[str, list[Address]]:
        """Returns each list of addresses that answer SENTINEL. The primary comes first, which is the worst case."""
        nodes = sorted(self.nodes, key=lambda node: node is not primary)
        ports = {"client port": PORT, "sentinel port": SENTINEL_PORT}
        return {kind: [(node.host.address, port) for node in nodes] for kind, port in ports.items()}

    def switch_over(self, primary: Node, number: int) -> None:
        """Asks for a planned change of primary. `number` chooses among the ways to ask."""
        replica = [node for node in self.nodes if node is not primary][number // 4 % 2]
        match number % 4:
            case 0:
                primary.ask("GROUP", "SWITCHOVER")
            case 1:
                ask_sentinel((replica.host.address, SENTINEL_PORT), "FAILOVER", NAME, password=self._sentinel_password)
            case 2:
                primary.ask("FAILOVER", "TO", *replica.address)
            case 3:
                replica.ask("GROUP", "SWITCHOVER", replica.name)


class RedisGroup(Deployment):
    """As `OurGroup`, with the time-out of our groups, and every write synced. The Sentinels have a fourth host."""

    def __init__(self, network: Network, folder: Path) -> None:
        self.hosts = [network.add_host() for _ in range(4)]
        lines = "appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n"
        self.nodes = [start_redis(self.hosts[number], folder / name, lines=lines) for number, name in enumerate("abc")]
        for replica in self.nodes[1:]:
            replica.ask("REPLICAOF", *self.nodes[0].address)
        lines = (
            f"sentinel monitor {NAME} {self.hosts[0].address} {PORT} 2\n"
            f"sentinel down-after-milliseconds {NAME} 1000\nsentinel failover-timeout {NAME} 3000\n"
        )
        self._sentinels = [
            start_redis(self.hosts[3], folder / f"sentinel-{port}", "--sentinel", port=port, lines=lines).address
            for port in range(SENTINEL_PORT, SENTINEL_PORT + 3)
        ]
        # Shorter periods save time. They also demote an old primary sooner, so Redis loses less than by default.
        for sentinel in self._sentinels:
            ask_sentinel(sentinel, *"DEBUG info-period 500 publish-period 500 ping-period 500".split())

    def settle(self) -> Node:
        return self.wait_for(self._settled_primary, "a settled group")

    def _settled_primary(self) -> Node | None:
        def fields(reply: list[bytes], *names: str) -> list[str]:
            return [reply[reply.index(name.encode()) + 1].decode() for name in names]

        primaries = set()
        for sentinel in self._sentinels:
            primary, *state = fields(ask_sentinel(sentinel, "MASTER", NAME), "ip", "flags", "num-other-sentinels")
            replicas = [
                fields(replica, "flags", "role-reported", "master-link-status", "master-host")
                for replica in ask_sentinel(sentinel, "REPLICAS", NAME)
            ]
            assert (state, replicas) == (["master", "2"], 2 * [["slave", "slave", "ok", primary]]), (state, replicas)
            primaries.add(primary)
        return next((node for node in self.nodes if primaries == {node.host.address}), None)

    def sentinels(self, primary: Node) -> dict[str, list[Address]]:
        return {"sentinel port": self._sentinels}

    def switch_over(self, primary: Node, number: int) -> None:
        ask_sentinel(self._sentinels[number % 3], "FAILOVER", NAME)


System = OurGroup | RedisGroup
SYSTEMS: dict[str, type[System]] = {"ours": OurGroup, "redis": RedisGroup}
