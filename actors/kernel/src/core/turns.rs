//! Statistics of a core's event loop: wake-ups, busy time and work done.
//!
//! A turn lasts from a wake-up until the thread is idle. Only the core's own thread writes, so an update is a plain store.

use crate::time::{ticks, ticks_to_ns};
use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

thread_local! {
    /// The work done in the current turn.
    static WORK: Cell<u64> = const { Cell::new(0) };
}

/// The turn that this thread is in has done so much more: commands, for a core that serves connections.
#[inline]
pub fn note_work(amount: u64) {
    WORK.set(WORK.get() + amount);
}

/// The counters of one event loop.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct Turns {
    /// The cycle counter when the turn under way began; 0 between two.
    began: AtomicU64,
    turns: AtomicU64,
    busy_ns: AtomicU64,
    longest_ns: AtomicU64,
    most_work: AtomicU64,
    /// The highest result of `awake_ns`.
    reported_ns: AtomicU64,
}

/// A reading of [`Turns`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TurnsSoFar {
    /// Turns that have ended.
    pub turns: u64,
    /// The total duration of all turns, in nanoseconds.
    pub busy_ns: u64,
    /// Nanoseconds of the longest.
    pub longest_ns: u64,
    /// The most that one has done.
    pub most_work: u64,
}

impl Turns {
    /// The thread has woken.
    #[cfg_attr(madsim, expect(dead_code, reason = "a simulated core has no loop"))]
    pub(super) fn begin(&self) {
        self.began.store(ticks(), Relaxed);
    }

    /// Ends the turn if it has done any work, and returns whether it has.
    #[cfg(not(madsim))]
    pub(super) fn end_if_worked(&self) -> bool {
        WORK.get() > 0 && self.end()
    }

    /// Ends the turn, because the thread is idle. Returns whether the turn has done any work.
    #[cfg_attr(madsim, expect(dead_code, reason = "a simulated core has no loop"))]
    pub(super) fn end(&self) -> bool {
        let began = self.began.swap(0, Relaxed);
        let work = WORK.take();
        if began == 0 {
            return false;
        }
        let nanos = ticks_to_ns(began, ticks());
        self.turns.store(self.turns.load(Relaxed) + 1, Relaxed);
        self.busy_ns.store(self.busy_ns.load(Relaxed) + nanos, Relaxed);
        self.longest_ns.fetch_max(nanos, Relaxed);
        self.most_work.fetch_max(work, Relaxed);
        work > 0
    }

    /// The busy time including the turn under way, which never ends on a saturated core. Never decreases.
    pub fn awake_ns(&self) -> u64 {
        let (ended_ns, began) = (self.busy_ns.load(Relaxed), self.began.load(Relaxed));
        let nanos = ended_ns + if began == 0 { 0 } else { ticks_to_ns(began, ticks()) };
        self.reported_ns.fetch_max(nanos, Relaxed).max(nanos)
    }

    /// Reads the counters.
    #[must_use]
    pub fn so_far(&self) -> TurnsSoFar {
        TurnsSoFar {
            turns: self.turns.load(Relaxed),
            busy_ns: self.busy_ns.load(Relaxed),
            longest_ns: self.longest_ns.load(Relaxed),
            most_work: self.most_work.load(Relaxed),
        }
    }
}

impl TurnsSoFar {
    /// Two cores together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            turns: self.turns + other.turns,
            busy_ns: self.busy_ns + other.busy_ns,
            longest_ns: self.longest_ns.max(other.longest_ns),
            most_work: self.most_work.max(other.most_work),
        }
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn turns_are_counted_with_what_they_did() {
        let turns = Turns::default();
        turns.end();
        assert_eq!(turns.so_far(), TurnsSoFar::default());
        for work in [2, 5, 1] {
            turns.begin();
            note_work(work);
            turns.end();
        }
        let so_far = turns.so_far();
        assert_eq!((so_far.turns, so_far.most_work), (3, 5));
        assert!(so_far.longest_ns <= so_far.busy_ns);
        assert_eq!(so_far.and(so_far).turns, 6);
    }
}
