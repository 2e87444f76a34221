"""The metrics of a group, with three real nodes."""

import pytest
from pykit import wait_for


def of_group(node):
    found = node.metrics().items()
    return {key.removeprefix("simurgh_group_"): value for key, value in found if key.startswith("simurgh_group_")}


def test_a_single_node_has_no_metrics_of_a_group(start):
    assert of_group(start()) == {}


def test_every_node_reports_the_same_group(group):
    (primary,) = (name for name, node in group.items() if of_group(node)["is_primary"])
    for own_name, node in group.items():
        metrics = of_group(node)
        assert metrics[f"info{{durability=quorum,group=mymaster,node_name={own_name}}}"] == 1
        assert [key for key in metrics if key.startswith("state{") and metrics[key]] == ["state{state=ok}"]
        assert (metrics["nodes"], metrics["members"], metrics["acks"]) == (3, 3, 2)
        assert metrics["epoch"] == node.client().info("group")["group_epoch"]
        for name in group:
            assert metrics[f"node_up{{node_name={name}}}"] == 1
            assert metrics[f"node_role{{node_name={name},role=primary}}"] == (name == primary)
            assert metrics[f"node_role{{node_name={name},role=member}}"] == (name != primary)
            assert metrics[f"node_hindered{{hindrance=none,node_name={name}}}"] == 0
    member = next(node for name, node in group.items() if name != primary)
    member.client().config_set("maxmemory", "1gb")
    wait_for(lambda: of_group(group[primary])["differing_settings"] == 1)


@pytest.mark.parametrize("group", [{"c": "--group-arbiter yes"}], indirect=True)
def test_an_arbiter_reports_no_link_that_is_down(group):
    assert of_group(group["c"])["node_role{node_name=c,role=arbiter}"] == 1
    assert not [key for key in group["c"].metrics() if key.startswith("redis_master_link_up")]


def test_the_metrics_follow_a_failover_and_the_loss_of_the_majority(group):
    def find_primary():
        return next((name for name, node in group.items() if of_group(node)["is_primary"]), None)

    first = find_primary()
    before = of_group(group[first])
    group.pop(first).process.kill()
    primary = group.pop(wait_for(find_primary))
    wait_for(lambda: of_group(primary)["state{state=degraded}"])
    wait_for(lambda: primary.client().set("key", "value"))
    wait_for(lambda: of_group(primary)["committed_offset_bytes"] > before["committed_offset_bytes"])
    after = of_group(primary)
    assert after["epoch"] > before["epoch"] and after[f"node_up{{node_name={first}}}"] == 0
    group.popitem()[1].process.kill()
    wait_for(lambda: of_group(primary)["state{state=no-majority}"])
