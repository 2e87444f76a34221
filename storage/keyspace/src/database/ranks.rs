//! Finds a key by its rank, which is how a random key is drawn.

use super::{COUNTED_KEYS_MAX, Database, GROUP, expiring_in};
use simurgh_values::entry::EntryRef;
use simurgh_values::tables::slot_table::SlotTable;
use std::ops::Range;

impl Database {
    /// The key that has `rank` others before it, in no particular order; every key has one rank below `len`.
    #[must_use]
    pub fn nth(&self, rank: usize) -> Option<EntryRef<'_>> {
        let (table, rank) = self.table_of_rank(rank, &self.groups, |_, table| table.len())?;
        table.nth(rank)
    }

    /// The key with an expiry that has `rank` others with one before it, in no particular order; every such key has one rank
    /// below [`Database::expiring`]. In a large table the rank only chooses where the search begins.
    #[must_use]
    pub fn nth_expiring(&self, rank: usize) -> Option<EntryRef<'_>> {
        let (table, rank) = self.table_of_expiring(rank)?;
        if table.len() > COUNTED_KEYS_MAX {
            return table.find_from(rank, |entry| entry.expires_at().is_some());
        }
        table.nth_where(rank, |entry| entry.expires_at().is_some())
    }

    /// Appends the key with this rank, among all or those that expire, and up to `count - 1` of the next ranks. Keys lie in the order
    /// of their hashes, so neighbours are as good a sample as any, and one search finds them all.
    pub fn sample_from<'a>(&'a self, rank: usize, only_expiring: bool, count: usize, sample: &mut Vec<EntryRef<'a>>) {
        let (groups, end) = (if only_expiring { &self.expiring_groups } else { &self.groups }, sample.len() + count);
        let count_of =
            |slot, table: &SlotTable| if only_expiring { self.expiring_in(slot, table) } else { table.len() };
        let Some((slots, mut skipped)) = group_of_rank(rank, groups) else { return };
        for (slot, table) in self.tables.range(slots) {
            let counted = count_of(slot, table);
            if let Some(rest) = skipped.checked_sub(counted) {
                skipped = rest;
                continue;
            }
            let (first, wanted) = (std::mem::take(&mut skipped), end - sample.len());
            let expires = |entry: EntryRef<'_>| entry.expires_at().is_some();
            if counted == table.len() {
                table.prefetch_ranks(first, wanted, |entry| sample.push(entry.view()));
            } else if table.len() > COUNTED_KEYS_MAX {
                return sample.extend(table.find_from(first, expires));
            } else {
                sample
                    .extend(table.iter().filter(|entry| expires(*entry)).skip(first).take(wanted.min(counted - first)));
            }
            if sample.len() == end {
                return;
            }
        }
    }

    /// Appends expiry times until `times` has `count`. They come in the order of the keys' hashes, so they are a random sample.
    pub fn sample_expiries(&self, times: &mut Vec<i64>, count: usize) {
        let before = times.len();
        while times.len() < count.min(before + self.expiries.len())
            && let Some((table, 0)) = self.table_of_expiring(times.len() - before)
        {
            let first = times.len();
            times.extend(table.iter().filter_map(|entry| entry.expires_at()).take(count - first));
            if times.len() == first {
                return;
            }
        }
    }

    fn table_of_expiring(&self, rank: usize) -> Option<(&SlotTable, usize)> {
        self.table_of_rank(rank, &self.expiring_groups, |slot, table| self.expiring_in(slot, table))
    }

    #[inline]
    fn expiring_in(&self, slot: usize, table: &SlotTable) -> usize {
        self.expiring.get(slot).map_or_else(|| expiring_in(table), |count| *count as usize)
    }

    /// The table of the key with this rank, and the key's rank in it. `groups` and `count` say how many keys have a rank.
    fn table_of_rank(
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
fn group_of_rank(mut rank: usize, groups: &[usize]) -> Option<(Range<usize>, usize)> {
    let first = groups.iter().position(|count| rank.checked_sub(*count).map(|rest| rank = rest).is_none())? * GROUP;
    Some((first..first + GROUP, rank))
}
