//! A moment between any two requests of all shards: for a cut, a change of role or of slots, and an upgrade.

use super::contents::Survey;
use super::context::ShardContext;
use super::hold::{ShardHold, ShardLocks};
use super::{ShardMailbox, ShardMessage};
use simurgh_cluster::SlotSet;
use simurgh_protocol::ShardSet;
use simurgh_storage::{Shard, Shards};
use std::marker::PhantomData;

/// Proof that no shard does anything else while this value lives. It gives no access to data, except by messages.
///
/// It is not `Send`, so the compiler refuses a task that keeps it across an `await`:
///
/// ```compile_fail
/// fn stall(shards: std::sync::Arc<simurgh_store::shard::ShardMailbox>) {
///     simurgh_kernel::core::spawn(async move {
///         let _all = shards.suspend().await;
///         simurgh_kernel::core::yield_now().await;
///     });
/// }
/// ```
pub struct AllShards<'a> {
    context: &'a ShardContext,
    holder: Holder<'a>,
    not_send: PhantomData<*const ()>,
}

enum Holder<'a> {
    Own(Suspension<'a>),
    Lent(&'a mut dyn Shards),
}

/// The only suspension that may outlast an `await`. A reload needs it, because no write may come between its save and its load.
pub(crate) struct Suspension<'a> {
    context: &'a ShardContext,
    held: WholeHold<'a>,
}

impl ShardMailbox {
    /// Suspends all shards, after the work that has asked for them earlier.
    pub async fn suspend(&self) -> AllShards<'_> {
        let own = Suspension { context: &self.context, held: WholeHold(self.locks.claim(self.all()).await) };
        AllShards { context: &self.context, holder: Holder::Own(own), not_send: PhantomData }
    }

    /// Takes `step` while no request is between its admission and its commit, so that none sees both sides of it.
    pub async fn between_requests<R>(&self, step: impl FnOnce() -> R) -> R {
        let all = self.suspend().await;
        let result = step();
        drop(all);
        result
    }

    /// Waits until the requests that are under way have been committed.
    pub async fn until_requests_end(&self) {
        self.between_requests(|| ()).await;
    }

    /// The suspension of a command whose row says `shards = "all"`.
    pub fn of_command<'a>(&'a self, shards: &'a mut dyn Shards) -> AllShards<'a> {
        assert!(shards.held().covers(self.all()), "all shards are held");
        AllShards { context: &self.context, holder: Holder::Lent(shards), not_send: PhantomData }
    }
}

impl<'a> AllShards<'a> {
    /// Sends a message that is for all shards.
    pub fn send(&mut self, mut message: ShardMessage<'_, '_>) {
        match &mut self.holder {
            Holder::Own(own) => own.send_to(0, &mut message),
            Holder::Lent(shards) => _ = message.handle(self.context, *shards, 0),
        }
    }

    pub fn survey(&mut self) -> Survey {
        let mut survey = Survey::default();
        self.send(ShardMessage::Survey(&mut survey));
        survey
    }

    /// The number of keys in these slots of a cluster.
    pub fn keys_in(&mut self, slots: &SlotSet) -> u64 {
        let mut keys = 0;
        self.send(ShardMessage::CountSlots(slots, &mut keys));
        keys
    }

    /// Lets the request path run commands in a suspension, such as those of a primary. Its locks are its credentials.
    #[inline]
    pub fn for_requests(&mut self, _locks: &ShardLocks) -> &mut ShardHold<'a> {
        let Holder::Own(own) = &mut self.holder else { unreachable!("a command has its hold already") };
        &mut own.held.0
    }

    pub(crate) fn prolong(self) -> Suspension<'a> {
        let Holder::Own(own) = self.holder else { unreachable!("a command cannot await") };
        own
    }
}

impl Suspension<'_> {
    pub fn all(&mut self) -> AllShards<'_> {
        AllShards { context: self.context, holder: Holder::Lent(&mut self.held), not_send: PhantomData }
    }

    pub(super) fn send_to(&mut self, index: usize, message: &mut ShardMessage<'_, '_>) {
        message.handle(self.context, &mut self.held, index);
    }
}

/// Messages take no further shard, so they need less than `HeldShards` offers.
struct WholeHold<'a>(ShardHold<'a>);

impl Shards for WholeHold<'_> {
    fn shard(&mut self, index: usize) -> &mut Shard {
        self.0.get(index)
    }

    fn held(&self) -> ShardSet {
        self.0.set()
    }
}
