//! Memory that background work holds for a while: snapshots, copies that are being loaded, and values that wait to be freed.
//!
//! This memory lies in many buffers on many threads, so no sum of it is exact enough to subtract. The gauge therefore asks only
//! whether there is any. The sums are estimates for INFO, and they stand in for the allocator in the simulator.

use simurgh_kernel::lock::Lock;
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};

/// A snapshot fills a piece of this size beside its queue of old values.
const PIECE_BYTES: usize = 64 << 10;
/// The threads of an abandoned load get this long to end and give their memory back.
const ABANDONED_NS: u64 = 250_000_000;

/// Marks a copy of the data outside the node's shards. Each owner of a part of the copy keeps a clone until that part is freed.
#[derive(Clone, Debug, Default)]
pub struct CopyGuard(Arc<AtomicUsize>);

impl CopyGuard {
    /// Adds bytes of a snapshot that were read into the copy.
    pub fn grow(&self, bytes: usize) {
        self.0.fetch_add(bytes, Relaxed);
    }

    /// The load is complete, so no thread is left with a part of the copy.
    pub fn complete(&self) {
        self.0.store(0, Relaxed);
    }
}

#[derive(Debug)]
struct LoadingCopy {
    guard: CopyGuard,
    /// When the copy was first seen without an owner.
    abandoned_at_ns: Option<u64>,
}

impl LoadingCopy {
    fn bytes(&self) -> usize {
        self.guard.0.load(Relaxed)
    }

    fn is_owned(&self) -> bool {
        Arc::strong_count(&self.guard.0) > 1
    }

    fn holds_memory(&mut self, now_ns: u64) -> bool {
        self.is_owned()
            || (self.bytes() > 0 && now_ns.saturating_sub(*self.abandoned_at_ns.get_or_insert(now_ns)) < ABANDONED_NS)
    }
}

#[derive(Debug, Default)]
struct Holders {
    /// A plan lives until the last piece of its snapshot has left for the disk or a replica.
    snapshots: Vec<Weak<SnapshotPlan>>,
    copies: Vec<LoadingCopy>,
}

/// The transient memory at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransientUsage {
    /// Whether background work holds any memory.
    pub is_held: bool,
    /// An estimate of all of it.
    pub bytes: usize,
    /// The part of `bytes` that waits to be freed.
    pub discarded_bytes: usize,
}

/// The background work of a node that holds memory.
#[derive(Debug, Default)]
pub struct TransientMemory {
    holders: Lock<Holders>,
    discarded_bytes: AtomicUsize,
}

impl TransientMemory {
    /// Notes a snapshot that begins.
    pub fn add_snapshot(&self, plan: &Arc<SnapshotPlan>) {
        let snapshots = &mut self.holders.lock().snapshots;
        snapshots.retain(|plan| plan.strong_count() > 0);
        snapshots.push(Arc::downgrade(plan));
    }

    /// Notes a copy that is about to be loaded.
    pub fn add_copy(&self) -> CopyGuard {
        let guard = CopyGuard::default();
        let copies = &mut self.holders.lock().copies;
        copies.retain(LoadingCopy::is_owned);
        copies.push(LoadingCopy { guard: guard.clone(), abandoned_at_ns: None });
        guard
    }

    /// Notes values that have left the keyspace and wait to be freed.
    pub fn add_discarded(&self, bytes: usize) {
        self.discarded_bytes.fetch_add(bytes, Relaxed);
    }

    /// Notes that such values are freed.
    pub fn remove_discarded(&self, bytes: usize) {
        self.discarded_bytes.fetch_sub(bytes, Relaxed);
    }

    /// What is held now.
    pub fn usage(&self, now_ns: u64) -> TransientUsage {
        let mut holders = self.holders.lock();
        holders.snapshots.retain(|plan| plan.strong_count() > 0);
        holders.copies.retain_mut(|copy| copy.holds_memory(now_ns));
        let plans = holders.snapshots.iter().filter_map(Weak::upgrade);
        let snapshot_bytes: usize = plans.map(|plan| plan.held_bytes() as usize + PIECE_BYTES).sum();
        let copy_bytes: usize = holders.copies.iter().map(LoadingCopy::bytes).sum();
        let discarded_bytes = self.discarded_bytes.load(Relaxed);
        let has_snapshot = !holders.snapshots.is_empty();
        let has_copy = !holders.copies.is_empty();
        TransientUsage {
            is_held: has_snapshot || has_copy || discarded_bytes > 0,
            bytes: snapshot_bytes + copy_bytes + discarded_bytes,
            discarded_bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_complete_copy_ends_with_its_last_owner_and_an_abandoned_one_later() {
        let memory = TransientMemory::default();
        let guard = memory.add_copy();
        guard.grow(100);
        guard.complete();
        assert!(memory.usage(0).is_held);
        drop(guard);
        assert_eq!(memory.usage(0), TransientUsage::default());

        memory.add_copy().grow(100);
        assert_eq!(memory.usage(5), TransientUsage { is_held: true, bytes: 100, discarded_bytes: 0 });
        assert!(memory.usage(ABANDONED_NS).is_held);
        assert_eq!(memory.usage(5 + ABANDONED_NS), TransientUsage::default());
    }
}
