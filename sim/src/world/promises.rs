//! The record of what servers have promised about numbered writes: who has a write, and which crash it survives.
//!
//! Some events cancel all promises, such as FLUSHALL or the promotion of a replica that may be behind. Each begins a new
//! *epoch*. A promise counts only if its write was sent in the current epoch.

use std::collections::BTreeSet;
use std::fmt;

/// How a promise was given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PromiseKind {
    /// By the write's reply, under `appendfsync`.
    Reply,
    /// By the write's reply, under `CLIENT DURABILITY`.
    Durability,
    /// By a count of WAIT.
    Wait,
    /// By a count of WAITAOF.
    WaitAof,
    /// By `CLIENT AWAIT` of a token.
    Token,
    /// By the exit code 0 of an orderly stop.
    ExitCode,
}

/// The gravest end of a life that a write survives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Survives {
    /// None: the write is in memory.
    Nothing,
    /// `kill -9`.
    Kill,
    /// A power loss.
    PowerLoss,
}

/// One promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Promise {
    /// How it was given.
    pub kind: PromiseKind,
    /// The number of the write.
    pub write: u64,
    /// The node that has the write.
    pub node: usize,
    /// What the write survives there.
    pub survives: Survives,
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, write, node, survives } = self;
        write!(f, "write {write}, promised by {kind:?} to be on node {node} and to survive {survives:?}")
    }
}

/// The time between two events that cancel promises.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Epoch(u64);

/// The promises of the current epoch.
#[derive(Debug, Default)]
pub struct Promises {
    epoch: u64,
    /// Events that cancel promises, and that have begun but not ended.
    risks: u64,
    given: Vec<Promise>,
}

impl Promises {
    /// The epoch of a write that is sent now. None while nothing can be promised.
    pub fn epoch(&self) -> Option<Epoch> {
        (self.risks == 0).then_some(Epoch(self.epoch))
    }

    /// How often promises were cancelled.
    pub fn cancellations(&self) -> u64 {
        self.epoch
    }

    /// Records a promise about a write that was sent in `epoch`. Returns true if it counts.
    pub fn give(&mut self, epoch: Option<Epoch>, promise: Promise) -> bool {
        let counts = epoch.is_some() && epoch == self.epoch();
        self.given.extend(counts.then_some(promise));
        counts
    }

    /// Cancels all promises, also those about writes that are under way.
    pub fn cancel(&mut self) {
        self.epoch += 1;
        self.given.clear();
    }

    /// Cancels all promises, and accepts none until [`Promises::end_risk`].
    pub fn begin_risk(&mut self) {
        self.cancel();
        self.risks += 1;
    }

    /// Ends one [`Promises::begin_risk`].
    pub fn end_risk(&mut self) {
        self.risks -= 1;
    }

    /// The node has stopped with exit code 0, which promises that its files have all its writes.
    pub fn exited(&mut self, node: usize) {
        for promise in &mut self.given {
            if promise.node == node && promise.survives < Survives::PowerLoss {
                (promise.kind, promise.survives) = (PromiseKind::ExitCode, Survives::PowerLoss);
            }
        }
    }

    /// The promises that the node must keep after a life that ends in this way.
    pub fn binding(&self, node: usize, end: Survives) -> Vec<Promise> {
        self.given.iter().filter(|promise| promise.node == node && promise.survives >= end).copied().collect()
    }

    /// All promises, whichever node gave them.
    pub fn all(&self) -> Vec<Promise> {
        self.given.clone()
    }
}

/// The first promise whose write is not among `held`.
pub fn first_broken(promises: &[Promise], held: &BTreeSet<u64>) -> Option<Promise> {
    promises.iter().find(|promise| !held.contains(&promise.write)).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(write: u64, survives: Survives) -> Promise {
        Promise { kind: PromiseKind::Reply, write, node: 0, survives }
    }

    #[test]
    fn a_promise_binds_only_its_node_and_only_for_ends_that_it_survives() {
        let mut promises = Promises::default();
        for promise in [reply(1, Survives::Nothing), reply(2, Survives::Kill), reply(3, Survives::PowerLoss)] {
            assert!(promises.give(promises.epoch(), promise));
        }
        let after_kill = promises.binding(0, Survives::Kill);
        assert_eq!(first_broken(&after_kill, &BTreeSet::from([2, 3])), None);
        assert_eq!(first_broken(&after_kill, &BTreeSet::from([1, 3])), Some(reply(2, Survives::Kill)));
        assert_eq!(promises.binding(0, Survives::PowerLoss).len(), 1);
        assert!(promises.binding(1, Survives::Nothing).is_empty());
        promises.exited(0);
        assert_eq!(promises.binding(0, Survives::PowerLoss).len(), 3);
    }

    #[test]
    fn a_write_that_overlaps_a_risk_is_not_promised() {
        let mut promises = Promises::default();
        let before = promises.epoch();
        promises.begin_risk();
        let during = promises.epoch();
        assert!(!promises.give(during, reply(1, Survives::Kill)));
        promises.end_risk();
        assert!(!promises.give(before, reply(2, Survives::Kill)));
        assert!(!promises.give(during, reply(3, Survives::Kill)));
        assert!(promises.give(promises.epoch(), reply(4, Survives::Kill)));
    }
}
