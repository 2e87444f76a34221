//! The access fields of keys that have been read from the disk. A read changes no record, so eviction would take them for unused.
//!
//! Each key has one place in a table, and a later key takes it over. A key without a place has the field of its last write.

use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The table takes a sixty-fourth of `maxmemory`, within these bounds.
const MEMORY_PER_PLACE: u64 = 512;
const PLACES_MIN: u64 = 1 << 12;
const PLACES_MAX: u64 = 1 << 24;
/// A place has the access field in these bits, and a part of its key's hash above them.
const ACCESS_MASK: u64 = (1 << 24) - 1;

#[derive(Debug, Default)]
pub(super) struct RecentUses(OnceLock<Box<[AtomicU64]>>);

impl RecentUses {
    /// Makes the table, unless it is there.
    pub fn enable(&self, memory_max: u64) {
        let places = (memory_max / MEMORY_PER_PLACE).clamp(PLACES_MIN, PLACES_MAX);
        self.0.get_or_init(|| (0..places).map(|_| AtomicU64::new(0)).collect());
    }

    /// The key's place, and the tag by which it knows its key.
    fn place(&self, space: u64, hash: u64) -> Option<(&AtomicU64, u64)> {
        let (places, mixed) = (self.0.get()?, hash ^ space);
        Some((&places[(mixed % places.len() as u64) as usize], mixed & !ACCESS_MASK))
    }

    pub fn access_of(&self, space: u64, hash: u64) -> Option<u32> {
        let (place, tag) = self.place(space, hash)?;
        Some(place.load(Relaxed)).filter(|word| word & !ACCESS_MASK == tag).map(|word| (word & ACCESS_MASK) as u32)
    }

    /// Gives a key that comes from the disk its place. Returns its newest access field.
    pub fn note_load(&self, space: u64, hash: u64, stored: u32) -> u32 {
        let access = self.access_of(space, hash).unwrap_or(stored);
        self.place(space, hash).into_iter().for_each(|(place, tag)| place.store(tag | u64::from(access), Relaxed));
        access
    }

    /// A key that leaves memory takes no other key's place, because most such keys have only been written.
    pub fn note_drop(&self, space: u64, hash: u64, access: u32) {
        if let Some((place, tag)) = self.place(space, hash)
            && [0, tag].contains(&(place.load(Relaxed) & !ACCESS_MASK))
        {
            place.store(tag | u64::from(access), Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_was_read_keeps_its_place_against_keys_that_were_only_written() {
        let (uses, read, written) = (RecentUses::default(), 1 << 40, 2 << 40);
        uses.enable(0);
        assert_eq!(uses.note_load(0, read, 5), 5);
        uses.note_drop(0, read, 6);
        uses.note_drop(0, written, 7);
        assert_eq!([uses.access_of(0, read), uses.access_of(0, written)], [Some(6), None]);
        assert_eq!(uses.note_load(0, read, 5), 6);
    }
}
