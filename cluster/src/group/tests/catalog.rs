//! The catalog in the map. In a cluster, node `2 * n` is the primary of the `n`-th group.

use super::mishaps::recover;
use super::*;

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
