//! The one queue of all who wait for locks, in the order of their arrival.
//!
//! A waiter asks for all its locks at once. A released lock is *reserved* for the first waiter that lacks it, so a
//! waiter waits only for the holds and waiters that were there before it. Locks move as sets: handing over 256 of them
//! costs the same as handing over one.
//!
//! Two rules soften the order:
//!
//! * A waiter *gives way* while a lock that it wants is held for long. It leaves its other locks to later
//!   waiters, and keeps its place.
//! * Nobody uses a reserved lock, so a holder can take it from its waiter. The waiter gets it back with the release.
//!
//! The locks of a wide hold that nobody waits for stay here as *spare*, so the next wide hold need not touch their lanes.

use super::lane::Lanes;
use simurgh_protocol::{ShardSet, sometimes};
use std::collections::VecDeque;
use std::task::{Poll, Waker};

/// How often a waiter gives up all its locks. After that it keeps each lock for whose long hold it has waited, so that a
/// series of long holds cannot starve it.
const GIVING_WAY_MAX: u8 = 3;
/// In a longer queue, finding the locks that nobody else waits for costs more than it saves.
const SHORT_QUEUE: usize = 16;

/// A place in the queue. Lower tickets come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(pub u64);

impl Ticket {
    /// Of the script lock's holder.
    pub const OVERTAKING: Self = Self(0);
}

/// Who gets a waiter's locks.
enum Recipient<J: ?Sized> {
    Job(Box<J>),
    /// The owner of the ticket, who fetches them.
    Task(Option<Waker>),
}

struct Waiter<J: ?Sized> {
    ticket: Ticket,
    wanted: ShardSet,
    reserved: ShardSet,
    /// The rest of `wanted`. While the waiter gives way, only the locks that it waits for meanwhile.
    missing: ShardSet,
    /// The locks that it does not give up.
    kept: ShardSet,
    /// How often it may still give way without keeping any.
    patience: u8,
    recipient: Recipient<J>,
}

impl<J: ?Sized> Waiter<J> {
    fn new(ticket: Ticket, wanted: ShardSet, kept: ShardSet) -> Self {
        Self {
            ticket,
            wanted,
            reserved: ShardSet::EMPTY,
            missing: wanted,
            kept,
            patience: GIVING_WAY_MAX,
            recipient: Recipient::Task(None),
        }
    }

    fn gives_way(&self) -> bool {
        self.reserved | self.missing != self.wanted
    }

    /// If it is missing a lock that is held for `long`, waits for that first, and adds its other locks to `free`.
    fn give_way(&mut self, long: ShardSet, free: &mut ShardSet) {
        let stalled = self.missing & long;
        let Some(last) = stalled.iter().last() else { return };
        if self.patience > 0 {
            self.patience -= 1;
        } else {
            self.kept |= stalled;
        }
        self.missing = (self.missing & self.kept) | ShardSet::one(last);
        *free |= self.reserved - self.kept;
        self.reserved = self.reserved & self.kept;
        if self.gives_way() {
            sometimes!(GaveWay);
        }
    }

    /// The locks that it keeps while it gives way. To other waiters they are like locks that are held for long.
    fn unused_for_long(&self) -> ShardSet {
        if self.gives_way() { self.reserved } else { ShardSet::EMPTY }
    }

    /// Takes what it is missing out of `free`.
    fn reserve(&mut self, free: &mut ShardSet) {
        let taken = self.missing & *free;
        self.reserved |= taken;
        self.missing -= taken;
        *free -= taken;
    }
}

/// Waiters that have all their locks. The caller runs or wakes them after it has unlocked the queue.
pub(super) struct Ready<J: ?Sized> {
    pub jobs: VecDeque<(Box<J>, ShardSet)>,
    pub tasks: Vec<Waker>,
}

impl<J: ?Sized> Default for Ready<J> {
    fn default() -> Self {
        Self { jobs: VecDeque::new(), tasks: Vec::new() }
    }
}

pub(super) struct Queue<J: ?Sized> {
    /// By ticket. No waiter is missing a lock that is spare, or reserved for a later waiter.
    waiters: VecDeque<Waiter<J>>,
    /// The locks of served tasks, until they are fetched.
    granted: Vec<(Ticket, ShardSet)>,
    next: Ticket,
    /// The locks whose lanes are watched: at least those that are missing, reserved, spare or held for long.
    watched: ShardSet,
    spare: ShardSet,
    long: ShardSet,
    wide: usize,
}

impl<J: ?Sized> Queue<J> {
    pub fn new(wide: usize) -> Self {
        Self {
            waiters: VecDeque::new(),
            granted: Vec::new(),
            next: Ticket(Ticket::OVERTAKING.0 + 1),
            watched: ShardSet::EMPTY,
            spare: ShardSet::EMPTY,
            long: ShardSet::EMPTY,
            wide,
        }
    }

    pub fn has_spare(&self) -> bool {
        !self.spare.is_empty()
    }

    pub fn waiters(&self) -> usize {
        self.waiters.len()
    }

    pub fn long(&self) -> ShardSet {
        self.long
    }

    /// The ticket of the first waiter, or the next ticket if nobody waits.
    pub fn first(&self) -> Ticket {
        self.waiters.front().map_or(self.next, |waiter| waiter.ticket)
    }

    /// Gives the caller all of `wanted`, or else returns its ticket.
    pub fn join(&mut self, wanted: ShardSet, lanes: &impl Lanes) -> Option<Ticket> {
        if self.spare.covers(wanted) {
            self.spare -= wanted;
            return None;
        }
        let ticket = self.next;
        self.next.0 += 1;
        self.insert(self.waiters.len(), Waiter::new(ticket, wanted, ShardSet::EMPTY), lanes)
    }

    /// Asks for `wanted` ahead of all waiters, unless such a request is open. Returns the locks of the request once it
    /// has all of them, and until then none.
    pub fn overtake(&mut self, wanted: ShardSet, lanes: &impl Lanes) -> ShardSet {
        if let Some(granted) = self.fetch(Ticket::OVERTAKING) {
            return granted;
        }
        let waits = self.first() == Ticket::OVERTAKING
            || self.insert(0, Waiter::new(Ticket::OVERTAKING, wanted, wanted), lanes).is_some();
        if waits { ShardSet::EMPTY } else { wanted }
    }

    /// Returns the waiter's ticket, or nothing if it has got its locks at once.
    fn insert(&mut self, place: usize, waiter: Waiter<J>, lanes: &impl Lanes) -> Option<Ticket> {
        let ticket = waiter.ticket;
        self.waiters.insert(place, waiter);
        let mut free = ShardSet::EMPTY;
        self.aim(place, &mut free, lanes);
        if self.waiters[place].missing.is_empty() {
            self.remove_served(place, lanes);
            return None;
        }
        Some(ticket)
    }

    /// Lets `job` wait in the place of `ticket`. Returns the job if the ticket is served: the caller holds the locks then.
    pub fn leave_job(&mut self, ticket: Ticket, job: Box<J>) -> Option<Box<J>> {
        let Some(place) = self.place_of(ticket) else {
            self.fetch(ticket).expect("a ticket waits or is served");
            return Some(job);
        };
        self.waiters[place].recipient = Recipient::Job(job);
        None
    }

    /// Ready once `ticket` no longer waits.
    pub fn poll(&mut self, ticket: Ticket, waker: &Waker) -> Poll<()> {
        let Some(place) = self.place_of(ticket) else { return Poll::Ready(()) };
        self.waiters[place].recipient = Recipient::Task(Some(waker.clone()));
        Poll::Pending
    }

    /// Gives the caller the locks of a served ticket.
    pub fn fetch(&mut self, ticket: Ticket) -> Option<ShardSet> {
        let place = self.granted.iter().position(|(served, _)| *served == ticket)?;
        Some(self.granted.swap_remove(place).1)
    }

    /// Ends a task's wait. Returns the locks that it has got so far, for the caller to release.
    pub fn cancel(&mut self, ticket: Ticket) -> ShardSet {
        match self.place_of(ticket).and_then(|place| self.waiters.remove(place)) {
            Some(waiter) => waiter.reserved,
            None => self.fetch(ticket).expect("a ticket waits or is served"),
        }
    }

    /// Removes the picked jobs that want a lock of `set`. Returns them, and their locks for the caller to release.
    pub fn remove_jobs(&mut self, set: ShardSet, mut pick: impl FnMut(&J) -> bool) -> (Vec<Box<J>>, ShardSet) {
        let mut jobs = Vec::new();
        let mut reserved = ShardSet::EMPTY;
        for waiter in std::mem::take(&mut self.waiters) {
            match waiter.recipient {
                Recipient::Job(job) if waiter.wanted.meets(set) && pick(&job) => {
                    jobs.push(job);
                    reserved |= waiter.reserved;
                }
                Recipient::Job(_) | Recipient::Task(_) => self.waiters.push_back(waiter),
            }
        }
        (jobs, reserved)
    }

    /// Gives the caller lock `index`, if it is spare.
    pub fn take_spare(&mut self, index: usize, lanes: &impl Lanes) -> bool {
        let is_spare = self.spare.has(index);
        if is_spare {
            self.spare.remove(index);
            self.watched.remove(index);
            lanes.lane(index).set_held();
        }
        is_spare
    }

    /// Makes the spare locks of `set` idle.
    pub fn free_spare(&mut self, set: ShardSet, lanes: &impl Lanes) {
        let freed = set & self.spare;
        self.spare -= freed;
        self.watched -= freed;
        freed.iter().for_each(|index| lanes.lane(index).set_idle());
    }

    /// Gives the caller the locks of `set` that are reserved for the waiters from `place` on.
    pub fn take_reserved(&mut self, place: usize, set: ShardSet) -> ShardSet {
        let mut left = set;
        for waiter in self.waiters.range_mut(place..) {
            if left.is_empty() {
                break;
            }
            let taken = waiter.reserved & left;
            if !taken.is_empty() {
                sometimes!(ReservedTaken);
                waiter.reserved -= taken;
                waiter.missing |= taken;
                left -= taken;
            }
        }
        set - left
    }

    /// Takes back `set`, which the caller has held.
    pub fn pass_on(&mut self, set: ShardSet, lanes: &impl Lanes, ready: &mut Ready<J>) {
        self.long -= set;
        (set - self.watched).iter().for_each(|index| lanes.lane(index).set_idle());
        self.distribute(set & self.watched, lanes, ready);
    }

    /// Lets the waiters for `set` give way, until its holder releases it.
    pub fn note_long(&mut self, set: ShardSet, lanes: &impl Lanes, ready: &mut Ready<J>) {
        // The caller is not trusted to hold `set`, so whatever nobody uses is dealt out again.
        let mut free = self.take_idle(set, lanes) | self.take_reserved(0, set);
        self.long |= set - free;
        for waiter in &mut self.waiters {
            if !waiter.gives_way() {
                waiter.give_way(self.long, &mut free);
                self.long |= waiter.unused_for_long();
            }
        }
        self.distribute(free, lanes, ready);
    }

    /// Reserves each lock of `free` for the first waiter that is missing it.
    fn distribute(&mut self, mut free: ShardSet, lanes: &impl Lanes, ready: &mut Ready<J>) {
        let is_wide = free.count() >= self.wide;
        let mut place = 0;
        while !free.is_empty()
            && let Some(skipped) = self.waiters.range(place..).position(|waiter| waiter.missing.meets(free))
        {
            place += skipped;
            self.waiters[place].reserve(&mut free);
            while self.waiters[place].missing.is_empty() && self.waiters[place].gives_way() {
                self.aim(place, &mut free, lanes);
            }
            if self.waiters[place].missing.is_empty() {
                self.serve(place, lanes, ready);
            } else {
                self.long |= self.waiters[place].unused_for_long();
                place += 1;
            }
        }
        self.long -= free;
        if is_wide {
            self.spare |= free;
        } else {
            self.watched -= free;
            free.iter().for_each(|index| lanes.lane(index).set_idle());
        }
    }

    /// Decides what the waiter at `place` waits for, and reserves all of it that neither a hold nor an earlier waiter has.
    fn aim(&mut self, place: usize, free: &mut ShardSet, lanes: &impl Lanes) {
        let waiter = &mut self.waiters[place];
        waiter.missing = waiter.wanted - waiter.reserved;
        waiter.give_way(self.long, free);
        let missing = waiter.missing - *free;
        *free |= self.take_idle(missing, lanes);
        *free |= self.take_reserved(place + 1, missing - *free);
        self.waiters[place].reserve(free);
    }

    /// Watches `set`, and takes those of its locks that are idle or spare.
    fn take_idle(&mut self, set: ShardSet, lanes: &impl Lanes) -> ShardSet {
        let is_taken = |index: &usize| lanes.lane(*index).watch(|| lanes.outwait_readers(*index));
        let idle: ShardSet = (set - self.watched).iter().filter(is_taken).collect();
        let spare = set & self.spare;
        self.watched |= set;
        self.spare -= set;
        idle | spare
    }

    fn serve(&mut self, place: usize, lanes: &impl Lanes, ready: &mut Ready<J>) {
        let waiter = self.remove_served(place, lanes);
        match waiter.recipient {
            Recipient::Job(job) => ready.jobs.push_back((job, waiter.wanted)),
            Recipient::Task(waker) => {
                self.granted.push((waiter.ticket, waiter.wanted));
                ready.tasks.extend(waker);
            }
        }
    }

    /// Removes a waiter that has all its locks. Those that nobody else waits for are no longer watched, so that the next
    /// job spins for them, and the queue can stay empty.
    fn remove_served(&mut self, place: usize, lanes: &impl Lanes) -> Waiter<J> {
        let waiter = self.waiters.remove(place).expect("the caller has found it");
        assert_eq!(waiter.reserved, waiter.wanted, "a waiter is served with all its locks");
        self.long -= waiter.wanted;
        if waiter.wanted.count() < self.wide && self.waiters.len() - place <= SHORT_QUEUE {
            let unwanted = self.waiters.range(place..).fold(waiter.wanted, |set, later| set - later.missing);
            self.watched -= unwanted;
            unwanted.iter().for_each(|index| lanes.lane(index).set_held());
        }
        waiter
    }

    fn place_of(&self, ticket: Ticket) -> Option<usize> {
        self.waiters.binary_search_by_key(&ticket, |waiter| waiter.ticket).ok()
    }
}
