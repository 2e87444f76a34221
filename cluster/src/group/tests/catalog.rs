//! The catalog in the map. In a cluster, node `2 * n` is the primary of the `n`-th group.

use super::mishaps::recover;
use super::*;
use crate::group::map::{MapEntry, RequestNumber};

fn set(bytes: impl Into<Bytes>, seen: u64) -> Order {
    Order::Change(vec![MapChange::SetCatalog { bytes: bytes.into(), seen }])
}

fn flushed(seen: u64) -> Order {
    Order::Change(vec![MapChange::NoteFlushed { seen }])
}

impl TestGroup {
    fn catalog(&self, node: usize) -> SharedCatalog {
        self.map(node).catalog.clone()
    }

    /// Returns the catalog's new id.
    fn define(&mut self, node: usize, bytes: &'static str) -> u64 {
        self.order_all([(node, set(bytes, self.catalog(node).id))]);
        self.catalog(node).id
    }

    fn answer_to(&mut self, node: usize, order: Order) -> Result<(), String> {
        self.queue.push_back((node, GroupEvent::Ordered { ticket: 0, order }));
        self.until("an answer", |it| !it.answers.is_empty());
        self.answers.remove(0)
    }
}

#[test]
fn of_two_changes_on_one_catalog_the_second_is_refused_and_can_be_repeated() {
    let mut cluster = TestGroup::cluster(2);
    let id = cluster.define(0, "first");
    assert_eq!(id, cluster.view(0).map_index);
    assert_eq!(cluster.answer_to(3, set("second", 0)), Err(CATALOG_CONFLICT.to_owned()));
    assert_eq!(cluster.catalog(3), SharedCatalog::at(id, "first".into()));
    assert!(cluster.define(3, "second") > id);
    assert!((0..4).all(|node| cluster.catalog(node).bytes == "second"));
}

#[test]
fn the_catalog_ends_once_all_groups_with_slots_have_flushed_since_its_last_change() {
    let mut cluster = TestGroup::cluster(2);
    cluster.order_all([(3, Order::Change(vec![MapChange::Detach { run: 0 }]))]);
    let first = cluster.define(0, "first");
    cluster.order_all([(0, flushed(first)), (1, flushed(first))]);
    assert_eq!((cluster.catalog(0).id, cluster.catalog(0).flushed.len()), (first, 1));

    let second = cluster.define(0, "second");
    cluster.order_all([(0, flushed(first)), (2, flushed(second))]);
    assert_eq!(cluster.catalog(0).flushed, [cluster.view(2).id].into());
    cluster.order_all([(0, flushed(second))]);
    let empty = cluster.catalog(0);
    assert!(empty.bytes.is_empty() && empty.flushed.is_empty() && empty.id > second);
    cluster.order_all([(0, flushed(empty.id))]);
    assert_eq!(cluster.catalog(0), empty);
}

#[test]
fn the_largest_catalog_fits_into_a_frame_beside_the_largest_libraries() {
    let mut group = TestGroup::formed(1);
    let refusal = group.answer_to(0, set(vec![0; CATALOG_BYTES_MAX + 1], 0)).unwrap_err();
    assert!(refusal.contains("must fit into 1024 KiB"), "{refusal}");

    let mut applied = samples::applied();
    let by = *applied.map.nodes.keys().next().unwrap();
    let changes = [
        MapChange::SetCatalog { bytes: vec![0xff; CATALOG_BYTES_MAX].into(), seen: 0 },
        MapChange::SetLibraries([(b"large".to_vec(), Some(vec![0xff; 1_000_000]))].into()),
    ];
    applied.map = applied.map.changed_by(41, by, &changes).unwrap();
    let frame = wire::encode(&samples::envelope(Message::Invitation(Box::new(applied))), NEW.newest);
    assert!(frame.len() < wire::MESSAGE_BYTES_MAX / 2);
}

#[test]
fn beside_an_old_node_no_change_of_the_catalog_enters_the_log() {
    let mut group = TestGroup::formed_of(&[OLD, NEW, NEW]);
    for (node, order) in [(1, set("early", 0)), (2, set("early", 0)), (1, flushed(0))] {
        assert!(group.answer_to(node, order).unwrap_err().contains("Finish the upgrade"));
    }
    group.assert_old_nodes_understand_all();
    group.restart_as(0, NEW);
    group.finish_upgrade_at(0);
    group.define(1, "now");
}

#[test]
fn a_change_that_waits_while_its_node_joins_old_nodes_is_refused() {
    let mut cluster = TestGroup::cluster_of(1, OLD);
    cluster.nodes.push(TestNode::default());
    cluster.restart_as(2, NEW);
    cluster.deliver(2, GroupEvent::Ordered { ticket: 0, order: Order::Meet(address_of(0)) });
    // The answer to the meeting makes the node an applicant.
    while let Some((node, event)) = cluster.queue.pop_front() {
        cluster.deliver(node, event);
        if node == 2 {
            break;
        }
    }
    cluster.deliver(2, GroupEvent::Ordered { ticket: 0, order: set("late", 0) });
    cluster.until("both are answered", |it| it.answers.len() == 2);
    cluster.answers.sort();
    assert!(matches!(&cluster.answers[..], [Ok(()), Err(why)] if why.contains("Finish the upgrade")));
    cluster.assert_old_nodes_understand_all();
}

#[test]
fn an_entry_changes_no_catalog_before_version_5() {
    let mut map = samples::applied().map;
    let (by, number) = (NodeId(300), RequestNumber::default());
    let changes = vec![MapChange::SetCatalog { bytes: "early".into(), seen: 0 }];
    map.apply(41, ProtocolVersion::V4, &MapEntry::Requested { by, number, changes });
    assert!(map.catalog == SharedCatalog::default() && map.outcome_of(by, number).unwrap().is_err());
}

#[test]
fn the_catalog_outlasts_snapshots_restarts_and_recoveries() {
    let mut cluster = TestGroup::cluster(2);
    cluster.kill(1);
    // More entries than the log keeps.
    for _ in 0..12 {
        cluster.define(0, "kept");
    }
    let catalog = cluster.catalog(0);
    cluster.start_all();
    cluster.until_whole();
    assert_eq!(cluster.catalog(1), catalog);

    [0, 2, 3].into_iter().for_each(|node| cluster.kill(node));
    cluster.run(3000);
    assert_eq!(cluster.answer_to(1, Order::Recover), Ok(()));
    assert_eq!(cluster.catalog(1), catalog);
    recover(&mut cluster, 1);
    assert_eq!(cluster.catalog(1), SharedCatalog::at(1, "kept".into()));
    assert!(cluster.define(1, "next") > 1);
}

#[test]
fn a_reset_drops_the_catalog_and_a_meeting_brings_that_of_the_cluster() {
    let mut cluster = TestGroup::cluster(2);
    cluster.define(0, "shared");
    assert_eq!(cluster.order(3, Order::Reset), Ok(()));
    // The removal that the reset has asked for has an answer too.
    cluster.answers.clear();
    assert_eq!(cluster.catalog(3), SharedCatalog::default());
    cluster.define(3, "own");
    cluster.order_all([(3, Order::Meet(address_of(0)))]);
    assert_eq!(cluster.catalog(3).bytes, "shared");
}
