//! The audit finds each kind of damage, and none in a sound shard.

use super::*;
use crate::shard::Layout;
use crate::snapshot::{SnapshotFormat, SnapshotPlan};
use simurgh_protocol::acl::{PrefixCounter, PrefixCounters};
use simurgh_protocol::config::ConfigValues;
use simurgh_values::collection::EmptyCollection;
use simurgh_values::entry::{Encoding, Entry, Expiry};
use simurgh_values::hash::{Hash, HashLimits};
use simurgh_values::list::{List, ListEnd, ListLimit};
use simurgh_values::string::StringValue;
use std::sync::Arc;

const EXPIRES_AT: i64 = 1_700_000_000_000;

fn first_shard_of(shards: usize) -> Shard {
    Shard::new(0, &Layout::new(shards, 16, KeyHasher::new(42)))
}

/// A shard with a string, an expiring string, a list and a hash with an expiring field in databases 3 and 0.
fn sound_shard() -> Shard {
    let mut shard = first_shard_of(1);
    let hasher = shard.hasher.clone();
    let packing = ConfigValues::default().config().packing;
    for number in [3, 0] {
        let database = shard.database_mut(number);
        for (name, expires_at) in [("plain", None), ("expiring", Some(EXPIRES_AT))] {
            database.insert(
                &hasher.key(name.as_bytes()),
                StringValue::Bytes(b"value"),
                Encoding::Embstr,
                expires_at,
                0,
            );
        }
        let mut list = List::default();
        list.push(ListEnd::Back, b"a"[..].into(), ListLimit::default());
        database.insert_entry(&hasher.key(b"list"), Entry::of_collection(b"list", Collection::List(list), None, 0));
        let mut hash = Hash::default();
        hash.make_expiring();
        hash.set(b"f", b"v", Expiry::At(EXPIRES_AT), &HashLimits::new(&packing, &hasher));
        database.insert_entry(&hasher.key(b"hash"), Entry::of_collection(b"hash", Collection::Hash(hash), None, 0));
    }
    let counters: PrefixCounters = [Arc::new(PrefixCounter::new(b"pl"))].into_iter().collect();
    assert!(shard.count_prefixes(&counters, usize::MAX));
    assert_eq!(shard.audit(), Ok(()));
    shard
}

/// The error after `damage` was done to database 0.
fn found(damage: impl FnOnce(&mut Database, &KeyHasher)) -> AuditError {
    let mut shard = sound_shard();
    let hasher = shard.hasher.clone();
    damage(shard.database_mut(0), &hasher);
    shard.audit().expect_err("the damage is found")
}

fn of_key(key: &str, damage: KeyDamage) -> AuditError {
    AuditError::Key { database: 0, key: key.into(), damage }
}

fn of_database(figure: Figure) -> AuditError {
    AuditError::Database { database: 0, figure }
}

fn entry(key: &str) -> Entry {
    Entry::new(key.as_bytes(), StringValue::Int(1), Encoding::Int, None, 0)
}

#[test]
fn damaged_keys_are_named() {
    let repeated = found(|database, hasher| database.insert_entry(&hasher.key(b"plain"), entry("plain")));
    assert_eq!(repeated, of_key("plain", KeyDamage::Repeated));
    assert_eq!(repeated.to_string(), "the key 'plain' in database 0 exists twice");
    let misplaced = found(|database, hasher| database.insert_entry(&hasher.key(b"one"), entry("other")));
    assert_eq!(misplaced, of_key("other", KeyDamage::Misplaced));
    let empty = found(|database, hasher| {
        database.insert_entry(&hasher.key(b"void"), Entry::of_collection(b"void", List::empty(), None, 0));
    });
    assert_eq!(empty, of_key("void", KeyDamage::Empty));
}

#[test]
fn an_empty_stream_is_no_damage() {
    let mut shard = sound_shard();
    let key = shard.hasher.key(b"stream");
    let stream = Entry::of_collection(key.bytes, simurgh_values::stream::Stream::empty(), None, 0);
    shard.database_mut(5).insert_entry(&key, stream);
    assert_eq!(shard.audit(), Ok(()));
}

#[test]
fn the_indexes_of_expiries_are_compared_in_both_directions() {
    assert_eq!(
        found(|database, _| database.expiries.index = Default::default()),
        of_key("expiring", KeyDamage::UnindexedExpiry)
    );
    assert_eq!(
        found(|database, _| database.inner_expiries.fields.clear()),
        of_key("hash", KeyDamage::UnindexedFieldExpiry)
    );
    let stale = found(|database, hasher| database.expiries.index.insert(ExpiryItem::new(1, hasher.hash(b"plain"))));
    assert_eq!(stale, of_key("plain", KeyDamage::StaleExpiry));
    assert_eq!(
        found(|database, _| database.expiries.index.insert(ExpiryItem::new(1, 1))),
        of_database(Figure::Expiries)
    );
    assert_eq!(
        found(|database, _| database.inner_expiries.fields.extend([(1, 1)])),
        of_database(Figure::FieldExpiries)
    );
}

#[test]
fn every_sum_of_a_database_is_compared() {
    assert_eq!(found(|database, _| database.entries.len += 1), of_database(Figure::Keys));
    assert_eq!(found(|database, _| database.bytes += 1), of_database(Figure::Bytes));
    assert_eq!(found(|database, _| database.entries.groups[0] += 1), of_database(Figure::KeysBySlot));
    assert_eq!(found(|database, _| database.expiries.by_table[0] += 1), of_database(Figure::ExpiringBySlot));
    assert_eq!(found(|database, _| database.expiries.by_group[0] += 1), of_database(Figure::ExpiringBySlot));
    assert_eq!(found(|database, _| database.recount(None, Some((0, 0)))), of_database(Figure::KeySizes));
    let prefixes = found(|database, _| database.prefix_sizes.as_mut().unwrap().resize(0, b"plain", (0, 1), false));
    assert_eq!(prefixes, of_database(Figure::PrefixBytes));
    assert_eq!(found(|database, _| database.snapshot.mark ^= true), of_database(Figure::UnwrittenEntries));
}

#[test]
fn a_running_snapshot_is_no_damage() {
    let mut shard = sound_shard();
    shard.begin_snapshot(&Arc::new(SnapshotPlan::new(SnapshotFormat::Rdb, None, false, &shard.hasher)));
    let key = shard.hasher.key(b"plain");
    shard.database_mut(0).occupied(&key).unwrap().set_expiry(Some(5));
    assert_eq!(shard.audit(), Ok(()));
}

#[test]
#[cfg(debug_assertions)]
fn the_paced_audit_skips_an_unused_shard_and_soon_finds_damage_in_a_used_one() {
    let mut shard = sound_shard();
    assert_eq!(shard.audit_when_due(), Ok(()));
    shard.database_mut(0).bytes += 1;
    assert!((0..100).all(|_| shard.audit_when_due().is_ok()));
    let uses = (1..100).find(|_| {
        shard.database_mut(0);
        shard.audit_when_due().is_err()
    });
    assert!(uses.is_some_and(|uses| uses <= 6), "{uses:?}");
}

#[test]
fn reserved_tables_pass_the_paced_audit() {
    let mut shard = first_shard_of(64);
    shard.database_mut(0).reserve(1000);
    assert_eq!(shard.audit_when_due(), Ok(()));
}
