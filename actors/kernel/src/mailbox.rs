//! Mailboxes whose jobs run on the sender's thread. Each holds an actor's state and its queued jobs.
//!
//! A job for an idle actor runs at once: same thread, arguments still borrowed, no queue and no wake-up. A job for a
//! busy actor is queued, and the actor's holder runs it before releasing. A job for several actors takes them in
//! ascending order and so is atomic over all of them without a coordinator:
//!
//! ```text
//! state of a mailbox     IDLE ──hold──> HELD ──park──> QUEUED
//!                          ^─────release──┘  ^─last popped─┘
//! ```
//!
//! There is no deadlock: a job queued at actor `i` holds only actors below `i`, and the holder of `i` never waits for a
//! lower one. The gate is a stateless actor that precedes all others. Jobs that may need more actors while running pass
//! it one at a time.
//!
//! Such a job retries until it has the missing actors, and [`Held::try_borrow`] prevents a deadlock. A job queued
//! behind the borrower, directly or indirectly, cannot begin before the borrower releases, so its actors may be used
//! meanwhile. All other holders finish without waiting. A lender is marked, so that [`Mailboxes::turn_away`] leaves it
//! in place.
//!
//! Bounded: a sender has at most one job under way, and the queue refuses more than its capacity.
//!
//! `tests/mailbox_model.rs` explores the interleavings of this file with shuttle.
#![allow(unsafe_code)]

mod lane;
mod occupancy;

use crate::rehearsal::{Point, reached};
use lane::{Acquired, Lane, Parked};
use occupancy::{Occupancy, Visits};
use simurgh_protocol::{SHARDS_MAX, ShardSet};
use std::cell::UnsafeCell;
use std::sync::atomic::{AtomicU64, Ordering};

/// Work for one or several actors with state `S`.
pub trait Job<S: Send>: Send {
    /// Runs the job with all its actors held. The job itself must notify its sender.
    fn run(self: Box<Self>, held: &mut Held<'_, S, Self>);

    /// Checks the state of an actor whose hold ends. Only builds with debug assertions call this.
    fn check_released(_state: &mut S) {}
}

/// One actor's lane and state, on cache lines of its own. The first 48 bytes of the state share the lane's line, so they come
/// to a core with the lock.
#[repr(C, align(128))]
struct Mailbox<S, J: ?Sized> {
    lane: Lane<J>,
    content: UnsafeCell<S>,
}

/// The mailboxes of a group of actors.
pub struct Mailboxes<S, J: ?Sized> {
    /// Unique in the process. An address would not do: later mailboxes may get the same one.
    id: u64,
    occupancy: Occupancy,
    /// Boxed, so that scripts do not write to the cache line that every hold reads.
    gate: Box<Mailbox<(), J>>,
    boxes: Box<[Mailbox<S, J>]>,
    capacity: usize,
    spins: u32,
}

// SAFETY: `content` is reached only through `Held`, which exists once for each mailbox at a time (see `hold` and `release`);
// jobs move between threads, hence `J: Send`.
unsafe impl<S: Send, J: Send + ?Sized> Sync for Mailboxes<S, J> {}

/// The result of [`Mailboxes::enter`].
pub enum Entered<'a, S: Send, J: Job<S> + ?Sized> {
    /// The actors are held: run the job here.
    Here(Held<'a, S, J>, Box<J>),
    /// An actor was busy, so its holder will run the job.
    Queued,
    /// An actor was busy and its queue full: try again later.
    Full(Box<J>),
}

impl<S: Send, J: Job<S> + ?Sized> Mailboxes<S, J> {
    /// One mailbox for each state. At most `capacity` jobs wait in one; a busy actor is tried `spins` times before a job queues.
    ///
    /// # Panics
    /// With more than [`SHARDS_MAX`] states.
    #[must_use]
    pub fn new(states: Vec<S>, capacity: usize, spins: u32) -> Self {
        assert!(states.len() <= SHARDS_MAX, "a set has one bit for each mailbox");
        let boxes = states.into_iter().map(|state| Mailbox { lane: Lane::new(), content: UnsafeCell::new(state) });
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        Self {
            id,
            occupancy: Occupancy::new(),
            gate: Box::new(Mailbox { lane: Lane::new(), content: UnsafeCell::new(()) }),
            boxes: boxes.collect(),
            capacity,
            spins,
        }
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.boxes.len()
    }

    /// The set of all, without the gate.
    #[must_use]
    pub fn all(&self) -> ShardSet {
        ShardSet::below(self.boxes.len())
    }

    #[inline]
    fn lane(&self, index: usize) -> &Lane<J> {
        if index == ShardSet::GATE_INDEX { &self.gate.lane } else { &self.boxes[index].lane }
    }

    /// Takes `wanted` for `job`, or leaves the job with the first actor that is busy.
    #[inline]
    pub fn enter(&self, wanted: ShardSet, job: Box<J>) -> Entered<'_, S, J> {
        match self.acquire(Parked { job, wanted, held: ShardSet::EMPTY, has_lent: false }, self.capacity) {
            Acquired::All(parked) => Entered::Here(Held::new(self, wanted), parked.job),
            Acquired::Waiting => Entered::Queued,
            Acquired::Full(parked) => {
                drop(Held::new(self, parked.held));
                Entered::Full(parked.job)
            }
        }
    }

    /// Prepares for taking actor `index` soon. Another core may have its lock in its cache.
    #[inline]
    pub fn prefetch(&self, index: usize) {
        self.boxes.get(index).inspect(|mailbox| mailbox.lane.prefetch());
    }

    /// A hold without actors, to be extended.
    #[must_use]
    #[inline]
    pub fn hold_nothing(&self) -> Held<'_, S, J> {
        Held::new(self, ShardSet::EMPTY)
    }

    /// Takes `wanted` if all of it is idle.
    #[must_use]
    #[inline]
    pub fn try_hold(&self, wanted: ShardSet) -> Option<Held<'_, S, J>> {
        let mut held = self.hold_nothing();
        held.try_extend(wanted).then_some(held)
    }

    /// Takes actor `index` if it is idle.
    #[must_use]
    #[inline]
    pub fn try_hold_one(&self, index: usize) -> Option<Held<'_, S, J>> {
        self.boxes[index].lane.hold().then(|| Held::new(self, ShardSet::one(index)))
    }

    /// Turns the result of [`Held::detach`] back into a hold.
    ///
    /// # Panics
    /// If `detached` belongs to other mailboxes.
    #[must_use]
    pub fn attach(&self, detached: Detached) -> Held<'_, S, J> {
        assert!(self.id == detached.owner, "what is attached is of these mailboxes");
        Held { owner: self, set: detached.set, borrowed: detached.borrowed, visits: detached.visits }
    }

    /// Takes the jobs that `pick` picks out of the queues of `set`, and releases what they held. The caller answers them
    /// instead of running them. A job that has lent its actors stays.
    pub fn turn_away(&self, set: ShardSet, mut pick: impl FnMut(&J) -> bool) -> Vec<Box<J>> {
        let mut jobs = Vec::new();
        for index in members(set) {
            for parked in self.lane(index).pick(|parked| !parked.has_lent && pick(&parked.job)) {
                drop(Held::new(self, parked.held));
                jobs.push(parked.job);
            }
        }
        jobs
    }

    /// Marks as lenders the jobs that wait for `set`, directly or behind another such job. Returns `set` and what those
    /// jobs hold. The caller holds `set`. A job is marked before the queues of its actors are read, so the whole chain
    /// stays in place.
    fn mark_lenders(&self, set: ShardSet) -> ShardSet {
        let (mut seen, mut to_see) = (set, set);
        while let Some(index) = to_see.pop_first() {
            for parked in self.lane(index).queue().iter_mut().filter(|parked| !parked.held.is_empty()) {
                parked.has_lent = true;
                to_see |= parked.held - seen;
                seen |= parked.held;
            }
        }
        seen
    }

    /// Unmarks the jobs that wait for `set`, which the caller holds or has borrowed. Ascending order unmarks a
    /// job only after the jobs behind it, so each queue still belongs to the caller when it is changed.
    #[cold]
    fn unmark_lenders(&self, set: ShardSet) {
        for index in members(set) {
            self.lane(index).queue().iter_mut().for_each(|parked| parked.has_lent = false);
        }
    }

    /// Takes the actors that `parked` lacks: the gate first, then in ascending order.
    #[inline]
    fn acquire(&self, mut parked: Parked<J>, capacity: usize) -> Acquired<J> {
        for index in members(parked.wanted - parked.held) {
            let lane = self.lane(index);
            if !lane.hold() && !lane.hold_within(self.spins) {
                assert!(precedes(parked.held, index), "a job waits for actor {index} while it holds {:?}", parked.held);
                let is_holding = !parked.held.is_empty();
                match lane.park(parked, capacity) {
                    Acquired::All(back) => parked = back,
                    other @ (Acquired::Waiting | Acquired::Full(_)) => {
                        let is_full = matches!(other, Acquired::Full(_));
                        reached(if is_full {
                            Point::QueueFull
                        } else if is_holding {
                            Point::QueuedHolding
                        } else {
                            Point::Queued
                        });
                        return other;
                    }
                }
            }
            parked.held.insert(index);
        }
        Acquired::All(parked)
    }

    /// Releases `set`, and runs the jobs that wait for it.
    #[inline]
    fn release(&self, set: &mut ShardSet) {
        while let Some(index) = set.pop_first() {
            if !self.lane(index).release_if_unwanted() {
                *set |= self.hand_over(index);
            }
        }
    }

    /// Gives actor `index` to the first job in its queue. If that job can run now, returns what is left to release after it.
    #[cold]
    fn hand_over(&self, index: usize) -> ShardSet {
        let Some(mut parked) = self.lane(index).release_queued() else { return ShardSet::EMPTY };
        assert_eq!(members(parked.wanted - parked.held).next(), Some(index), "a job gets its actors in order");
        parked.held.insert(index);
        // The job was accepted once, so no capacity stops it now.
        let Acquired::All(parked) = self.acquire(parked, usize::MAX) else { return ShardSet::EMPTY };
        let mut held = Held::new(self, parked.wanted);
        parked.job.run(&mut held);
        // A job can swap its hold for one of other mailboxes, which then releases itself.
        if held.owner.id == self.id { held.end() } else { ShardSet::EMPTY }
    }
}

/// The members of a set in the order in which they are taken: the gate, then ascending.
#[inline]
fn members(set: ShardSet) -> impl Iterator<Item = usize> {
    let (mut gate, mut rest) = (set.has(ShardSet::GATE_INDEX).then_some(ShardSet::GATE_INDEX), set - ShardSet::GATE);
    std::iter::from_fn(move || gate.take().or_else(|| rest.pop_first()))
}

/// Whether all of `held` is taken before actor `index`. Waiting in any other order could deadlock.
#[cold]
fn precedes(held: ShardSet, index: usize) -> bool {
    members(held | ShardSet::one(index)).last() == Some(index)
}

/// A hold without a lifetime, which can move with its job. Dropping it leaves its actors held for ever.
#[derive(Debug)]
#[must_use = "actors that are detached and not attached again stay held"]
pub struct Detached {
    /// The id of its mailboxes.
    owner: u64,
    set: ShardSet,
    borrowed: ShardSet,
    visits: Visits,
}

impl Detached {
    /// The actors that it holds.
    #[must_use]
    pub fn set(&self) -> ShardSet {
        self.set - self.borrowed
    }
}

/// Exclusive access to a set of actors. Dropping it runs the jobs that came meanwhile.
pub struct Held<'a, S: Send, J: Job<S> + ?Sized> {
    owner: &'a Mailboxes<S, J>,
    /// Held or borrowed.
    set: ShardSet,
    /// The part of `set` that belongs to jobs which wait for the rest of it.
    borrowed: ShardSet,
    visits: Visits,
}

impl<'a, S: Send, J: Job<S> + ?Sized> Held<'a, S, J> {
    #[inline]
    fn new(owner: &'a Mailboxes<S, J>, set: ShardSet) -> Self {
        Self { owner, set, borrowed: ShardSet::EMPTY, visits: Visits::default() }
    }

    /// The actors that may be used: those held, and those borrowed.
    #[must_use]
    #[inline]
    pub fn set(&self) -> ShardSet {
        self.set - ShardSet::GATE
    }

    /// Whether actor `index` may be used.
    #[must_use]
    #[inline]
    pub fn has(&self, index: usize) -> bool {
        self.set.has(index)
    }

    /// The held actors, including the gate.
    #[must_use]
    #[inline]
    pub fn set_with_gate(&self) -> ShardSet {
        self.set
    }

    /// The actors that are borrowed.
    #[must_use]
    pub fn borrowed(&self) -> ShardSet {
        self.borrowed
    }

    /// Takes further actors up to the first busy one, and returns whether all of `wanted` may be used now. Never waits,
    /// so the order does not matter. What was taken is kept after a failure too: releasing it would run other jobs in the
    /// middle of this one.
    #[inline]
    pub fn try_extend(&mut self, wanted: ShardSet) -> bool {
        members(wanted - self.set).all(|index| self.try_take(index))
    }

    /// Takes actor `index` if it is idle. It must not be held yet.
    #[inline]
    pub fn try_take(&mut self, index: usize) -> bool {
        let is_taken = self.owner.lane(index).hold();
        if is_taken {
            self.set.insert(index);
        }
        is_taken
    }

    /// As [`Held::try_take`], but tries for a moment if the actor is busy. Giving up prevents a deadlock.
    pub fn try_take_soon(&mut self, index: usize) -> bool {
        self.try_take_within(index, self.owner.spins)
    }

    /// As [`Held::try_take_soon`], for a hold that others may be waiting for meanwhile.
    pub fn try_take_very_soon(&mut self, index: usize) -> bool {
        self.try_take_within(index, self.owner.spins.div_ceil(8))
    }

    fn try_take_within(&mut self, index: usize, spins: u32) -> bool {
        let lane = self.owner.lane(index);
        let is_taken = lane.hold() || lane.hold_within(spins);
        if is_taken {
            self.set.insert(index);
        }
        is_taken
    }

    /// Releases actor `index` in the middle of the hold, unless a job waits for it, which would have to run now. Returns whether it
    /// did.
    #[inline]
    pub fn try_release(&mut self, index: usize) -> bool {
        assert!(self.set.has(index) && !self.borrowed.has(index), "an actor is released that is not held");
        // Lenders wait behind this hold, so an actor through which something is borrowed is wanted, and stays.
        self.check_states();
        self.owner.occupancy.leave(&mut self.visits);
        let is_released = self.owner.boxes[index].lane.release_if_unwanted();
        if is_released {
            self.set.remove(index);
        }
        is_released
    }

    /// Borrows the actors of jobs queued behind this hold, and takes the idle ones. Returns whether all of `wanted` is
    /// usable.
    pub fn try_borrow(&mut self, wanted: ShardSet) -> bool {
        for index in members(wanted - self.set) {
            self.try_extend(ShardSet::one(index));
        }
        self.borrowed |= self.owner.mark_lenders(self.set) - self.set;
        self.set |= self.borrowed;
        self.set.covers(wanted)
    }

    /// Moves the hold into a value without a lifetime, leaving `self` empty.
    pub fn detach(&mut self) -> Detached {
        let (set, borrowed) = (std::mem::take(&mut self.set), std::mem::take(&mut self.borrowed));
        Detached { owner: self.owner.id, set, borrowed, visits: std::mem::take(&mut self.visits) }
    }

    /// Adds a detached hold to this one.
    ///
    /// # Panics
    /// If `detached` belongs to other mailboxes.
    pub fn absorb(&mut self, detached: Detached) {
        let mut other = self.owner.attach(detached);
        self.set |= std::mem::take(&mut other.set);
        self.borrowed |= std::mem::take(&mut other.borrowed);
        self.visits.absorb(&mut other.visits);
    }

    /// Releases all actors and runs their queued jobs. The hold can be reused.
    pub fn let_go(&mut self) {
        self.owner.release(&mut self.end());
    }

    /// Gives back what was borrowed, and returns the actors that are left to release.
    #[inline]
    fn end(&mut self) -> ShardSet {
        self.check_states();
        self.owner.occupancy.leave(&mut self.visits);
        if !self.borrowed.is_empty() {
            self.owner.unmark_lenders(self.set);
            self.set = self.set - std::mem::take(&mut self.borrowed);
        }
        std::mem::take(&mut self.set)
    }

    #[inline(always)]
    fn check_states(&mut self) {
        if cfg!(debug_assertions) && !std::thread::panicking() {
            (self.set() - self.borrowed).iter().for_each(|index| J::check_released(self.get(index)));
        }
    }

    /// Lets several states be read at once. The function returns `None` for an actor that is not held.
    #[inline]
    pub fn states<'s>(&'s mut self) -> impl Fn(usize) -> Option<&'s S>
    where
        S: Sync,
    {
        let (set, boxes) = (&self.set, &self.owner.boxes[..]);
        // SAFETY: as in `get`. The hold stays borrowed for `'s`, so `get` makes no other reference meanwhile.
        move |index| boxes.get(index).filter(|_| set.has(index)).map(|mailbox| unsafe { &*mailbox.content.get() })
    }

    /// The state of actor `index`.
    ///
    /// # Panics
    /// When that actor is not held.
    #[inline]
    pub fn get(&mut self, index: usize) -> &mut S {
        assert!(self.set.has(index), "an actor is used that is not held");
        self.owner.occupancy.enter(index, &mut self.visits);
        // SAFETY: one hold at a time may use an actor, and `&mut self` keeps that hold to one reference. An own bit enters `set`
        // by winning IDLE -> HELD or by the hand-over in `release`. A bit in `borrowed` belongs to a queued job that
        // `mark_lenders` has marked: `turn_away` skips that job, and `release` reaches it only after this hold has ended.
        unsafe { &mut *self.owner.boxes[index].content.get() }
    }
}

impl<S: Send, J: Job<S> + ?Sized> Drop for Held<'_, S, J> {
    #[inline(always)]
    fn drop(&mut self) {
        if self.borrowed.is_empty() {
            self.check_states();
            self.owner.occupancy.leave(&mut self.visits);
            self.owner.release(&mut self.set);
        } else {
            self.let_go();
        }
    }
}

#[cfg(all(test, not(feature = "model-check")))]
mod tests;
