//! The entries of a database that are in memory: their tables, and how many there are in each group of tables.

mod ranks;
mod walk;

pub(crate) use ranks::group_of_rank;

use crate::expiry_index::ExpiryItem;
use crate::tables::Tables;
use simurgh_values::entry::StoredRef;
use simurgh_values::primitives::key_hash::{Key, slot_of};
use simurgh_values::tables::slot_table::{BucketHint, BucketPosition, SlotTable};
use std::ops::Range;

/// Slots are counted in groups, so that the n-th key of a database is found without walking every slot.
pub const GROUP: usize = 128;

/// Where an entry is, until something changes.
pub struct EntryPosition {
    /// The index of its table.
    pub slot: usize,
    pub place: BucketPosition,
}

/// Finds and walks entries. Only their database adds and removes them, because its other parts must follow.
#[derive(Default)]
pub struct Entries {
    /// The slots of the shard; `tables` is empty until the first key comes.
    pub(crate) slots: Range<usize>,
    pub(crate) tables: Tables,
    /// The number of entries in each [`GROUP`] of tables.
    pub(crate) groups: Vec<usize>,
    /// The number of entries. Cold keys have none.
    pub(crate) len: usize,
}

impl Entries {
    pub(crate) fn new(slots: Range<usize>) -> Self {
        Self { slots, ..Self::default() }
    }

    /// Sizes the tables for `keys` keys, unless a key has come already. Returns the bytes that it has allocated.
    pub(crate) fn reserve(&mut self, keys: usize) -> usize {
        let slots = self.slots.len();
        let each = keys / slots.max(1);
        if each == 0 || !self.groups.is_empty() {
            return 0;
        }
        self.tables.make_dense(slots, || SlotTable::with_room(each));
        self.groups.resize(slots.div_ceil(GROUP), 0);
        self.tables.range(0..slots).map(|(_, table)| table.bytes()).sum()
    }

    /// Gives a slot empty parts. Returns its former table, whose entries the caller moves into them.
    pub(crate) fn split(&mut self, slot: usize) -> SlotTable {
        let whole = self.tables.split(slot, self.slots.len());
        self.groups.resize(self.tables.dense_count().div_ceil(GROUP), 0);
        self.groups[slot / GROUP] -= whole.len();
        whole
    }

    pub(crate) fn table(&self, hash: u64) -> Option<&SlotTable> {
        self.tables.get(self.tables.index_of(self.own_slot(hash), hash))
    }

    /// The slot of a hash, counted from the shard's first.
    #[inline(always)]
    pub(crate) fn own_slot(&self, hash: u64) -> usize {
        slot_of(hash).wrapping_sub(self.slots.start)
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

    /// Where an entry with this hash is that `is_wanted`. Very rarely it has another hash, of which the table keeps the same bits.
    pub(crate) fn find_by_hash(&self, hash: u64, is_wanted: impl Fn(StoredRef<'_>) -> bool) -> Option<EntryPosition> {
        let slot = self.tables.index_of(self.own_slot(hash), hash);
        Some(EntryPosition { slot, place: self.tables.get(slot)?.find_by_hash(hash, is_wanted)? })
    }

    /// The key's entry, expired or not.
    #[must_use]
    #[inline]
    pub fn get(&self, key: &Key<'_>) -> Option<StoredRef<'_>> {
        self.table(key.hash)?.get(key.hash, key.bytes)
    }

    /// The key behind an item of the index of expiries. Of several keys with equal items, any will do.
    pub(crate) fn key_of(&self, item: ExpiryItem) -> Option<Vec<u8>> {
        let ExpiryItem { at, bucket } = item;
        Some(
            self.table(bucket.partial_hash())?
                .find_near(bucket, |entry| entry.expires_at() == Some(at))?
                .key()
                .into_owned(),
        )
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
