"""A node, a group and a cluster. They take fixed ports, so `run` makes them in a network of its own."""

from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any

import clusters
from pykit import kill_all, wait_for
from redis import Redis, RedisCluster, Sentinel

HOST = "127.0.0.1"


class Deployment(ABC):
    nodes: list[clusters.Node]

    def client(self, protocol: int = 2, **options: Any) -> Any:
        """Returns a client of redis-py. redisvl and the libraries on top of it choose RESP2 for a URL too."""
        return self._connect(protocol=protocol, **options)

    @abstractmethod
    def _connect(self, **options: Any) -> Any: ...

    @abstractmethod
    def disturb(self) -> None:
        """Changes what serves the keys, and returns once they are served again. Clients must find that out alone."""

    def end(self) -> None:
        kill_all(node.server for node in self.nodes)


class Single(Deployment):
    def __init__(self, server: str, folder: Path) -> None:
        self.nodes = [clusters.Node(server, folder, ["--appendonly", "yes", "--appendfsync", "always"], None)]

    def _connect(self, **options: Any) -> Redis:
        return Redis(HOST, self.nodes[0].port, **options)

    def disturb(self) -> None:
        """Kills the node and starts it again, so that it builds its indexes anew."""
        self.nodes[0].start()


class Group(Deployment):
    PORTS = [6380, 6381, 6382]

    def __init__(self, server: str, folder: Path) -> None:
        peers = [f"{HOST}:{port}" for port in self.PORTS]
        options = ["--group-peers", *peers, "--group-secret", "the secret of this test"]
        self.nodes = [clusters.Node(server, folder, options, None, port) for port in self.PORTS]
        self._settle()

    def _connect(self, **options: Any) -> Redis:
        return Sentinel([(HOST, port) for port in self.PORTS]).master_for("mymaster", **options)

    def disturb(self) -> None:
        """Kills the primary. It comes back as a replica, after another node has taken over."""
        old = self._settle()
        old.kill()
        others = [node for node in self.nodes if node is not old]
        wait_for(lambda: any(node.is_primary() for node in others), "a new primary")
        old.start()
        assert self._settle() is not old

    def _settle(self) -> clusters.Node:
        def primary() -> clusters.Node:
            views = [node.info("INFO", "group") for node in self.nodes]
            assert all((view["group_state"], view["group_members"]) == ("ok", "3") for view in views), views
            roles = [view["group_role"] for view in views]
            assert sorted(roles) == ["primary", "replica", "replica"], views
            return self.nodes[roles.index("primary")]

        return wait_for(primary, "a settled group")


class Cluster(Deployment):
    MOVING = 0, 4000

    def __init__(self, server: str, folder: Path) -> None:
        self._cluster = clusters.Cluster(server, folder)
        self._cluster.create(replicas=0)
        self.nodes = self._cluster.nodes

    def _connect(self, **options: Any) -> RedisCluster:
        return RedisCluster(HOST, self.nodes[0].port, **options)

    def disturb(self) -> None:
        """Moves a quarter of the slots to the next node."""
        source = self._cluster.owner(self.MOVING[0])
        target = self.nodes[(self.nodes.index(source) + 1) % len(self.nodes)]
        clusters.migrate(source, target, *self.MOVING)
        self._cluster.settle()


KINDS = {"node": Single, "group": Group, "cluster": Cluster}
