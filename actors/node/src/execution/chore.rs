//! Runs recurring work on shards, such as expiry, for a caller that must not wait.
//!
//! The work on a busy shard becomes a task of its own, which waits in the queue. So a shard that is never idle still gets its
//! turn, and an endless script does not stop the timer.

use crate::node::Node;
use simurgh_kernel::core;
use simurgh_kernel::time;
use simurgh_store::shards::ShardHold;
use simurgh_store::shards::chores::ChoreKind;
use simurgh_store::shards::stint::Stint;
use std::sync::Arc;

/// Work that is done on one shard at a time, in short steps.
#[derive(Clone)]
pub struct Chore<Step> {
    pub kind: ChoreKind,
    /// The most steps for one shard.
    pub steps: usize,
    /// Takes a step on a held shard, and returns whether more is due there. It may run much later than it was asked for, so it
    /// checks itself whether the work is still allowed.
    pub step: Step,
}

impl<Step: FnMut(&Node, &mut ShardHold<'_>, usize) -> bool + Clone + Send + 'static> Chore<Step> {
    /// Works on each shard. Returns the nanoseconds of the steps that have not had to wait.
    pub async fn sweep(mut self, node: &Arc<Node>) -> u64 {
        let mut nanos = 0;
        for index in 0..node.store.layout.shards {
            for _ in 0..self.steps {
                let began_ns = time::monotonic_ns();
                let goes_on = self.step_or_queue(node, index);
                nanos += time::monotonic_ns() - began_ns;
                if !goes_on {
                    break;
                }
                core::yield_now().await;
            }
        }
        nanos
    }

    /// Takes one step if shard `index` is idle, or else queues the work. Returns whether the caller should take another step.
    pub fn step_or_queue(&mut self, node: &Arc<Node>, index: usize) -> bool {
        let Some(mut held) = node.store.shards.try_hold_one(index) else {
            self.queue(node, index);
            return false;
        };
        (self.step)(node, &mut held, index)
    }

    /// Lets the work wait for shard `index`, unless work of its kind does so already.
    pub fn queue(&self, node: &Arc<Node>, index: usize) {
        if node.chores.begin(self.kind, index) {
            core::spawn(self.clone().wait_and_work(node.clone(), index));
        }
    }

    async fn wait_and_work(mut self, node: Arc<Node>, index: usize) {
        let mut stint = Stint::new(&node.store.shards);
        for _ in 0..self.steps {
            let held = stint.hold(index).await;
            if node.store.shutdown.is_asked() || !(self.step)(&node, held, index) {
                break;
            }
            if !stint.goes_on() {
                core::yield_now().await;
            }
        }
        node.chores.end(self.kind, index);
    }
}
