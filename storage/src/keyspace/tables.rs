//! The hash tables of one database in one shard, by slot.
//!
//! An array with a table for every slot is the fastest form, but takes 16 bytes a slot even for a single key. So a database may
//! begin sparse, with a sorted list of the tables that have keys. Slots are counted from the shard's first.

use crate::values::tables::slot_table::SlotTable;
use std::ops::Range;

/// The tables. At most one of the two forms has any.
#[derive(Default)]
pub(crate) struct Tables {
    dense: Vec<SlotTable>,
    sparse: Vec<(usize, SlotTable)>,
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
        size_of_val(&self.dense[..]) + self.sparse.capacity() * size_of::<(usize, SlotTable)>()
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
