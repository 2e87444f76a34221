//! The figures of the allocator and the operating system for INFO and MEMORY STATS.
//!
//! Taking them locks every size class of the allocator and reads `/proc`, with all shards held. So a command uses the timer's last
//! reading, unless the allocator's page count or the server's own counts show that memory has changed.

use super::gauge::Gauge;
use crate::stats::allocator::AllocatorFigures;
use simurgh_kernel::{process, time};

/// The timer renews the reading about once a second.
const AGE_NS_MAX: u64 = 1_200_000_000;
/// With `maxmemory` the allocator is asked far more often than `/proc` needs to be.
const RESIDENT_KEPT_NS: u64 = 100_000_000;
/// A change by less than one part in this many needs no new reading.
const DRIFT_SHARE: usize = 4096;

/// The memory of the process at one time.
#[derive(Clone, Copy, Debug)]
pub struct MemoryReading {
    /// `None` without an allocator, as in the simulator.
    pub allocator: Option<AllocatorFigures>,
    pub resident_bytes: u64,
    /// The counts at the last reading that a command took.
    counters: MemoryCounters,
    page_bytes: usize,
    /// The time of `resident_bytes`. The other figures are no older.
    at_ns: u64,
}

/// The server's own counts, which also show changes within the allocator's pages.
#[derive(Clone, Copy, Debug)]
pub struct MemoryCounters {
    /// The keyspace, clients, queues and scripts.
    pub bytes: [u64; 4],
    /// Values that wait to be freed in the background, and those that were.
    pub lazy_frees: [u64; 2],
}

impl MemoryReading {
    fn is_current(&self, counters: MemoryCounters, page_bytes: usize, now_ns: u64) -> bool {
        let tolerance = self.allocator.map_or(0, |figures| figures.allocated / DRIFT_SHARE);
        let drift: u64 = self.counters.bytes.iter().zip(counters.bytes).map(|(old, new)| old.abs_diff(new)).sum();
        now_ns.wrapping_sub(self.at_ns) <= AGE_NS_MAX
            && self.counters.lazy_frees == counters.lazy_frees
            && drift <= tolerance as u64
            && self.page_bytes.abs_diff(page_bytes) <= tolerance
    }
}

impl Gauge {
    /// The last reading if memory has hardly changed since, or else a new one.
    pub fn reading(&self, counters: MemoryCounters) -> MemoryReading {
        let mut last = self.last_reading.lock();
        let page_bytes = self.page_bytes();
        let at_ns = time::monotonic_ns();
        last.take_if(|last| !last.is_current(counters, page_bytes, at_ns));
        *last.get_or_insert_with(|| MemoryReading {
            allocator: self.allocator.map(|allocator| (allocator.figures)()),
            resident_bytes: process::resident_bytes(),
            counters,
            page_bytes,
            at_ns,
        })
    }

    /// Bytes of the allocator's pages in use.
    pub(crate) fn page_bytes(&self) -> usize {
        self.allocator.map_or(0, |allocator| (allocator.page_bytes)())
    }

    /// Bytes in use by the allocator's count, where there is one.
    #[must_use]
    pub fn allocated_bytes(&self) -> Option<usize> {
        self.figures_of_allocator().map(|figures| figures.allocated)
    }

    /// Asks the allocator. This also renews the last reading.
    pub(super) fn figures_of_allocator(&self) -> Option<AllocatorFigures> {
        let allocator = self.allocator?;
        let mut last = self.last_reading.lock();
        let Some(last) = &mut *last else { return Some((allocator.figures)()) };
        let now_ns = time::monotonic_ns();
        if now_ns.wrapping_sub(last.at_ns) > RESIDENT_KEPT_NS {
            (last.resident_bytes, last.at_ns) = (process::resident_bytes(), now_ns);
        }
        last.page_bytes = (allocator.page_bytes)();
        Some(*last.allocator.insert((allocator.figures)()))
    }

    /// Gives unused memory back to the system if the allocator keeps more than `bytes_max` of it.
    pub(crate) fn purge_beyond(&self, bytes_max: usize) {
        let figures = self.allocator.map(|allocator| (allocator.figures)());
        if figures.is_some_and(|figures| figures.resident.saturating_sub(figures.active) > bytes_max) {
            self.purge();
        }
    }

    /// Gives unused memory back to the system.
    pub fn purge(&self) {
        if let Some(allocator) = self.allocator {
            (allocator.purge)();
        }
        *self.last_reading.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_serves_until_it_is_old_or_memory_has_changed() {
        let counters = MemoryCounters { bytes: [1000; 4], lazy_frees: [0; 2] };
        let allocator = Some(AllocatorFigures { allocated: 100 * DRIFT_SHARE, ..AllocatorFigures::default() });
        let reading = MemoryReading { allocator, resident_bytes: 0, counters, page_bytes: 5000, at_ns: 0 };
        assert!(reading.is_current(MemoryCounters { bytes: [1025; 4], ..counters }, 5100, AGE_NS_MAX));
        assert!(!reading.is_current(counters, 5000, AGE_NS_MAX + 1));
        assert!(!reading.is_current(counters, 4899, 0));
        assert!(!reading.is_current(MemoryCounters { bytes: [974; 4], ..counters }, 5000, 0));
        assert!(!reading.is_current(MemoryCounters { lazy_frees: [0, 1], ..counters }, 5000, 0));
    }
}
