//! Busy polling: after work, a core keeps looking for more instead of sleeping, so the next request needs no wake-up.
//!
//! Only commands count as work. A core that wakes for a timer sleeps again at once.

use super::turns::Turns;
use crate::time::monotonic_ns;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::Notify;

#[derive(Debug, Default)]
pub(super) struct BusyPoll {
    /// For how long after its last work the core polls.
    limit_ns: AtomicU64,
    begins: Notify,
}

impl BusyPoll {
    pub fn set(&self, limit: Duration) {
        self.limit_ns.store(u64::try_from(limit.as_nanos()).unwrap_or(u64::MAX), Relaxed);
    }

    /// The core is about to sleep after work. It does not if a task is woken here.
    #[inline]
    pub fn after_work(&self) {
        if self.limit_ns.load(Relaxed) > 0 {
            self.begins.notify_one();
        }
    }

    /// Runs on the core. Each yield makes the event loop look at its sockets and timers without waiting.
    pub async fn run(&self, turns: &Turns) {
        loop {
            self.begins.notified().await;
            let mut worked_ns = monotonic_ns();
            while monotonic_ns() - worked_ns < self.limit_ns.load(Relaxed) {
                super::yield_now().await;
                if turns.end_if_worked() {
                    worked_ns = monotonic_ns();
                }
                // A look that has found nothing is no busy time.
                turns.begin();
            }
        }
    }
}
