//! The ways to send a shard a message. No shard stays taken when one of these functions returns.
//!
//! A sender that waits must hold no shard, and no other task of its thread may block on the disk: the shards would wait for that.

use super::context::{Committer, ShardContext};
use super::hold::{HeldShards, ShardHold, ShardLocks};
use super::stint::Stint;
use super::{Progress, ShardMessage};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::queued_lock::Tuning;
use simurgh_kernel::{core, sim_hooks, time};
use simurgh_protocol::ShardSet;
use simurgh_storage::{Layout, Shard};
use std::mem::{Discriminant, discriminant};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// A message that can outlive its sender.
type Chore = ShardMessage<'static, 'static>;

/// How long a shard goes on with a message that nobody waits for: for so many steps, and beyond them until a time.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    pub steps: usize,
    pub until_ns: u64,
}

impl Effort {
    pub const fn steps(steps: usize) -> Self {
        Self { steps, until_ns: 0 }
    }

    /// Counts a step, and returns whether another may follow.
    fn goes_on(&mut self) -> bool {
        self.steps = self.steps.saturating_sub(1);
        self.steps > 0 || time::monotonic_ns() < self.until_ns
    }
}

/// All shards of a node.
pub struct ShardMailbox {
    pub(super) locks: Arc<ShardLocks>,
    pub context: ShardContext,
    /// For each shard, the kinds of message that [`ShardMailbox::queue`] has left for it.
    queued: Box<[Lock<Vec<Discriminant<Chore>>>]>,
}

impl ShardMailbox {
    pub(crate) fn new(context: ShardContext, tuning: Tuning) -> Self {
        let queued = (0..context.layout.shards).map(|_| Lock::default()).collect();
        Self { locks: Arc::new(ShardLocks::new(Shard::all(&context.layout), tuning)), context, queued }
    }

    /// Returns the locks, which requests take themselves. Only the node's constructor has `&mut self`, so no other code gets them.
    pub fn open_request_path(&mut self, committer: Weak<dyn Committer>) -> Arc<ShardLocks> {
        self.context.committer = Some(committer);
        self.locks.clone()
    }

    /// The locks, for the simulator's faults and judges. `None` in a server.
    pub fn simulated_locks(&self) -> Option<&ShardLocks> {
        sim_hooks::is_on().then_some(&self.locks)
    }

    pub fn layout(&self) -> &Layout {
        &self.context.layout
    }

    pub fn all(&self) -> ShardSet {
        self.locks.all()
    }

    pub(crate) fn has_long_hold(&self) -> bool {
        !self.locks.held_for_long().is_empty()
    }

    /// The clients and messages that wait for a shard.
    pub fn backlog(&self) -> usize {
        self.locks.waiters()
    }

    /// One step on a shard that a request holds.
    pub fn handle(&self, held: &mut ShardHold<'_>, index: usize, message: &mut ShardMessage<'_, '_>) -> Progress {
        message.handle(&self.context, &mut HeldShards(held), index)
    }

    /// One step, unless the shard is busy.
    pub fn try_ask(&self, index: usize, message: &mut ShardMessage<'_, '_>) -> Option<Progress> {
        Some(self.handle(&mut self.locks.try_hold_one(index)?, index, message))
    }

    /// Waits once for a shard. Takes a step, and up to `steps` as far as the wait has earned them.
    pub async fn ask_steps(&self, index: usize, steps: usize, mut message: ShardMessage<'_, '_>) -> Progress {
        let mut stint = Stint::new(self);
        for _ in 0..steps {
            if stint.send(index, &mut message).await == Progress::Done {
                return Progress::Done;
            }
            if !stint.goes_on() {
                break;
            }
        }
        Progress::More
    }

    /// Takes a message to these shards in turn, until each is done.
    pub async fn ask(&self, indexes: &[usize], message: ShardMessage<'_, '_>) {
        self.ask_both(indexes, message, None).await;
    }

    pub async fn ask_all(&self, message: ShardMessage<'_, '_>) {
        self.ask(&Vec::from_iter(0..self.locks.count()), message).await;
    }

    /// As [`ShardMailbox::ask`]. Each shard then handles `second`, with nothing in between.
    pub async fn ask_both(
        &self,
        indexes: &[usize],
        mut first: ShardMessage<'_, '_>,
        mut second: Option<&mut ShardMessage<'_, '_>>,
    ) {
        let mut stint = Stint::new(self);
        for &index in indexes {
            while stint.send(index, &mut first).await == Progress::More {
                if !stint.goes_on() {
                    core::give_way().await;
                }
            }
            if let Some(second) = &mut second {
                stint.follow_with(index, second);
            }
        }
    }

    /// Asks the idle shards of `left` one at a time, and then the busy ones together. Returns those that have not answered in time.
    pub(super) async fn ask_within(
        &self,
        patience: Duration,
        mut left: ShardSet,
        mut message: ShardMessage<'_, '_>,
    ) -> ShardSet {
        // Asking many idle shards may take long, and the busy ones are not to blame for that.
        let mut began_ns = None;
        loop {
            left = left.iter().filter(|index| self.try_ask(*index, &mut message).is_none()).collect();
            let now_ns = time::monotonic_ns();
            let time_left = patience.saturating_sub(Duration::from_nanos(now_ns - *began_ns.get_or_insert(now_ns)));
            let Some(first) = left.iter().next().filter(|_| !time_left.is_zero()) else { return left };
            let quick = left - self.locks.held_for_long();
            let wanted = if quick.is_empty() { ShardSet::one(first) } else { quick };
            if let Ok(mut held) = time::timeout(time_left, self.take(wanted)).await {
                wanted.iter().for_each(|index| _ = self.handle(&mut held, index, &mut message));
                left -= wanted;
            }
        }
    }

    async fn take(&self, wanted: ShardSet) -> ShardHold<'_> {
        self.locks.claim(wanted).await
    }

    /// Takes steps while the shard is idle, and queues the rest. So an endless script does not stop the timer. Returns the nanoseconds of
    /// the steps that it has taken.
    pub async fn tell(self: &Arc<Self>, index: usize, mut message: Chore, mut effort: Effort) -> u64 {
        let mut nanos = 0;
        loop {
            let began_ns = time::monotonic_ns();
            let Some(progress) = self.try_ask(index, &mut message) else {
                self.queue(index, message, effort);
                return nanos;
            };
            nanos += time::monotonic_ns() - began_ns;
            if progress == Progress::Done || !effort.goes_on() {
                return nanos;
            }
            core::yield_now().await;
        }
    }

    /// Leaves a message for a busy shard, unless one of its kind waits there already.
    pub fn queue(self: &Arc<Self>, index: usize, message: Chore, effort: Effort) {
        let mut queued = self.queued[index].lock();
        if !queued.contains(&discriminant(&message)) {
            queued.push(discriminant(&message));
            core::spawn(self.clone().deliver(index, message, effort));
        }
    }

    async fn deliver(self: Arc<Self>, index: usize, mut message: Chore, mut effort: Effort) {
        let mut stint = Stint::new(&self);
        loop {
            stint.wait_for(index).await;
            if self.context.shutdown.is_asked()
                || stint.follow_with(index, &mut message) == Progress::Done
                || !effort.goes_on()
            {
                break;
            }
            if !stint.goes_on() {
                core::yield_now().await;
            }
        }
        self.queued[index].lock().retain(|kind| *kind != discriminant(&message));
    }
}
