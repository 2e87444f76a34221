//! Walks and scans of a database's entries, in the order of its slots. `cold/listing.rs` walks cold keys too.

use super::{Entries, GROUP};
use simurgh_values::entry::StoredRef;
use simurgh_values::tables::slot_table::SlotTable;

/// A walk prefetches this many entries before it reads them, so that their cache misses overlap.
const WALK_BATCH: usize = 64;

impl Entries {
    /// Every entry.
    pub fn for_each(&self, mut with: impl FnMut(StoredRef<'_>)) {
        let mut batch = Vec::with_capacity(self.len.min(2 * WALK_BATCH));
        for own in self.slots_to_walk() {
            for table in self.tables.of_slot(own).iter().filter(|table| table.len() > 0) {
                self.tables.prefetch_after(own);
                table.gather(&mut batch);
                if batch.len() >= WALK_BATCH {
                    batch.drain(..).for_each(&mut with);
                }
            }
        }
        batch.into_iter().for_each(with);
    }

    /// The shard's own slots, without the groups that have no key.
    fn slots_to_walk(&self) -> impl Iterator<Item = usize> {
        let end = self.slots.len();
        (0..end.div_ceil(GROUP)).flat_map(move |group| {
            let slots = group * GROUP..end.min((group + 1) * GROUP);
            let has_keys =
                self.groups.get(group).is_some_and(|keys| *keys > 0) || self.tables.next_split(slots.clone()).is_some();
            self.tables.range(if has_keys { slots } else { 0..0 }).map(|(slot, _)| slot)
        })
    }

    /// One step of a scan of `slot`, which the shard owns. Returns the next position in it, 0 at its end.
    pub fn scan(&self, slot: usize, position: u64, with: impl FnMut(StoredRef<'_>)) -> u64 {
        let place = self.tables.scan_place(slot - self.slots.start, position);
        place.position_after(self.tables.get(place.index).map_or(0, |table| table.scan(place.cursor, with)))
    }

    /// The number of entries in `slot`, which the shard owns.
    pub(crate) fn len_of_slot(&self, slot: usize) -> usize {
        self.tables.of_slot(slot - self.slots.start).iter().map(SlotTable::len).sum()
    }

    /// The entries of `slot`, which the shard owns.
    pub fn of_slot(&self, slot: usize) -> impl Iterator<Item = StoredRef<'_>> {
        self.tables.of_slot(slot - self.slots.start).iter().flat_map(SlotTable::iter)
    }

    /// The first slot from `slot` on that has a key.
    #[must_use]
    pub fn next_occupied(&self, slot: usize) -> Option<usize> {
        let (from, end) = (slot.saturating_sub(self.slots.start), self.slots.len());
        let groups = from / GROUP..self.groups.len().min(end.div_ceil(GROUP));
        let whole = groups.filter(|group| self.groups[*group] > 0).find_map(|group| {
            let mut tables = self.tables.range(from.max(group * GROUP)..end.min((group + 1) * GROUP).max(from));
            tables.find(|(_, table)| table.len() > 0).map(|(index, _)| index)
        });
        let first = self.tables.next_split(from..whole.unwrap_or(end)).or(whole)?;
        Some(first + self.slots.start)
    }
}
