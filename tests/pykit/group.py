"""Three nodes of ours that list each other in `group-peers`."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from .deployment import Deployment
from .network import LOOPBACK, Host
from .node import Node
from .ports import free_port
from .programs import OURS

NAMES = "abc"
GROUP_PORT_DISTANCE = 10_000


class Group(Deployment):
    """Starts the nodes `a`, `b` and `c`, each in a folder of that name.

    * `places` has a host and a port for each. By default they get free ports of 127.0.0.1.
    * `own` has further options for some names.
    * `make` takes the place of `Node`.
    """

    def __init__(
        self,
        folder: Path,
        *options: object,
        places: Sequence[tuple[Host, int]] = (),
        own: Mapping[str, Sequence[object]] | None = None,
        make: Callable[..., Node] = Node,
    ) -> None:
        addresses = [(host, port, port + GROUP_PORT_DISTANCE) for host, port in places]
        addresses = addresses or [(LOOPBACK, free_port(), free_port()) for _ in NAMES]
        peers = [f"{host.address}:{port}@{group_port}" for host, port, group_port in addresses]
        self.nodes = []
        for name, (host, port, group_port) in zip(NAMES, addresses, strict=True):
            words = ["--group-node-name", name, "--group-port", group_port, "--group-peers", *peers, *options]
            self.nodes.append(make(OURS, folder / name, *words, *(own or {}).get(name, ()), port=port, host=host))
        try:
            for node in self.nodes:
                node.start()
        except BaseException:
            self.end()
            raise

    def settle(self, seconds: float = 60) -> Node:
        """Waits until all nodes are well and follow one primary, and returns it."""
        return self.wait_for(self._settled_primary, "a settled group", seconds)

    def _settled_primary(self) -> Node:
        views = [node.info("group") for node in self.nodes]
        assert len({(view["group_primary"], view["group_epoch"]) for view in views}) == 1, views
        assert all((view["group_state"], view["group_members"]) == ("ok", "3") for view in views), views
        assert sorted(view["group_role"] for view in views) == ["primary", "replica", "replica"], views
        return next(node for node in self.nodes if node.name == views[0]["group_primary"])
