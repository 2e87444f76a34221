//! Estimates what keys will take in a primary, and compares that with its limit.

use super::checks::CheckedPrimary;
use super::contents::Contents;
use crate::cluster::figures::size_text;
use crate::remote::DataLimit;
use anyhow::{Result, ensure};
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_storage::rdb::read::RawKey;
use simurgh_storage::values::collection::Collection;
use simurgh_storage::values::entry::EntryRef;

/// A key's share of a table that has just grown.
const TABLE_BYTES: u64 = 20;
const EXPIRY_BYTES: u64 = 24;
/// What a storage engine counts beside a key's name and value.
const ENGINE_KEY_BYTES: u64 = 32;
/// What Redis and Valkey need beyond Simurgh for each key. Their values count half as much again.
const FOREIGN_KEY_BYTES: u64 = 48;
/// What a member of a large set or sorted set takes more where it is allocated apart.
const UNPACKED_MEMBER_BYTES: u64 = 40;
/// The allocator rounds the parts of a collection up, so a sixteenth is added.
const MARGIN_DIVISOR: u64 = 16;
/// The target's buffers for the requests of the import.
const BUFFER_BYTES: u64 = 1 << 20;
/// A storage engine takes a value of this size however small its cache is.
pub const ALWAYS_TAKEN_BYTES: u64 = 64 << 10;

#[derive(Debug, Clone, Copy, Default)]
pub struct Footprint {
    keys: u64,
    /// Those of large sets and sorted sets.
    members: u64,
    pub memory_bytes: u64,
    stored_bytes: u64,
}

impl Footprint {
    /// `entry` was built from `key`.
    pub fn of(key: &RawKey<'_>, entry: EntryRef<'_>) -> Self {
        let members = match entry.collection().as_deref() {
            Some(Collection::Set(set)) if set.encoding_name() == "hashtable" => set.len(),
            Some(Collection::SortedSet(set)) if set.encoding_name() == "skiplist" => set.len(),
            Some(_) | None => 0,
        };
        let expiry_bytes = if key.expire_at_ms.is_some() { EXPIRY_BYTES } else { 0 };
        Self {
            keys: 1,
            members: members as u64,
            memory_bytes: entry.memory() as u64 + TABLE_BYTES + expiry_bytes,
            stored_bytes: (key.key.len() + key.unpacked_bytes) as u64 + ENGINE_KEY_BYTES,
        }
    }

    fn plus(self, other: Self) -> Self {
        Self {
            keys: self.keys + other.keys,
            members: self.members + other.members,
            memory_bytes: self.memory_bytes + other.memory_bytes,
            stored_bytes: self.stored_bytes + other.stored_bytes,
        }
    }
}

/// The footprint of keys, by slot.
pub struct Demand(Vec<Footprint>);

impl Default for Demand {
    fn default() -> Self {
        Self(HashSlot::all().map(|_| Footprint::default()).collect())
    }
}

impl Demand {
    pub fn add(&mut self, slot: HashSlot, footprint: Footprint) {
        self.0[slot.index()] = self.0[slot.index()].plus(footprint);
    }

    pub fn total(&self) -> Footprint {
        self.within(&SlotSet::all())
    }

    pub fn has_keys_in(&self, slots: &SlotSet) -> bool {
        self.within(slots).keys > 0
    }

    fn within(&self, slots: &SlotSet) -> Footprint {
        let chosen = HashSlot::all().filter(|&slot| slots.contains(slot));
        chosen.fold(Footprint::default(), |sum, slot| sum.plus(self.0[slot.index()]))
    }
}

/// Fails if the keys of the primary's slots would take it beyond its limit.
pub fn check(primary: &CheckedPrimary, demand: &Demand, contents: &Contents) -> Result<()> {
    let (info, keys) = (&primary.info, demand.within(&primary.slots));
    let DataLimit { setting, bytes: limit, used } = info.data_limit();
    let needed = if info.has_engine() {
        check_value_fits_cache(primary, contents.longest_word as u64)?;
        keys.stored_bytes
    } else {
        let foreign_bytes = if info.is_simurgh() { 0 } else { keys.memory_bytes / 2 + keys.keys * FOREIGN_KEY_BYTES };
        let member_bytes = if info.packs_large_sets() { 0 } else { keys.members * UNPACKED_MEMBER_BYTES };
        let margin_bytes = keys.memory_bytes / MARGIN_DIVISOR;
        let buffer_bytes = BUFFER_BYTES.max(contents.largest_bytes as u64).min(keys.stored_bytes);
        keys.memory_bytes + margin_bytes + foreign_bytes + member_bytes + buffer_bytes
    };
    let free = limit.saturating_sub(used);
    let outcome = if info.text("maxmemory_policy") == "noeviction" { "refuse" } else { "evict" };
    ensure!(
        limit == 0 || needed <= free,
        "{} has no room: the keys need about {}, and {} of its {setting} of {} are free, so it would {outcome} keys. \
         Raise {setting}, choose fewer keys, or add --skip-room-check",
        primary.server.url.address,
        size_text(needed),
        size_text(free),
        size_text(limit)
    );
    Ok(())
}

/// A larger value goes in slices, so that each primary with a storage engine has room for its payload and for the value itself.
pub fn whole_bytes_max(primaries: &[CheckedPrimary]) -> usize {
    let limits = primaries.iter().filter(|primary| primary.info.has_engine()).map(|it| it.info.number("maxmemory"));
    limits.filter(|limit| *limit > 0).min().map_or(usize::MAX, |limit| (limit / 4).max(ALWAYS_TAKEN_BYTES) as usize)
}

/// With a storage engine, a server refuses an argument that takes over half of its `maxmemory`.
fn check_value_fits_cache(primary: &CheckedPrimary, largest_bytes: u64) -> Result<()> {
    let limit = primary.info.number("maxmemory");
    ensure!(
        limit == 0 || largest_bytes <= (limit / 2).max(ALWAYS_TAKEN_BYTES),
        "{} has no room for the largest element or value, of {}: one argument may take half of maxmemory, which is {}. \
         Raise maxmemory to {} for the import",
        primary.server.url.address,
        size_text(largest_bytes),
        size_text(limit),
        2 * largest_bytes
    );
    Ok(())
}
