//! The shards of a node behind the kernel's mailboxes, and the ways to hold them.
//!
//! A client that meets a busy shard joins its queue as a [`ShardJob`], and the thread that holds the shard runs it. Background
//! tasks poll instead. A panic while a shard is held stops the node, because the shard may contain half a change.

pub mod census;
pub mod contention;
pub mod gauge;
pub mod placement;
pub mod reading;
pub mod transient;

use simurgh_kernel::core::{AbortOnUnwind, yield_now};
use simurgh_kernel::mailbox::{Held, Job, Mailboxes};
use simurgh_kernel::rehearsal::{Mistake, has};
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_storage::{Shard, ShardStep, Shards};
use std::any::Any;
use std::marker::PhantomData;
use std::time::Duration;

/// All shards of a node.
pub type ShardMailboxes = Mailboxes<Shard, dyn ShardJob>;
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
pub(crate) struct AllShards<'a>(PhantomData<&'a ()>);

impl<'a> AllShards<'a> {
    /// Panics unless `held` has all of `mailboxes`.
    pub fn of_hold(held: &'a ShardHold<'_>, mailboxes: &ShardMailboxes) -> Self {
        Self::checked(held.set(), mailboxes)
    }

    /// The same for a command whose row says `shards = "all"`.
    pub fn of_command(shards: &'a dyn Shards, mailboxes: &ShardMailboxes) -> Self {
        Self::checked(shards.held(), mailboxes)
    }

    fn checked(held: ShardSet, mailboxes: &ShardMailboxes) -> Self {
        assert!(held.covers(mailboxes.all() - ShardSet::GATE), "all shards are held");
        Self(PhantomData)
    }
}

/// A hold, as command handlers see it.
pub(crate) struct HeldShards<'a, 'b>(pub &'a mut ShardHold<'b>);

impl Shards for HeldShards<'_, '_> {
    #[inline]
    fn shard(&mut self, index: usize) -> &mut Shard {
        self.0.get(index)
    }

    fn held(&self) -> ShardSet {
        self.0.set_with_gate()
    }

    fn borrowed(&self) -> ShardSet {
        self.0.borrowed()
    }

    fn step_to(&mut self, next: usize, done: Option<usize>) -> ShardStep {
        // A hold that keeps several shards does not wait: it is likely to be what the other holder waits for.
        if !(self.0.try_take(next) || (done.is_some() && self.0.try_take_very_soon(next))) {
            return ShardStep::Busy;
        }
        let Some(done) = done else { return ShardStep::Taken(0) };
        let position = self.0.get(done).log_position;
        if self.0.try_release(done) { ShardStep::Taken(position) } else { ShardStep::Wanted }
    }

    fn try_take(&mut self, wanted: ShardSet, may_borrow: bool) -> bool {
        if wanted.is_empty() && has(Mistake::EarlyRelease) {
            self.0.let_go();
        }
        self.0.try_extend(wanted) || (may_borrow && self.0.try_borrow(wanted))
    }
}

/// Retries of a busy shard before sleeping, since a script may hold it for long.
const TURNS: u32 = 64;
const REST: Duration = Duration::from_micros(100);
/// A shard that is busy for some milliseconds has a long command.
const TRIES_BEFORE_GIVING_WAY: u32 = TURNS + 3;
const GIVING_WAY_MAX: u32 = 2;

/// Takes `set` as soon as all of it is idle.
pub(crate) async fn hold_set<S: Send, J: Job<S> + ?Sized>(
    mailboxes: &Mailboxes<S, J>,
    set: ShardSet,
) -> Held<'_, S, J> {
    let mut tries = 0;
    loop {
        match mailboxes.try_hold(set) {
            Some(held) => return held,
            None => wait(&mut tries).await,
        }
    }
}

/// Takes all shards. It gives way to a few long commands, so that the other shards are served meanwhile, and then insists.
pub(crate) async fn hold_all<S: Send, J: Job<S> + ?Sized>(mailboxes: &Mailboxes<S, J>) -> Held<'_, S, J> {
    let mut given_way = 0;
    loop {
        let tries_max = if given_way < GIVING_WAY_MAX { TRIES_BEFORE_GIVING_WAY } else { u32::MAX };
        match hold_in_order(mailboxes, tries_max).await {
            Ok(held) => return held,
            Err(busy) => drop(hold_set(mailboxes, ShardSet::one(busy)).await),
        }
        given_way += 1;
    }
}

/// Takes all shards in ascending order, which ends even under load. The gate comes first, because a running script may
/// still want a shard that it has not named. Fails with a shard that has stayed busy for `tries_max` tries.
async fn hold_in_order<S: Send, J: Job<S> + ?Sized>(
    mailboxes: &Mailboxes<S, J>,
    tries_max: u32,
) -> Result<Held<'_, S, J>, usize> {
    let mut held = hold_set(mailboxes, ShardSet::GATE).await;
    for index in 0..mailboxes.count() {
        let mut tries = 0;
        while !held.try_extend(ShardSet::one(index)) {
            if tries == tries_max {
                return Err(index);
            }
            wait(&mut tries).await;
        }
    }
    Ok(held)
}

/// Yields before the next retry, or sleeps after many retries.
async fn wait(tries: &mut u32) {
    *tries += 1;
    if *tries < TURNS { yield_now().await } else { time::sleep(REST).await }
}

/// For commands that run without any shard.
pub(crate) struct NoShards;

impl Shards for NoShards {
    fn held(&self) -> ShardSet {
        ShardSet::EMPTY
    }

    fn shard(&mut self, index: usize) -> &mut Shard {
        panic!("shard {index} is used by a command whose row says that it needs none")
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    struct NoJob;

    impl Job<()> for NoJob {
        fn run(self: Box<Self>, _held: &mut Held<'_, (), Self>) {}
    }

    /// Found by seed 19 of the simulator: a snapshot that began by itself held shard 0 and waited for shard 2, which a script held that
    /// wanted shard 0.
    #[test]
    fn taking_all_shards_does_not_block_a_script_that_wants_more() {
        let mailboxes = Mailboxes::<(), NoJob>::new(vec![(); 3], 8, 0);
        // The hold of a script that declared only a key of shard 2.
        let mut script = mailboxes.try_hold(ShardSet::GATE | ShardSet::one(2)).expect("all are idle");
        let mut all = pin!(hold_all(&mailboxes));
        let mut cx = Context::from_waker(Waker::noop());
        for _ in 0..TURNS / 2 {
            assert!(all.as_mut().poll(&mut cx).is_pending());
        }
        assert!(script.try_extend(ShardSet::one(0)) || script.try_borrow(ShardSet::one(0)), "each waits for the other");
        drop(script);
        let Poll::Ready(held) = all.as_mut().poll(&mut cx) else { panic!("all are idle again") };
        assert_eq!(held.set(), mailboxes.all());
    }
}
