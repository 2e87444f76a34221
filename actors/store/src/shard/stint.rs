//! Gives background work that takes many steps a fair share of busy shards.
//!
//! One step for each wait in the queue would be too little: behind eight commands of 10 ms each, a snapshot of a thousand steps
//! would take 80 seconds. So a wait earns steps, and the work keeps its hold until it has taken them.

use super::hold::ShardHold;
use super::{Progress, ShardMailbox, ShardMessage};
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;

/// A step takes up to about a third of this time, so clients keep the larger share.
const WAIT_NS_PER_STEP: u64 = 500_000;
const EARNED_STEPS_MAX: u64 = 64;

/// The hold of work that visits shards step by step. It must end before the work awaits anything but a shard.
pub(super) struct Stint<'a> {
    shards: &'a ShardMailbox,
    held: ShardHold<'a>,
    earned_steps: u64,
}

impl<'a> Stint<'a> {
    pub fn new(shards: &'a ShardMailbox) -> Self {
        Self { shards, held: shards.locks.hold_nothing(), earned_steps: 0 }
    }

    /// Takes one step on shard `index`.
    pub async fn send(&mut self, index: usize, message: &mut ShardMessage<'_, '_>) -> Progress {
        self.wait_for(index).await;
        self.follow_with(index, message)
    }

    /// Takes a step on the shard that it has waited for last.
    pub fn follow_with(&mut self, index: usize, message: &mut ShardMessage<'_, '_>) -> Progress {
        self.shards.handle(&mut self.held, index, message)
    }

    pub async fn wait_for(&mut self, index: usize) {
        let wanted = ShardSet::one(index);
        if self.earned_steps > 0 && self.held.try_borrow(wanted) {
            self.earned_steps -= 1;
        } else {
            self.end();
            let began_ns = time::monotonic_ns();
            self.held = self.shards.locks.claim(wanted).await;
            self.earned_steps = ((time::monotonic_ns() - began_ns) / WAIT_NS_PER_STEP).min(EARNED_STEPS_MAX);
        }
    }

    /// Whether the next step should follow at once. If not, the stint has ended.
    pub fn goes_on(&mut self) -> bool {
        if self.earned_steps == 0 {
            self.end();
        }
        self.earned_steps > 0
    }

    /// Releases the shards.
    pub fn end(&mut self) {
        self.earned_steps = 0;
        self.held.let_go();
    }
}
