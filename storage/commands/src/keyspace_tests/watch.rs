//! Tests of the flags that WATCH leaves on keys.

use crate::fixture::Fixture;
use simurgh_keyspace::watch::*;

#[test]
fn a_change_ends_earlier_watches_and_leaves_later_ones() {
    let mut fixture = Fixture::with_shards(1);
    let (key, shard) = (fixture.layout.hasher.key(b"k"), &mut fixture.shards[0]);
    let [early, withdrawn, late] = std::array::from_fn(|_| WatchFlag::default());
    shard.watch(0, &key, &early);
    shard.watch(0, &key, &withdrawn);
    shard.unwatch(0, b"k", &withdrawn);
    shard.key_changed(0, b"k");
    assert_eq!((early.is_set(), withdrawn.is_set(), shard.watched_keys()), (true, false, 0));
    shard.watch(0, &key, &late);
    shard.unwatch(0, b"k", &early);
    shard.key_changed(1, b"k");
    assert!(!late.is_set());
    shard.key_changed(0, b"k");
    assert!(late.is_set());
}
