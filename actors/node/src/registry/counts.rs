//! The figures of `INFO clients`. They are kept up to date as clients change, so that INFO does not visit every client.

use simurgh_kernel::lock::Lock;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

/// Totals over all clients of a node, without those that have been told to close.
#[derive(Debug, Default)]
pub struct ClientCounts {
    /// Without replicas, as in Redis.
    pub connected: AtomicUsize,
    pub blocked: AtomicUsize,
    pub subscribed: AtomicUsize,
    pub watching: AtomicUsize,
    /// The largest input buffer at the timer's last tick, in bytes.
    pub input_max: AtomicU64,
    /// The same for output.
    pub output_max: AtomicU64,
    /// The memory of all clients at the timer's last tick.
    pub memory_bytes: AtomicU64,
}

/// The totals in which one client counts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct States {
    pub connected: bool,
    pub blocked: bool,
    pub subscribed: bool,
    pub watching: bool,
}

/// One client's share of the totals. Empty before the client is registered and after it is closed.
#[derive(Debug, Default)]
pub(super) struct ClientContribution(Lock<Option<(Arc<ClientCounts>, States)>>);

impl ClientCounts {
    fn change(&self, before: States, after: States) {
        let change = |count: &AtomicUsize, before: bool, after: bool| match (before, after) {
            (false, true) => _ = count.fetch_add(1, Relaxed),
            (true, false) => _ = count.fetch_sub(1, Relaxed),
            (false, false) | (true, true) => {}
        };
        change(&self.connected, before.connected, after.connected);
        change(&self.blocked, before.blocked, after.blocked);
        change(&self.subscribed, before.subscribed, after.subscribed);
        change(&self.watching, before.watching, after.watching);
    }
}

impl ClientContribution {
    pub fn of(counts: &Arc<ClientCounts>) -> Self {
        Self(Lock::new(Some((counts.clone(), States::default()))))
    }

    /// `read` runs under the lock, so that the later of two concurrent updates sees both changes.
    pub fn update(&self, read: impl FnOnce() -> States) {
        if let Some((counts, counted)) = &mut *self.0.lock() {
            let now = read();
            counts.change(std::mem::replace(counted, now), now);
        }
    }

    /// Takes the client out of all totals for good.
    pub fn end(&self) {
        if let Some((counts, counted)) = self.0.lock().take() {
            counts.change(counted, States::default());
        }
    }
}
