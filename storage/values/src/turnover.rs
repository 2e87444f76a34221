//! The clock of the `*-density` policies. It runs with the wall clock, and faster while keys are evicted.
//!
//! A busy cache replaces its whole content within seconds, and a quiet one within weeks. Idle times tell keys apart in both only if
//! they are measured in evictions too.
//!
//! It also learns whether to spare keys that were never used. Mostly such a key is worth little, and a client that misses it stores it
//! again. But a task's result is stored once and read once. So each miss of an evicted key adds to the *mercy* for unused keys, unless
//! a store follows.

use crate::access::MERCY_MAX;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Evicting as many bytes as the cache holds counts as so many minutes.
const MINUTES_PER_TURNOVER: u64 = 256;

/// A thousand misses give full mercy. It falls by one each minute of eviction, so it lasts for 16 turnovers.
const MERCY_PER_MISS: u64 = 4;

/// Each use of a key reads `minutes`, so the counter that each eviction writes is in another cache line.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Padded(AtomicU64);

/// How far eviction has put a node's clock ahead.
#[derive(Debug, Default)]
pub struct Turnover {
    minutes: Padded,
    evicted_bytes: Padded,
    mercy: Padded,
}

impl Turnover {
    /// `bytes` were evicted from a cache of `capacity` bytes.
    pub fn note_eviction(&self, bytes: u64, capacity: u64) {
        let per_minute = (capacity / MINUTES_PER_TURNOVER).max(1);
        let before = self.evicted_bytes.0.fetch_add(bytes, Relaxed);
        let minutes = before.wrapping_add(bytes) / per_minute;
        if let passed @ 1.. = minutes.saturating_sub(before / per_minute) {
            self.minutes.0.fetch_add(passed, Relaxed);
            self.lower_mercy(passed);
        }
    }

    /// A read has missed a key that was evicted lately.
    pub fn note_miss(&self) {
        let _ = self.mercy.0.try_update(Relaxed, Relaxed, |it| (it < MERCY_MAX).then_some(it + MERCY_PER_MISS));
    }

    /// Such a key is stored again. That outweighs two misses, because several clients may have missed it.
    pub fn note_return(&self) {
        self.lower_mercy(2 * MERCY_PER_MISS);
    }

    fn lower_mercy(&self, by: u64) {
        let _ = self.mercy.0.try_update(Relaxed, Relaxed, |it| (it > 0).then_some(it.saturating_sub(by)));
    }

    /// From 0 to [`MERCY_MAX`].
    #[must_use]
    pub fn mercy(&self) -> u64 {
        self.mercy.0.load(Relaxed).min(MERCY_MAX)
    }

    /// The lead over the wall clock. An access field has 16 bits of minutes, so it wraps there.
    #[must_use]
    pub fn lead_ms(&self) -> i64 {
        i64::from(self.minutes.0.load(Relaxed) as u16) * 60_000
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_evictions_from_a_large_cache_add_up() {
        let turnover = Turnover::default();
        (0..3 << 12).for_each(|_| turnover.note_eviction(1 << 10, 1 << 30));
        assert_eq!(turnover.lead_ms(), 3 * 60_000);
    }
}
