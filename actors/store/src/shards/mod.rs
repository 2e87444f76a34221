//! The shards of a node behind the kernel's queued locks, and the ways to hold them.
//!
//! Everybody who meets a busy shard joins one queue. A client waits there as a [`ShardJob`], and a background task in
//! [`hold_set`]. A panic while a shard is held stops the node, because the shard may contain half a change.

pub mod census;
pub mod chores;
pub mod contention;
pub mod crowd;
pub mod gauge;
pub mod grace;
pub mod large_replies;
pub mod owed_turns;
pub mod placement;
pub mod reading;
pub mod recent_ranks;
pub mod stint;
pub mod transient;

use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::queued_lock::{Held, Job, QueuedLocks};
use simurgh_kernel::time;
use simurgh_protocol::{ShardSet, planted, rarely};
use simurgh_storage::{Shard, ShardStep, Shards};
use std::any::Any;
use std::marker::PhantomData;
use std::time::Duration;

/// All shards of a node.
pub type ShardLocks = QueuedLocks<Shard, dyn ShardJob>;
/// Exclusive access to some of them.
pub type ShardHold<'a> = Held<'a, Shard, dyn ShardJob>;

/// Work that waits in the queue of a busy shard. The trait keeps this module independent of clients.
pub trait ShardJob: Any + Send + std::fmt::Debug {
    /// Runs with all shards that the job asked for.
    fn run_queued(self: Box<Self>, held: &mut ShardHold<'_>);

    /// Whether the job may be answered with BUSY while a slow script holds its shards.
    fn can_be_turned_away(&self) -> bool;
}

impl Job<Shard> for dyn ShardJob {
    const ABORTS_ON_PANIC: bool = true;

    fn run(self: Box<Self>, held: &mut ShardHold<'_>) {
        self.run_queued(held);
    }

    fn check_released(shard: &mut Shard) {
        if let Err(error) = shard.audit_when_due() {
            let _stop = AbortOnUnwind::new();
            panic!("shard {} fails its audit: {error}", shard.index());
        }
    }
}

/// Proof that all shards are held for as long as it lives.
#[derive(Clone, Copy)]
pub struct AllShards<'a>(PhantomData<&'a ()>);

impl<'a> AllShards<'a> {
    /// Panics unless `held` has all of `locks`.
    pub fn of_hold(held: &'a ShardHold<'_>, locks: &ShardLocks) -> Self {
        Self::checked(held.set(), locks)
    }

    /// The same for a command whose row says `shards = "all"`.
    pub fn of_command(shards: &'a dyn Shards, locks: &ShardLocks) -> Self {
        Self::checked(shards.held(), locks)
    }

    fn checked(held: ShardSet, locks: &ShardLocks) -> Self {
        assert!(held.covers(locks.all()), "all shards are held");
        Self(PhantomData)
    }
}

/// A hold, as command handlers see it.
pub struct HeldShards<'a, 'b>(pub &'a mut ShardHold<'b>);

impl Shards for HeldShards<'_, '_> {
    #[inline]
    fn shard(&mut self, index: usize) -> &mut Shard {
        self.0.get(index)
    }

    fn held(&self) -> ShardSet {
        self.0.set_with_gate()
    }

    fn step_to(&mut self, next: usize, done: Option<usize>) -> ShardStep {
        rarely!(NextShardBusy, return ShardStep::Busy);
        // A hold that keeps several shards does not wait: it is likely to be what the other holder waits for.
        if !(self.0.try_take(next) || (done.is_some() && self.0.try_take_very_soon(next))) {
            return ShardStep::Busy;
        }
        let Some(done) = done else { return ShardStep::Taken(0) };
        let position = self.0.get(done).log_position;
        if self.0.try_release(done) { ShardStep::Taken(position) } else { ShardStep::Wanted }
    }

    fn try_take(&mut self, wanted: ShardSet) -> bool {
        planted!(EarlyRelease if wanted.is_empty(), self.0.let_go());
        // Only one hold at a time has the gate, so its loans cannot starve a waiter.
        (wanted - self.held()).iter().all(|index| self.0.try_take_soon(index))
            || (self.0.has(ShardSet::GATE_INDEX) && self.0.try_borrow(wanted))
    }

    fn try_overtake(&mut self, wanted: ShardSet) -> bool {
        self.0.try_overtake(wanted)
    }
}

/// Takes `set` after those who have asked for it earlier. The caller must hold no shard, and no other task of its thread may
/// block on the disk: the shards would wait for that.
pub async fn hold_set(shards: &ShardLocks, set: ShardSet) -> ShardHold<'_> {
    shards.claim(set).await
}

/// [`hold_set`] for all shards.
pub async fn hold_all(shards: &ShardLocks) -> ShardHold<'_> {
    shards.claim(shards.all()).await
}

/// Shows each shard of `set` to `read`: the idle ones one at a time, and then the busy ones together. Returns the shards
/// that it has not got within `patience`.
pub async fn read_each(
    shards: &ShardLocks,
    set: ShardSet,
    patience: Duration,
    mut read: impl FnMut(&Shard),
) -> ShardSet {
    let began_ns = time::monotonic_ns();
    let mut left = set;
    loop {
        for index in left.iter() {
            if let Some(mut held) = shards.try_hold_one(index) {
                read(held.get(index));
                left.remove(index);
            }
        }
        let time_left = patience.saturating_sub(Duration::from_nanos(time::monotonic_ns() - began_ns));
        let Some(first) = left.iter().next().filter(|_| !time_left.is_zero()) else { return left };
        let quick = left - shards.held_for_long();
        let wanted = if quick.is_empty() { ShardSet::one(first) } else { quick };
        if let Ok(mut held) = time::timeout(time_left, hold_set(shards, wanted)).await {
            wanted.iter().for_each(|index| read(held.get(index)));
            left -= wanted;
        }
    }
}

/// For commands that run without any shard.
pub struct NoShards;

impl Shards for NoShards {
    fn held(&self) -> ShardSet {
        ShardSet::EMPTY
    }

    fn shard(&mut self, index: usize) -> &mut Shard {
        panic!("shard {index} is used by a command whose row says that it needs none")
    }
}

#[cfg(all(test, not(madsim)))]
#[allow(clippy::disallowed_methods, reason = "the test needs a process that may end")]
mod tests {
    use super::*;
    use simurgh_kernel::queued_lock::Tuning;
    use simurgh_storage::{KeyHasher, Layout};
    use std::process::Command;

    #[test]
    fn a_panic_with_a_shard_held_ends_the_process() {
        if std::env::var_os("PANICS_IN_HOLD").is_some() {
            let layout = Layout { shards: 1, databases: 1, hasher: KeyHasher::new(1), tier: None };
            let shards = ShardLocks::new(Shard::all(&layout), Tuning { spins: 0, wide: 2 });
            let _held = shards.try_hold_one(0);
            panic!("half a change");
        }
        let mut child = Command::new("sh");
        child.args(["-c", "ulimit -c 0; exec \"$0\" a_panic_with_a_shard_held"]).arg(std::env::current_exe().unwrap());
        let status = child.env("PANICS_IN_HOLD", "1").output().unwrap().status;
        assert_eq!(status.code(), None, "a signal ends it, and not the test's failure");
    }
}
