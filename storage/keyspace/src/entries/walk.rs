//! Walks and scans of a database's entries, in the order of its slots. `cold/listing.rs` walks cold keys too.

use super::{Entries, GROUP};
use simurgh_values::entry::EntryRef;
use simurgh_values::tables::slot_table::SlotTable;

/// A walk prefetches this many entries before it reads them, so that their cache misses overlap.
const WALK_BATCH: usize = 64;

/// The next table of a walk.
#[derive(Clone, Copy, Debug, Default)]
pub struct WalkPlace {
    pub slot: usize,
    /// 0 unless the slot is split.
    part: usize,
}

impl Entries {
    /// Every entry.
    pub fn for_each(&self, with: impl FnMut(EntryRef<'_>)) {
        self.for_each_from(WalkPlace { slot: self.slots.start, part: 0 }, usize::MAX, with);
    }

    /// The entries of whole tables from `first` on, until at least `limit` were seen. Returns where to go on.
    pub fn for_each_from(&self, first: WalkPlace, mut limit: usize, mut with: impl FnMut(EntryRef<'_>)) -> WalkPlace {
        let mut batch = Vec::with_capacity(self.len.min(2 * WALK_BATCH));
        let mut next = WalkPlace { slot: self.slots.end, part: 0 };
        'slots: for own in self.slots_to_walk(first.slot - self.slots.start) {
            let (slot, tables) = (own + self.slots.start, self.tables.of_slot(own));
            let parts = tables.iter().enumerate().skip(if slot == first.slot { first.part } else { 0 });
            for (part, table) in parts.filter(|(_, table)| table.len() > 0) {
                self.tables.prefetch_after(own);
                table.gather(&mut batch);
                if batch.len() >= WALK_BATCH {
                    batch.drain(..).for_each(&mut with);
                }
                limit = limit.saturating_sub(table.len());
                if limit == 0 {
                    next = WalkPlace { slot: slot + (part + 1) / tables.len(), part: (part + 1) % tables.len() };
                    break 'slots;
                }
            }
        }
        batch.into_iter().for_each(with);
        next
    }

    /// The shard's own slots from `first` on, without the groups that have no key.
    fn slots_to_walk(&self, first: usize) -> impl Iterator<Item = usize> {
        let end = self.slots.len();
        (first / GROUP..end.div_ceil(GROUP)).flat_map(move |group| {
            let slots = first.max(group * GROUP)..end.min((group + 1) * GROUP);
            let has_keys =
                self.groups.get(group).is_some_and(|keys| *keys > 0) || self.tables.next_split(slots.clone()).is_some();
            self.tables.range(if has_keys { slots } else { 0..0 }).map(|(slot, _)| slot)
        })
    }

    /// One step of a scan of `slot`, which the shard owns. Returns the next position in it, 0 at its end.
    pub fn scan(&self, slot: usize, position: u64, with: impl FnMut(EntryRef<'_>)) -> u64 {
        let place = self.tables.scan_place(slot - self.slots.start, position);
        place.position_after(self.tables.get(place.index).map_or(0, |table| table.scan(place.cursor, with)))
    }

    /// The number of entries in `slot`, which the shard owns.
    pub(crate) fn len_of_slot(&self, slot: usize) -> usize {
        self.tables.of_slot(slot - self.slots.start).iter().map(SlotTable::len).sum()
    }

    /// The entries of `slot`, which the shard owns.
    pub fn of_slot(&self, slot: usize) -> impl Iterator<Item = EntryRef<'_>> {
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
