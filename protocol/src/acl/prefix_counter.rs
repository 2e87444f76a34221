//! The memory of the keys under one prefix. Shards add their parts, and a user's `maxmemory` reads the sum.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The counters of all users, in the order of their prefixes.
pub type PrefixCounters = Arc<[Arc<PrefixCounter>]>;

/// A prefix with the bytes of its keys.
#[derive(Debug)]
pub struct PrefixCounter {
    prefix: Box<[u8]>,
    bytes: AtomicUsize,
}

impl PrefixCounter {
    /// A counter at zero.
    pub fn new(prefix: &[u8]) -> Self {
        Self { prefix: prefix.into(), bytes: AtomicUsize::new(0) }
    }

    /// What its keys begin with.
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// The sum of all parts.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// One part has changed.
    pub fn replace_part(&self, before: usize, after: usize) {
        self.bytes.fetch_add(after.wrapping_sub(before), Relaxed);
    }
}
