//! Asks replicas for acknowledgements, once for all who wait for the same offset.

use super::Replication;
use simurgh_kernel::time;
use simurgh_log::Log;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

const AWAITED_NS: u64 = 1_000_000_000;

pub struct AckRequests {
    log: Arc<Log>,
    replication: Arc<Replication>,
    /// A GETACK follows every offset below this.
    asked_at: AtomicU64,
    /// Until this time, somebody is likely to wait again.
    awaited_until_ns: AtomicU64,
}

impl AckRequests {
    pub(crate) fn new(log: Arc<Log>, replication: Arc<Replication>) -> Self {
        Self { log, replication, asked_at: AtomicU64::new(0), awaited_until_ns: AtomicU64::new(0) }
    }

    /// Asks replicas to acknowledge now, unless such a request already follows `offset`.
    pub fn request(&self, offset: u64) {
        self.awaited_until_ns.store(time::monotonic_ns() + AWAITED_NS, Ordering::Relaxed);
        let has_replicas = !self.replication.peers().replicas.is_empty();
        if has_replicas && self.asked_at.fetch_max(offset + 1, Ordering::AcqRel) <= offset {
            self.log.append_transient(None, &[b"REPLCONF", b"GETACK", b"*"]);
        }
    }

    /// Whether anybody has waited for acknowledgements of late. Each replica then matters, not only those that a commit needs.
    pub fn are_awaited(&self) -> bool {
        time::monotonic_ns() < self.awaited_until_ns.load(Ordering::Relaxed)
    }

    /// Forgets the requests of an earlier epoch, whose offsets may be those of another stream.
    pub fn forget(&self) {
        self.asked_at.store(0, Ordering::Relaxed);
    }
}
