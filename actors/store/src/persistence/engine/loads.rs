//! What one request has loaded: the pins that keep it in memory until the request has run, and its share of the budget.
//!
//! Many clients may each ask for a large value at once. The budget lets them take turns, so that together they load no more than
//! an eighth of `maxmemory`, or one request's values.

use super::{ExactCounts, StorageEngine};
use simurgh_kernel::sync::Notify;
use simurgh_kernel::time;
use simurgh_storage::cold::{LoadError, ValuePin};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const MEMORY_SHARE: u64 = 8;
/// A request waits no longer for its turn, because the one before it may be held up by a pause or a script.
const PATIENCE_NS: u64 = 1_000_000_000;
const POLL: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(super) struct LoadBudget {
    reserved_bytes: AtomicU64,
    released: Notify,
}

impl StorageEngine {
    /// The bytes that waiting requests have loaded, as far as they are within the budget.
    pub fn pinned_load_bytes(&self) -> usize {
        self.load_budget.reserved_bytes.load(Relaxed).min(self.tier.limits().memory_max / MEMORY_SHARE) as usize
    }
}

#[derive(Debug)]
pub struct Loads {
    budget: Arc<LoadBudget>,
    bytes_max: u64,
    reserved_bytes: u64,
    pins: Vec<ValuePin>,
    /// For a request that counts all keys.
    pub exact_counts: Option<ExactCounts>,
    /// The request needs more pages than it may load.
    pub refusal: Option<LoadError>,
}

impl Loads {
    pub fn new(engine: &StorageEngine) -> Self {
        let bytes_max = Some(engine.tier.limits().memory_max / MEMORY_SHARE).filter(|max| *max > 0).unwrap_or(u64::MAX);
        Self {
            budget: engine.load_budget.clone(),
            bytes_max,
            reserved_bytes: 0,
            pins: Vec::new(),
            exact_counts: None,
            refusal: None,
        }
    }

    pub fn reserved_bytes(&self) -> u64 {
        self.reserved_bytes
    }

    pub(super) fn keep(&mut self, pin: Option<ValuePin>) {
        self.pins.extend(pin);
    }

    /// Only the first reservation waits, so two requests never wait for each other.
    pub(super) async fn reserve(&mut self, bytes: u64) {
        let (budget, until_ns) = (&self.budget, time::monotonic_ns() + PATIENCE_NS);
        let fits = |others: u64| others == 0 || others.saturating_add(bytes) <= self.bytes_max;
        while self.reserved_bytes == 0
            && bytes > 0
            && !fits(budget.reserved_bytes.load(Relaxed))
            && time::monotonic_ns() < until_ns
        {
            let _ = time::timeout(POLL, budget.released.notified()).await;
        }
        budget.reserved_bytes.fetch_add(bytes, Relaxed);
        self.reserved_bytes += bytes;
    }
}

impl Drop for Loads {
    fn drop(&mut self) {
        if self.reserved_bytes > 0 {
            self.budget.reserved_bytes.fetch_sub(self.reserved_bytes, Relaxed);
            self.budget.released.notify_one();
        }
    }
}
