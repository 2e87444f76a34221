//! One shard's part of one numbered database: the tables of its slots, and which keys expire when.
//!
//! The expiry index has every key with an expiry in order of time, so that due keys are found without sampling. The memory of entries, tables and index is
//! counted here, in the allocator's size classes, so that `maxmemory` and `MEMORY USAGE` need no allocator (and give
//! the same figure in the simulator).

use crate::cold::{ColdKeys, Tier};
use crate::expiry_index::{ExpiryIndex, ExpiryItem, ITEM_BYTES};
use crate::feed::Feed;
use crate::key_sizes::{Bin, KeySizes, bin_of};
use crate::prefix_sizes::PrefixSizes;
use crate::snapshot::DatabaseCut;
use crate::tables::Tables;
use simurgh_formats::engine::counts::KeyCounts;
use simurgh_formats::rdb::value::LoadedValue;
use simurgh_protocol::knobs::Knob;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Encoding, Entry, EntryRef};
use simurgh_values::primitives::key_hash::{Key, KeyHasher, slot_of};
use simurgh_values::string::StringValue;
use simurgh_values::tables::slot_table::{BucketHint, BucketPosition, SlotTable};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// Slots are counted in groups, so that the n-th key of a database is found without walking every slot.
pub const GROUP: usize = 128;
/// A sparse database gets a table for every slot when it outgrows this many keys.
const SPARSE_KEYS_MAX: usize = 128;
/// The bytes of an item in the indexes of fields and streams: two words, and the share of a B-tree's slack.
const INDEX_BYTES: usize = 24;

/// A slot with this many keys is split.
const SLOT_KEYS_MAX: usize = 1 << 15;
/// In a larger table, [`Database::nth_expiring`] does not count keys, because that would read them all.
const COUNTED_KEYS_MAX: usize = 2048;

/// Where an entry is, until something changes.
pub struct EntryPosition {
    /// The index of its table.
    pub slot: usize,
    pub place: BucketPosition,
}

/// One shard's part of a database.
#[derive(Default)]
pub struct Database {
    /// The slots of the shard; `tables` is empty until the first key comes.
    slots: Range<usize>,
    pub(crate) tables: Tables,
    begins_sparse: bool,
    pub groups: Vec<usize>,
    /// The number of entries. Cold keys have none.
    pub len: usize,
    pub(crate) expiries: ExpiryIndex,
    /// When the next field of a hash expires, and the hash of its key.
    pub(crate) field_expiries: BTreeSet<(i64, u64)>,
    /// The streams that need the newest form: when a producer's record expires next, and the hash of the key.
    pub(crate) newest_streams: BTreeSet<(i64, u64)>,
    /// Keys with an expiry by slot and by group of slots, so that one of them is picked at random; empty until the first comes.
    /// Sparse tables have no counts by slot.
    pub(super) expiring: Vec<u32>,
    pub(super) expiring_groups: Vec<usize>,
    /// How many values are how large; none until the first key comes.
    sizes: Option<Box<KeySizes>>,
    pub bytes: usize,
    /// None unless a user has a limit of memory.
    pub(crate) prefix_sizes: Option<Box<PrefixSizes>>,
    /// The mark of entries that a snapshot does not want: all of them while there is none.
    pub(crate) snapshot_mark: bool,
    /// The slots whose mark is the opposite, since a snapshot of some slots only. Empty until there was one.
    pub(crate) turned_slots: Vec<bool>,
    /// The snapshot that is being made.
    pub(crate) cut: Option<Box<DatabaseCut>>,
    /// `None` without a storage engine.
    pub cold: Option<Box<ColdKeys>>,
    /// `None` unless this is database 0 of a node with indexes.
    pub(crate) feed: Option<Box<Feed>>,
    /// `None` while no time series has labels.
    pub(crate) labels: Option<Box<simurgh_series::LabelIndex>>,
}

impl std::fmt::Debug for Database {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Database({:?}, {} keys)", self.slots, self.len)
    }
}

impl Database {
    /// An empty database over `slots`.
    #[must_use]
    pub fn new(slots: Range<usize>) -> Self {
        Self { slots, ..Self::default() }
    }

    /// An empty database that takes little memory while it has few keys, and a search more for each lookup.
    pub(crate) fn sparse(slots: Range<usize>) -> Self {
        Self { begins_sparse: true, ..Self::new(slots) }
    }

    /// The same empty database as a cache over a storage engine, if there is one.
    pub(crate) fn over(mut self, tier: Option<&Arc<Tier>>) -> Self {
        self.cold = tier.map(|tier| ColdKeys::new(tier, self.slots()));
        self
    }

    fn cold_counts(&self) -> KeyCounts {
        self.cold.as_ref().map_or_else(KeyCounts::default, |cold| cold.exact_counts())
    }

    /// The counts without a read. A key that was just overwritten without one may count twice.
    #[must_use]
    pub fn counts_at_most(&self) -> KeyCounts {
        let cold = self.cold.as_ref().map_or_else(KeyCounts::default, |cold| cold.counts);
        KeyCounts {
            keys: self.len + cold.keys,
            expiring: self.expiries.len() + cold.expiring,
            hashes_expiring: self.field_expiries.len() + cold.hashes_expiring,
            newest_streams: self.newest_streams.len() + cold.newest_streams,
        }
    }

    /// Number of keys, cold ones and expired ones that are still there included.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len + self.cold_counts().keys
    }

    /// Whether there is no key.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0 && self.cold.as_ref().is_none_or(|cold| cold.holds_no_key())
    }

    /// Number of keys that have an expiry.
    #[must_use]
    pub fn expiring(&self) -> usize {
        self.expiries.len() + self.cold_counts().expiring
    }

    /// How many of the values in memory are how large.
    #[must_use]
    pub fn sizes(&self) -> Option<&KeySizes> {
        self.sizes.as_deref()
    }

    /// A value has changed its size, has come or has gone.
    #[inline]
    pub(crate) fn recount(&mut self, before: Option<Bin>, after: Option<Bin>) {
        if before != after {
            let sizes = self.sizes.get_or_insert_default();
            sizes.subtract(before);
            sizes.add(after);
        }
    }

    /// Bytes of entries, tables and index.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let slots = self.tables.bytes() + self.expiring.len() * size_of::<u32>();
        let sizes = self.sizes.as_ref().map_or(0, |_| size_of::<KeySizes>());
        self.content_bytes() + sizes + slots
    }

    /// The part of [`Database::bytes`] that removing all keys gives back.
    pub(crate) fn content_bytes(&self) -> usize {
        let parts = self.field_expiries.len() + self.newest_streams.len();
        self.bytes + self.expiries.len() * ITEM_BYTES + parts * INDEX_BYTES
    }

    /// The slots that the shard owns.
    #[must_use]
    pub fn slots(&self) -> Range<usize> {
        self.slots.clone()
    }

    pub(crate) fn table(&self, hash: u64) -> Option<&SlotTable> {
        self.tables.get(self.tables.index_of(self.own_slot(hash), hash))
    }

    /// The slot of a hash, counted from the shard's first.
    #[inline(always)]
    fn own_slot(&self, hash: u64) -> usize {
        slot_of(hash).wrapping_sub(self.slots.start)
    }

    /// The mark of the entries with this hash that a snapshot does not want.
    #[inline]
    pub(crate) fn mark_for(&self, hash: u64) -> bool {
        self.mark_in(self.own_slot(hash))
    }

    /// The same for a slot, counted from the shard's first.
    #[inline]
    pub(crate) fn mark_in(&self, slot: usize) -> bool {
        self.snapshot_mark ^ self.turned_slots.get(slot).is_some_and(|is_turned| *is_turned)
    }

    /// Where the key's entry is, expired or not. To be used before anything else changes.
    #[inline(always)]
    pub fn find(&self, key: &Key<'_>) -> Option<EntryPosition> {
        let mut slot = self.own_slot(key.hash);
        let mut table = self.tables.get(slot)?;
        if table.bucket_count() == 0 {
            std::hint::cold_path();
            slot = self.tables.part_index(slot, key.hash)?;
            table = self.tables.get_dense(slot)?;
        }
        Some(EntryPosition { slot, place: table.find(key.hash, key.bytes)? })
    }

    /// The key's entry, expired or not. A cold key has none: see [`Database::load`].
    #[must_use]
    #[inline]
    pub fn get(&self, key: &Key<'_>) -> Option<EntryRef<'_>> {
        self.table(key.hash)?.get(key.hash, key.bytes)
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
        let each = keys / self.slots.len().max(1);
        if each == 0 || !self.groups.is_empty() || self.cold.is_some() {
            return;
        }
        self.tables.make_dense(self.slots.len(), || SlotTable::with_room(each));
        self.groups.resize(self.slots.len().div_ceil(GROUP), 0);
        self.bytes += self.tables.range(0..self.slots.len()).map(|(_, table)| table.bytes()).sum::<usize>();
    }

    /// Prepares tables that are not dense for one more key.
    #[cold]
    fn grow_tables(&mut self) {
        let slots = self.slots.len();
        self.groups.resize(slots.div_ceil(GROUP), 0);
        if self.begins_sparse && self.len < Knob::SparseKeys.or(SPARSE_KEYS_MAX) {
            return;
        }
        self.tables.make_dense(slots, SlotTable::default);
        if !self.expiring_groups.is_empty() {
            self.expiring = self.tables.range(0..slots).map(|(_, table)| expiring_in(table) as u32).collect();
        }
    }

    /// Adds an entry whose key is not there.
    pub fn insert_entry(&mut self, key: &Key<'_>, mut entry: Entry) {
        if let Some(cold) = &mut self.cold {
            cold.note_insertion(key, entry.view());
            // A cold series may be overwritten without a read.
            self.unindex_labels(key.bytes);
        }
        if let Some(feed) = &mut self.feed {
            feed.note_insertion(key, self.cold.is_some());
        }
        entry.set_snapshot_mark(self.mark_for(key.hash));
        if !self.tables.is_dense() {
            self.grow_tables();
        }
        let slot = self.tables.index_of(key.slot() - self.slots.start, key.hash);
        let expires_at = entry.view().expires_at();
        let memory = entry.view().memory();
        if let Some(sizes) = &mut self.prefix_sizes {
            sizes.resize(slot, key.bytes, (0, memory), false);
        }
        self.recount(None, bin_of(entry.view()));
        if let Some(collection) = entry.view().collection() {
            self.index_collection(&collection, key.hash);
            self.index_labels(&collection, key.bytes);
        }
        let table = self.tables.get_mut(slot);
        let before = table.bytes();
        table.insert(key.hash, entry);
        self.bytes = self.bytes + memory + table.bytes() - before;
        let is_crowded = table.len() >= Knob::SlotKeys.or(SLOT_KEYS_MAX);
        self.len += 1;
        self.groups[slot / GROUP] += 1;
        if let Some(at) = expires_at {
            self.expiries.insert(ExpiryItem::new(at, key.hash));
            self.count_expiring(slot, true);
        }
        if is_crowded && slot < self.slots.len() && self.tables.is_dense() {
            self.split_slot(slot);
        }
    }

    /// Moves the entries of a slot into parts, with all that is counted by table.
    #[cold]
    fn split_slot(&mut self, slot: usize) {
        let mut whole = self.tables.split(slot, self.slots.len());
        let tables = self.tables.dense_count();
        self.groups.resize(tables.div_ceil(GROUP), 0);
        if !self.expiring_groups.is_empty() {
            self.expiring.resize(tables, 0);
            self.expiring_groups.resize(self.groups.len(), 0);
        }
        self.groups[slot / GROUP] -= whole.len();
        self.bytes -= whole.bytes();
        whole.drain_hashed(|hash, entry| {
            let (part, view) = (self.tables.index_of(slot, hash), entry.view());
            if let Some(sizes) = &mut self.prefix_sizes {
                sizes.resize(slot, view.key(), (view.memory(), 0), true);
                sizes.resize(part, view.key(), (0, view.memory()), false);
            }
            if view.expires_at().is_some() {
                self.count_expiring(slot, false);
                self.count_expiring(part, true);
            }
            self.groups[part / GROUP] += 1;
            self.tables.get_mut(part).insert(hash, entry);
        });
        self.bytes += self.tables.of_slot(slot).iter().map(SlotTable::bytes).sum::<usize>();
    }

    /// Enters a collection into the indexes of parts that expire.
    #[inline]
    pub(super) fn index_collection(&mut self, collection: &Collection, hash: u64) {
        if let Some(at) = collection.next_field_expiry() {
            self.field_expiries.insert((at, hash));
        } else if let Some(at) = collection.newest_stream_expiry() {
            self.newest_streams.insert((at, hash));
        }
    }

    /// Removes a collection from those indexes.
    #[inline]
    pub(super) fn unindex_collection(&mut self, collection: &Collection, hash: u64) {
        if let Some(at) = collection.next_field_expiry() {
            self.field_expiries.remove(&(at, hash));
        } else if let Some(at) = collection.newest_stream_expiry() {
            self.newest_streams.remove(&(at, hash));
        }
    }

    /// Counts a key with an expiry more or less in a slot of the shard.
    pub(crate) fn count_expiring(&mut self, slot: usize, more: bool) {
        if self.expiring_groups.is_empty() {
            self.expiring.resize(self.tables.dense_count(), 0);
            self.expiring_groups.resize(self.groups.len(), 0);
        }
        let group = &mut self.expiring_groups[slot / GROUP];
        *group = if more { *group + 1 } else { *group - 1 };
        if let Some(count) = self.expiring.get_mut(slot) {
            *count = if more { *count + 1 } else { *count - 1 };
        }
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
            let Some(item) = self.expiries.first().filter(|item| item.at <= now_ms) else { return false };
            let key = self.key_of(item).expect("each item of the index has its key").to_vec();
            self.occupied(&hasher.key(&key)).expect("the key was found just now").remove();
            removed(key);
        }
        self.expiries.first().is_some_and(|item| item.at <= now_ms)
    }

    /// The key behind an item of the index. Of several keys with equal items, any will do.
    pub(super) fn key_of(&self, item: ExpiryItem) -> Option<&[u8]> {
        let ExpiryItem { at, bucket } = item;
        Some(self.table(bucket.partial_hash())?.find_near(bucket, |entry| entry.expires_at() == Some(at))?.key())
    }

    /// Whether any hash has an expired field.
    #[must_use]
    #[inline]
    pub fn has_field_due(&self, now_ms: i64) -> bool {
        self.field_expiries.first().is_some_and(|(at, _)| *at <= now_ms)
    }

    /// The keys of the hashes with an expired field, the earliest first.
    pub fn fields_due(&self, now_ms: i64) -> impl Iterator<Item = Vec<u8>> {
        self.field_expiries
            .iter()
            .take_while(move |(at, _)| *at <= now_ms)
            .filter_map(|(at, hash)| self.key_due_at(*at, *hash))
    }

    fn key_due_at(&self, at: i64, hash: u64) -> Option<Vec<u8>> {
        let mut found = None;
        self.table(hash)?.scan_hash(hash, |entry| {
            if entry.collection().and_then(|collection| collection.next_field_expiry()) == Some(at) {
                found = Some(entry.key().to_vec());
            }
        });
        found
    }

    /// The key of a stream with a producer's record that has expired. With `i64::MAX`, of any stream that needs the newest form.
    #[must_use]
    pub fn newest_stream_due(&self, now_ms: i64) -> Option<Vec<u8>> {
        let (at, hash) = self.newest_streams.first().copied().filter(|(at, _)| *at <= now_ms)?;
        let mut found = None;
        self.table(hash)?.scan_hash(hash, |entry| {
            if entry.collection().and_then(|collection| collection.newest_stream_expiry()) == Some(at) {
                found = Some(entry.key().to_vec());
            }
        });
        found
    }

    /// Number of hashes that have expiring fields.
    #[must_use]
    pub fn hashes_expiring(&self) -> usize {
        self.field_expiries.len() + self.cold_counts().hashes_expiring
    }

    /// Number of streams that need the newest RDB form.
    #[must_use]
    pub fn newest_streams(&self) -> usize {
        self.newest_streams.len() + self.cold_counts().newest_streams
    }

    /// The key that expires first, and when.
    #[must_use]
    pub fn next_to_expire(&self) -> Option<(i64, Vec<u8>)> {
        self.expiries.iter().find_map(|item| Some((item.at, self.key_of(item)?.to_vec())))
    }

    /// Begins to load the bucket of the key with this hash.
    #[inline]
    pub fn prefetch_bucket(&self, hash: u64) -> BucketHint<'_> {
        let slot = self.own_slot(hash);
        let table = match self.tables.get_dense(slot) {
            Some(table) if table.bucket_count() > 0 => Some(table),
            Some(_) | None => self.tables.part_index(slot, hash).and_then(|index| self.tables.get_dense(index)),
        };
        table.map(|table| table.prefetch_bucket(hash)).unwrap_or_default()
    }
}

/// Counts a table's keys that have an expiry.
fn expiring_in(table: &SlotTable) -> usize {
    table.iter().filter(|entry| entry.expires_at().is_some()).count()
}

mod ranks;
#[cfg(test)]
mod tests;
mod walk;

pub use walk::WalkPlace;
