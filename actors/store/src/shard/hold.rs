//! How the request path holds shards. Only `Node` has the locks: see [`super::ShardMailbox::open_request_path`].
//!
//! A panic during a hold stops the node, because the shard may contain half a change.

use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::queued_lock::{Held, Job, QueuedLocks, Share};
use simurgh_protocol::{ShardSet, planted, rarely};
use simurgh_storage::{Shard, ShardStep, Shards};
use std::any::Any;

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

/// A hold, as command handlers see it.
pub struct HeldShards<'a, 'b>(pub &'a mut ShardHold<'b>);

impl Shards for HeldShards<'_, '_> {
    #[inline]
    fn shard(&mut self, index: usize) -> &mut Shard {
        self.0.get(index)
    }

    fn held(&self) -> ShardSet {
        self.0.set_with_script_lock()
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
        // Only one hold at a time has the script lock, so its loans cannot starve a waiter.
        (wanted - self.held()).iter().all(|index| self.0.try_take_soon(index))
            || (self.0.has(ShardSet::SCRIPT_LOCK_INDEX) && self.0.try_borrow(wanted))
    }

    fn try_overtake(&mut self, wanted: ShardSet) -> bool {
        self.0.try_overtake(wanted)
    }
}

/// Shards that other threads may read too.
pub struct SharedShards<'a>(pub Share<'a, Shard, dyn ShardJob>);

impl Shards for SharedShards<'_> {
    fn shard(&mut self, index: usize) -> &mut Shard {
        panic!("shard {index} is changed by a command whose row says that it shares shards")
    }

    #[inline]
    fn view(&mut self, index: usize) -> &Shard {
        self.0.get(index).expect("a read has the shards of its keys")
    }

    fn held(&self) -> ShardSet {
        self.0.set()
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
            let layout = Layout::new(1, 1, KeyHasher::new(1));
            let shards = ShardLocks::new(Shard::all(&layout), Tuning { readers: 1, spins: 0, wide: 2 });
            let _held = shards.try_hold_one(0);
            panic!("half a change");
        }
        let mut child = Command::new("sh");
        child.args(["-c", "ulimit -c 0; exec \"$0\" a_panic_with_a_shard_held"]).arg(std::env::current_exe().unwrap());
        let status = child.env("PANICS_IN_HOLD", "1").output().unwrap().status;
        assert_eq!(status.code(), None, "a signal ends it, and not the test's failure");
    }
}
