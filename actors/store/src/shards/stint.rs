//! Gives background work that takes many steps a fair share of busy shards.
//!
//! One step for each wait in the queue would be too little: behind eight commands of 10 ms each, a snapshot of a thousand steps
//! would take 80 seconds. So a wait earns steps, and the work keeps its hold until it has taken them.

use super::{ShardHold, ShardLocks, hold_set};
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;

/// A step takes up to about a third of this time, so clients keep the larger share.
const WAIT_NS_PER_STEP: u64 = 500_000;
const EARNED_STEPS_MAX: u64 = 64;

/// The hold of work that visits shards step by step. It must end before the work awaits anything but [`Stint::hold`].
pub struct Stint<'a> {
    shards: &'a ShardLocks,
    held: ShardHold<'a>,
    earned_steps: u64,
}

impl<'a> Stint<'a> {
    pub fn new(shards: &'a ShardLocks) -> Self {
        Self { shards, held: shards.hold_nothing(), earned_steps: 0 }
    }

    /// A hold with shard `index`, for one step.
    pub async fn hold(&mut self, index: usize) -> &mut ShardHold<'a> {
        let wanted = ShardSet::one(index);
        if self.earned_steps > 0 && self.held.try_borrow(wanted) {
            self.earned_steps -= 1;
        } else {
            self.end();
            let began_ns = time::monotonic_ns();
            self.held = hold_set(self.shards, wanted).await;
            self.earned_steps = ((time::monotonic_ns() - began_ns) / WAIT_NS_PER_STEP).min(EARNED_STEPS_MAX);
        }
        &mut self.held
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
