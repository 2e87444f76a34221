//! A shard: the part of the keyspace that one lock guards, over all databases.
//!
//! A shard owns a contiguous range of slots. The caller passes the held shards to a command as [`Shards`]; a command
//! that names keys of several shards finds them all held, so it is atomic without a coordinator.

use crate::cold::{EncodedChange, Tier};
use crate::database::Database;
use crate::databases::Databases;
use crate::effects::{Effects, deletion};
use crate::eviction::Pool;
use crate::hidden::HiddenSlots;
use crate::key_map::KeyMap;
use crate::key_positions::KeyPositions;
use crate::part_figures::PartFigures;
use crate::shrinking::{Library, LoadWalk};
use crate::wait_queues::WaitQueues;
use crate::watch::WatchedKey;
use simurgh_protocol::{SHARDS_MAX, ShardSet};
use simurgh_values::primitives::key_hash::{Key, KeyHasher, SLOTS, slot_of};
use simurgh_values::turnover::Turnover;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// How slots are dealt out to shards.
#[derive(Clone, Debug)]
pub struct Layout {
    /// Number of shards.
    pub shards: usize,
    /// Number of databases.
    pub databases: usize,
    /// The keyed hash of this process.
    pub hasher: KeyHasher,
    /// The storage engine, if there is one.
    pub tier: Option<Arc<Tier>>,
    /// What has been learned of the data.
    pub library: Arc<Library>,
    /// The clock of the `*-density` policies, which all shards share.
    pub turnover: Arc<Turnover>,
    /// The work of the writes to vector sets since the last rewrite, in steps of about 30 ns. Their records are short, but slow to replay.
    pub replay_steps: Arc<AtomicU64>,
}

impl Layout {
    /// A layout with all data in memory.
    #[must_use]
    pub fn new(shards: usize, databases: usize, hasher: KeyHasher) -> Self {
        let library = Arc::new(Library::new(hasher.clone(), shards));
        Self { shards, databases, hasher, tier: None, library, turnover: Arc::default(), replay_steps: Arc::default() }
    }

    /// The shard that owns a slot.
    #[must_use]
    #[inline]
    pub fn shard_of_slot(&self, slot: usize) -> usize {
        slot.wrapping_mul(self.shards) / SLOTS
    }

    /// The shard that owns a key.
    #[must_use]
    #[inline]
    pub fn shard_of(&self, key: &Key<'_>) -> usize {
        self.shard_of_hash(key.hash)
    }

    /// The shard that owns the key with this hash.
    #[must_use]
    #[inline]
    pub fn shard_of_hash(&self, hash: u64) -> usize {
        self.shard_of_slot(slot_of(hash))
    }

    /// The slots of a shard.
    #[must_use]
    pub fn slots_of(&self, shard: usize) -> Range<usize> {
        (shard * SLOTS).div_ceil(self.shards)..((shard + 1) * SLOTS).div_ceil(self.shards)
    }
}

/// Counters that `INFO` adds up over the shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardStats {
    /// Reads that found their key.
    pub hits: u64,
    /// Reads that did not.
    pub misses: u64,
    /// Keys removed because their time had come.
    pub expired: u64,
    /// Fields of hashes removed because their time had come.
    pub expired_fields: u64,
    /// Keys removed to make room.
    pub evicted: u64,
    /// With a storage engine, the keys that commands have named.
    pub engine_lookups: u64,
}

/// What reads have found in the shards that they share. They cannot count in [`ShardStats`].
#[derive(Clone, Copy, Debug, Default)]
pub struct SharedLookups {
    /// Reads that found their key.
    pub hits: u32,
    /// Reads that did not.
    pub misses: u32,
    /// The highest [`Shard::log_position`].
    pub position: u64,
}

/// One shard. The fields that every hold writes come first, where they share a cache line with the shard's lock. Those that every
/// request reads come after some that are seldom used, because processors fetch neighbouring lines together.
#[derive(Debug)]
#[repr(C)]
pub struct Shard {
    /// Counters for `INFO`.
    pub stats: ShardStats,
    /// Position in the log of the last record that changed this shard: what a read that saw it must wait for.
    pub log_position: u64,
    pub(crate) key_positions: KeyPositions,
    /// Flushed databases that a snapshot has yet to write.
    pub(crate) detached: Vec<Database>,
    /// The keys that are the first to go when memory is short.
    pub(crate) eviction_pool: Pool,
    /// The work of the last audit that uses of the shard have yet to pay for.
    pub(super) audit_debt: usize,
    index: usize,
    pub databases: Databases,
    pub(super) watched: KeyMap<WatchedKey>,
    /// Commands that wait for a key, in the order in which they came.
    pub(super) waiting: WaitQueues,
    /// The hash that has placed its keys.
    pub(super) hasher: KeyHasher,
    /// The slots of a cluster whose keys are arriving, or are left over.
    pub hidden: HiddenSlots,
    /// What the running checkpoint needs of flushed databases.
    pub(super) flushed_changes: Vec<EncodedChange>,
    /// The slot and the position from which the next clean entries are dropped.
    pub(super) drop_place: (usize, u64),
    pub(super) load_walk: LoadWalk,
}

impl Shard {
    /// An empty shard.
    #[must_use]
    pub fn new(index: usize, layout: &Layout) -> Self {
        let library = layout.tier.is_none().then(|| layout.library.clone());
        let databases = Databases::new(layout.databases, layout.slots_of(index), layout.tier.clone(), library);
        Self {
            index,
            databases,
            detached: Vec::new(),
            watched: KeyMap::default(),
            waiting: WaitQueues::default(),
            eviction_pool: Pool::default(),
            stats: ShardStats::default(),
            log_position: 0,
            key_positions: KeyPositions::default(),
            hasher: layout.hasher.clone(),
            audit_debt: 0,
            hidden: HiddenSlots::default(),
            flushed_changes: Vec::new(),
            drop_place: (0, 0),
            load_walk: LoadWalk::default(),
        }
    }

    /// All shards of a layout.
    #[must_use]
    pub fn all(layout: &Layout) -> Vec<Self> {
        (0..layout.shards).map(|index| Self::new(index, layout)).collect()
    }

    /// The shard's number.
    #[must_use]
    pub fn index(&self) -> usize {
        self.index
    }

    /// Number of databases.
    #[must_use]
    pub fn databases(&self) -> usize {
        self.databases.count()
    }

    /// Its part of a database.
    #[must_use]
    #[inline]
    pub fn database(&self, database: usize) -> &Database {
        self.databases.get(database)
    }

    /// Its part of a database, to be changed.
    #[inline]
    pub fn database_mut(&mut self, database: usize) -> &mut Database {
        self.databases.get_mut(database)
    }

    /// Bytes of all its databases.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.databases.bytes()
    }

    /// The part of [`Shard::bytes`] that removing all keys gives back. The rest is a fixed cost of each database in use.
    #[must_use]
    pub fn content_bytes(&self) -> usize {
        self.databases.content_bytes()
    }

    /// Number of keys in all its databases.
    #[must_use]
    pub fn keys(&self) -> usize {
        self.used_databases().map(|(_, database)| database.len()).sum()
    }

    /// Whether any database has a key.
    #[must_use]
    #[inline]
    pub fn has_keys(&self) -> bool {
        !self.databases.open().1.is_empty() || self.used_databases().next().is_some()
    }

    /// Whether any key in memory has an expiry.
    #[must_use]
    #[inline]
    pub fn has_expiring_keys(&self) -> bool {
        self.databases.has_expiring_keys()
    }

    /// The number of keys without the cold ones.
    #[must_use]
    pub fn resident_keys(&self) -> usize {
        self.used_databases().map(|(_, database)| database.entries.len).sum()
    }

    /// Its parts of databases that have keys, with their numbers, in order. Empty databases cost nothing here.
    pub fn used_databases(&self) -> impl Iterator<Item = (usize, &Database)> {
        self.databases.used_from(0).filter(|(_, database)| !database.is_empty())
    }

    /// The databases that this shard or `other` has ever opened. Any other is empty in both, and opening it would cost memory.
    #[must_use]
    pub fn databases_opened_with(&self, other: &Self) -> BTreeSet<usize> {
        self.databases.opened().chain(other.databases.opened()).map(|(number, _)| number).collect()
    }

    /// Calls `with` for the figures of each part that has keys. This is much quicker than reading the parts, if it is repeated.
    pub fn for_each_figures(&self, with: impl FnMut(&PartFigures)) {
        self.databases.for_each_figures(with);
    }

    /// Exchanges two databases.
    pub fn swap_databases(&mut self, one: usize, other: usize) {
        if !self.watched.is_empty() {
            self.invalidate_watches_of(one, Some(other));
            self.invalidate_watches_of(other, Some(one));
        }
        if one != other {
            self.keeping_feed(|shard| shard.databases.swap(one, other));
            self.databases.forget_kinds(|number| number == one || number == other);
        }
    }

    /// Empties a database and returns its content for the caller to free. Content that a snapshot has yet to write
    /// stays with the shard instead.
    pub fn flush_database(&mut self, database: usize) -> Option<Database> {
        let taken = self.take_database(database);
        self.databases.forget_kinds(|number| number == database);
        taken.space().into_iter().for_each(|space| space.note_flush());
        self.detach(taken)
    }

    /// Puts another content in place of a database's, which comes back as from a flush.
    pub fn replace_database(&mut self, database: usize, mut content: Database) -> Option<Database> {
        content.shrinker.database = database;
        let taken = self.take_database(database);
        self.keeping_feed(|shard| *shard.database_mut(database) = content);
        self.invalidate_watches_of(database, None);
        self.detach(taken)
    }

    /// Whether a key of a content is in a database, too.
    #[must_use]
    pub fn shares_key(&self, database: usize, content: &Database, hasher: &KeyHasher) -> bool {
        let (database, mut found) = (self.databases.get(database), false);
        content.for_each(|entry| found |= database.get(&hasher.key(&entry.key())).is_some());
        found
    }

    /// Adds a content to a database's, in the place of keys that are in both.
    pub fn merge_database(&mut self, database: usize, mut content: Database, hasher: &KeyHasher) {
        if self.database(database).is_empty() && self.database(database).cold.is_none() && !content.is_empty() {
            return drop(self.replace_database(database, content));
        }
        let mut keys = Vec::with_capacity(content.len());
        content.for_each(|entry| keys.push(entry.key().to_vec()));
        for bytes in &keys {
            let key = hasher.key(bytes);
            let Some(entry) = content.occupied(&key).map(|occupied| occupied.take()) else { continue };
            if let Some(before) = self.database_mut(database).found(&key) {
                before.remove();
            }
            self.database_mut(database).insert_entry(&key, entry);
            self.key_changed(database, bytes);
        }
    }

    /// Takes a database out of a shard that is not shared.
    pub fn take_database(&mut self, database: usize) -> Database {
        self.invalidate_watches_of(database, None);
        self.hidden.flushes += 1;
        let mut taken = self.keeping_feed(|shard| shard.databases.take(database));
        taken.prefix_sizes = None;
        if let Some(cold) = &mut taken.cold {
            cold.collect_changes(&taken.entries, usize::MAX, &mut self.flushed_changes);
            cold.forget_frozen_keys();
        }
        taken
    }

    /// Whether any key is watched or awaited.
    #[inline]
    pub fn is_observed(&self) -> bool {
        !self.watched.is_empty() || !self.waiting.is_empty()
    }

    /// Expiry or eviction has removed a key: records that, and tells watchers, caches and waiting commands.
    pub(crate) fn key_lost(&mut self, database: usize, key: &[u8], is_lazy: bool, effects: &mut Effects) {
        self.key_changed(database, key);
        effects.lose(database, key);
        effects.record(database, &deletion(key, is_lazy));
        if self.is_awaited(database, key) {
            effects.wake(database, key);
        }
    }
}

/// The result of [`Shards::step_to`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShardStep {
    /// The next shard is held. The last change of the shard that was given up has this position in the log.
    Taken(u64),
    /// The next shard is held, and so is the old one, because a job waits for it.
    Wanted,
    /// Nothing has changed.
    Busy,
}

/// The shards that a command may use: those whose keys it names, or all.
pub trait Shards: Send {
    /// Shard `index`, which must be among those held.
    fn shard(&mut self, index: usize) -> &mut Shard;

    /// The same to be read. A command that shares its shards has only this.
    #[inline]
    fn view(&mut self, index: usize) -> &Shard {
        self.shard(index)
    }

    /// The held shards.
    fn held(&self) -> ShardSet {
        ShardSet::below(SHARDS_MAX)
    }

    /// The log position of the latest change that a read of the held shards may have seen.
    #[inline]
    fn last_position(&mut self) -> u64 {
        (self.held() - ShardSet::SCRIPT_LOCK).iter().map(|index| self.shard(index).log_position).max().unwrap_or(0)
    }

    /// Takes shard `next` if that needs no queueing, and then gives up shard `done`, if any.
    fn step_to(&mut self, _next: usize, _done: Option<usize>) -> ShardStep {
        ShardStep::Busy
    }

    /// Tries to take more shards without queueing, and returns whether they are held.
    fn try_take(&mut self, _wanted: ShardSet) -> bool {
        false
    }

    /// Asks for more shards ahead of all who wait, which needs the script lock. After false, the caller must ask again.
    fn try_overtake(&mut self, _wanted: ShardSet) -> bool {
        false
    }
}

impl Shards for Vec<Shard> {
    fn shard(&mut self, index: usize) -> &mut Shard {
        &mut self[index]
    }
}
