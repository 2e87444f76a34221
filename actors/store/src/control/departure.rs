//! A stop in a group: the node says that it will go, a primary hands over, and the node takes its leave.

use simurgh_kernel::sync::Notify;
use simurgh_kernel::time;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// What a stop and the group's actor tell each other.
#[derive(Debug, Default)]
pub struct Departure {
    /// The stops that are being prepared, or have been.
    stops: AtomicUsize,
    allowed: Notify,
    leave_taken: Notify,
}

impl Departure {
    pub(crate) fn announce(&self) {
        self.stops.fetch_add(1, Ordering::AcqRel);
    }

    /// A stop has failed or was aborted.
    pub(crate) fn take_back(&self) {
        self.stops.fetch_sub(1, Ordering::AcqRel);
    }

    pub fn is_announced(&self) -> bool {
        self.stops.load(Ordering::Acquire) > 0
    }

    /// The node has handed over, or has nobody to hand over to. The actor repeats this at each step.
    pub fn allow(&self) {
        self.allowed.notify_waiters();
    }

    /// The group needs nothing more from this node. The actor repeats this at each step.
    pub fn note_leave_taken(&self) {
        self.leave_taken.notify_waiters();
    }

    pub async fn until_leave_is_taken(&self, patience: Duration) {
        let _ = time::timeout(patience, self.leave_taken.notified()).await;
    }

    /// Wakes the group's actor through `changed`, and waits for its leave.
    pub(crate) async fn until_allowed(&self, changed: &Notify, patience: Duration) {
        let allowed = self.allowed.notified();
        changed.notify_one();
        let _ = time::timeout(patience, allowed).await;
    }
}
