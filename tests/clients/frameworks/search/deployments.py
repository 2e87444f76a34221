"""A node, a group and a cluster. They take fixed ports, so `run` makes them in a network of its own."""

from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any

import pykit
from pykit import Node, cluster, program, wait_for
from pykit.network import LOOPBACK
from redis import Redis, RedisCluster, Sentinel

HOST = "127.0.0.1"


class Deployment(pykit.Deployment, ABC):
    def client(self, protocol: int = 2, **options: Any) -> Any:
        """Returns a client of redis-py. redisvl and the libraries on top of it choose RESP2 for a URL too."""
        return self._connect(protocol=protocol, **options)

    @abstractmethod
    def _connect(self, **options: Any) -> Any: ...

    @abstractmethod
    def disturb(self) -> None:
        """Changes what serves the keys, and returns once they are served again. Clients must find that out alone."""


class Single(Deployment):
    def __init__(self, server: str, folder: Path) -> None:
        options = ["--appendonly", "yes", "--appendfsync", "always"]
        self.nodes = [Node(program(server), folder, *options, port=6383).start()]

    def _connect(self, **options: Any) -> Redis:
        return Redis(HOST, self.nodes[0].port, **options)

    def disturb(self) -> None:
        """Kills the node and starts it again, so that it builds its indexes anew."""
        self.nodes[0].start()


class Group(Deployment):
    PORTS = [6380, 6381, 6382]

    def __init__(self, server: str, folder: Path) -> None:
        assert server == "ours", "only we have groups"
        places = [(LOOPBACK, port) for port in self.PORTS]
        self._group = pykit.Group(folder, "--group-secret", "the secret of this test", places=places)
        self.nodes = self._group.nodes
        self._group.settle()

    def _connect(self, **options: Any) -> Redis:
        return Sentinel([(HOST, port) for port in self.PORTS]).master_for("mymaster", **options)

    def disturb(self) -> None:
        """Kills the primary. It comes back as a replica, after another node has taken over."""
        old = self._group.settle()
        old.kill()
        others = [node for node in self.nodes if node is not old]
        wait_for(lambda: any(node.is_primary() for node in others), "a new primary")
        old.start()
        assert self._group.settle() is not old


class Cluster(Deployment):
    MOVING = 0, 4000

    def __init__(self, server: str, folder: Path) -> None:
        self._cluster = cluster.Cluster(server, folder)
        self._cluster.create(replicas=0)
        self.nodes = self._cluster.nodes

    def _connect(self, **options: Any) -> RedisCluster:
        return RedisCluster(HOST, self.nodes[0].port, **options)

    def disturb(self) -> None:
        """Moves a quarter of the slots to the next node."""
        source = self._cluster.owner(self.MOVING[0])
        target = self.nodes[(self.nodes.index(source) + 1) % len(self.nodes)]
        cluster.migrate(source, target, *self.MOVING)
        self._cluster.settle()


KINDS = {"node": Single, "group": Group, "cluster": Cluster}
