//! A hold: exclusive access to the states of a set of locks.

use super::lane::Lanes;
use super::occupancy::Visits;
use super::{Job, QueuedLocks, members};
use crate::core::AbortOnUnwind;
use crate::sim_hooks::may_be_preempted;
use simurgh_protocol::ShardSet;

/// A hold without a lifetime, which can move with its job. Dropping it leaves its locks held for ever.
#[derive(Debug)]
#[must_use = "locks that are detached and not attached again stay held"]
pub struct Detached {
    /// The id of its [`QueuedLocks`].
    owner: u64,
    set: ShardSet,
    visits: Visits,
}

impl Detached {
    /// The locks that it holds.
    #[must_use]
    pub fn set(&self) -> ShardSet {
        self.set
    }
}

impl<S: Send, J: Job<S> + ?Sized> QueuedLocks<S, J> {
    /// Turns the result of [`Held::detach`] back into a hold.
    ///
    /// # Panics
    /// If `detached` belongs to other locks.
    #[must_use]
    pub fn attach(&self, detached: Detached) -> Held<'_, S, J> {
        assert!(self.id == detached.owner, "what is attached is of these locks");
        Held { owner: self, set: detached.set, visits: detached.visits }
    }
}

/// Exclusive access to the states of a set of locks. Dropping it runs the jobs that came meanwhile.
pub struct Held<'a, S: Send, J: Job<S> + ?Sized> {
    owner: &'a QueuedLocks<S, J>,
    set: ShardSet,
    visits: Visits,
}

impl<'a, S: Send, J: Job<S> + ?Sized> Held<'a, S, J> {
    #[inline]
    pub(super) fn new(owner: &'a QueuedLocks<S, J>, set: ShardSet) -> Self {
        Self { owner, set, visits: Visits::default() }
    }

    /// The held locks, without the script lock.
    #[must_use]
    #[inline]
    pub fn set(&self) -> ShardSet {
        self.set - ShardSet::SCRIPT_LOCK
    }

    /// Whether lock `index` is held.
    #[must_use]
    #[inline]
    pub fn has(&self, index: usize) -> bool {
        self.set.has(index)
    }

    /// The held locks, including the script lock.
    #[must_use]
    #[inline]
    pub fn set_with_script_lock(&self) -> ShardSet {
        self.set
    }

    /// Takes further locks up to the first busy one, and returns whether all of `wanted` is held now. What was taken is
    /// kept after a failure too: releasing it would run other jobs in the middle of this one.
    #[inline]
    pub fn try_extend(&mut self, wanted: ShardSet) -> bool {
        members(wanted - self.set).all(|index| self.try_take(index))
    }

    /// Takes lock `index` if it is idle. It must not be held yet.
    #[inline]
    pub fn try_take(&mut self, index: usize) -> bool {
        self.try_take_within(index, 0)
    }

    /// As [`Held::try_take`], but tries for a moment if the lock is busy. Giving up prevents a deadlock.
    pub fn try_take_soon(&mut self, index: usize) -> bool {
        self.try_take_within(index, self.owner.tuning.spins)
    }

    /// As [`Held::try_take_soon`], for a hold that others may be waiting for meanwhile.
    pub fn try_take_very_soon(&mut self, index: usize) -> bool {
        self.try_take_within(index, self.owner.tuning.spins.div_ceil(8))
    }

    #[inline]
    fn try_take_within(&mut self, index: usize, spins: u32) -> bool {
        may_be_preempted();
        let is_taken = self.owner.lane(index).hold() || self.owner.take_contended(index, spins);
        if is_taken {
            self.set.insert(index);
        }
        is_taken
    }

    /// As [`Held::try_extend`], but also takes locks that are reserved for a waiter. That delays the waiter, so the caller
    /// must bound how often it does this.
    pub fn try_borrow(&mut self, wanted: ShardSet) -> bool {
        if self.try_extend(wanted) {
            return true;
        }
        self.set |= self.owner.queue().take_reserved(0, wanted - self.set);
        self.try_extend(wanted)
    }

    /// Asks for `wanted` ahead of the whole queue, and returns whether it is held now. After a failure the request stays
    /// open: the caller must repeat the call until it succeeds, and may await [`QueuedLocks::until_overtaken`] in between.
    ///
    /// # Panics
    /// Without the script lock. Two holds that wait in this way could wait for each other.
    pub fn try_overtake(&mut self, wanted: ShardSet) -> bool {
        assert!(self.has(ShardSet::SCRIPT_LOCK_INDEX), "only the holder of the script lock waits for more locks");
        self.set |= self.owner.with_queue(|queue| queue.overtake(wanted - self.set, self.owner));
        self.set.covers(wanted)
    }

    /// Releases lock `index` in the middle of the hold, unless a job may wait for it, which would have to run now. Returns
    /// whether it did.
    #[inline]
    pub fn try_release(&mut self, index: usize) -> bool {
        assert!(self.set.has(index), "a lock is released that is not held");
        self.leave_states();
        let is_released = self.owner.locks[index].lane.release_if_unwatched();
        if is_released {
            self.set.remove(index);
        }
        may_be_preempted();
        is_released
    }

    /// Moves the hold into a value without a lifetime, leaving `self` empty.
    pub fn detach(&mut self) -> Detached {
        Detached { owner: self.owner.id, set: std::mem::take(&mut self.set), visits: std::mem::take(&mut self.visits) }
    }

    /// As [`Held::detach`], for those of its locks that are in `part`.
    pub fn detach_part(&mut self, part: ShardSet) -> Detached {
        self.owner.occupancy.leave(&mut self.visits);
        let set = self.set & part;
        self.set -= part;
        Detached { owner: self.owner.id, set, visits: Visits::default() }
    }

    /// Adds a detached hold to this one.
    ///
    /// # Panics
    /// If `detached` belongs to other locks.
    pub fn absorb(&mut self, detached: Detached) {
        let mut other = self.owner.attach(detached);
        self.set |= std::mem::take(&mut other.set);
        self.visits.absorb(&mut other.visits);
    }

    /// Releases all locks and runs the jobs that become ready. The hold can be reused.
    #[inline(always)]
    pub fn let_go(&mut self) {
        self.leave_states();
        self.owner.release(&mut self.set);
    }

    /// Ends the hold, and returns the locks that `owner` has to release. A job can swap its hold for one of other
    /// locks, which then releases itself.
    pub(super) fn end_for(mut self, owner: &QueuedLocks<S, J>) -> ShardSet {
        if self.owner.id != owner.id {
            return ShardSet::EMPTY;
        }
        self.leave_states();
        std::mem::take(&mut self.set)
    }

    #[inline(always)]
    fn leave_states(&mut self) {
        if cfg!(debug_assertions) && !std::thread::panicking() {
            self.set().iter().for_each(|index| J::check_released(self.get(index)));
        }
        self.owner.occupancy.leave(&mut self.visits);
    }

    /// Lets several states be read at once. The function returns `None` for a lock that is not held.
    #[inline]
    pub fn states<'s>(&'s mut self) -> impl Fn(usize) -> Option<&'s S>
    where
        S: Sync,
    {
        let (set, locks) = (&self.set, &self.owner.locks[..]);
        // SAFETY: as in `get`. The hold stays borrowed for `'s`, so `get` makes no other reference meanwhile.
        move |index| locks.get(index).filter(|_| set.has(index)).map(|lock| unsafe { &*lock.content.get() })
    }

    /// The state of lock `index`.
    ///
    /// # Panics
    /// When that lock is not held.
    #[inline]
    pub fn get(&mut self, index: usize) -> &mut S {
        assert!(self.set.has(index), "a lock is used that is not held");
        self.owner.occupancy.enter(index, &mut self.visits);
        // SAFETY: one hold at a time has a lock, and `&mut self` keeps that hold to one reference. A bit enters `set` by
        // winning IDLE -> HELD, or it moves there out of one of the queue's sets, under the queue's mutex. Whoever ends
        // SHARED outwaits the readers first.
        unsafe { &mut *self.owner.locks[index].content.get() }
    }
}

impl<S: Send, J: Job<S> + ?Sized> Drop for Held<'_, S, J> {
    #[inline(always)]
    fn drop(&mut self) {
        if J::ABORTS_ON_PANIC {
            drop(AbortOnUnwind::new());
        }
        self.let_go();
    }
}
