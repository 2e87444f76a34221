//! Tells the `maxmemory` of users what the engine has under their prefixes, because shards count only the keys in memory.

use super::StorageEngine;
use crate::persistence::Store;
use simurgh_engines::{Error, View};
use simurgh_kernel::{blocking, time};
use simurgh_protocol::acl::PrefixCounters;
use simurgh_storage::cold::{PrefixScan, PrefixSums};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The steps of a count in one round of the timer, which also expires keys.
const STEPS: usize = 8;
/// A user at its limit causes at most one checkpoint in this time.
const CHECKPOINT_PAUSE_NS: u64 = 1_000_000_000;

/// The timer's state.
pub struct StoredQuotas {
    /// The count of new prefixes, with the view in which they were new.
    scan: Option<(PrefixScan, Arc<dyn View>)>,
    checkpoint_at_ns: u64,
}

impl StoredQuotas {
    /// Counts all prefixes anew, because an earlier timer may have left a count unfinished.
    pub fn new(engine: &StorageEngine) -> Self {
        *engine.prefix_sums.lock() = PrefixSums::default();
        Self { scan: None, checkpoint_at_ns: 0 }
    }

    /// Whether the next round goes on with a count.
    pub fn is_counting(&self) -> bool {
        self.scan.is_some()
    }

    /// One round of the timer.
    pub async fn advance(&mut self, store: &Store, engine: &StorageEngine) -> Result<(), Error> {
        let live = store.configuration.current();
        if live.prefixes.is_empty() && self.scan.is_none() {
            *engine.prefix_sums.lock() = PrefixSums::default();
            return Ok(());
        }
        if self.scan.is_none() {
            self.scan = begin_scan(engine, &live.prefixes).await;
        }
        let outcome = self.scan_on(engine).await;
        self.publish(engine, &live.prefixes);
        // Only a checkpoint tells that the user has deleted keys.
        let is_anyone_full = live.settings.users.iter().any(|user| user.limits.is_full_by_stored_keys());
        if is_anyone_full && engine.tier.backlog().keys > 0 && time::monotonic_ns() >= self.checkpoint_at_ns {
            self.checkpoint_at_ns = time::monotonic_ns() + CHECKPOINT_PAUSE_NS;
            engine.state.lock().has_outdated_quota = true;
        }
        outcome
    }

    async fn scan_on(&mut self, engine: &StorageEngine) -> Result<(), Error> {
        let Some((mut scan, view)) = self.scan.take() else { return Ok(()) };
        let (outcome, scan, view) =
            blocking::run(move || ((0..STEPS).try_for_each(|_| scan.step(&*view)), scan, view)).await;
        if scan.is_done() {
            engine.prefix_sums.lock().add(&scan.found);
        } else {
            self.scan = Some((scan, view));
        }
        outcome
    }

    fn publish(&self, engine: &StorageEngine, counters: &PrefixCounters) {
        let (spaces, used) = (BTreeSet::from_iter(engine.data_spaces().into_keys()), engine.tier.used_space_ids());
        let mut sums = engine.prefix_sums.lock();
        sums.retain_spaces(&used);
        for counter in counters.iter().filter(|counter| sums.has(counter.prefix())) {
            if self.scan.as_ref().is_none_or(|(scan, _)| !scan.found.has(counter.prefix())) {
                counter.set_stored(sums.bytes(counter.prefix(), &spaces));
            }
        }
    }
}

/// Lets all later batches count for the new prefixes. Returns the count of what the earlier ones have stored, if a prefix is new.
async fn begin_scan(engine: &StorageEngine, counters: &PrefixCounters) -> Option<(PrefixScan, Arc<dyn View>)> {
    let prefixes = || counters.iter().map(|counter| counter.prefix());
    let new = {
        let sums = engine.prefix_sums.lock();
        Some(PrefixSums::new(prefixes().filter(|prefix| !sums.has(prefix))))
            .filter(|new| new.prefixes().next().is_some())?
    };
    let writer = engine.writer.lock().await;
    if writer.has_batch_in_doubt() {
        return None;
    }
    engine.prefix_sums.lock().follow(prefixes());
    Some((PrefixScan::new(new, engine.tier.used_space_ids()), engine.tier.view()))
}
