//! The memory of the keys under given prefixes, for the `maxmemory` of users.
//!
//! Each database adds its part to counters that all shards share. A new prefix is counted slot by slot in bounded steps.
//! Changes count at once in slots that the steps have passed; in the others, a later step finds their result.

use crate::entries::Entries;
use crate::shard::Shard;
use simurgh_protocol::acl::{PrefixCounter, PrefixCounters};
use simurgh_values::entry::StoredRef;
use std::collections::BTreeMap;
use std::sync::Arc;

const ALL_SLOTS: usize = usize::MAX;

/// One database's part of one counter. Dropping it takes the part back.
struct PrefixShare {
    counter: Arc<PrefixCounter>,
    /// The nearest earlier share whose prefix begins this one.
    parent: Option<usize>,
    /// Slots of the shard below this one are counted.
    counted_slots: usize,
    bytes: usize,
    /// How much of the counter is from here.
    published: usize,
}

impl PrefixShare {
    fn publish(&mut self) {
        if self.bytes != self.published {
            self.counter.replace_part(std::mem::replace(&mut self.published, self.bytes), self.bytes);
        }
    }
}

impl Drop for PrefixShare {
    fn drop(&mut self) {
        self.counter.replace_part(self.published, 0);
    }
}

/// A database's shares, in the order of their prefixes.
#[derive(Default)]
pub(crate) struct PrefixSizes(Vec<PrefixShare>);

impl PrefixSizes {
    /// The last share whose prefix begins `key`. Its parents are all the others that do.
    fn longest(&self, key: &[u8]) -> Option<usize> {
        let before = self.0.partition_point(|share| share.counter.prefix() <= key).checked_sub(1);
        std::iter::successors(before, |&at| self.0[at].parent).find(|&at| key.starts_with(self.0[at].counter.prefix()))
    }

    fn for_each_of(&mut self, key: &[u8], mut with: impl FnMut(&mut PrefixShare)) {
        let mut next = self.longest(key);
        while let Some(share) = next.map(|at| &mut self.0[at]) {
            with(share);
            next = share.parent;
        }
    }

    /// A sum of zero for each share.
    pub fn empty_recount(&self) -> Vec<usize> {
        vec![0; self.0.len()]
    }

    /// Adds an entry to the sums of the shares that should have counted it.
    pub fn recount(&self, slot: usize, entry: StoredRef<'_>, sums: &mut [usize]) {
        for (share, sum) in self.0.iter().zip(sums) {
            if slot < share.counted_slots && entry.key().starts_with(share.counter.prefix()) {
                *sum += entry.memory();
            }
        }
    }

    /// Whether the shares have counted and published these sums.
    pub fn equals(&self, sums: &[usize]) -> bool {
        self.0.iter().zip(sums).all(|(share, sum)| share.bytes == *sum && share.published == *sum)
    }

    /// An entry has changed its size. A collection that `is_lent` to a command comes back or is replaced in a moment, so
    /// other threads must not see its memory as free.
    #[cold]
    pub fn resize(&mut self, slot: usize, key: &[u8], (before, after): (usize, usize), is_lent: bool) {
        self.for_each_of(key, |share| {
            if slot < share.counted_slots {
                share.bytes = share.bytes + after - before;
            }
            if !is_lent {
                share.publish();
            }
        });
    }

    /// Counts for these counters from now on. Those that `sizes` had before keep their figures. Without counters it is `None`.
    pub fn follow(sizes: &mut Option<Box<Self>>, entries: &Entries, counters: &PrefixCounters) {
        let earlier = sizes.take().into_iter().flat_map(|sizes| sizes.0);
        let mut earlier: BTreeMap<_, _> = earlier.map(|share| (Arc::as_ptr(&share.counter), share)).collect();
        let counted_slots = if entries.len == 0 { ALL_SLOTS } else { 0 };
        for counter in counters.iter() {
            let new = || PrefixShare { counter: counter.clone(), parent: None, counted_slots, bytes: 0, published: 0 };
            let mut share = earlier.remove(&Arc::as_ptr(counter)).unwrap_or_else(new);
            let sizes = sizes.get_or_insert_default();
            share.parent = sizes.longest(counter.prefix());
            sizes.0.push(share);
        }
    }

    /// Counts further slots, and takes their keys off `budget`. Returns whether all slots are counted.
    pub fn count(&mut self, entries: &Entries, budget: &mut usize) -> bool {
        let slots = entries.slots.len().max(entries.tables.dense_count());
        let Some(first) = self.0.iter().map(|share| share.counted_slots).min().filter(|&first| first < slots) else {
            return true;
        };
        let mut reached = ALL_SLOTS;
        for (slot, table) in entries.tables.range(first..slots) {
            if *budget == 0 {
                reached = slot;
                break;
            }
            *budget = budget.saturating_sub(table.len());
            table.for_each(|entry| {
                self.for_each_of(&entry.key(), |share| {
                    share.bytes += if slot < share.counted_slots { 0 } else { entry.memory() }
                });
            });
        }
        for share in &mut self.0 {
            share.counted_slots = share.counted_slots.max(reached);
            share.publish();
        }
        reached == ALL_SLOTS
    }
}

impl Shard {
    /// Takes a step of about `keys` keys towards exact `counters`, and returns whether they are exact for this shard.
    /// They stay so until a database is replaced as a whole.
    pub fn count_prefixes(&mut self, counters: &PrefixCounters, keys: usize) -> bool {
        self.databases.count_prefixes(counters, keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard::Layout;
    use simurgh_values::entry::Encoding;
    use simurgh_values::primitives::key_hash::KeyHasher;
    use simurgh_values::primitives::random::Random;
    use simurgh_values::string::StringValue;

    fn change(shard: &mut Shard, layout: &Layout, random: &mut Random) {
        let name: Vec<u8> = (0..random.below(5)).map(|_| b"abc"[random.below(3)]).collect();
        let (key, number, value) = (layout.hasher.key(&name), 16 + random.below(3), vec![0; random.below(300)]);
        match (random.below(100), shard.database_mut(number).occupied(&key)) {
            (0, _) => drop(shard.flush_database(number)),
            (1, _) => shard.swap_databases(number, 16),
            (2, _) => {
                let content = shard.take_database(number);
                shard.replace_database(17, content);
            }
            (3..30, Some(entry)) => entry.remove(),
            (_, Some(mut entry)) => entry.set_value(StringValue::Bytes(&value), Encoding::Raw),
            (_, None) => shard.database_mut(number).insert(&key, StringValue::Bytes(&value), Encoding::Raw, None, 0),
        }
    }

    #[test]
    fn c21_prefixes_are_counted_exactly_while_keys_and_prefixes_change() {
        let layout = Layout::new(1, 19, KeyHasher::new(1));
        let (mut shard, mut random) = (Shard::new(0, &layout), Random::new(1));
        let all = ["", "a", "a", "ab", "abc", "ac", "c"].map(|prefix| Arc::new(PrefixCounter::new(prefix.as_bytes())));
        for round in 0..600 {
            let counters: PrefixCounters = all.iter().filter(|_| random.below(4) > 0).cloned().collect();
            for _ in 0..random.below(30) {
                shard.count_prefixes(&counters, 3);
                change(&mut shard, &layout, &mut random);
            }
            if round % 3 > 0 {
                continue;
            }
            assert!(shard.count_prefixes(&counters, usize::MAX));
            for counter in counters.iter() {
                let mut expected = 0;
                for (_, database) in shard.used_databases() {
                    database.for_each(|entry| {
                        expected += usize::from(entry.key().starts_with(counter.prefix())) * entry.memory()
                    });
                }
                assert_eq!(counter.bytes(), expected, "round {round}");
            }
        }
        drop(shard);
        assert!(all.iter().all(|counter| counter.bytes() == 0));
    }
}
