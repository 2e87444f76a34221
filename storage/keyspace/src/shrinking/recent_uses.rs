//! Which shrunk keys have had a use of late. A scan that reads or rewrites each key once must not make any of them plain.

use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The bits of a key's place in the filter, which takes 32 KiB. As it fills, more keys pass at their first use.
const PLACE_BITS: u32 = 18;

/// A filter with one bit for a key. Threads may lose each other's bits.
#[derive(Default)]
pub(super) struct RecentUses(OnceLock<Box<[AtomicU64]>>);

impl RecentUses {
    /// Notes a use of the key with this hash. Returns whether it seems to have had one before.
    pub fn note(&self, hash: u64) -> bool {
        let words = self.0.get_or_init(|| (0..(1 << PLACE_BITS) / u64::BITS).map(|_| AtomicU64::new(0)).collect());
        let place = hash.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - PLACE_BITS);
        let word = &words[place as usize / 64];
        let bit = 1 << (place % 64);
        let before = word.load(Relaxed);
        if before & bit == 0 {
            word.store(before | bit, Relaxed);
        }
        before & bit != 0
    }

    pub fn clear(&self) {
        for word in self.0.get().into_iter().flatten() {
            word.store(0, Relaxed);
        }
    }
}
