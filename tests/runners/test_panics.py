"""A panic in a server's log fails the test that has started the server."""

from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace

import pytest
from pykit import REPOSITORY, Server
from pykit.server import PANIC, PanicError


def start(log: str, may_panic: bool = False) -> Server:
    return Server("stub", launcher=["sh", "-c", f"echo '{log}'; exec sleep 60"], until=log, may_panic=may_panic)


@pytest.mark.parametrize("end", [Server.stop, Server.kill, Server.__exit__])
def test_a_panic_fails_the_clean_up_unless_it_is_expected(end: Callable[[Server], None]) -> None:
    end(start("ready"))
    end(start(PANIC, may_panic=True))
    server = start(PANIC)
    with pytest.raises(PanicError):
        end(server)
    assert server.has_ended() and not server.folder.exists()


@pytest.mark.parametrize("kind", ["group", "cluster"])
def test_a_panic_of_one_node_fails_and_all_nodes_end(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(REPOSITORY / "tests" / kind)
    module = import_module(f"{kind}s")
    logs = iter(["ready", PANIC, "ready"])
    monkeypatch.setattr(module, "Node", lambda *_: SimpleNamespace(server=start(next(logs))))
    if kind == "group":
        group = module.OurGroup(SimpleNamespace(add_host=lambda: SimpleNamespace(address="stub")), tmp_path)
        nodes, end = group.nodes, group.end
    else:
        cluster = module.Cluster("ours", tmp_path)
        nodes, end = [cluster.start_node() for _ in range(3)], cluster.__exit__
    with pytest.raises(PanicError):
        end()
    assert all(node.server.has_ended() for node in nodes)
