//! What one request has loaded: the pins that keep it in memory until the request has run, and its share of the budget.
//!
//! Many clients may each ask for a large value at once. The budget lets them take turns, so that together they load no more than
//! an eighth of `maxmemory`, or one request's values.

use super::{ExactCounts, StorageEngine};
use crate::memory::reservation::Reservation;
use simurgh_storage::cold::{LoadError, ValuePin};
use std::time::Duration;

const MEMORY_SHARE: u64 = 8;
/// A request waits no longer for one before it, because that may be held up by a pause or a script.
const PATIENCE: Duration = Duration::from_secs(1);

impl StorageEngine {
    /// The bytes that waiting requests have loaded, as far as they are within the budget.
    pub fn pinned_load_bytes(&self) -> usize {
        self.load_budget.reserved().min(self.tier.limits().memory_max / MEMORY_SHARE) as usize
    }
}

#[derive(Debug)]
pub struct Loads {
    reservation: Reservation,
    bytes_max: u64,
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
            reservation: engine.load_budget.reservation(),
            bytes_max,
            pins: Vec::new(),
            exact_counts: None,
            refusal: None,
        }
    }

    pub fn reserved_bytes(&self) -> u64 {
        self.reservation.amount()
    }

    pub(super) fn keep(&mut self, pins: impl IntoIterator<Item = ValuePin>) {
        self.pins.extend(pins);
    }

    /// Lets other requests load, while this one works long without keeping what it reads.
    pub(super) fn give_up_turn(&mut self, engine: &StorageEngine) {
        self.reservation = engine.load_budget.reservation();
    }

    pub(super) async fn reserve(&mut self, bytes: u64) {
        self.reservation.grow_patiently(bytes, self.bytes_max, PATIENCE).await;
    }
}
