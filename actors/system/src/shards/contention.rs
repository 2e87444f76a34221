//! Notices when cores compete for shards. While they do, a batch holds only the shards of one request at a time.

use simurgh_kernel::time;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};

/// How long a collision counts as recent. Another collision would cost some microseconds.
const RECENT_NS: u64 = 10_000_000;

/// When a job last found a shard busy.
#[derive(Debug, Default)]
pub(crate) struct Contention {
    /// The number of collisions at that time.
    seen: AtomicU32,
    /// The cycle counter at that time.
    noticed: AtomicU64,
}

impl Contention {
    /// Whether a collision is recent at `ticks`, given the current count of collisions.
    pub fn is_recent(&self, collisions: u32, ticks: u64) -> bool {
        if self.seen.load(Relaxed) != collisions {
            self.seen.store(collisions, Relaxed);
            self.noticed.store(ticks, Relaxed);
        }
        let noticed = self.noticed.load(Relaxed);
        noticed != 0 && time::ticks_to_ns(noticed, ticks) < RECENT_NS
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn a_collision_is_recent_for_ten_milliseconds() {
        time::prepare();
        let (contention, begin) = (Contention::default(), time::ticks());
        assert!(!contention.is_recent(0, begin));
        assert!(contention.is_recent(1, begin));
        assert!(contention.is_recent(1, begin + 1));
        let mut later = begin;
        while time::ticks_to_ns(begin, later) < RECENT_NS {
            later += 1_000_000;
        }
        assert!(!contention.is_recent(1, later));
        assert!(contention.is_recent(2, later));
    }
}
