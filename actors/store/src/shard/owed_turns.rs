//! Counts the blocked commands that a write could not serve, because another of their shards was busy.

use simurgh_storage::blocking::Waiter;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Requests look for such commands only while there is one.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct OwedTurns(AtomicUsize);

impl OwedTurns {
    /// The shard of the key that has changed is held.
    pub fn owe(&self, waiter: &Waiter) {
        if waiter.ask_back() {
            self.0.fetch_add(1, Relaxed);
        }
    }

    /// Returns whether the turn was owed. The shards of all its keys are held.
    pub fn settle(&self, waiter: &Waiter) -> bool {
        let was_owed = waiter.take_asked_back();
        if was_owed {
            self.0.fetch_sub(1, Relaxed);
        }
        was_owed
    }

    #[inline]
    pub fn any(&self) -> bool {
        self.0.load(Relaxed) > 0
    }
}
