//! Failures and operators' commands that a Redis Cluster survives. Node 0 is the primary of the first slots, and node 1 its replica.

use super::cluster::first_slot;
use super::*;
use simurgh_protocol::SlotSet;

fn first_primary(cluster: &TestGroup) -> Option<usize> {
    cluster.primary_of(first_slot(0, 3), 2)
}

fn recover(cluster: &mut TestGroup, node: usize) {
    assert_eq!(cluster.order(node, Order::Found { host: "host".into(), users: Default::default() }), Ok(()));
}

#[test]
fn a_replica_that_has_paused_for_less_than_the_node_timeout_takes_over() {
    let mut cluster = TestGroup { node_timeout_ms: 5000, ..TestGroup::new(6) }.into_cluster();
    let paused = cluster.nodes[1].controller.take();
    cluster.run(3000);
    cluster.kill(0);
    cluster.nodes[1].controller = paused;
    cluster.until("the replica leads", |it| first_primary(it) == Some(1));
}

#[test]
fn a_replica_without_failover_is_not_promoted_by_a_restart() {
    let mut cluster = TestGroup { refuses_failover: true, ..TestGroup::new(6) }.into_cluster();
    cluster.deliver(0, GroupEvent::Stopping);
    cluster.kill(0);
    cluster.run(3000);
    cluster.start(0);
    cluster.run(1000);
    cluster.until_whole();
    assert_eq!(first_primary(&cluster), Some(0));
}

#[test]
fn a_forgotten_primary_counts_as_the_last_copy_and_returns_with_its_slots() {
    let mut cluster = TestGroup::cluster(3);
    for (node, is_last_copy) in [(1, false), (0, true)] {
        let id = cluster.view(node).own_id;
        cluster.kill(node);
        assert_eq!(cluster.order(2, Order::Change(vec![MapChange::Remove { node: id, is_forced: true }])), Ok(()));
        cluster.start(node);
        cluster.until("it learns of its removal", |it| it.state(node) == GroupState::Removed);
        let view = cluster.view(node);
        assert_eq!(view.may_have_last_copy, is_last_copy);
        assert_eq!(view.describe().contains("CLUSTER RESET"), !is_last_copy);
    }
    recover(&mut cluster, 0);
    assert_eq!(cluster.order(0, Order::Meet(address_of(2))), Ok(()));
    assert_eq!(first_primary(&cluster), Some(0));
}

#[test]
fn a_node_that_is_recovered_from_older_data_claims_only_its_own_slots() {
    let mut cluster = TestGroup::cluster(3);
    let older = cluster.nodes[0].data;
    cluster.run(3000);
    (0..6).for_each(|node| cluster.kill(node));
    cluster.nodes[0].data = older;
    cluster.start(0);
    cluster.run(2000);
    assert_eq!(cluster.state(0), GroupState::Joining);
    recover(&mut cluster, 0);
    assert_eq!(cluster.map(0).assigned_slots(), SlotSet::share(0, 3));
}
