"""A panic in a server's log fails the test that has started the server."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

import pytest
from pykit import Deployment, Group, Node, Server, cluster
from pykit.node import PANIC, PanicError


def printing(log: str) -> list[str]:
    return ["sh", "-c", f"echo '{log}'; exec sleep 60"]


def start(log: str, may_panic: bool = False) -> Server:
    return Server("stub", launcher=printing(log), until=log, may_panic=may_panic)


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
    logs = iter(["ready", PANIC, "ready"])

    class Stub(Node):
        def __init__(self, *words: Any, **settings: Any) -> None:
            self._text = next(logs)
            super().__init__(*words, **settings, launcher=printing(self._text))

        def start(self, until: str | None = None, may_fail: bool = False) -> Self:
            return super().start(self._text)

    deployment: Deployment
    if kind == "group":
        deployment = Group(tmp_path, make=Stub)
    else:
        monkeypatch.setattr(cluster, "Node", Stub)
        deployment = cluster.Cluster("ours", tmp_path)
        for _ in range(3):
            deployment.start_node()
    with pytest.raises(PanicError):
        deployment.end()
    assert all(node.has_ended() for node in deployment.nodes)


def test_a_panic_fails_the_next_start_and_only_that(tmp_path: Path) -> None:
    node = Node("stub", tmp_path, port=0, launcher=["sh", "-c", "cat text; exec sleep 60"])
    (tmp_path / "text").write_text(PANIC)
    node.start(until=PANIC)
    (tmp_path / "text").write_text("ready")
    with pytest.raises(PanicError):
        node.start(until="ready")
    node.start(until="ready").kill()
    assert node.output() == f"{PANIC}ready"
