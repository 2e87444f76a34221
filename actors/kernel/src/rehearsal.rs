//! Hooks for the simulator. *Points* mark code that a campaign must reach, and a node *testifies* facts to a judge.
//!
//! The planted mistakes are in [`simurgh_protocol::mistakes`].

pub use simurgh_protocol::knobs;

/// Instructions in one slice of a simulated script. Short slices give as many turns as long ones, for less processor time.
pub const SLICE: u32 = 2000;

/// A place in the node's code that is not reached on every day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Point {
    /// Recovery cut a torn tail.
    TornTail,
    /// Recovery rewrote bytes that the previous process left unsynced.
    Settled,
    /// A sync failed while more had queued behind it.
    SyncErrorInGroupCommit,
    /// The log refused writes, and took them again.
    Refusal,
    /// A job queued at a busy shard.
    Queued,
    /// A task waited in the queue for shards.
    QueuedTask,
    /// A waiter left its shards to others during a long hold.
    GaveWay,
    /// A queued client took its shards to its own core.
    SentHome,
    /// A request waited for a busy shard to evict from.
    AwaitedEviction,
    /// A blocked command was asked to retry.
    RetryOfWaiter,
    /// A reader was so slow that its requests had to wait.
    OutputPause,
    /// A client was cut by its output limit.
    OutputLimit,
    /// A reply waited for the log longer than its connection lived.
    UnsentReply,
    /// A script let others have their turn.
    ScriptTurn,
    /// A script began again with all shards, because one that it had not named was busy.
    ScriptAgain,
    /// A script that had changed data waited for a shard that it had not named.
    ScriptWait,
    /// A shard was taken from the waiter that it was reserved for.
    ReservedTaken,
    /// A long command ran on a worker thread.
    LongCommand,
    /// A hold took the shards of later requests too.
    WidenedHold,
    /// A hold moved on to another shard.
    SlidHold,
    /// A connection moved to another core.
    MovedConnection,
}

impl Point {
    /// Every point with its description.
    pub const ALL: [(Self, &'static str); 21] = [
        (Self::TornTail, "recovery cut a torn tail"),
        (Self::Settled, "recovery wrote again what was not known to be synced"),
        (Self::SyncErrorInGroupCommit, "a sync failed while more had queued behind it"),
        (Self::Refusal, "the log refused writes and took them again"),
        (Self::Queued, "a job queued at a busy shard"),
        (Self::QueuedTask, "background work queued at a busy shard"),
        (Self::GaveWay, "a waiter gave way during a long hold"),
        (Self::SentHome, "a queued client took its shards to its own core"),
        (Self::AwaitedEviction, "a request waited for a shard to evict from"),
        (Self::RetryOfWaiter, "a waiting command was told to try again by itself"),
        (Self::OutputPause, "a slow reader's requests had to wait"),
        (Self::OutputLimit, "a client was cut by its output limit"),
        (Self::UnsentReply, "a connection ended with replies that waited for the log"),
        (Self::ScriptTurn, "a script let others have their turn"),
        (Self::ScriptAgain, "a script began again with all shards"),
        (Self::ScriptWait, "a script waited for a shard that it had not named"),
        (Self::ReservedTaken, "a reserved shard was taken from its waiter"),
        (Self::LongCommand, "a long command ran on a worker thread"),
        (Self::WidenedHold, "a hold took the shards of later requests too"),
        (Self::SlidHold, "a hold moved on to another shard"),
        (Self::MovedConnection, "a connection moved to another core"),
    ];
}

/// A planted source of nondeterminism. It proves that comparing two runs of a seed detects one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leak {
    /// Entropy is drawn from the operating system.
    Entropy,
    /// Wall time is read from the machine that the simulation runs on.
    Clock,
}

impl Leak {
    /// Each with the word that names it.
    pub const ALL: [(Self, &'static str); 2] = [(Self::Entropy, "entropy"), (Self::Clock, "clock")];
}

#[cfg(not(madsim))]
mod mode {
    use super::Point;

    /// Never, outside the simulator.
    #[inline(always)]
    #[must_use]
    pub const fn is_on() -> bool {
        false
    }

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub const fn reached(_point: Point) {}

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub fn testify<T: 'static>(_fact: impl FnOnce() -> T) {}
}

#[cfg(madsim)]
mod mode {
    use std::any::Any;
    use std::cell::{Cell, RefCell};
    use std::collections::BTreeMap;

    use super::{Leak, Point};

    type Judge = Box<dyn FnMut(&dyn Any)>;

    thread_local! {
        static JUDGE: RefCell<Option<Judge>> = const { RefCell::new(None) };
        static LEAKING: Cell<Option<Leak>> = const { Cell::new(None) };
        static REACHED: RefCell<BTreeMap<Point, u64>> = const { RefCell::new(BTreeMap::new()) };
    }

    /// Whether this is a simulated timeline, where limits that are for large things hold for small ones.
    #[must_use]
    pub const fn is_on() -> bool {
        true
    }

    /// Counts that the point was reached.
    pub fn reached(point: Point) {
        REACHED.with_borrow_mut(|points| *points.entry(point).or_default() += 1);
    }

    /// Shows the timeline's judge a fact, at the moment at which it becomes true.
    pub fn testify<T: 'static>(fact: impl FnOnce() -> T) {
        JUDGE.with_borrow_mut(|judge| judge.iter_mut().next().map(|judge| judge(&fact())));
    }

    /// Sets the judge of [`testify`]. For the simulator alone.
    pub fn set_judge(judge: impl FnMut(&dyn Any) + 'static) {
        JUDGE.set(Some(Box::new(judge)));
    }

    /// Lets the real world in. For the simulator alone.
    pub fn leak(leak: Leak) {
        LEAKING.set(Some(leak));
    }

    /// Whether the real world gets in this way.
    pub(crate) fn leaks(leak: Leak) -> bool {
        LEAKING.get() == Some(leak)
    }

    /// How often each point was reached.
    #[must_use]
    pub fn points() -> BTreeMap<Point, u64> {
        REACHED.with_borrow(Clone::clone)
    }
}

pub use mode::*;
