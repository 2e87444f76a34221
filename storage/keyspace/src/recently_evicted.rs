//! The keys that a `*-density` policy has evicted lately, as one byte of each hash. Caches call this a ghost list.
//!
//! A key that was never used is evicted early. If it comes back soon, that was a mistake, so it then begins as if used once.

use simurgh_values::turnover::Turnover;

/// A table in which a later key overwrites an earlier one. It has between one and two bytes for each key of its database.
#[derive(Debug, Default)]
pub(crate) struct RecentlyEvicted(Box<[u8]>);

/// A small database changes its size by a large share all the time, and must not lose the table for that.
const SPARE_BYTES: usize = 8;

impl RecentlyEvicted {
    /// The key with this hash was evicted from a database of so many `keys`.
    pub fn add(&mut self, hash: u64, keys: usize) {
        if !(keys.max(1)..=2 * (keys + SPARE_BYTES)).contains(&self.0.len()) {
            self.0 = vec![0; keys + keys / 2 + SPARE_BYTES].into();
        }
        let (index, mark) = self.place(hash);
        self.0[index] = mark;
    }

    #[inline(never)]
    pub fn note_miss(&self, hash: u64, turnover: &Turnover) {
        if self.has(hash) {
            turnover.note_miss();
        }
    }

    /// Returns whether the new key has come back.
    #[inline(never)]
    pub fn note_store(&self, hash: u64, turnover: &Turnover) -> bool {
        let has_come_back = self.has(hash);
        if has_come_back {
            turnover.note_return();
        }
        has_come_back
    }

    /// Wrongly true for one in 255 other keys.
    fn has(&self, hash: u64) -> bool {
        let (index, mark) = self.place(hash);
        self.0.get(index) == Some(&mark)
    }

    fn place(&self, hash: u64) -> (usize, u8) {
        // The keys of one shard have some bits of their hashes in common.
        let mixed = hash.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let index = (u128::from(mixed) * self.0.len() as u128) >> u64::BITS;
        (index as usize, ((mixed >> 16) as u8).max(1))
    }
}
