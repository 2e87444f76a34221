//! Hooks for the simulator: a node reports facts to judges, and says where it takes time or may be preempted.
//!
//! The planted mistakes are in [`simurgh_protocol::mistakes`], and the marks in [`simurgh_protocol::marks`].

pub use simurgh_protocol::knobs;

/// Instructions in one slice of a simulated script. Short slices give as many turns as long ones, for less processor time.
pub const SLICE: u32 = 2000;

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
    /// Never, outside the simulator.
    #[inline(always)]
    #[must_use]
    pub const fn is_on() -> bool {
        false
    }

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub const fn may_be_preempted() {}

    /// The time for which a thread has a lock. Only the simulator counts these.
    #[derive(Debug)]
    pub(crate) struct CriticalSection;

    impl CriticalSection {
        #[inline(always)]
        pub const fn enter() -> Self {
            Self
        }
    }

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub fn take_time(_steps: impl FnOnce() -> usize) {}

    /// Runs `work`. The simulator would let no other thread run meanwhile.
    #[inline(always)]
    pub fn without_stops<R>(work: impl FnOnce() -> R) -> R {
        work()
    }

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub fn report_fact<T: 'static>(_fact: impl FnOnce() -> T) {}
}

#[cfg(madsim)]
mod mode {
    use std::any::Any;
    use std::cell::{Cell, RefCell};

    use super::Leak;
    pub(crate) use crate::simulation::preemption::CriticalSection;
    pub use crate::simulation::preemption::{may_be_preempted, take_time, without_stops};

    type Judge = Box<dyn FnMut(&dyn Any)>;

    thread_local! {
        static JUDGES: RefCell<Vec<Judge>> = const { RefCell::new(Vec::new()) };
        static LEAKING: Cell<Option<Leak>> = const { Cell::new(None) };
    }

    /// Whether this is a simulated timeline, where limits that are for large things hold for small ones.
    #[must_use]
    pub const fn is_on() -> bool {
        true
    }

    /// Shows the timeline's judges a fact, at the moment at which it becomes true.
    pub fn report_fact<T: 'static>(fact: impl FnOnce() -> T) {
        let fact = fact();
        without_stops(|| JUDGES.with_borrow_mut(|judges| judges.iter_mut().for_each(|judge| judge(&fact))));
    }

    /// Adds a judge of [`report_fact`]. For the simulator alone.
    pub fn add_judge(judge: impl FnMut(&dyn Any) + 'static) {
        JUDGES.with_borrow_mut(|judges| judges.push(Box::new(judge)));
    }

    /// Lets the real world in. For the simulator alone.
    pub fn leak(leak: Leak) {
        LEAKING.set(Some(leak));
    }

    /// Whether the real world gets in this way.
    pub(crate) fn leaks(leak: Leak) -> bool {
        LEAKING.get() == Some(leak)
    }
}

pub use mode::*;
