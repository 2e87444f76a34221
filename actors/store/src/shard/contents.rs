//! Messages about the whole contents of shards: loaded data, an upgrade, and the slots of a cluster.

use super::context::ShardContext;
use simurgh_cluster::SlotSet;
use simurgh_protocol::HashSlot;
use simurgh_storage::cold::LoadError;
use simurgh_storage::{Discarded, Layout, Shard, Shards, slot_for};

pub(super) fn load(cx: &ShardContext, shards: &mut dyn Shards, loaded: Vec<Shard>) {
    for (index, shard) in loaded.into_iter().enumerate() {
        cx.memory.publish(&shard);
        *shards.shard(index) = shard;
    }
    cx.layout.library.ask_for_walk();
}

pub(super) fn replace(cx: &ShardContext, shards: &mut dyn Shards, loaded: &mut [Shard]) {
    for (index, shard) in loaded.iter_mut().enumerate() {
        for database in shard.databases_opened_with(shards.shard(index)) {
            let replaced = shards.shard(index).replace_database(database, shard.take_database(database));
            cx.reaper.discard(replaced.into_iter().map(Discarded::Database).collect());
        }
        cx.memory.publish(shards.shard(index));
    }
    cx.indexes.rebuild(shards);
    cx.layout.library.ask_for_walk();
}

/// Returns false if it has added nothing, because a key exists and `replaces` is false.
pub(super) fn merge(cx: &ShardContext, shards: &mut dyn Shards, loaded: &mut [Shard], replaces: bool) -> bool {
    let Layout { databases, hasher, .. } = &cx.layout;
    let collides = |shard: &Shard| {
        let here = shards.shard(shard.index());
        (0..*databases).any(|database| here.shares_key(database, shard.database(database), hasher))
    };
    if !replaces && loaded.iter().any(collides) {
        return false;
    }
    for (index, shard) in loaded.iter_mut().enumerate() {
        for database in shard.databases_opened_with(shards.shard(index)) {
            shards.shard(index).merge_database(database, shard.take_database(database), hasher);
        }
        cx.memory.publish(shards.shard(index));
    }
    cx.indexes.rebuild(shards);
    cx.layout.library.ask_for_walk();
    true
}

pub(super) fn surrender(shards: &mut dyn Shards, heirs: &mut [Shard]) {
    for (index, heir) in heirs.iter_mut().enumerate() {
        for database in heir.databases_opened_with(shards.shard(index)) {
            heir.replace_database(database, shards.shard(index).take_database(database));
        }
    }
}

/// The number of keys in these slots of a cluster.
pub fn keys_in(layout: &Layout, shards: &mut dyn Shards, slots: &SlotSet) -> u64 {
    slots.iter().map(|slot| shards.shard(layout.shard_of_slot(slot_for(slot))).keys_in_slot(slot) as u64).sum()
}

/// What kinds of data the shards have.
#[derive(Debug, Default)]
pub struct Survey {
    pub keys: usize,
    pub has_expiring_keys: bool,
    pub highest_database: Option<usize>,
    /// A stream that only Redis 8.8 or later reads.
    pub newest_stream: Option<FoundKey>,
    pub hash_with_expiry: Option<FoundKey>,
    /// False if every key is known to be a string, a list, a set, a sorted set or a hash.
    pub may_have_extensions: bool,
}

/// An example for a message.
#[derive(Debug)]
pub struct FoundKey {
    database: usize,
    /// The name of a cold key is not known.
    name: Option<Vec<u8>>,
}

impl std::fmt::Display for FoundKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.name {
            Some(name) => write!(formatter, "'{}'", name[..name.len().min(128)].escape_ascii())?,
            None => formatter.write_str("of a cold key")?,
        }
        write!(formatter, " in database {}", self.database)
    }
}

impl Survey {
    pub(super) fn add(&mut self, shard: &Shard) {
        self.keys += shard.keys();
        for (number, database) in shard.used_databases() {
            self.has_expiring_keys |= database.counts_at_most().expiring > 0;
            self.may_have_extensions |= database.has_engine() || database.sizes().total() < database.len() as u64;
            self.highest_database = self.highest_database.max(Some(number));
            if self.newest_stream.is_none() && database.newest_streams() > 0 {
                self.newest_stream = Some(FoundKey { database: number, name: database.newest_stream_due(i64::MAX) });
            }
            if self.hash_with_expiry.is_none() && database.hashes_expiring() > 0 {
                self.hash_with_expiry = Some(FoundKey { database: number, name: database.fields_due(i64::MAX).next() });
            }
        }
    }
}

/// Knows whether the keys of a purge may still go. The cluster's map and the group's view decide that, and they are above the shards.
pub trait PurgeWarrant: Sync {
    /// Asked before each step, with the shard held. The epoch and the routes change only while all shards are held.
    fn allows_step(&self) -> bool;
}

/// The deletion of all keys in some slots of one shard.
pub struct Purge<'a> {
    pub warrant: &'a dyn PurgeWarrant,
    /// The slots that are left. The last goes first.
    pub slots: Vec<HashSlot>,
    pub failure: Option<LoadError>,
}

impl Purge<'_> {
    /// Returns whether another step may follow at once.
    pub(super) fn step(&mut self, cx: &ShardContext, shards: &mut dyn Shards, index: usize) -> bool {
        while self.slots.pop_if(|slot| shards.shard(index).keys_in_slot(*slot) == 0).is_some() {}
        let Some(&slot) = self.slots.last().filter(|_| self.warrant.allows_step()) else { return false };
        let mut discarded = Vec::new();
        let removed = cx.change(&cx.configuration.current(), shards, index, |shard, effects| {
            shard.remove_from_slot(slot, effects, &mut discarded)
        });
        cx.reaper.discard(discarded);
        self.failure = removed.err();
        self.failure.is_none()
    }
}
