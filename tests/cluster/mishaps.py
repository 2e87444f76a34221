"""What operators do to a cluster, and what happens to it. Each function takes the same steps on both servers."""

import shutil
import time
from collections.abc import Callable
from dataclasses import dataclass

from hosts import KEYS, NODE_TIMEOUT_SECONDS, PORT, HostedCluster
from pykit import REDIS, Node, wait_for
from pykit.cluster import replicate

ALL = len(KEYS)
THIRD = ALL // 3


@dataclass(frozen=True)
class Mishap:
    """`served` and `kept` are the numbers of keys that Simurgh must reach in the end, whatever Redis does."""

    run: Callable[[HostedCluster], None]
    served: int
    kept: int


MISHAPS: dict[str, Mishap] = {}
Steps = Callable[[HostedCluster], None]


def mishap(served: int = ALL, kept: int = ALL) -> Callable[[Steps], Steps]:
    def register(run: Steps) -> Steps:
        MISHAPS[run.__name__] = Mishap(run, served, kept)
        return run

    return register


def outlast_node_timeout() -> None:
    time.sleep(2 * NODE_TIMEOUT_SECONDS + 1)


def open_slot(source: Node, target: Node, keys: int) -> None:
    """Begins to move slot 3300 key by key, and sends so many keys."""
    target.order("CLUSTER SETSLOT 3300 IMPORTING", source.id)
    source.order("CLUSTER SETSLOT 3300 MIGRATING", target.id)
    source.order(f"MIGRATE {target.host.address} {PORT}", "", 0, 5000, "KEYS", *KEYS[:keys])


def copy_folders_apart(cluster: HostedCluster) -> None:
    """Kills all nodes, and puts back copies of their folders that were taken a second or two apart, under writes."""
    copies = []
    for node in cluster.nodes:
        copies.append(node.copy_folder("copy"))
        cluster.settle()
        cluster.fill()
    for node in cluster.nodes:
        node.kill()
    for node, copy in zip(cluster.nodes, copies, strict=True):
        node.put_back(copy)


@mishap()
def a_primary_dies(cluster: HostedCluster) -> None:
    cluster.create()[0].kill()


@mishap()
def a_primary_freezes_and_wakes(cluster: HostedCluster) -> None:
    primary = cluster.create()[0]
    primary.freeze()
    outlast_node_timeout()
    primary.wake()


@mishap()
def a_machine_with_a_primary_and_a_replica_dies(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    nodes[0].kill()
    nodes[4].kill()


@mishap()
def two_primaries_die_one_after_the_other(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    nodes[0].kill()
    wait_for(nodes[3].is_primary, "the failover")
    time.sleep(1)
    nodes[1].kill()


@mishap()
def all_replicas_die_after_switchovers(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    for replica in nodes[3:]:
        cluster.switch_over(replica)
    for node in nodes[:3]:
        node.kill()
    outlast_node_timeout()


@mishap()
def the_replica_of_a_single_shard_dies_and_is_replaced(cluster: HostedCluster) -> None:
    primary, replica = cluster.create(1)
    former = replica.id
    replica.wipe()
    outlast_node_timeout()
    primary.order("CLUSTER FORGET", former)
    replica.start()
    replica.meet(primary)
    replicate(replica, primary)
    cluster.settle()


@mishap()
def a_replica_pauses_and_then_its_primary_dies(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--cluster-node-timeout", "5000")
    nodes[3].freeze()
    time.sleep(3)
    nodes[0].kill()
    nodes[3].wake()
    time.sleep(5)


@mishap()
def all_primaries_die_and_the_replicas_get_takeover(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    for node in nodes[:3]:
        node.kill()
    outlast_node_timeout()
    nodes[3].order("CLUSTER FAILOVER TAKEOVER")
    for node in nodes[4:]:
        # Once there is a majority again, a replica may take over by itself before it gets the order.
        reply = node.query("CLUSTER FAILOVER TAKEOVER")
        assert reply == "OK" or node.is_primary(), f"{node} answers with {reply}"


@mishap()
def the_survivor_of_two_nodes_gets_takeover(cluster: HostedCluster) -> None:
    primary, replica = cluster.create(1)
    primary.kill()
    replica.order("CLUSTER FAILOVER TAKEOVER")


@mishap(served=2 * THIRD, kept=2 * THIRD)
def a_whole_shard_dies_without_full_coverage(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--cluster-require-full-coverage", "no")
    nodes[2].kill()
    nodes[5].kill()
    outlast_node_timeout()


@mishap()
def a_primary_is_cut_off_and_returns(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    cluster.part(nodes[:1])
    wait_for(nodes[3].is_primary, "the failover")
    cluster.network.heal()


@mishap()
def all_replicas_are_cut_off(cluster: HostedCluster) -> None:
    cluster.part(cluster.create()[3:])
    outlast_node_timeout()


@mishap()
def all_nodes_are_killed_and_started(cluster: HostedCluster) -> None:
    cluster.create()
    cluster.restart_all()


@mishap()
def all_nodes_stop_one_by_one_and_a_former_replica_stays_away(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--cluster-node-timeout", "15000")
    for node in nodes:
        node.stop()
        time.sleep(0.5)
    for node in nodes[:3] + nodes[4:]:
        node.start()
    time.sleep(10)


@mishap()
def all_nodes_restart_one_by_one(cluster: HostedCluster) -> None:
    for node in cluster.create():
        node.stop()
        node.start()
        cluster.settle()


@mishap()
def a_node_restarts_at_a_new_address(cluster: HostedCluster) -> None:
    node = cluster.create(3, 0)[2]
    node.stop()
    cluster.move(node)
    node.start()


@mishap()
def all_nodes_restart_at_new_addresses_and_meet(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    cluster.restart_all(lambda: [cluster.move(node) for node in nodes])
    for node in nodes[1:]:
        nodes[0].meet(node)


@mishap()
def all_nodes_start_from_copies_that_were_taken_apart(cluster: HostedCluster) -> None:
    cluster.create()
    copy_folders_apart(cluster)
    cluster.restart_all()


@mishap()
def a_flushall_is_undone_from_copies_of_the_data_files(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    copies = [node.copy_folder("copy") for node in nodes]
    for node in nodes[:3]:
        node.order("FLUSHALL")
    time.sleep(2)

    def put_back() -> None:
        for node, copy in zip(nodes, copies, strict=True):
            shutil.rmtree(node.folder / "appendonlydir")
            shutil.copytree(copy / "appendonlydir", node.folder / "appendonlydir")

    cluster.restart_all(put_back)


@mishap()
def a_primary_returns_at_once_without_its_data_files(cluster: HostedCluster) -> None:
    primary = cluster.create()[0]
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    primary.start()
    outlast_node_timeout()


@mishap()
def a_primary_of_a_cache_restarts_at_once(cluster: HostedCluster) -> None:
    primary = cluster.create(3, 1, "--appendonly", "no", "--save", "")[0]
    primary.kill()
    primary.start()
    outlast_node_timeout()


@mishap(served=2 * THIRD, kept=2 * THIRD)
def a_cache_without_replicas_restarts_a_node(cluster: HostedCluster) -> None:
    node = cluster.create(3, 0, "--appendonly", "no", "--save", "")[2]
    node.kill()
    node.start()


@mishap()
def a_cache_with_snapshots_stops_and_starts(cluster: HostedCluster) -> None:
    for node in cluster.create(3, 1, "--appendonly", "no", "--save", "3600 1"):
        node.stop()
    cluster.restart_all()


@mishap()
def a_cache_gets_appendonly_and_is_killed(cluster: HostedCluster) -> None:
    for node in cluster.create(3, 1, "--appendonly", "no", "--save", ""):
        node.order("CONFIG SET appendonly yes")
        node.options += ["--appendonly", "yes"]
    time.sleep(3)
    cluster.restart_all()


@mishap()
def a_replica_loses_its_disk_and_is_added_again(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    former = nodes[3].id
    nodes[3].wipe()
    for node in cluster.running():
        node.query("CLUSTER FORGET", former)
    nodes[3].start()
    cluster.redis_cli("add-node", nodes[3], nodes[0], "--cluster-slave", "--cluster-master-id", nodes[0].id)
    cluster.settle()


@mishap(served=0)
def a_stopped_primary_is_forgotten_started_and_reset(cluster: HostedCluster) -> None:
    *others, last = cluster.create(3, 0)
    former = last.id
    last.stop()
    outlast_node_timeout()
    for node in others:
        node.query("CLUSTER FORGET", former)
    last.start()
    time.sleep(2)
    last.query("CLUSTER RESET")
    # A removed node of ours lists its keys only after this command, which Redis does not know.
    last.query("GROUP RECOVER FORCE")


@mishap()
def a_primary_with_keys_gets_reset_and_replicate(cluster: HostedCluster) -> None:
    first, second, _ = cluster.create(3, 0)
    for command in "RESET HARD", "FLUSHSLOTS", f"REPLICATE {second.id}":
        first.query(f"CLUSTER {command}")


@mishap(served=0)
def the_only_running_copy_gets_reset(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 1, "--cluster-replica-no-failover", "yes")
    nodes[0].kill()
    outlast_node_timeout()
    nodes[3].query("CLUSTER RESET")


@mishap()
def an_uninvolved_node_gets_setslot_node(cluster: HostedCluster) -> None:
    _, second, third = cluster.create(3, 0)
    third.query("CLUSTER SETSLOT 3300 NODE", second.id)
    time.sleep(3)


@mishap(served=2 * THIRD + 5)
def a_move_is_ended_at_the_target_with_keys_left(cluster: HostedCluster) -> None:
    source, target, _ = cluster.create(3, 0)
    open_slot(source, target, 5)
    target.order("CLUSTER SETSLOT 3300 NODE", target.id)
    time.sleep(3)


@mishap()
def a_half_moved_slot_gets_fix(cluster: HostedCluster) -> None:
    source, target, *_ = cluster.create()
    open_slot(source, target, 5)
    cluster.redis_cli("fix", source)


@mishap()
def a_slot_loses_its_owner_and_gets_fix(cluster: HostedCluster) -> None:
    nodes = cluster.create(3, 0)
    for node in nodes:
        node.query("CLUSTER DELSLOTS 3300")
    cluster.redis_cli("fix", nodes[0])


@mishap()
def a_replica_is_removed_and_a_primary_is_added(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    cluster.redis_cli("del-node", nodes[0], nodes[5].id)
    nodes[5].stop()
    new = cluster.add_node()
    cluster.redis_cli("add-node", new, nodes[0])
    cluster.settle()
    cluster.redis_cli("reshard", nodes[0], "--cluster-from", nodes[0].id, "--cluster-to", new.id, "--cluster-slots", 20)


@mishap()
def shards_are_made_one_by_one_and_then_meet(cluster: HostedCluster) -> None:
    nodes = [cluster.add_node() for _ in range(6)]
    for primary, replica, slots in zip(nodes, nodes[3:], ["0 5460", "5461 10921", "10922 16383"], strict=False):
        primary.order(f"CLUSTER ADDSLOTSRANGE {slots}")
        replica.meet(primary)
        replicate(replica, primary)
    nodes[0].meet(nodes[1])
    nodes[1].meet(nodes[2])
    cluster.settle()
    cluster.fill()


@mishap()
def the_password_between_nodes_changes_node_by_node(cluster: HostedCluster) -> None:
    users = "--user peer on >old >new ~* &* +@all --user default on nopass ~* &* +@all -debug"
    for node in cluster.create(3, 1, *users.split(), "--masteruser", "peer", "--masterauth", "old"):
        node.stop()
        node.options += ["--masterauth", "new"]
        node.start()
        cluster.settle()


@mishap()
def the_nodes_start_on_the_folders_of_redis(cluster: HostedCluster) -> None:
    server, cluster.server = cluster.server, REDIS
    nodes = cluster.create()
    cluster.switch_over(nodes[4])
    open_slot(nodes[0], nodes[2], 5)
    for node in nodes:
        node.stop()
    cluster.change_server(server)
    cluster.restart_all()
    cluster.settle()


@mishap(served=2 * THIRD)
def a_slot_is_taken_and_its_way_back_meets_a_failover(cluster: HostedCluster) -> None:
    nodes = cluster.create()
    first = nodes[0].id
    # In Redis, the slot changes its owner only if the taker has the higher epoch.
    nodes[1].query("CLUSTER BUMPEPOCH")
    nodes[1].order("CLUSTER SETSLOT 3300 NODE", nodes[1].id)
    time.sleep(1)
    nodes[3].stop()
    nodes[3].start()
    cluster.settle()
    nodes[0].freeze()
    nodes[1].query("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE", first)
    wait_for(nodes[3].is_primary, "the failover")
    nodes[0].wake()
    time.sleep(3)
