//! A database's keys that expire: in order of time for the timer, and counted by table so that one can be drawn at random.

use crate::entries::{Entries, GROUP, group_of_rank};
use crate::expiry_index::{ExpiryIndex, ExpiryItem};
use simurgh_values::entry::StoredRef;
use simurgh_values::tables::slot_table::SlotTable;

/// In a larger table, [`KeyExpiries::nth`] does not count keys, because that would read them all.
const COUNTED_KEYS_MAX: usize = 2048;

/// The counts are empty until the first key with an expiry comes.
#[derive(Default)]
pub(crate) struct KeyExpiries {
    pub index: ExpiryIndex,
    /// Empty while the tables are sparse.
    pub by_table: Vec<u32>,
    pub by_group: Vec<usize>,
}

impl KeyExpiries {
    /// Adds a key of the table `slot`.
    #[inline]
    pub fn insert(&mut self, entries: &Entries, slot: usize, item: ExpiryItem) {
        self.index.insert(item);
        self.count(entries, slot, true);
    }

    /// Removes a key of the table `slot`.
    #[inline]
    pub fn remove(&mut self, entries: &Entries, slot: usize, item: ExpiryItem) {
        self.index.remove(item);
        self.count(entries, slot, false);
    }

    /// Counts a key with an expiry more or less in a slot of the shard.
    pub fn count(&mut self, entries: &Entries, slot: usize, more: bool) {
        if self.by_group.is_empty() {
            self.by_table.resize(entries.tables.dense_count(), 0);
            self.by_group.resize(entries.groups.len(), 0);
        }
        let group = &mut self.by_group[slot / GROUP];
        *group = if more { *group + 1 } else { *group - 1 };
        if let Some(count) = self.by_table.get_mut(slot) {
            *count = if more { *count + 1 } else { *count - 1 };
        }
    }

    /// Begins to count by table, once the tables have become dense.
    pub fn count_tables(&mut self, entries: &Entries) {
        if !self.by_group.is_empty() {
            let tables = entries.tables.range(0..entries.slots.len());
            self.by_table = tables.map(|(_, table)| expiring_in(table) as u32).collect();
        }
    }

    /// Adds counts for the empty parts of a slot that was just split.
    pub fn add_tables(&mut self, entries: &Entries) {
        if !self.by_group.is_empty() {
            self.by_table.resize(entries.tables.dense_count(), 0);
            self.by_group.resize(entries.groups.len(), 0);
        }
    }

    /// The key that expires first, and when.
    pub fn soonest(&self, entries: &Entries) -> Option<(i64, Vec<u8>)> {
        self.index.iter().find_map(|item| Some((item.at, entries.key_of(item)?)))
    }

    /// Appends the key with this rank, among all or those that expire, and up to `count - 1` of the next ranks. Keys lie in the order
    /// of their hashes, so neighbours are as good a sample as any, and one search finds them all.
    pub fn sample_from<'a>(
        &self,
        entries: &'a Entries,
        rank: usize,
        only_expiring: bool,
        count: usize,
        sample: &mut Vec<StoredRef<'a>>,
    ) {
        let groups = if only_expiring { &self.by_group } else { &entries.groups };
        let end = sample.len() + count;
        let count_of = |slot, table: &SlotTable| if only_expiring { self.count_in(slot, table) } else { table.len() };
        let Some((slots, mut skipped)) = group_of_rank(rank, groups) else { return };
        for (slot, table) in entries.tables.range(slots) {
            let counted = count_of(slot, table);
            if let Some(rest) = skipped.checked_sub(counted) {
                skipped = rest;
                continue;
            }
            let (first, wanted) = (std::mem::take(&mut skipped), end - sample.len());
            let expires = |entry: StoredRef<'_>| entry.expires_at().is_some();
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

    /// The key with an expiry that has `rank` others with one before it, in no particular order; every such key has one rank
    /// below the length of the index. In a large table the rank only chooses where the search begins.
    #[must_use]
    pub fn nth<'a>(&self, entries: &'a Entries, rank: usize) -> Option<StoredRef<'a>> {
        let (table, rank) = self.table_of_rank(entries, rank)?;
        if table.len() > COUNTED_KEYS_MAX {
            return table.find_from(rank, |entry| entry.expires_at().is_some());
        }
        table.nth_where(rank, |entry| entry.expires_at().is_some())
    }

    /// Appends expiry times until `times` has `count`. They come in the order of the keys' hashes, so they are a random sample.
    pub fn sample_times(&self, entries: &Entries, times: &mut Vec<i64>, count: usize) {
        let before = times.len();
        while times.len() < count.min(before + self.index.len())
            && let Some((table, 0)) = self.table_of_rank(entries, times.len() - before)
        {
            let first = times.len();
            times.extend(table.iter().filter_map(|entry| entry.expires_at()).take(count - first));
            if times.len() == first {
                return;
            }
        }
    }

    fn table_of_rank<'a>(&self, entries: &'a Entries, rank: usize) -> Option<(&'a SlotTable, usize)> {
        entries.table_of_rank(rank, &self.by_group, |slot, table| self.count_in(slot, table))
    }

    #[inline]
    fn count_in(&self, slot: usize, table: &SlotTable) -> usize {
        self.by_table.get(slot).map_or_else(|| expiring_in(table), |count| *count as usize)
    }
}

/// Counts a table's keys that have an expiry.
fn expiring_in(table: &SlotTable) -> usize {
    table.iter().filter(|entry| entry.expires_at().is_some()).count()
}
