//! Drops clean keys from memory. That is no change: it makes no record or event, and fails no WATCH.

use super::ColdKeys;
use super::leftovers::needs_sweep;
use super::paging::unpaged_memory;
use super::values::facts_of;
use crate::database::Database;
use crate::discarded::Discarded;
use crate::entries::Entries;
use crate::labels::labels_of;
use crate::occupied::Occupied;
use crate::shard::Shard;
use simurgh_formats::engine::counts::KeyCounts;
use simurgh_values::entry::{Entry, EntryRef};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::primitives::random::Random;
use std::sync::atomic::Ordering::Relaxed;

/// The entries that one step drops.
const DROPPED_PER_STEP: usize = 4;
/// The most entries that a step looks at, if few are clean.
const LOOKED_AT_MAX: usize = 512;
/// A dropped collection of more bytes is freed in the background.
const FREED_IN_PLACE_BYTES_MAX: usize = 64 << 10;

impl ColdKeys {
    /// Some clean entries from `place` on, with their ranks. The order of hashes makes them a random sample.
    fn clean_sample<Rank>(
        &self,
        entries: &Entries,
        place: &mut (usize, u64),
        count: usize,
        rank: impl Fn(EntryRef<'_>) -> Rank,
    ) -> Vec<(Rank, Vec<u8>)> {
        let (mut sample, mut looked) = (Vec::new(), 0);
        while sample.len() < count && looked < LOOKED_AT_MAX.min(entries.len) {
            let Some(slot) = entries.next_occupied(place.0).or_else(|| entries.next_occupied(0)) else { break };
            let position = if slot == place.0 { place.1 } else { 0 };
            let next = entries.scan(slot, position, |entry| {
                let entry = entry.assume_plain();
                looked += 1;
                let is_listed = !(self.changed.is_empty() && self.frozen.is_empty());
                let is_dirty = is_listed && self.is_dirty(&self.tier.hasher.key(entry.key()));
                // A collection with many pages in memory gives those up one by one.
                let has_pages = entry.memory() - unpaged_memory(entry) > FREED_IN_PLACE_BYTES_MAX;
                if !is_dirty && !has_pages && !self.is_pinned(entry) && !needs_sweep(entry) {
                    sample.push((rank(entry), entry.key().to_vec()));
                }
            });
            *place = (slot + usize::from(next == 0), next);
        }
        sample
    }
}

impl Database {
    /// Takes a clean entry out of memory, unless it is pinned. Returns `None` for any other key.
    fn drop_entry(&mut self, key: &Key<'_>) -> Option<Entry> {
        let entry =
            self.get_plain(key).filter(|entry| self.cold.as_ref().is_some_and(|cold| !cold.is_pinned(*entry)))?;
        let (facts, access) = (facts_of(entry), entry.access());
        let cold = self.cold.as_mut().filter(|cold| !cold.is_dirty(key))?;
        let space = cold.space.clone()?;
        cold.count_cold(key.slot(), KeyCounts::of_key(&facts)).ok()?;
        cold.note_removal(key.bytes);
        cold.tier.dropped_keys.fetch_add(1, Relaxed);
        cold.tier.recent_uses.note_drop(space.id, key.hash, access);
        space.count_size(facts.bin, 1);
        facts.due_at().into_iter().for_each(|at| _ = space.due_from.fetch_min(at, Relaxed));
        let entry = self.unlisted(|database| database.occupied(key).map(Occupied::take))?;
        // Filters find cold series too.
        labels_of(entry.view()).iter().for_each(|labels| self.labels.set(key.bytes, labels, &mut self.bytes));
        Some(entry)
    }
}

impl Shard {
    /// Drops a few pages, or a few clean entries, each the one with the highest `rank` among `samples`. Returns their number.
    pub fn drop_some(
        &mut self,
        samples: usize,
        rank: impl Fn(u32) -> u64,
        random: &mut Random,
        discarded: &mut Vec<Discarded>,
    ) -> usize {
        let total: usize = self.used_databases().map(|(_, database)| database.content_bytes()).sum();
        let mut left = random.below(total.max(1));
        let is_drawn = |(_, database): &(usize, &Database)| {
            left.checked_sub(database.content_bytes()).map(|rest| left = rest).is_none()
        };
        let Some((number, _)) = self.used_databases().find(is_drawn) else { return 0 };
        if let dropped @ 1.. = self.database_mut(number).drop_some_pages(false, random) {
            return dropped;
        }
        let count = samples.max(1) * DROPPED_PER_STEP;
        // Idle times count whole seconds, so in a busy cache most are equal. A large value then stays, because its load is dear.
        let order = |entry: EntryRef<'_>| (std::cmp::Reverse(rank(entry.access())), entry.memory());
        let database = self.databases.get(number);
        let Some(cold) = &database.cold else { return 0 };
        let mut sample = cold.clean_sample(&database.entries, &mut self.drop_place, count, order);
        sample.sort_unstable_by_key(|(order, _)| *order);
        let keys = sample.iter().take(sample.len().div_ceil(samples.max(1))).map(|(_, key)| key.as_slice());
        match self.drop_keys(number, keys, discarded) {
            0 => self.database_mut(number).drop_some_pages(true, random),
            dropped => dropped,
        }
    }

    /// Drops every clean entry. Returns whether the shard has no entry left.
    pub fn drop_all(&mut self, discarded: &mut Vec<Discarded>) -> bool {
        let used = self.used_databases().filter(|(_, database)| database.entries.len > 0);
        for number in used.map(|(number, _)| number).collect::<Vec<_>>() {
            let (database, mut keys, mut slot) = (self.database(number), Vec::new(), 0);
            while let Some(occupied) = database.next_occupied(slot) {
                keys.extend(database.entries_of_slot(occupied).map(|entry| entry.key().to_vec()));
                slot = occupied + 1;
            }
            self.drop_keys(number, keys.iter().map(Vec::as_slice), discarded);
            self.database_mut(number).drop_all_pages();
        }
        self.resident_keys() == 0
    }

    /// Drops those of these keys in a database that are clean. Returns their number.
    pub fn drop_keys<'k>(
        &mut self,
        number: usize,
        keys: impl Iterator<Item = &'k [u8]>,
        discarded: &mut Vec<Discarded>,
    ) -> usize {
        let mut count = 0;
        for bytes in keys {
            // The queue of waiting clients takes a key without an entry for absent.
            if self.is_awaited(number, bytes) {
                continue;
            }
            let key = self.hasher.key(bytes);
            let Some(mut entry) = self.database_mut(number).drop_entry(&key) else { continue };
            let large = entry.take_collection().filter(|collection| collection.bytes() > FREED_IN_PLACE_BYTES_MAX);
            discarded.extend(large.map(Discarded::Collection));
            entry.free();
            count += 1;
        }
        count
    }
}
