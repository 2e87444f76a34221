//! Remembers which recurring work already waits for which shard, so that it is in the queue at most once.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// Work that a node does on each shard again and again (`execution/chore.rs`).
#[derive(Clone, Copy, Debug)]
pub enum ChoreKind {
    Expiry,
    LocalExpiry,
    ProducerExpiry,
    Eviction,
    Dropping,
    PrefixCount,
    Census,
}

/// For each shard, one bit for each kind.
#[derive(Debug)]
pub struct QueuedChores(Box<[AtomicU8]>);

impl QueuedChores {
    pub fn new(shards: usize) -> Self {
        Self((0..shards).map(|_| AtomicU8::new(0)).collect())
    }

    /// Returns false if this work waits for shard `index` already.
    pub fn begin(&self, kind: ChoreKind, index: usize) -> bool {
        let bit = 1 << kind as u8;
        self.0[index].fetch_or(bit, Relaxed) & bit == 0
    }

    pub fn end(&self, kind: ChoreKind, index: usize) {
        self.0[index].fetch_and(!(1 << kind as u8), Relaxed);
    }
}
