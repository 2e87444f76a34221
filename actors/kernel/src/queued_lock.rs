//! Locks that share one queue, in which a waiter can leave a job for the releasing thread to run. Each guards a state.
//!
//! A job for idle locks runs at once: same thread, arguments still borrowed, no queue and no wake-up. Any other job
//! waits in the queue (`queue.rs`), and the thread that releases its last lock calls it. A task waits in the same
//! queue with a [`Claim`], and is woken instead.
//!
//! There is no deadlock, because nobody waits while it holds a lock, and the queue serves in one order. The one
//! exception is the holder of the *script lock*, a stateless lock: it may wait for more locks, and overtakes the whole queue
//! ([`Held::try_overtake`]).
//!
//! Readers can share locks for a moment, without the queue (`readers.rs`).
//!
//! The queue is bounded by its senders, each of which has a fixed number of jobs under way.
//!
//! `tests/queued_lock_model.rs` explores the interleavings of this module with shuttle.
#![allow(unsafe_code)]

mod claim;
mod held;
mod lane;
mod occupancy;
mod queue;
mod readers;

pub use claim::Claim;
pub use held::{Detached, Held};
pub use readers::Share;

use crate::sim_hooks::may_be_preempted;
use crate::spin::{Mutex, MutexGuard};
use lane::{Lane, Lanes};
use occupancy::Occupancy;
use queue::{Queue, Ready, Ticket};
use readers::Readers;
use simurgh_protocol::{SHARDS_MAX, ShardSet, sometimes};
use std::cell::UnsafeCell;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// Work that needs one or several locks, each of which guards a state `S`.
pub trait Job<S: Send>: Send {
    /// Whether a panic during a hold ends the process before the locks are released.
    const ABORTS_ON_PANIC: bool = false;

    /// Runs the job with all its locks held. The job itself must notify its sender.
    ///
    /// The calling thread goes on for as long as released locks make further jobs ready. A job ends that chain by
    /// taking its hold elsewhere ([`Held::detach`]).
    fn run(self: Box<Self>, held: &mut Held<'_, S, Self>);

    /// Checks the state of a lock whose hold ends. Only builds with debug assertions call this.
    fn check_released(_state: &mut S) {}
}

/// Settings that affect only speed.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    /// Rounds of a spin loop for which a job waits on its own thread, if nobody else waits.
    pub spins: u32,
    /// A hold of this many locks or more is *wide*. It gets them from the queue, and returns them, as one set.
    pub wide: usize,
    /// How many threads can read at the same time.
    pub readers: usize,
}

/// One lock's lane and state, on cache lines of its own. The first 56 bytes of the state share the lane's line, so they come
/// to a core with the lock.
#[repr(C, align(128))]
struct QueuedLock<S> {
    lane: Lane,
    content: UnsafeCell<S>,
}

/// The queue, with two hints that can be read without its mutex.
#[repr(align(128))]
struct SharedQueue<J: ?Sized> {
    queue: Mutex<Queue<J>>,
    has_spare: AtomicBool,
    /// The ticket of the first waiter, or the next ticket if nobody waits.
    first: AtomicU64,
}

/// A set of locks with their queue.
pub struct QueuedLocks<S, J: ?Sized> {
    /// Unique in the process. An address would not do: a later set of locks may get the same one.
    id: u64,
    occupancy: Occupancy,
    /// The script lock and the queue are boxed, so that their users do not write to the cache line that every hold reads.
    script_lock: Box<QueuedLock<()>>,
    shared: Box<SharedQueue<J>>,
    locks: Box<[QueuedLock<S>]>,
    readers: Readers,
    tuning: Tuning,
}

// SAFETY: `content` is reached only through `Held`, which exists once for each lock at a time (see `Held::get`), and through
// `Share`, which needs `S: Sync`. Jobs move between threads, hence `J: Send`.
unsafe impl<S: Send, J: Send + ?Sized> Sync for QueuedLocks<S, J> {}

/// The result of [`QueuedLocks::enter`].
pub enum Entered<'a, S: Send, J: Job<S> + ?Sized> {
    /// The locks are held: run the job here.
    Here(Held<'a, S, J>, Box<J>),
    /// A lock was busy, so the job waits in the queue.
    Queued,
}

impl<S, J: ?Sized> Lanes for QueuedLocks<S, J> {
    #[inline]
    fn lane(&self, index: usize) -> &Lane {
        if index == ShardSet::SCRIPT_LOCK_INDEX { &self.script_lock.lane } else { &self.locks[index].lane }
    }

    fn outwait_readers(&self, index: usize) {
        self.readers.outwait(index);
    }
}

impl<S: Send, J: Job<S> + ?Sized> QueuedLocks<S, J> {
    /// One lock for each state.
    ///
    /// # Panics
    /// With more than [`SHARDS_MAX`] states.
    #[must_use]
    pub fn new(states: Vec<S>, tuning: Tuning) -> Self {
        assert!(states.len() <= SHARDS_MAX, "a set has one bit for each lock");
        let locks = states.into_iter().map(|state| QueuedLock { lane: Lane::new(), content: UnsafeCell::new(state) });
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self {
            id: NEXT_ID.fetch_add(1, Relaxed),
            occupancy: Occupancy::new(),
            script_lock: Box::new(QueuedLock { lane: Lane::new(), content: UnsafeCell::new(()) }),
            shared: Box::new(SharedQueue {
                queue: Mutex::new(Queue::new(tuning.wide)),
                has_spare: AtomicBool::new(false),
                first: AtomicU64::new(0),
            }),
            locks: locks.collect(),
            readers: Readers::new(tuning.readers),
            tuning,
        }
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.locks.len()
    }

    /// The set of all, without the script lock.
    #[must_use]
    pub fn all(&self) -> ShardSet {
        ShardSet::below(self.locks.len())
    }

    /// Takes `wanted` for `job`, or leaves the job in the queue.
    #[inline]
    pub fn enter(&self, wanted: ShardSet, job: Box<J>) -> Entered<'_, S, J> {
        let served = match self.take_or_join(wanted) {
            Ok(()) => Some(job),
            Err(ticket) => self.queue().leave_job(ticket, job),
        };
        match served {
            Some(job) => Entered::Here(Held::new(self, wanted), job),
            None => {
                sometimes!(Queued);
                Entered::Queued
            }
        }
    }

    /// Takes `wanted` for a task, which waits in the queue if a lock is busy.
    pub fn claim(&self, wanted: ShardSet) -> Claim<'_, S, J> {
        Claim::new(self, wanted)
    }

    /// Waits until the locks that [`Held::try_overtake`] lacked can be taken by calling it again.
    pub async fn until_overtaken(&self) {
        std::future::poll_fn(|cx| self.queue().poll(Ticket::OVERTAKING, cx.waker())).await;
    }

    /// Prepares for taking lock `index` soon. Another core may have its lane in its cache.
    #[inline]
    pub fn prefetch(&self, index: usize) {
        self.locks.get(index).inspect(|lock| lock.lane.prefetch());
    }

    /// A hold without locks, to be extended.
    #[must_use]
    #[inline]
    pub fn hold_nothing(&self) -> Held<'_, S, J> {
        Held::new(self, ShardSet::EMPTY)
    }

    /// Takes `wanted` if all of it is idle. A lock for which somebody waits is never idle.
    #[must_use]
    #[inline]
    pub fn try_hold(&self, wanted: ShardSet) -> Option<Held<'_, S, J>> {
        let mut held = self.hold_nothing();
        held.try_extend(wanted).then_some(held)
    }

    /// Takes lock `index` if it is idle.
    #[must_use]
    #[inline]
    pub fn try_hold_one(&self, index: usize) -> Option<Held<'_, S, J>> {
        may_be_preempted();
        let is_taken = self.locks[index].lane.hold() || self.take_contended(index, 0);
        is_taken.then(|| Held::new(self, ShardSet::one(index)))
    }

    /// Says that the present hold of `set` will last long. Waiters for it then leave their other locks to later jobs,
    /// which may run within this call.
    pub fn note_long(&self, set: ShardSet) {
        let mut ready = Ready::default();
        self.with_queue(|queue| queue.note_long(set, self, &mut ready));
        self.run(ready);
    }

    /// How many jobs and tasks wait in the queue.
    #[must_use]
    pub fn waiters(&self) -> usize {
        self.queue().waiters()
    }

    /// The locks whose present holds last long.
    #[must_use]
    pub fn held_for_long(&self) -> ShardSet {
        self.queue().long()
    }

    /// Takes the jobs that want a lock of `set`, and that `pick` picks, out of the queue. The caller answers them
    /// instead of running them.
    pub fn turn_away(&self, set: ShardSet, pick: impl FnMut(&J) -> bool) -> Vec<Box<J>> {
        let (jobs, reserved) = self.with_queue(|queue| queue.remove_jobs(set, pick));
        self.pass_on(reserved);
        jobs
    }

    fn queue(&self) -> MutexGuard<'_, Queue<J>> {
        self.shared.queue.lock().expect("no job runs under the queue's mutex")
    }

    /// Changes the queue, and renews its hints.
    fn with_queue<R>(&self, change: impl FnOnce(&mut Queue<J>) -> R) -> R {
        let mut queue = self.queue();
        let result = change(&mut queue);
        self.shared.has_spare.store(queue.has_spare(), Relaxed);
        self.shared.first.store(queue.first().0, Relaxed);
        result
    }

    /// Takes a lock whose lane was not idle, if it is shared or spare, or becomes idle within `spins`.
    #[cold]
    fn take_contended(&self, index: usize, spins: u32) -> bool {
        let lane = self.lane(index);
        lane.hold_within(spins, || self.outwait_readers(index))
            || (lane.is_watched()
                && self.shared.has_spare.load(Relaxed)
                && self.with_queue(|queue| queue.take_spare(index, self)))
    }

    /// Makes the caller the holder of `wanted`, or else returns its place in the queue.
    #[inline]
    fn take_or_join(&self, wanted: ShardSet) -> Result<(), Ticket> {
        may_be_preempted();
        if wanted.count() >= self.tuning.wide {
            return self.join(wanted, self.tuning.spins);
        }
        let mut taken = ShardSet::EMPTY;
        for index in members(wanted) {
            if !self.lane(index).hold() && !self.take_contended(index, self.tuning.spins) {
                // An earlier waiter may want these locks too.
                self.release(&mut taken);
                return self.join(wanted, 0);
            }
            taken.insert(index);
            may_be_preempted();
        }
        Ok(())
    }

    /// Joins the queue, unless that has all of `wanted` to give. The first waiter spins for a moment, because a job
    /// that runs on another thread loses its caches and needs a wake-up.
    #[inline(never)]
    fn join(&self, wanted: ShardSet, spins: u32) -> Result<(), Ticket> {
        let Some(ticket) = self.with_queue(|queue| queue.join(wanted, self)) else { return Ok(()) };
        may_be_preempted();
        for _ in 0..spins {
            if self.shared.first.load(Relaxed) != ticket.0 {
                break;
            }
            std::hint::spin_loop();
        }
        Err(ticket)
    }

    /// Releases `set`, and runs the jobs that become ready.
    #[inline]
    fn release(&self, set: &mut ShardSet) {
        may_be_preempted();
        if !self.release_unwatched(set) {
            self.pass_on(std::mem::take(set));
        }
        may_be_preempted();
    }

    /// Releases locks up to the first that the queue watches. Returns whether none is left in `set`.
    #[inline]
    fn release_unwatched(&self, set: &mut ShardSet) -> bool {
        while let Some(index) = set.pop_first() {
            if !self.lane(index).release_if_unwatched() {
                set.insert(index);
                return false;
            }
        }
        true
    }

    /// Releases `set` through the queue.
    #[cold]
    fn pass_on(&self, set: ShardSet) {
        let mut ready = Ready::default();
        self.with_queue(|queue| queue.pass_on(set, self, &mut ready));
        self.run(ready);
    }

    /// Wakes the ready tasks and runs the ready jobs, and then those that their releases make ready.
    fn run(&self, mut ready: Ready<J>) {
        loop {
            ready.tasks.drain(..).for_each(std::task::Waker::wake);
            let Some((job, set)) = ready.jobs.pop_front() else { return };
            let mut held = Held::new(self, set);
            job.run(&mut held);
            may_be_preempted();
            let mut left = held.end_for(self);
            if !self.release_unwatched(&mut left) {
                self.with_queue(|queue| queue.pass_on(left, self, &mut ready));
            }
        }
    }
}

/// The members of a set in the order in which they are tried: the script lock, then ascending. With one order, two jobs never
/// spin for each other.
#[inline]
fn members(set: ShardSet) -> impl Iterator<Item = usize> {
    let (mut script_lock, mut rest) =
        (set.has(ShardSet::SCRIPT_LOCK_INDEX).then_some(ShardSet::SCRIPT_LOCK_INDEX), set - ShardSet::SCRIPT_LOCK);
    std::iter::from_fn(move || script_lock.take().or_else(|| rest.pop_first()))
}

#[cfg(all(test, not(feature = "model-check")))]
mod tests;
