"""The messages that tell an operator of a cluster what to do. Each function brings one about, and does what it says."""

from collections.abc import Callable

from hosts import KEYS, HostedCluster
from mishaps import copy_folders_apart, open_slot
from pykit import REDIS, Node, wait_for
from pykit.cluster import replicate

Steps = Callable[[HostedCluster], None]
ADVICE: dict[str, Steps] = {}
RECOVER = "`simurgh cluster recover`"


def advice(run: Steps) -> Steps:
    ADVICE[run.__name__] = run
    return run


def await_advice(node: Node, text: str) -> None:
    what = f"{text!r} at {node}"
    wait_for(lambda: text in node.query("GROUP STATUS"), what, seconds=30, pause=0.1, passing=(OSError,))


def expect(outcome: tuple[int, str], status: int, text: str) -> None:
    assert (outcome[0], text in outcome[1]) == (status, True), f"no {text!r} with status {status}: {outcome}"


def await_status(cluster: HostedCluster, node: Node, status: int, text: str) -> None:
    """Nodes learn of a change one after another, and a new replica first makes a full sync."""
    wait_for(lambda: expect(cluster.tool("status", node), status, text) or True, "the status", seconds=30, pause=0.5)


def recover(cluster: HostedCluster, planned: str) -> None:
    expect(cluster.tool("recover", *cluster.running()), 1, planned)
    expect(cluster.tool("recover", *cluster.running(), "--accept-loss"), 0, "serves all slots")


def forget(cluster: HostedCluster, former_id: str) -> None:
    def is_done() -> bool:
        return any(node.query("CLUSTER FORGET", former_id) == "OK" for node in cluster.running())

    wait_for(is_done, "CLUSTER FORGET", pause=0.2)


@advice
def a_removed_replica_is_reset_and_meets(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    nodes[0].order("CLUSTER FORGET", nodes[3].id)
    await_advice(nodes[3], "CLUSTER RESET and then CLUSTER MEET")
    nodes[3].order("CLUSTER RESET")
    nodes[3].meet(nodes[0])
    await_advice(nodes[0], "See CLUSTER REPLICATE")
    replicate(nodes[3], nodes[0])


@advice
def a_forgotten_primary_returns_after_its_slots_were_given_away(cluster: HostedCluster) -> None:
    first, _, last = cluster.create(3, 0)
    former = last.id
    last.stop()
    forget(cluster, former)
    await_status(cluster, first, 1, f"{RECOVER} gives them one")
    recover(cluster, "have no owner that runs")
    last.start()
    await_advice(last, "GROUP RECOVER FORCE and then CLUSTER MEET")
    last.order("GROUP RECOVER FORCE")
    assert "Take it from one with CLUSTER DELSLOTS" in last.meet(first)
    last.order("CLUSTER DELSLOTSRANGE 10922 16383")
    assert last.meet(first) == "OK"
    await_status(cluster, first, 1, f"{RECOVER} moves them")
    recover(cluster, "20 keys")


@advice
def a_dead_replica_is_replaced(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    former = nodes[3].id
    nodes[3].wipe()
    await_advice(nodes[0], "send CLUSTER FORGET, and add an empty node")
    forget(cluster, former)
    nodes[3].start()
    nodes[3].meet(nodes[0])
    replicate(nodes[3], nodes[0])


@advice
def the_replicas_go_on_without_a_majority_and_the_primaries_return(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--group-durability", "quorum")
    for node in nodes[:3] + nodes[5:]:
        node.kill()
    await_advice(nodes[3], RECOVER)
    await_status(cluster, nodes[3], 1, RECOVER)
    recover(cluster, "Later writes are lost")
    assert cluster.served() == 40
    for node in nodes[:3] + nodes[5:]:
        node.start()
    wait_for(lambda: "outside its slots" in cluster.tool("recover", nodes[3])[1], "the keys of the third", pause=0.5)
    recover(cluster, "20 keys")


@advice
def all_nodes_have_new_addresses(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    cluster.restart_all(lambda: [cluster.move(node) for node in nodes])
    await_advice(nodes[0], RECOVER)
    recover(cluster, "meet at these addresses")


@advice
def with_quorum_copies_of_the_folders_wait_for_an_operator(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--group-durability", "quorum")
    copy_folders_apart(cluster)
    cluster.restart_all()
    await_advice(nodes[0], RECOVER)
    recover(cluster, "takes over")


@advice
def a_lost_group_takes_over_and_is_refilled_from_a_backup(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 0, "--group-durability", "quorum")
    backup = cluster.folder / "backup"
    expect(cluster.tool("backup", nodes[0], backup), 0, "holds 60 keys")
    nodes[2].kill()
    (nodes[2].folder / "appendonlydir").rename(cluster.folder / "lost")
    nodes[2].start()
    wait_for(lambda: "elects a primary" in nodes[2].output(), "the election that cannot end")
    await_advice(nodes[2], "CLUSTER FAILOVER TAKEOVER")
    assert "would split it" in nodes[2].query("GROUP RECOVER")
    nodes[2].order("CLUSTER FAILOVER TAKEOVER")
    wait_for(lambda: nodes[2].query("SET", KEYS[-1], "value") == "OK", "a write")
    expect(cluster.tool("restore", backup, nodes[0]), 1, "See --slots and --group")
    expect(cluster.tool("restore", backup, nodes[0], "--group", nodes[2]), 0, "Restored 19 keys")
    expect(cluster.tool("restore", backup, nodes[0], "--slots", "0-4000,15495"), 0, "had 40 keys of the backup already")


@advice
def a_slot_is_left_half_moved_and_closed(cluster: HostedCluster) -> None:
    source, target, _ = cluster.create(3, 0)
    open_slot(source, target, 5)
    expect(cluster.tool("status", source), 1, "`redis-cli --cluster fix`")
    cluster.redis_cli("fix", source)
    wait_for(lambda: cluster.tool("status", source)[0] == 0, "a whole cluster", pause=0.5)
    open_slot(source, target, 7)
    for node in source, target:
        node.order("CLUSTER SETSLOT 3300 STABLE")
    expect(cluster.tool("backup", source, cluster.folder / "backup"), 1, f"{RECOVER} moves them")
    expect(cluster.tool("rebalance", source, "--yes"), 1, f"{RECOVER} moves them")
    recover(cluster, "7 keys")


@advice
def a_damaged_state_file_is_deleted(cluster: HostedCluster) -> None:
    first, _, last = cluster.create(3, 0)
    former = last.id
    last.kill()
    (last.folder / "cluster/state").write_text("damaged")
    last.launch()
    wait_for(lambda: not last.is_running() and RECOVER in last.output(), "the refusal")
    (last.folder / "cluster/state").unlink()
    last.start()
    forget(cluster, former)
    assert last.meet(first) == "OK"
    recover(cluster, "have no owner that runs")


@advice
def the_nodes_of_redis_have_new_addresses(cluster: HostedCluster) -> None:
    cluster.server = REDIS
    nodes = cluster.create(3, 0)
    for node in nodes:
        node.stop()
        cluster.move(node)
    cluster.change_server("ours")
    cluster.restart_all()
    await_advice(nodes[0], "send CLUSTER MEET for each")
    for node in nodes[1:]:
        nodes[0].meet(node)


@advice
def a_drain_that_does_not_fit_gets_more_memory_and_takes_the_library_along(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 0, "--maxmemory", "24mb", "--maxmemory-policy", "volatile-lru")
    nodes[2].query("FUNCTION LOAD", "#!lua name=app\nredis.register_function('one', function() return 1 end)")
    for number in range(14):
        for node, tag in zip(nodes, "bca", strict=True):
            node.order(f"SET {{{tag}}}large{number}", "x" * 1_000_000, "EX", 9000)
    await_status(cluster, nodes[0], 0, "lacks the library app")
    drain = ["rebalance", nodes[0], "--drain", nodes[2], "--yes"]
    expect(cluster.tool(*drain), 1, "Raise maxmemory")
    for node in nodes:
        node.order("CONFIG SET maxmemory 100mb")
    expect(cluster.tool(*drain), 0, "balanced")
    await_status(cluster, nodes[0], 0, "102 keys")
    assert cluster.route(nodes[0], "FCALL", "one", 1, "{a}") == 1


@advice
def one_node_of_a_lost_group_returns_with_its_keys(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--group-durability", "quorum")
    returning, lost = nodes[5], nodes[2]
    returning.kill()
    former = lost.id
    lost.kill()
    wait_for(lambda: "have no owner that runs" in cluster.tool("recover", nodes[0])[1], "the plan", pause=0.5)
    recover(cluster, "have no owner that runs")
    returning.start()
    wait_for(lambda: "takes over" in cluster.tool("recover", nodes[0])[1], "the plan", pause=0.5)
    recover(cluster, "takes over")
    forget(cluster, former)


@advice
def a_recovery_waits_for_a_node_that_loads(cluster: HostedCluster) -> None:
    loader, second, _ = cluster.create(3, 0)
    loader.query("BGREWRITEAOF")
    wait_for(lambda: "aof_rewrite_in_progress:0" in loader.query("INFO persistence"), "the rewrite")
    loader.stop()
    loader.options += ["--key-load-delay", "200000"]
    loader.launch()
    wait_for(lambda: loader.query("PING").startswith("LOADING"), "the loading", passing=(OSError,))
    expect(cluster.tool("recover", second, "--accept-loss"), 1, "LOADING")


@advice
def strays_that_do_not_fit_stay_until_their_owner_has_more_memory(cluster: HostedCluster) -> None:
    holder, owner, _ = cluster.create(3, 0)
    # Small keys in another slot make the tool underestimate the strays.
    holder.query("EVAL", "for i = 1, 5000 do redis.call('SET', KEYS[1] .. i, 1) end", 1, "{f}")
    for number in range(24):
        holder.order(f"SET {{b}}large{number}", "x" * 1_000_000, "EX", 9000)
    owner.order("CONFIG SET maxmemory 16mb maxmemory-policy volatile-lru")
    owner.order("CLUSTER SETSLOT 3300 NODE", owner.id)
    expect(cluster.tool("recover", owner, "--accept-loss"), 1, "Raise that maxmemory")
    owner.order("CONFIG SET maxmemory 100mb")
    recover(cluster, "keys")
    assert owner.query("CLUSTER COUNTKEYSINSLOT 3300") == "44"
