//! Clusters that form by meetings in any order, or from the files of a Redis Cluster.

use super::cluster::first_slot;
use super::*;
use crate::group::map::{Arrival, MapEntry};
use simurgh_protocol::SlotSet;

fn single_nodes(count: usize, now_ms: u64) -> TestGroup {
    let mut cluster = TestGroup { is_cluster: true, now_ms, ..TestGroup::new(count) };
    cluster.start_all();
    cluster
}

fn meet(cluster: &mut TestGroup, pairs: &[(usize, usize)]) {
    cluster.order_all(pairs.iter().map(|(one, other)| (*one, Order::Meet(address_of(*other)))));
}

fn until_one_cluster(cluster: &mut TestGroup) {
    cluster.until("all know all", |it| it.living().all(|node| it.map(node).nodes.len() == it.nodes.len()));
    cluster.run(1000);
    cluster.until_whole();
}

#[test]
fn shards_that_are_made_one_by_one_become_one_cluster() {
    let mut cluster = single_nodes(6, 0);
    let ids: Vec<NodeId> = (0..6).map(|node| cluster.view(node).own_id).collect();
    for group in 0..3 {
        meet(&mut cluster, &[(2 * group + 1, 2 * group)]);
        cluster.order_all([(2 * group, Order::Change(vec![MapChange::AddSlots(SlotSet::share(group, 3))]))]);
        cluster.order_all([(2 * group + 1, Order::Change(vec![MapChange::Replicate(ids[2 * group])]))]);
    }
    meet(&mut cluster, &[(1, 2)]);
    cluster.run(2000);
    meet(&mut cluster, &[(0, 4)]);
    until_one_cluster(&mut cluster);
    assert!((0..6).all(|node| cluster.view(node).own_id == ids[node] && cluster.view(node).nodes.len() == 2));
    assert!((0..3).all(|group| cluster.primary_of(first_slot(group, 3), 0) == Some(2 * group)));
}

#[test]
fn a_ring_of_meetings_at_once_makes_one_cluster() {
    for seed in 0..20 {
        let mut cluster = single_nodes(7, seed * 100);
        meet(&mut cluster, &(0..7).map(|node| (node, (node + 1) % 7)).collect::<Vec<_>>());
        until_one_cluster(&mut cluster);
    }
}

#[test]
fn a_node_that_joins_two_clusters_at_the_same_index_gets_two_groups() {
    let hosts = single_nodes(3, 0);
    let (node, entry) = (hosts.view(2).own_id, hosts.map(2).nodes.values().next().unwrap().clone());
    let arrival = Arrival::Brings { slots: SlotSet::default(), leftovers: SlotSet::default(), run: 1 };
    let join = MapEntry::Join { node, entry: Box::new(entry), arrival };
    let [first, second] = [0, 1].map(|host| {
        let mut map = ClusterMap::clone(&hosts.map(host));
        map.apply(6, ProtocolVersion::V4, &join);
        map.homes[&node]
    });
    assert_ne!(first, second);
}

#[test]
fn two_clusters_with_keys_stay_apart() {
    let mut cluster = single_nodes(4, 0);
    meet(&mut cluster, &[(1, 0), (3, 2)]);
    cluster.nodes.iter_mut().for_each(|node| node.data.load.keys = 1);
    cluster.run(1000);
    assert!(cluster.order(0, Order::Meet(address_of(2))).unwrap_err().contains("belongs to another cluster"));
    assert!((0..4).all(|node| cluster.map(node).nodes.len() == 2));
}

/// Three primaries with a replica each. Node 0 has not heard that node 1 has replaced it.
fn on_redis_folders() -> TestGroup {
    let mut cluster = TestGroup { is_cluster: true, ..TestGroup::new(6) };
    for (own, node) in cluster.nodes.iter_mut().enumerate() {
        let id = |node: usize| (node + 1).to_string().repeat(40);
        let line = |other: usize| {
            let primary = if other < 2 && own > 0 { 1 } else { other / 2 * 2 };
            let myself = if other == own { "myself," } else { "" };
            let role = match other == primary {
                true => format!("master - 0 0 1 connected {}", SlotSet::share(other / 2, 3)),
                false => format!("slave {} 0 0 1 connected", id(primary)),
            };
            format!("{} host:{other}@1 {myself}{role}\n", id(other))
        };
        let epoch = if own > 0 { 7 } else { 6 };
        node.nodes_file = Some((0..6).map(line).collect::<String>() + &format!("vars currentEpoch {epoch}"));
        node.data.has_keys = true;
    }
    cluster
}

#[test]
fn the_newest_file_of_redis_decides_and_an_empty_primary_yields() {
    let mut cluster = on_redis_folders();
    cluster.nodes[2].data.has_keys = false;
    cluster.start_all();
    until_one_cluster(&mut cluster);
    assert_eq!([0, 1, 2].map(|group| cluster.primary_of(first_slot(group, 3), 0)), [Some(1), Some(3), Some(4)]);
}

#[test]
fn a_node_of_redis_that_starts_late_finds_its_place() {
    let mut cluster = on_redis_folders();
    [0, 1].into_iter().for_each(|node| cluster.start(node));
    cluster.run(10_000);
    assert!(cluster.view(0).describe().contains("it waits for host:2, host:3, host:4, host:5 of nodes.conf"));
    cluster.start(2);
    cluster.until("two groups serve", |it| it.leads(1) && it.leads(2));
    [3, 4, 5].into_iter().for_each(|node| cluster.start(node));
    cluster.run(1000);
    until_one_cluster(&mut cluster);
    assert!(cluster.leads(4));
}

#[test]
fn a_primary_of_redis_that_starts_late_and_empty_wipes_no_replica() {
    let mut cluster = on_redis_folders();
    cluster.nodes[4].data.has_keys = false;
    [0, 1, 2, 3, 5].into_iter().for_each(|node| cluster.start(node));
    cluster.until("two groups serve", |it| it.leads(1) && it.leads(2));
    cluster.start(4);
    cluster.run(1000);
    until_one_cluster(&mut cluster);
    assert!(cluster.leads(5));
}

#[test]
fn a_primary_of_redis_that_has_missed_its_failover_becomes_a_replica() {
    let mut cluster = on_redis_folders();
    for file in cluster.nodes[1..].iter_mut().filter_map(|node| node.nodes_file.as_mut()) {
        *file = file.replace(&format!("slave {}", "2".repeat(40)), "master,fail -");
    }
    cluster.start_all();
    until_one_cluster(&mut cluster);
    assert!(cluster.leads(1) && cluster.view(0).nodes.len() == 2);
}

#[test]
fn the_replicas_of_redis_go_on_without_their_primaries_when_told_to() {
    let mut cluster = on_redis_folders();
    [1, 3, 5].into_iter().for_each(|node| cluster.start(node));
    cluster.run(10_000);
    assert!(cluster.view(3).describe().contains("send CLUSTER RECOVER"));
    assert!(cluster.order(3, Order::Recover).unwrap_err().contains("host:5 goes first"));
    assert_eq!(cluster.order(5, Order::Recover), Ok(()));
    cluster.run(3000);
    cluster.order_all([3, 5].map(|node| (node, Order::Change(vec![MapChange::Elect { accepts_loss: true }]))));
    cluster.until("all groups serve", |it| [1, 3, 5].into_iter().all(|node| it.leads(node)));
}
