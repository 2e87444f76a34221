//! Finds a key by its rank, which is how a random key is drawn.

use super::{Entries, GROUP};
use simurgh_values::entry::StoredRef;
use simurgh_values::tables::slot_table::SlotTable;
use std::ops::Range;

impl Entries {
    /// The key that has `rank` others before it, in no particular order; every key has one rank below `len`.
    #[must_use]
    pub fn nth(&self, rank: usize) -> Option<StoredRef<'_>> {
        let (table, rank) = self.table_of_rank(rank, &self.groups, |_, table| table.len())?;
        table.nth(rank)
    }

    /// The table of the key with this rank, and the key's rank in it. `groups` and `count` say how many keys have a rank.
    pub(crate) fn table_of_rank(
        &self,
        rank: usize,
        groups: &[usize],
        count: impl Fn(usize, &SlotTable) -> usize,
    ) -> Option<(&SlotTable, usize)> {
        let (slots, mut rank) = group_of_rank(rank, groups)?;
        let mut is_among = |count: usize| rank.checked_sub(count).map(|rest| rank = rest).is_none();
        let (_, table) = self.tables.range(slots).find(|(slot, table)| is_among(count(*slot, table)))?;
        Some((table, rank))
    }
}

/// The slots of the group that has this rank, and the rank within it.
pub(crate) fn group_of_rank(mut rank: usize, groups: &[usize]) -> Option<(Range<usize>, usize)> {
    let first = groups.iter().position(|count| rank.checked_sub(*count).map(|rest| rank = rest).is_none())? * GROUP;
    Some((first..first + GROUP, rank))
}
