//! Walks over all keys of a database, in the order of their hashes. Nothing becomes resident.
//!
//! A step merges a range of heads with the changed keys of that range, and memory wins. It reads with its shard held.

use super::{ColdKeys, LoadError, Stub};
use crate::cold::values::head_of_stub;
use crate::database::Database;
use simurgh_engines::{Error, Record, View};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::keys;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{EntryRef, StoredRef};
use simurgh_values::primitives::key_hash::{Key, SLOTS, slot_of};
use std::ops::RangeInclusive;
use std::sync::atomic::Ordering::Relaxed;

const SLOT_SHIFT: u32 = u64::BITS - SLOTS.trailing_zeros();
/// A position leaves out these low bits of a hash, so that SCAN's cursor fits the 53 bits of a JavaScript number.
const POSITION_SHIFT: u32 = 11;
/// The bytes that a scan of the engine asks for, for each key that is still wanted.
const BYTES_PER_KEY: usize = 256;
const SCAN_BYTES_MAX: usize = 1 << 20;
/// The keys in one step of a walk over all keys.
const STEP_KEYS: usize = 1024;

/// A key that a walk has found.
#[derive(Clone, Copy, Debug)]
pub struct ListedKey<'a> {
    /// Its bytes.
    pub key: &'a [u8],
    /// Its expiry.
    pub expires_at: Option<i64>,
    /// As TYPE gives it.
    pub type_name: &'a str,
}

impl ListedKey<'_> {
    /// Calls `with` for an entry.
    pub fn of_entry<R>(entry: StoredRef<'_>, with: impl FnOnce(ListedKey<'_>) -> R) -> R {
        entry.with_shown_type(|type_name| {
            entry.with_key(|key| with(ListedKey { key, expires_at: entry.expires_at(), type_name }))
        })
    }
}

/// Where a walk goes on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScanPlace {
    /// A slot of the keyspace.
    pub slot: usize,
    /// 0 at the slot's beginning.
    pub position: u64,
}

impl ScanPlace {
    /// The beginning of a slot.
    #[must_use]
    pub fn of_slot(slot: usize) -> Self {
        Self { slot, position: 0 }
    }

    /// The place of a hash, or a little before it.
    pub(crate) fn of_hash(hash: u64) -> Self {
        Self { slot: slot_of(hash), position: (hash % (1 << SLOT_SHIFT)) >> POSITION_SHIFT }
    }

    /// A client may have sent any position.
    fn first_hash(self) -> u64 {
        (self.slot as u64) << SLOT_SHIFT | ((self.position << POSITION_SHIFT) % (1 << SLOT_SHIFT))
    }

    /// The hashes from here to the end of `last_slot`.
    pub(super) fn hashes_until(self, last_slot: usize) -> RangeInclusive<u64> {
        self.first_hash()..=(last_slot as u64) << SLOT_SHIFT | ((1 << SLOT_SHIFT) - 1)
    }
}

/// A key of a step.
enum Walked<'a> {
    Changed(EntryRef<'a>),
    /// With its hash. It may have a clean entry too.
    Stored(u64, Head<'a>),
}

/// The first position behind `limit` of these ascending hashes. Hashes with equal positions stay in one step.
fn end_after(hashes: impl Iterator<Item = u64>, limit: usize) -> Option<u64> {
    let mut positions = hashes.map(|hash| hash >> POSITION_SHIFT << POSITION_SHIFT);
    let last = positions.nth(limit.max(1) - 1)?;
    positions.find(|position| *position != last)
}

/// Runs a walk over an entry's elements, which has no way of its own to report a page that cannot be read.
pub fn read_checked<R>(entry: EntryRef<'_>, walk: impl FnOnce(EntryRef<'_>) -> R) -> Result<R, Error> {
    match entry.collection().as_deref().and_then(Collection::pages) {
        Some(tree) => tree.checked(|| walk(entry)).ok_or_else(|| Error::Io("a page cannot be read".to_owned())),
        None => Ok(walk(entry)),
    }
}

fn hash_of(record: &Record) -> u64 {
    keys::split_head(&record.key).map_or(0, |(hash, _)| hash)
}

impl ColdKeys {
    /// The first heads of a range: all of them, or enough to know where `limit` end.
    fn read_heads(&self, view: &dyn View, hashes: &RangeInclusive<u64>, limit: usize) -> Result<Vec<Record>, Error> {
        let (mut records, mut rest) = (Vec::new(), self.space.as_ref().map(|space| keys::heads(space.id, hashes)));
        while let Some(range) = rest.filter(|_| end_after(records.iter().map(hash_of), limit).is_none()) {
            self.tier.stalling_reads.fetch_add(1, Relaxed);
            let average_bytes = records.last().map_or(BYTES_PER_KEY, |last: &Record| last.key.len() + last.value.len());
            let wanted = (limit.saturating_sub(records.len())).saturating_add(1).saturating_mul(average_bytes);
            let found = view.scan(&range, wanted.min(SCAN_BYTES_MAX)).inspect_err(|_| {
                self.tier.read_errors.fetch_add(1, Relaxed);
            })?;
            records.extend(found.records);
            rest = found.rest;
        }
        Ok(records)
    }
}

impl Database {
    /// Whether the database has a storage engine.
    #[must_use]
    #[inline]
    pub fn has_engine(&self) -> bool {
        self.cold.is_some()
    }

    /// Calls `with` for about `limit` keys from `from` to the end of `last_slot`. Returns where to go on, which is the beginning
    /// of the next slot at the end. The database must have an engine.
    pub fn list(
        &self,
        from: ScanPlace,
        last_slot: usize,
        limit: usize,
        mut with: impl FnMut(ListedKey<'_>),
    ) -> Result<ScanPlace, LoadError> {
        self.merge(from, last_slot, limit.min(STEP_KEYS), |_, walked| {
            match walked {
                Walked::Changed(entry) => ListedKey::of_entry(entry.into(), &mut with),
                Walked::Stored(_, head) => {
                    with(ListedKey { key: head.key, expires_at: head.facts.expires_at, type_name: head.type_name });
                }
            }
            Ok(())
        })
    }

    /// One step of SCAN, with or without an engine. It ends behind `last_slot` at the latest, and with an engine after about
    /// `limit` keys.
    pub fn scan_step(
        &self,
        from: ScanPlace,
        last_slot: usize,
        limit: usize,
        mut with: impl FnMut(ListedKey<'_>),
    ) -> Result<ScanPlace, LoadError> {
        if self.has_engine() {
            return self.list(from, last_slot, limit, with);
        }
        Ok(match self.next_occupied(from.slot) {
            Some(slot) if slot == from.slot => {
                let position = self.entries.scan(slot, from.position, |entry| ListedKey::of_entry(entry, &mut with));
                ScanPlace { slot: slot + usize::from(position == 0), position }
            }
            next => ScanPlace::of_slot(next.unwrap_or(usize::MAX).min(last_slot + 1)),
        })
    }

    fn merge(
        &self,
        from: ScanPlace,
        last_slot: usize,
        limit: usize,
        mut with: impl FnMut(&dyn View, Walked<'_>) -> Result<(), Error>,
    ) -> Result<ScanPlace, LoadError> {
        let behind = ScanPlace::of_slot(last_slot + 1);
        let Some(cold) = self.cold.as_ref().filter(|_| !self.is_empty()) else { return Ok(behind) };
        let (view, hashes) = (cold.tier.view(), from.hashes_until(last_slot));
        let records = cold.read_heads(&*view, &hashes, limit)?;
        let lists = [&cold.changed, &cold.frozen];
        let ends = lists.map(|list| end_after(list.keys_in(&hashes).map(|key| key.hash), limit));
        let end = ends.into_iter().flatten().chain(end_after(records.iter().map(hash_of), limit)).min();
        let hashes = *hashes.start()..=end.map_or(*hashes.end(), |end| end - 1);
        for record in records.iter().take_while(|record| hashes.contains(&hash_of(record))) {
            let (hash, head) = Head::of_record(record)?;
            let key = Key { bytes: head.key, hash };
            if !cold.is_dirty(&key) {
                with(&*view, Walked::Stored(hash, head))?;
            }
        }
        let frozen = cold.frozen.keys_in(&hashes).filter(|key| !cold.changed.contains(key));
        for entry in cold.changed.keys_in(&hashes).chain(frozen).filter_map(|key| self.get_plain(&key)) {
            with(&*view, Walked::Changed(entry))?;
        }
        Ok(end.map_or(behind, ScanPlace::of_hash))
    }

    /// Calls `with` for every key, with or without an engine.
    pub fn for_each_key(&self, mut with: impl FnMut(ListedKey<'_>)) -> Result<(), LoadError> {
        if !self.has_engine() {
            self.for_each(|entry| ListedKey::of_entry(entry, &mut with));
            return Ok(());
        }
        let (mut place, end) = (ScanPlace::of_slot(self.slots().start), self.slots().end);
        while place.slot < end {
            place = self.list(place, end - 1, STEP_KEYS, &mut with)?;
        }
        Ok(())
    }

    /// Calls `with` for every key with its value, with or without an engine. A cold value is built and freed again. After an
    /// error, the last value may have been incomplete.
    pub fn for_each_value(&self, mut with: impl FnMut(EntryRef<'_>)) -> Result<(), LoadError> {
        let Some((cold, space)) = self.cold.as_ref().zip(self.space()) else {
            self.for_each(|entry| with(entry.expand().view()));
            return Ok(());
        };
        let (mut place, end) = (ScanPlace::of_slot(self.slots().start), self.slots().end);
        while place.slot < end {
            place = self.merge(place, end - 1, STEP_KEYS, |view, walked| {
                let resident = match walked {
                    Walked::Changed(entry) => Some(entry),
                    Walked::Stored(hash, head) => self.get_plain(&Key { bytes: head.key, hash }),
                };
                let head = match (resident.map(|entry| (entry, Stub::of(entry))), walked) {
                    (Some((entry, Some(stub))), _) => head_of_stub(entry, &stub),
                    (None, Walked::Stored(_, head)) => head,
                    (Some((entry, None)), _) | (None, Walked::Changed(entry)) => {
                        return read_checked(entry, &mut with);
                    }
                };
                let entry = cold.tier.build_entry(view, space.id, &head)?;
                let outcome = read_checked(entry.view(), &mut with);
                entry.free();
                outcome
            })?;
        }
        Ok(())
    }

    /// At most `count` keys of a slot that the shard owns, with or without an engine.
    pub fn keys_of_slot(&self, slot: usize, count: usize) -> Result<Vec<Vec<u8>>, LoadError> {
        if self.cold.as_ref().is_none_or(|cold| cold.len_of_slot_at_most(slot) == 0) {
            return Ok(self.entries_of_slot(slot).take(count).map(|entry| entry.key().to_vec()).collect());
        }
        self.keys_from(ScanPlace::of_slot(slot), count)
    }

    /// At most `count` keys from `place` to the end of its slot.
    fn keys_from(&self, mut place: ScanPlace, count: usize) -> Result<Vec<Vec<u8>>, LoadError> {
        let (slot, mut keys) = (place.slot, Vec::new());
        while place.slot == slot && keys.len() < count {
            place = self.list(place, slot, count, |listed| keys.push(listed.key.to_vec()))?;
        }
        keys.truncate(count);
        Ok(keys)
    }

    /// The key with this rank in a slot. In a large slot `random` chooses a place instead, so the draw is only nearly uniform.
    pub fn draw_from_slot(&self, slot: usize, rank: usize, random: u64) -> Result<Option<Vec<u8>>, LoadError> {
        const LISTED_MAX: usize = 16;
        let mut keys = Vec::new();
        if self.len_of_slot(slot) > LISTED_MAX {
            keys = self.keys_from(ScanPlace { slot, position: random }, LISTED_MAX)?;
        }
        if keys.is_empty() {
            keys = self.keys_from(ScanPlace::of_slot(slot), LISTED_MAX)?;
        }
        let index = rank.checked_rem(keys.len()).ok_or_else(simurgh_formats::engine::counts::wrong_counts)?;
        Ok(Some(keys.swap_remove(index)))
    }
}
