//! The memory of the keys under one prefix. Shards add their parts, and a user's `maxmemory` reads the sum.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

/// The counters of all users, in the order of their prefixes.
pub type PrefixCounters = Arc<[Arc<PrefixCounter>]>;

/// A prefix with the bytes of its keys.
#[derive(Debug)]
pub struct PrefixCounter {
    prefix: Box<[u8]>,
    bytes: AtomicUsize,
    /// What a storage engine had of them at its last checkpoint, or [`UNCOUNTED`].
    stored: AtomicU64,
}

const UNCOUNTED: u64 = u64::MAX;

impl PrefixCounter {
    /// A counter at zero.
    pub fn new(prefix: &[u8]) -> Self {
        Self { prefix: prefix.into(), bytes: AtomicUsize::new(0), stored: AtomicU64::new(UNCOUNTED) }
    }

    /// What its keys begin with.
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// The sum of all parts.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// The bytes in a storage engine, whether or not they are in memory too. `None` without an engine, and until they are counted.
    pub fn stored(&self) -> Option<u64> {
        Some(self.stored.load(Relaxed)).filter(|bytes| *bytes != UNCOUNTED)
    }

    /// The storage engine has these bytes now.
    pub fn set_stored(&self, bytes: u64) {
        self.stored.store(bytes, Relaxed);
    }

    /// One part has changed.
    pub fn replace_part(&self, before: usize, after: usize) {
        self.bytes.fetch_add(after.wrapping_sub(before), Relaxed);
    }
}
