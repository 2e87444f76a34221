//! Keeps wide reads out of the queue of the shards.
//!
//! A read in the queue gets its shards to itself, which sends the next wide read there too. Such a *convoy* would never end, and would
//! run on one core. So a wide read that cannot share lets its core's other clients run, and tries again.

use simurgh_kernel::{sim_hooks, time};
use simurgh_store::shard::placement::Placement;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Reads of fewer shards seldom meet.
const WIDE_SHARDS_MIN: usize = 8;
/// Longer than a holder may be kept from its processor.
const PATIENCE_NS: u64 = 10_000_000;
/// Simulated time passes only a little with each try.
const SIMULATED_PATIENCE_NS: u64 = 1000;
/// Once patience was in vain, writers or a script have the shards, and reads join the queue at once for this time.
const QUEUEING_NS: u64 = 500_000_000;

/// What the wide reads of a node have found.
#[derive(Debug, Default)]
pub struct ConvoyGuard {
    queues_until_ns: AtomicU64,
}

impl ConvoyGuard {
    /// Whether a batch whose next read cannot share its shards should try again later. `until_ns` is 0 at its first try.
    #[cold]
    pub fn stands_aside(&self, read: &Placement, until_ns: &mut u64) -> bool {
        let (shards_min, patience_ns) =
            if sim_hooks::is_on() { (2, SIMULATED_PATIENCE_NS) } else { (WIDE_SHARDS_MIN, PATIENCE_NS) };
        if !matches!(read, Placement::Shards(set) if set.iter().count() >= shards_min) {
            return false;
        }
        let now_ns = time::monotonic_ns();
        if now_ns < self.queues_until_ns.load(Relaxed) {
            return false;
        }
        if *until_ns == 0 {
            *until_ns = now_ns + patience_ns;
        }
        let is_patient = now_ns < *until_ns;
        if !is_patient {
            self.queues_until_ns.store(now_ns + QUEUEING_NS, Relaxed);
        }
        is_patient
    }
}
