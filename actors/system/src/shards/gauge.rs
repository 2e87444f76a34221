//! A cheap estimate of the memory in use.
//!
//! `maxmemory` is checked before every command, but asking the allocator takes microseconds. So its reading is cached
//! for [`READING_KEPT_NS`], and corrected by the exact size that each shard publishes after a write:
//!
//! ```text
//! used  =  (allocated - keyspace - buffers of the log) at the last reading  +  keyspace now
//! ```
//!
//! Writes count at once, and client buffers and queues within milliseconds. Queued log records are excluded, as in
//! Redis, because eviction adds to them. The simulator counts only the keyspace, so the same seed evicts the same keys.

use crate::shards::ShardMailboxes;
use crate::shards::reading::MemoryReading;
use crate::stats::allocator::Allocator;
use simurgh_kernel::time;
use simurgh_storage::Shard;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};

/// For how long a reading of the allocator serves.
const READING_KEPT_NS: u64 = 2_000_000;

/// The estimate of the memory in use, and the state of eviction.
#[derive(Debug)]
pub struct Gauge {
    /// Bytes of each shard as it last published them.
    published: Box<[AtomicUsize]>,
    /// Their sum.
    keyspace: AtomicUsize,
    /// The memory outside the keyspace at the last reading.
    rest: AtomicI64,
    /// The time of the last reading.
    read_at_ns: AtomicU64,
    /// Every shard has published its size since the limit was set.
    is_primed: AtomicBool,
    /// The next shard to evict from.
    pub(crate) next_shard: AtomicUsize,
    /// Passes of eviction so far: each draws from a generator of its own.
    pub(crate) passes: AtomicU64,
    /// The allocator. Without one, as in the simulator, only the keyspace is counted.
    pub allocator: Option<Allocator>,
    /// The most memory that was seen in use.
    peak: AtomicUsize,
    /// In use when the node began.
    pub startup: AtomicUsize,
    pub(super) last_reading: Mutex<Option<MemoryReading>>,
}

impl Gauge {
    /// For so many shards.
    #[must_use]
    pub fn new(shards: usize, allocator: Option<Allocator>) -> Self {
        Self {
            published: (0..shards).map(|_| AtomicUsize::new(0)).collect(),
            keyspace: AtomicUsize::new(0),
            rest: AtomicI64::new(0),
            read_at_ns: AtomicU64::new(0),
            is_primed: AtomicBool::new(false),
            next_shard: AtomicUsize::new(0),
            passes: AtomicU64::new(0),
            allocator,
            last_reading: Mutex::default(),
            peak: AtomicUsize::new(0),
            startup: AtomicUsize::new(0),
        }
    }

    /// Publishes the size of a held shard.
    #[inline]
    pub(crate) fn publish(&self, shard: &Shard) {
        let bytes = shard.bytes();
        // Only its holder writes here.
        let published = &self.published[shard.index()];
        let before = published.load(Ordering::Relaxed);
        if bytes != before {
            published.store(bytes, Ordering::Relaxed);
            // The addition wraps to subtract; the total itself never does.
            self.keyspace.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }

    /// The estimate.
    #[inline]
    pub(crate) fn used(&self) -> usize {
        let keyspace = self.keyspace.load(Ordering::Relaxed) as i64;
        usize::try_from(self.rest.load(Ordering::Relaxed) + keyspace).unwrap_or(0)
    }

    /// The most memory that was seen in use.
    #[must_use]
    pub fn peak(&self, used: usize) -> usize {
        self.peak.fetch_max(used, Ordering::Relaxed).max(used)
    }

    /// Stops the publishing of sizes, because the limit was removed.
    pub(crate) fn rest(&self) {
        self.is_primed.store(false, Ordering::Relaxed);
    }

    /// The allocator's name, for INFO.
    #[must_use]
    pub fn allocator_name(&self) -> &'static str {
        if self.allocator.is_some() { "jemalloc" } else { "libc" }
    }

    /// Whether more than `max` is in use, by a reading at most `READING_KEPT_NS` old.
    #[inline]
    pub(crate) fn is_over(&self, shards: &ShardMailboxes, buffers: impl FnOnce() -> usize, max: usize) -> bool {
        let now = time::monotonic_ns();
        if now.wrapping_sub(self.read_at_ns.load(Ordering::Relaxed)) > READING_KEPT_NS || !self.is_primed() {
            self.read(shards, buffers(), now);
        }
        self.used() > max
    }

    /// Takes a new reading from the allocator. The first reading also visits every shard.
    #[cold]
    fn read(&self, shards: &ShardMailboxes, buffers: usize, now: u64) {
        if !self.is_primed() {
            let mut all = true;
            for index in 0..shards.count() {
                match shards.try_hold_one(index) {
                    Some(mut held) => self.publish(held.get(index)),
                    None => all = false,
                }
            }
            self.is_primed.store(all, Ordering::Relaxed);
        }
        self.read_at_ns.store(now, Ordering::Relaxed);
        if let Some(allocated) = self.allocated_bytes() {
            let counted = self.keyspace.load(Ordering::Relaxed) + buffers;
            self.rest.store(allocated as i64 - counted as i64, Ordering::Relaxed);
            self.peak.fetch_max(allocated, Ordering::Relaxed);
        }
    }

    fn is_primed(&self) -> bool {
        self.is_primed.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_storage::{Encoding, KeyHasher, Layout, StringValue};

    /// C21: the total equals the sum of the shards, in any order of publishing.
    #[test]
    fn c21_the_keyspace_is_the_sum_of_what_shards_publish() {
        let layout = Layout { shards: 4, databases: 2, hasher: KeyHasher::new(1) };
        let mut shards = Shard::all(&layout);
        let gauge = Gauge::new(4, None);
        for round in 0..400usize {
            let name = format!("k{}", round % 50);
            let key = layout.hasher.key(name.as_bytes());
            let shard = &mut shards[layout.shard_of(&key)];
            let database = shard.database_mut(round % 2);
            match database.occupied(&key) {
                Some(entry) => entry.remove(),
                None => {
                    let value = vec![7; round * 13 % 5000];
                    database.insert(&key, StringValue::Bytes(&value), Encoding::Raw, None, 0);
                }
            }
            gauge.publish(shard);
            if round > 200 {
                let total: usize = shards.iter().map(Shard::bytes).sum();
                assert!(gauge.used() <= total, "round {round}: an empty shard need not have published");
            }
        }
        shards.iter().for_each(|shard| gauge.publish(shard));
        assert_eq!(gauge.used(), shards.iter().map(Shard::bytes).sum::<usize>());
    }
}
