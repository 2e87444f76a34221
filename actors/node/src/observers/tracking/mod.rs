//! Client-side caching: tracks the readers of each key and sends them invalidations
//! (<https://redis.io/docs/latest/develop/reference/client-side-caching/>).
//!
//! ```text
//! read  ──> table: key ──> clients that have it          (the read's shard is held)
//! change ─> table: taken out, each client is told once   (the change's shard is held)
//!       └─> prefixes that it begins with ──> their clients, once for a batch (BCAST)
//! ```
//!
//! Storage lists changed keys in `Effects` only while a client tracks. A key has one entry for all databases, as in
//! Redis. A read is recorded with its shard held, so no change can slip in between. Entries hold client ids, and stale
//! ids are skipped at invalidation. As in Redis, a client's own change is invalidated after its reply, and its own
//! flush before it.

mod broadcast;
mod invalidate;
mod table;

pub(crate) use broadcast::Changed;

use broadcast::Prefixes;
use simurgh_kernel::lock::{Lock, LockGuard};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use table::Table;

/// A node's state for client-side caching.
#[derive(Debug, Default)]
pub struct Tracking {
    /// How many clients track.
    clients: AtomicUsize,
    /// Held while a client begins or ends. The last one clears the table, and must not erase a newcomer's reads.
    membership: Lock<()>,
    table: Table,
    prefixes: Prefixes,
}

/// For INFO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrackingCounts {
    pub clients: usize,
    pub keys: usize,
    pub items: usize,
    pub prefixes: usize,
}

impl Tracking {
    fn lock_membership(&self) -> LockGuard<'_, ()> {
        self.membership.lock()
    }

    /// Whether any client tracks keys.
    #[inline]
    pub fn is_active(&self) -> bool {
        self.clients.load(Relaxed) > 0
    }

    /// The tracking figures for INFO.
    pub fn counts(&self) -> TrackingCounts {
        TrackingCounts {
            clients: self.clients.load(Relaxed),
            keys: self.table.keys(),
            items: self.table.items(),
            prefixes: self.prefixes.count(),
        }
    }
}
