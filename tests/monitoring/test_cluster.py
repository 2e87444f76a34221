"""The metrics of a cluster, with three real groups."""

from collections.abc import Callable

import pytest
from nodes import HttpNode, get, series
from pykit import ORACLES, free_port, wait_for

THREE_GROUPS = dict.fromkeys("abc", "--cluster-enabled yes --cluster-groups 3 --group-timeout-ms 2000")


def of_cluster(metrics: dict[str, float], prefix: str) -> dict[str, float]:
    return {key.removeprefix(prefix): value for key, value in metrics.items() if key.startswith(prefix)}


def ours(node: HttpNode) -> dict[str, float]:
    metrics = node.metrics()
    return of_cluster(metrics, "redis_cluster_") | of_cluster(metrics, "simurgh_cluster_")


def test_a_single_node_has_no_metrics_of_a_cluster(start: Callable[..., HttpNode]) -> None:
    assert ours(start()).keys() == {"enabled", "connections"}


def test_a_cluster_has_the_exporters_series_and_values(lone_cluster: HttpNode, spawn: Callable[..., object]) -> None:
    port, exporter = free_port(), ORACLES / "exporter/usr/bin/prometheus-redis-exporter"
    spawn(exporter, f"-redis.addr=127.0.0.1:{lone_cluster.port}", f"-web.listen-address=127.0.0.1:{port}")
    theirs = of_cluster(series(wait_for(lambda: get(port, "/metrics").text)), "redis_cluster_")
    # The other fields of CLUSTER INFO count gossip, or are covered by our own metrics.
    found = of_cluster(lone_cluster.metrics(), "redis_cluster_")
    assert found.items() <= theirs.items() and (found["state"], found["slots_ok"]) == (1, 16384)


@pytest.mark.parametrize("group", [THREE_GROUPS], indirect=True)
def test_the_metrics_follow_moving_slots_and_the_loss_of_a_group(group: dict[str, HttpNode]) -> None:
    source, target, other = group.values()
    wait_for(lambda: all(ours(node)["state"] for node in group.values()))
    before = ours(source)
    healthy = {"slots_assigned": 16384, "slots_fail": 0, "known_nodes": 3, "groups": 3, "nodes_down": 0}
    assert healthy.items() <= before.items()
    assert sum(ours(node)["slots_owned"] for node in group.values()) == 16384

    target_id = target.client().execute_command("CLUSTER", "MYID")
    source.client().execute_command("CLUSTER", "SETSLOT", 100, "MIGRATING", target_id)
    assert (ours(source)["slots_open"], ours(other)["slots_open"]) == (1, 0)

    # The target cannot store this key of slot 0 while it is paused, so the migration does not end.
    source.client().set("{06S}key", "value")
    target.client().client_pause(60_000, all=False)
    source.client().execute_command("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 9, "NODE", target_id)
    wait_for(lambda: all(ours(node)["migrations"] == 1 for node in group.values()))
    ways = "slots_migrating{operation=export}", "slots_migrating{operation=import}"
    assert [[ours(node)[way] for way in ways] for node in group.values()] == [[10, 0], [0, 10], [0, 0]]
    target.client().client_unpause()
    wait_for(lambda: ours(source)["slots_owned"] == before["slots_owned"] - 10)
    assert ours(source)["migrations"] == 0

    lost = ours(other)["slots_owned"]
    other.process.kill()
    wait_for(lambda: [ours(source)[name] for name in ("state", "slots_fail", "nodes_down")] == [0, lost, 1])
