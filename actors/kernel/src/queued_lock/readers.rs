//! Shared access for short reads. While nobody writes, readers write to no cache line but their own.
//!
//! A reader announces the locks that it wants in its own slot, and then looks whether their lanes are shared. A writer ends a lane's
//! sharing, and then waits until no slot names it. Each side writes before it reads, so at least one sees the other.
//!
//! A writer waits for the running reads only, and readers never pass a waiter of the queue. So nobody starves.

use super::lane::Lanes;
use super::{Job, QueuedLocks};
use crate::spin;
use crate::spin::atomic::{AtomicBool, AtomicU64, fence};
use simurgh_protocol::{SHARDS_MAX, ShardSet};
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release, SeqCst};

/// What one thread reads now.
#[derive(Default)]
#[repr(align(128))]
struct ReaderSlot {
    is_taken: AtomicBool,
    /// A writer has had to wait for this reader.
    is_awaited: AtomicBool,
    locks: [AtomicU64; SHARDS_MAX / 64],
}

impl ReaderSlot {
    #[inline]
    fn announce(&self, set: ShardSet) {
        self.locks.iter().zip(set.words()).for_each(|(word, bits)| word.store(*bits, Release));
    }
}

/// The slots of all readers.
pub(super) struct Readers(Box<[ReaderSlot]>);

impl Readers {
    pub fn new(count: usize) -> Self {
        Self((0..count).map(|_| ReaderSlot::default()).collect())
    }

    pub fn outwait(&self, index: usize) {
        for slot in &self.0 {
            let has_left = || slot.locks[index / 64].load(SeqCst) >> (index % 64) & 1 == 0;
            if !has_left() {
                slot.is_awaited.store(true, Relaxed);
                spin::until(has_left);
            }
        }
    }
}

/// Shared access to the states of some locks. Writers block their threads for it, so its owner must be quick, and must neither wait
/// nor take a lock.
pub struct Share<'a, S, J: ?Sized> {
    owner: &'a QueuedLocks<S, J>,
    slot: &'a ReaderSlot,
    set: ShardSet,
}

impl<S: Send + Sync, J: Job<S> + ?Sized> QueuedLocks<S, J> {
    /// Shares those of the `wanted` locks that nobody holds or waits for. Each reading thread has its own number. Returns `None` if
    /// that number is in use.
    #[inline]
    pub fn share(&self, reader: usize, wanted: ShardSet) -> Option<Share<'_, S, J>> {
        let slot = self.readers.0.get(reader).filter(|slot| !slot.is_taken.swap(true, Acquire))?;
        let mut share = Share { owner: self, slot, set: wanted - ShardSet::SCRIPT_LOCK };
        slot.announce(share.set);
        fence(SeqCst);
        for index in share.set.iter().filter(|index| !self.locks[*index].lane.share()) {
            share.set.remove(index);
            slot.announce(share.set);
        }
        Some(share)
    }

    /// Prepares another try to share `wanted`: frees those that are spare, and gives their holders a moment. The caller has no share.
    #[cold]
    pub fn await_sharing(&self, wanted: ShardSet) {
        if self.shared.has_spare.load(Relaxed) {
            self.with_queue(|queue| queue.free_spare(wanted, self));
        }
        let mut spins = 0..self.tuning.spins;
        for index in wanted.iter() {
            while self.lane(index).is_held() && spins.next().is_some() {
                std::hint::spin_loop();
            }
        }
    }
}

impl<S: Sync, J: ?Sized> Share<'_, S, J> {
    /// The shared locks.
    #[must_use]
    #[inline]
    pub fn set(&self) -> ShardSet {
        self.set
    }

    /// The state of lock `index`, if that is shared.
    #[must_use]
    #[inline]
    pub fn get(&self, index: usize) -> Option<&S> {
        let lock = self.owner.locks.get(index).filter(|_| self.set.has(index))?;
        // SAFETY: the lane was shared after the slot named it, so no hold has the lock before the slot is cleared by `drop`.
        Some(unsafe { &*lock.content.get() })
    }

    /// Whether a writer has waited for this reader since the last call.
    #[inline]
    pub fn take_awaited(&self) -> bool {
        self.slot.is_awaited.load(Relaxed) && self.slot.is_awaited.swap(false, Relaxed)
    }
}

impl<S, J: ?Sized> Drop for Share<'_, S, J> {
    #[inline]
    fn drop(&mut self) {
        self.slot.announce(ShardSet::EMPTY);
        self.slot.is_taken.store(false, Release);
    }
}
