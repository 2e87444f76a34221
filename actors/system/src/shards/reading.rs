//! The figures of the allocator and the operating system for INFO and MEMORY STATS.
//!
//! Taking them locks every size class of the allocator and reads `/proc`, with all shards held. So commands that follow one
//! another closely share a reading, unless memory that the server counts itself has changed in between.

use super::gauge::{Gauge, READING_KEPT_NS};
use crate::stats::allocator::AllocatorFigures;
use simurgh_kernel::{process, time};
use std::sync::PoisonError;

/// The memory of the process at one time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryReading {
    /// `None` without an allocator, as in the simulator.
    pub allocator: Option<AllocatorFigures>,
    pub resident_bytes: u64,
    counters: MemoryCounters,
    at_ns: u64,
}

/// Counters that change when memory is taken or freed.
pub(crate) type MemoryCounters = [u64; 6];

impl Gauge {
    /// A recent reading that was taken at the same `counters`, or else a new one.
    pub(crate) fn reading(&self, counters: MemoryCounters) -> MemoryReading {
        let (mut last, at_ns) =
            (self.last_reading.lock().unwrap_or_else(PoisonError::into_inner), time::monotonic_ns());
        last.take_if(|last| last.counters != counters || at_ns.wrapping_sub(last.at_ns) > READING_KEPT_NS);
        *last.get_or_insert_with(|| MemoryReading {
            allocator: self.allocator.map(|allocator| (allocator.figures)()),
            resident_bytes: process::resident_bytes(),
            counters,
            at_ns,
        })
    }

    /// Gives unused memory back to the system.
    pub(crate) fn purge(&self) {
        if let Some(allocator) = self.allocator {
            (allocator.purge)();
        }
        *self.last_reading.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}
