//! The free bytes within the allocator's pages, which the kernel counts against a container.
//!
//! Evicting scattered keys frees no page, so eviction alone would empty a cache. The holes that do not fit therefore count as used only
//! little by little. Writes are refused for the rest, while defragmentation closes them.

use simurgh_protocol::config::ContainerMemory;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

/// Each second, holes may evict this share of `maxmemory` more. So even holes that cannot be closed do not refuse writes for good.
const SHARE_PER_SECOND: usize = 32;

/// The holes at the last reading.
#[derive(Debug, Default)]
pub struct Holes {
    bytes: AtomicUsize,
    /// Of those that do not fit: the bytes that count as used, and the others.
    counted_bytes: AtomicUsize,
    waiting_bytes: AtomicUsize,
    /// The last reading at which all fitted.
    fitted_ns: AtomicU64,
}

impl Holes {
    /// Takes a reading under the limit `max`.
    pub(super) fn note(&self, bytes: usize, container: ContainerMemory, max: usize, now_ns: u64) {
        let excess = bytes.saturating_sub((container.page_bytes_max() as usize).saturating_sub(max));
        if !self.are_too_many() {
            self.fitted_ns.store(now_ns, Relaxed);
        }
        let seconds = now_ns.saturating_sub(self.fitted_ns.load(Relaxed)) / 1_000_000_000;
        let counted = excess.min((max / SHARE_PER_SECOND).saturating_mul(seconds as usize + 1));
        self.bytes.store(bytes, Relaxed);
        self.counted_bytes.store(counted, Relaxed);
        self.waiting_bytes.store(excess - counted, Relaxed);
    }

    pub(crate) fn forget(&self) {
        for bytes in [&self.bytes, &self.counted_bytes, &self.waiting_bytes] {
            bytes.store(0, Relaxed);
        }
    }

    /// Whether they take room that keys could have.
    pub fn are_too_many(&self) -> bool {
        self.counted_bytes() > 0
    }

    #[inline]
    pub(super) fn counted_bytes(&self) -> usize {
        self.counted_bytes.load(Relaxed)
    }

    #[inline]
    pub(super) fn waiting_bytes(&self) -> usize {
        self.waiting_bytes.load(Relaxed)
    }

    pub(super) fn uncounted_bytes(&self) -> usize {
        self.bytes.load(Relaxed).saturating_sub(self.counted_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holes_that_do_not_fit_count_little_by_little() {
        let container = ContainerMemory { limit_bytes: 4000, room_bytes: 3000, most_bytes: 3200 };
        let holes = Holes::default();
        let after = |bytes, seconds: u64| {
            holes.note(bytes, container, 3200, seconds * 1_000_000_000);
            (holes.counted_bytes(), holes.waiting_bytes())
        };
        assert_eq!(after(320, 100), (0, 0));
        assert_eq!(after(1320, 200), (100, 900));
        assert_eq!(after(1320, 202), (300, 700));
        assert_eq!(after(1320, 260), (1000, 0));
        assert_eq!(after(0, 261), (0, 0));
        assert_eq!(after(1320, 262), (100, 900));
    }
}
