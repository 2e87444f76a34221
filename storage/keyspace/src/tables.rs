//! The hash tables of one database in one shard, by slot.
//!
//! An array with a table for every slot is the fastest form, but takes 16 bytes a slot even for a single key. So a database may
//! begin sparse, with a sorted list of the tables that have keys. Slots are counted from the shard's first.
//!
//! In a cluster one slot may hold all keys. A crowded slot is therefore *split* into a table for each tag of the hash. These *parts*
//! lie behind the slots' own tables in the same array, and a table's *index* is its place there. The slot's own table stays empty.

use simurgh_values::primitives::key_hash::tag_of;
use simurgh_values::tables::slot_table::SlotTable;
use std::ops::Range;

/// The number of tables of a split slot.
pub(crate) const PARTS: usize = 1 << u8::BITS;

/// The bits of a scan's position that belong to one table. Those above count the parts from 1.
const POSITION_BITS: u32 = 16;

/// The tables. At most one of the two forms has any.
#[derive(Default)]
pub(crate) struct Tables {
    dense: Vec<SlotTable>,
    sparse: Vec<(usize, SlotTable)>,
    /// For each slot, the index of its first part, or 0. Empty until a slot is split.
    first_parts: Vec<u32>,
}

impl Tables {
    /// Whether every slot has a table.
    #[inline]
    pub fn is_dense(&self) -> bool {
        !self.dense.is_empty()
    }

    /// Gives each of `slots` slots a table: the one that it has, or a new one.
    pub fn make_dense(&mut self, slots: usize, new: impl FnMut() -> SlotTable) {
        self.dense.resize_with(slots, new);
        for (slot, table) in std::mem::take(&mut self.sparse) {
            self.dense[slot] = table;
        }
    }

    /// Bytes of the array or the list, without buckets.
    pub fn bytes(&self) -> usize {
        size_of_val(&self.dense[..])
            + self.sparse.capacity() * size_of::<(usize, SlotTable)>()
            + size_of_val(&self.first_parts[..])
    }

    /// The number of tables in the array.
    pub fn dense_count(&self) -> usize {
        self.dense.len()
    }

    #[inline]
    fn first_part(&self, slot: usize) -> Option<usize> {
        self.first_parts.get(slot).map(|first| *first as usize).filter(|first| *first > 0)
    }

    /// The index of the part for this hash, if the slot is split.
    #[inline]
    pub fn part_index(&self, slot: usize, hash: u64) -> Option<usize> {
        Some(self.first_part(slot)? + usize::from(tag_of(hash)))
    }

    /// The index of the table for this hash.
    #[inline]
    pub fn index_of(&self, slot: usize, hash: u64) -> usize {
        self.part_index(slot, hash).unwrap_or(slot)
    }

    /// The tables with the keys of a slot: its parts, or its own.
    pub fn of_slot(&self, slot: usize) -> &[SlotTable] {
        match self.first_part(slot) {
            Some(first) => &self.dense[first..first + PARTS],
            None => self.get(slot).map(std::slice::from_ref).unwrap_or_default(),
        }
    }

    /// The first of these slots that is split and has a key.
    pub fn next_split(&self, slots: Range<usize>) -> Option<usize> {
        let has_key = |slot: &usize| self.of_slot(*slot).iter().any(|table| table.len() > 0);
        (slots.start..slots.end.min(self.first_parts.len())).filter(|slot| self.first_parts[*slot] > 0).find(has_key)
    }

    /// Gives one of `slots` slots empty parts. Returns its former table.
    pub fn split(&mut self, slot: usize, slots: usize) -> SlotTable {
        self.first_parts.resize(slots, 0);
        self.first_parts[slot] = self.dense.len() as u32;
        self.dense.resize_with(self.dense.len() + PARTS, SlotTable::default);
        std::mem::take(&mut self.dense[slot])
    }

    /// Where a scan of a slot stands. A scan that began before the split starts again, so it may see a key twice.
    pub fn scan_place(&self, slot: usize, position: u64) -> ScanPlace {
        let Some(first) = self.first_part(slot) else { return ScanPlace { index: slot, part: None, cursor: position } };
        let (part, cursor) = match (position >> POSITION_BITS).checked_sub(1) {
            Some(part) => (part as usize % PARTS, position % (1 << POSITION_BITS)),
            None => (0, 0),
        };
        ScanPlace { index: first + part, part: Some(part), cursor }
    }

    /// The table of a slot, if it has one.
    #[inline]
    pub fn get(&self, slot: usize) -> Option<&SlotTable> {
        self.dense.get(slot).or_else(|| self.get_sparse(slot))
    }

    /// The table of a slot, if finding it takes no search.
    #[inline]
    pub fn get_dense(&self, slot: usize) -> Option<&SlotTable> {
        self.dense.get(slot)
    }

    /// Prefetches buckets for a walk that has reached `slot`.
    #[inline]
    pub fn prefetch_after(&self, slot: usize) {
        self.dense.get(slot + 8).inspect(|table| table.prefetch_first_buckets());
    }

    /// The same for a walk that reads each entry.
    #[inline]
    pub fn prefetch_entries_after(&self, slot: usize) {
        self.prefetch_after(slot);
        self.dense.get(slot + 3).inspect(|table| table.prefetch_first_elements());
    }

    #[cold]
    fn get_sparse(&self, slot: usize) -> Option<&SlotTable> {
        self.sparse.get(self.position(slot)).filter(|(own, _)| *own == slot).map(|(_, table)| table)
    }

    /// The table of a slot, which is made if there is none.
    #[inline]
    pub fn get_mut(&mut self, slot: usize) -> &mut SlotTable {
        if self.is_dense() { &mut self.dense[slot] } else { self.get_sparse_mut(slot) }
    }

    #[cold]
    fn get_sparse_mut(&mut self, slot: usize) -> &mut SlotTable {
        if self.get_sparse(slot).is_none() {
            // Keys that come and go would otherwise leave a table in every slot.
            self.sparse.retain(|(_, table)| table.len() > 0);
            // Most of these lists have one or two tables, and there is one for each database in each shard.
            self.sparse.reserve_exact(1);
            self.sparse.insert(self.position(slot), (slot, SlotTable::default()));
        }
        let at = self.position(slot);
        &mut self.sparse[at].1
    }

    fn position(&self, slot: usize) -> usize {
        self.sparse.partition_point(|(own, _)| *own < slot)
    }

    /// The tables of these slots, each with its slot, in order.
    #[inline]
    pub fn range(&self, slots: Range<usize>) -> impl Iterator<Item = (usize, &SlotTable)> {
        let dense = self.dense.get(slots.start..).unwrap_or_default();
        let sparse = &self.sparse[self.position(slots.start)..self.position(slots.end)];
        slots.zip(dense).chain(sparse.iter().map(|(slot, table)| (*slot, table)))
    }
}

/// The table that a step of a scan reads.
pub struct ScanPlace {
    pub index: usize,
    part: Option<usize>,
    /// The cursor in that table.
    pub cursor: u64,
}

impl ScanPlace {
    /// The position in the slot, once the step has returned the table's next `cursor`. It is 0 at the slot's end.
    pub fn position_after(&self, cursor: u64) -> u64 {
        match self.part.map(|part| part + usize::from(cursor == 0)) {
            None => cursor,
            Some(PARTS) => 0,
            Some(part) => (part as u64 + 1) << POSITION_BITS | cursor,
        }
    }
}
