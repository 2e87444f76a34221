//! One shard's part of one numbered database. `Database` keeps its parts in step when a key comes, changes or goes.
//!
//! | part | has |
//! | --- | --- |
//! | `Entries` | the tables of the keys in memory |
//! | `KeyExpiries` | the keys that expire, in order of time, so that due keys are found without sampling |
//! | `InnerExpiries` | the hashes and streams in which something expires |
//! | `SnapshotState` | which entries a snapshot still wants |
//! | `SeriesLabels` | the labels of time series |
//! | `PartSizes`, `PrefixSizes` | the sizes of values, and the memory of users |
//! | `Shrinker` | the keys that are about to shrink, or stay plain |
//! | `ColdKeys` | what is known of the keys in a storage engine |
//! | `Feed` | the changes for search indexes |
//!
//! Memory is counted here, in the allocator's size classes, so that `maxmemory` and `MEMORY USAGE` need no allocator, and give the
//! same figure in the simulator.

use crate::cold::{ColdKeys, Tier};
use crate::entries::{Entries, GROUP};
use crate::expiry_index::{ExpiryItem, ITEM_BYTES};
use crate::feed::Feed;
use crate::inner_expiries::InnerExpiries;
use crate::key_expiries::KeyExpiries;
use crate::key_sizes::{Bin, KeySizes, PartSizes, bin_of};
use crate::labels::{SeriesLabels, labels_of};
use crate::prefix_sizes::PrefixSizes;
use crate::recently_evicted::RecentlyEvicted;
use crate::shrinking::Shrinker;
use crate::snapshot::SnapshotState;
use simurgh_formats::engine::counts::KeyCounts;
use simurgh_formats::rdb::value::LoadedValue;
use simurgh_protocol::knobs::Knob;
use simurgh_values::access::AccessPolicy;
use simurgh_values::entry::{Encoding, Entry};
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use simurgh_values::string::StringValue;
use simurgh_values::tables::slot_table::SlotTable;
use simurgh_values::turnover::Turnover;
use std::ops::Range;
use std::sync::Arc;

/// A sparse database gets a table for every slot when it outgrows this many keys.
const SPARSE_KEYS_MAX: usize = 128;

/// That happens earlier if it has a key for this many slots, because the tables then take little beside the keys.
const SLOTS_PER_KEY: usize = 4;

/// A slot with this many keys is split.
const SLOT_KEYS_MAX: usize = 1 << 15;

/// One shard's part of a database.
#[derive(Default)]
pub struct Database {
    pub entries: Entries,
    begins_sparse: bool,
    pub(crate) expiries: KeyExpiries,
    pub inner_expiries: InnerExpiries,
    pub(crate) snapshot: SnapshotState,
    /// How many values are how large.
    sizes: PartSizes,
    pub bytes: usize,
    /// None unless a user has a limit of memory.
    pub(crate) prefix_sizes: Option<Box<PrefixSizes>>,
    /// `None` without a storage engine.
    pub cold: Option<Box<ColdKeys>>,
    /// `None` unless this is database 0 of a node with indexes.
    pub(crate) feed: Option<Box<Feed>>,
    pub labels: SeriesLabels,
    pub(crate) recently_evicted: RecentlyEvicted,
    pub(crate) shrinker: Shrinker,
}

impl std::fmt::Debug for Database {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Database({:?}, {} keys)", self.entries.slots, self.entries.len)
    }
}

impl Database {
    /// An empty database over `slots`.
    #[must_use]
    pub fn new(slots: Range<usize>) -> Self {
        Self { entries: Entries::new(slots), ..Self::default() }
    }

    /// An empty database that takes little memory while it has few keys, and a search more for each lookup.
    pub(crate) fn sparse(slots: Range<usize>) -> Self {
        Self { begins_sparse: true, ..Self::new(slots) }
    }

    /// The same empty database as a cache over a storage engine, if there is one.
    pub(crate) fn over(mut self, tier: Option<&Arc<Tier>>) -> Self {
        self.cold = tier.map(|tier| ColdKeys::new(tier, self.slots()));
        self.labels.count_in(tier.map(|tier| tier.label_bytes.clone()));
        self
    }

    /// The access field of a key that is stored now.
    #[must_use]
    #[inline(always)]
    pub fn fresh_access(&self, key: &Key<'_>, policy: AccessPolicy, wall_ms: i64, turnover: &Turnover) -> u32 {
        let has_come_back = policy == AccessPolicy::Density && self.recently_evicted.note_store(key.hash, turnover);
        policy.fresh(policy.clock_ms(wall_ms, turnover)) + u32::from(has_come_back)
    }

    /// A read has not found the key.
    #[inline(always)]
    pub fn note_miss(&self, key: &Key<'_>, policy: &AccessPolicy, turnover: &Turnover) {
        if matches!(policy, AccessPolicy::Density) {
            self.recently_evicted.note_miss(key.hash, turnover);
        }
    }

    fn cold_counts(&self) -> KeyCounts {
        self.cold.as_ref().map_or_else(KeyCounts::default, |cold| cold.exact_counts())
    }

    /// The counts without a read. A key that was just overwritten without one may count twice.
    #[must_use]
    pub fn counts_at_most(&self) -> KeyCounts {
        let cold = self.cold.as_ref().map_or_else(KeyCounts::default, |cold| cold.counts);
        KeyCounts {
            keys: self.entries.len + cold.keys,
            expiring: self.expiries.index.len() + cold.expiring,
            hashes_expiring: self.inner_expiries.fields.len() + cold.hashes_expiring,
            newest_streams: self.inner_expiries.newest_streams.len() + cold.newest_streams,
        }
    }

    /// Number of keys, cold ones and expired ones that are still there included.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len + self.cold_counts().keys
    }

    /// The number of keys in `slot`, which the shard owns.
    #[must_use]
    pub fn len_of_slot(&self, slot: usize) -> usize {
        self.entries.len_of_slot(slot) + self.cold.as_ref().map_or(0, |cold| cold.len_of_slot(slot))
    }

    /// Whether there is no key.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.len == 0 && self.cold.as_ref().is_none_or(|cold| cold.holds_no_key())
    }

    /// Number of keys that have an expiry.
    #[must_use]
    pub fn expiring(&self) -> usize {
        self.expiries.index.len() + self.cold_counts().expiring
    }

    /// How many of the values in memory are how large.
    #[must_use]
    pub fn sizes(&self) -> &PartSizes {
        &self.sizes
    }

    /// A value has changed its size, has come or has gone.
    #[inline]
    pub(crate) fn recount(&mut self, before: Option<Bin>, after: Option<Bin>) {
        if before != after {
            self.sizes.change(before, after);
        }
    }

    /// Bytes of entries, tables and index.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let slots = self.entries.tables.bytes() + self.expiries.by_table.len() * size_of::<u32>();
        self.content_bytes() + self.sizes.bytes() + slots
    }

    /// The part of [`Database::bytes`] that removing all keys gives back.
    pub(crate) fn content_bytes(&self) -> usize {
        self.bytes + self.expiries.index.len() * ITEM_BYTES + self.inner_expiries.bytes()
    }

    /// The slots that the shard owns.
    #[must_use]
    pub fn slots(&self) -> Range<usize> {
        self.entries.slots.clone()
    }

    /// Adds a key that is not there.
    pub fn insert(
        &mut self,
        key: &Key<'_>,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        access: u32,
    ) {
        self.insert_entry(key, Entry::new(key.bytes, value, encoding, expires_at, access));
    }

    /// Adds a key that is not there, with a value from a file.
    pub fn insert_loaded(&mut self, key: &Key<'_>, value: LoadedValue<'_>, expires_at: Option<i64>, access: u32) {
        self.insert_entry(key, value.into_entry(key.bytes, expires_at, access));
    }

    /// Sizes an empty database's tables for `keys` keys, so that loading does not resize them.
    pub fn reserve(&mut self, keys: usize) {
        if self.cold.is_none() {
            self.bytes += self.entries.reserve(keys);
        }
    }

    /// Prepares tables that are not dense for one more key.
    #[cold]
    fn grow_tables(&mut self) {
        let slots = self.entries.slots.len();
        if self.entries.groups.is_empty() {
            self.entries.groups = vec![0; slots.div_ceil(GROUP)];
        }
        if self.begins_sparse && self.entries.len < Knob::SparseKeys.or(SPARSE_KEYS_MAX.min(slots / SLOTS_PER_KEY)) {
            return;
        }
        self.entries.tables.make_dense(slots, SlotTable::default);
        // With few shards the histogram, which is quicker, is small beside the tables.
        if self.entries.tables.bytes() >= size_of::<KeySizes>() {
            self.sizes.make_whole();
        }
        self.expiries.count_tables(&self.entries);
    }

    /// Adds a plain entry whose key is not there.
    pub fn insert_entry(&mut self, key: &Key<'_>, mut entry: Entry) {
        let is_pending = self.note_new_entry(entry.view(), key.hash);
        let is_filled = is_pending && !entry.view().collection().is_some_and(|collection| collection.is_void());
        if let Some(cold) = &mut self.cold {
            cold.note_insertion(key, entry.view());
            // A cold series may be overwritten without a read.
            self.labels.remove(key.bytes, &mut self.bytes);
        }
        if let Some(feed) = &mut self.feed {
            feed.note_insertion(key, self.cold.is_some());
        }
        entry.set_snapshot_mark(self.snapshot.mark_for(&self.entries, key.hash));
        if !self.entries.tables.is_dense() {
            self.grow_tables();
        }
        let slot = self.entries.tables.index_of(key.slot() - self.entries.slots.start, key.hash);
        let expires_at = entry.view().expires_at();
        let memory = entry.view().memory();
        if let Some(sizes) = &mut self.prefix_sizes {
            sizes.resize(slot, key.bytes, (0, memory), false);
        }
        self.recount(None, bin_of(entry.stored()));
        if let Some(collection) = entry.view().collection() {
            self.inner_expiries.insert(&collection, key.hash);
            self.labels.insert(&collection, key.bytes, &mut self.bytes);
        }
        let table = self.entries.tables.get_mut(slot);
        let before = table.bytes();
        table.insert(key.hash, entry);
        self.bytes = self.bytes + memory + table.bytes() - before;
        let is_crowded = table.len() >= Knob::SlotKeys.or(SLOT_KEYS_MAX);
        self.entries.len += 1;
        self.entries.groups[slot / GROUP] += 1;
        if let Some(at) = expires_at {
            self.expiries.insert(&self.entries, slot, ExpiryItem::new(at, key.hash));
        }
        if is_crowded && slot < self.entries.slots.len() && self.entries.tables.is_dense() {
            self.split_slot(slot);
        }
        if is_filled {
            self.shrink_if_eager();
        }
    }

    /// Moves the entries of a slot into parts, with all that is counted by table.
    #[cold]
    fn split_slot(&mut self, slot: usize) {
        let mut whole = self.entries.split(slot);
        self.expiries.add_tables(&self.entries);
        self.bytes -= whole.bytes();
        whole.drain_hashed(|hash, entry| {
            let (part, view) = (self.entries.tables.index_of(slot, hash), entry.stored());
            if let Some(sizes) = &mut self.prefix_sizes {
                sizes.resize(slot, &view.key(), (view.memory(), 0), true);
                sizes.resize(part, &view.key(), (0, view.memory()), false);
            }
            if view.expires_at().is_some() {
                self.expiries.count(&self.entries, slot, false);
                self.expiries.count(&self.entries, part, true);
            }
            self.entries.groups[part / GROUP] += 1;
            self.entries.tables.get_mut(part).insert(hash, entry);
        });
        self.bytes += self.entries.tables.of_slot(slot).iter().map(SlotTable::bytes).sum::<usize>();
    }

    /// Follows an edit that has changed the labels of the key's series.
    pub fn relabel(&mut self, key: &Key<'_>) {
        let labels = self.get_plain(key).and_then(labels_of).unwrap_or_default();
        self.labels.set(key.bytes, &labels, &mut self.bytes);
    }

    /// Removes every key whose expiry has passed, at most `limit` of them, calling `removed` for each. Returns whether more are
    /// due.
    pub fn expire_due(
        &mut self,
        hasher: &KeyHasher,
        now_ms: i64,
        limit: usize,
        mut removed: impl FnMut(Vec<u8>),
    ) -> bool {
        for _ in 0..limit {
            let Some(item) = self.expiries.index.first().filter(|item| item.at <= now_ms) else { return false };
            let key = self.entries.key_of(item).expect("each item of the index has its key");
            self.found(&hasher.key(&key)).expect("the key was found just now").remove();
            removed(key);
        }
        self.expiries.index.first().is_some_and(|item| item.at <= now_ms)
    }

    /// Number of hashes that have expiring fields.
    #[must_use]
    pub fn hashes_expiring(&self) -> usize {
        self.inner_expiries.fields.len() + self.cold_counts().hashes_expiring
    }

    /// Number of streams that need the newest RDB form.
    #[must_use]
    pub fn newest_streams(&self) -> usize {
        self.inner_expiries.newest_streams.len() + self.cold_counts().newest_streams
    }
}

mod lookups;
#[cfg(test)]
mod tests;
