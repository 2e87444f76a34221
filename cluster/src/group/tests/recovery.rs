//! Clusters that come back from copies of their folders, or that have lost their majority.

use super::cluster::first_slot;
use super::mishaps::recover;
use super::*;
use simurgh_protocol::SlotSet;

const TAKEOVER: MapChange = MapChange::Elect { accepts_loss: true };

/// Copies one folder after the other. If the `map_changes` meanwhile, the state files are outdated too. Then all nodes die.
fn put_back_copies(cluster: &mut TestGroup, map_changes: bool) {
    let mut copies = Vec::new();
    for node in 0..cluster.nodes.len() {
        cluster.run(3000);
        copies.push((cluster.nodes[node].file.clone(), cluster.nodes[node].data));
        if map_changes {
            let changes = [(b"user".to_vec(), Some(vec![node as u8]))].into();
            assert_eq!(cluster.order(0, Order::SetUsers { changes, seen: u64::MAX }), Ok(()));
        }
    }
    for (node, (file, data)) in cluster.nodes.iter_mut().zip(copies) {
        *node = TestNode { file, data, ..TestNode::default() };
    }
}

fn primaries(cluster: &TestGroup) -> Vec<usize> {
    cluster.living().filter(|node| cluster.leads(*node)).collect()
}

#[test]
fn an_asynchronous_cluster_starts_from_copies_with_the_newest_of_each_group() {
    for map_changes in [false, true] {
        let mut cluster = TestGroup::cluster(3);
        put_back_copies(&mut cluster, map_changes);
        cluster.start_all();
        cluster.until_whole();
        assert_eq!(primaries(&cluster), [1, 3, 5]);
        assert!((0..3).all(|group| cluster.primary_of(first_slot(group, 3), 0) == Some(2 * group + 1)));
    }
}

#[test]
fn with_quorum_a_group_without_a_complete_copy_waits_for_an_operator() {
    let mut cluster = TestGroup { durability: GroupDurability::Quorum, ..TestGroup::new(6) }.into_cluster();
    put_back_copies(&mut cluster, true);
    cluster.start_all();
    cluster.run(10_000);
    assert_eq!(primaries(&cluster), [5]);
    for node in [1, 3] {
        assert_eq!(cluster.order(node, Order::Change(vec![TAKEOVER])), Ok(()));
    }
    cluster.until_whole();
}

/// Node 5 has the newest copy, and tells nodes 0 to 3 that theirs are outdated. Node 4 stays away.
fn without_one_copy() -> TestGroup {
    let mut cluster = TestGroup::cluster(3);
    put_back_copies(&mut cluster, true);
    [0, 1, 2, 3, 5].into_iter().for_each(|node| cluster.start(node));
    cluster.run(10_000);
    assert!(cluster.view(0).describe().contains("it waits for host:4"), "{}", cluster.view(0).describe());
    cluster.start(0);
    cluster.run(2000);
    cluster
}

#[test]
fn a_node_keeps_its_last_map_across_a_restart() {
    let mut cluster = without_one_copy();
    recover(&mut cluster, 0);
    assert_eq!(cluster.map(0).assigned_slots(), SlotSet::share(0, 3));
}

#[test]
fn an_operator_recovers_at_the_node_with_the_newest_map() {
    let mut cluster = without_one_copy();
    assert!(cluster.order(0, Order::Recover).unwrap_err().contains("has a newer map"));
    assert_eq!(cluster.order(5, Order::Recover), Ok(()));
    assert_eq!(primaries(&cluster), [1, 3, 5]);
    assert!(cluster.order(5, Order::Recover).unwrap_err().contains("has a majority"));
    cluster.start(4);
    cluster.until_whole();
}

#[test]
fn replicas_take_over_without_a_majority_and_the_primaries_return_as_replicas() {
    let mut cluster = TestGroup::cluster(3);
    [0, 2, 4].into_iter().for_each(|node| cluster.kill(node));
    cluster.order_all([1, 3, 5].map(|node| (node, Order::Change(vec![TAKEOVER]))));
    cluster.run(5000);
    assert_eq!(primaries(&cluster), [1, 3, 5]);

    // The former majority goes on by itself for a while.
    let paused = [1, 3, 5].map(|node| (node, cluster.nodes[node].controller.take()));
    [0, 2, 4].into_iter().for_each(|node| cluster.start(node));
    cluster.run(10_000);
    paused.into_iter().for_each(|(node, controller)| cluster.nodes[node].controller = controller);
    cluster.run(3000);
    cluster.until_whole();
    assert_eq!(primaries(&cluster), [1, 3, 5]);
}

#[test]
fn one_of_two_nodes_forgets_the_other() {
    let mut cluster = TestGroup::cluster(1);
    let node = cluster.view(1).own_id;
    cluster.kill(1);
    assert_eq!(cluster.order(0, Order::Change(vec![MapChange::Remove { node, is_forced: true }])), Ok(()));
    assert_eq!((cluster.state(0), cluster.map(0).nodes.len()), (GroupState::Ok, 1));
}

#[test]
fn a_node_whose_group_a_recovered_map_lacks_keeps_its_keys() {
    let mut cluster = TestGroup::cluster(3);
    cluster.kill(4);
    cluster.order_all([(1, Order::Change(vec![MapChange::Detach { run: 0 }]))]);
    cluster.run(2000);
    cluster.nodes[1].data.load.keys = 1;
    [0, 1, 2, 3, 5].into_iter().for_each(|node| cluster.kill(node));
    cluster.start(4);
    cluster.run(3000);
    assert_eq!(cluster.order(4, Order::Recover), Ok(()));
    cluster.start(1);
    cluster.run(3000);
    assert!(cluster.view(1).describe().contains("It may have the only copy of its keys"));
}
