//! What a client's next request needs: which shards, and whether a fiber, a worker or another hold.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::{BatchState, RunsOn};
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{Command, CommandTraits, Lookup};
use simurgh_storage::effort;
use simurgh_store::shard::hold::ShardHold;

/// A wide hold ends after the request that takes it beyond this time, because other cores may be waiting.
pub(super) const WIDE_NS_MAX: u64 = 100_000;

/// Whether the hold may keep others waiting, and has lasted long enough.
#[inline]
pub(super) fn is_in_the_way(batch: &BatchState) -> bool {
    batch.limited_since.is_some_and(|since| time::ticks_to_ns(since, batch.ticks) > WIDE_NS_MAX)
}

/// Whether a request needs an estimate.
#[inline]
pub(super) fn may_be_long(incoming: &Incoming, next: &Prepared) -> bool {
    let Lookup::Found(command) = next.found else { return false };
    let Command::Data(data) = command else { return command == Command::EXEC };
    // A walk takes turns by itself.
    incoming.args(next).len() >= effort::words_least(data) && !command.has(CommandTraits::WALKS_KEYSPACE)
}

impl Client {
    /// The shards that the next request needs.
    #[inline]
    pub(super) fn shards_wanted(&self, next: &Prepared) -> ShardSet {
        if self.is_ordinary() { next.placement.shards() } else { self.shards_wanted_by_state(next) }
    }

    /// Whether a request needs only the shards of its own keys.
    #[inline]
    pub(super) fn is_ordinary(&self) -> bool {
        self.pending.walking.is_none() && self.session.transaction.is_none() && self.session.watch.is_empty()
    }

    /// The shards of a request in the middle of a walk or a transaction, or with watched keys.
    pub(super) fn shards_wanted_by_state(&self, next: &Prepared) -> ShardSet {
        let Lookup::Found(command) = next.found else { return ShardSet::EMPTY };
        if let Some(walking) = &self.pending.walking {
            return ShardSet::one(walking.walk.shard(self.node.store.layout()));
        }
        let watched =
            if command.has(CommandTraits::ENDS_WATCH) { self.session.watch.shards() } else { ShardSet::EMPTY };
        match &self.session.transaction {
            Some(transaction) if command == Command::EXEC => transaction.shards() | watched,
            // A command that is only queued needs no shard.
            Some(_) => watched,
            None => next.placement.shards() | watched,
        }
    }

    /// Whether a request runs a script or MIGRATE, directly or by EXEC.
    #[inline]
    pub(super) fn needs_fiber(&self, next: &Prepared) -> bool {
        match &self.session.transaction {
            None => next.needs_fiber,
            Some(transaction) => transaction.needs_fiber() && matches!(next.found, Lookup::Found(Command::EXEC)),
        }
    }

    /// Whether the next request runs to its end on this thread, in one hold.
    #[inline]
    pub(super) fn runs_in_place(&self) -> bool {
        self.batch.runs_on == RunsOn::Core
            && self.pending.blocked.is_none()
            && self.is_ordinary()
            && self.incoming.peek().is_some_and(|next| !next.needs_fiber)
    }

    /// Whether the hold ends only because the batch needs another one.
    pub(super) fn continues_with_other_shards(&self, held: &ShardHold<'_>) -> bool {
        self.incoming.peek().is_some_and(|next| {
            !held.set_with_script_lock().covers(self.shards_wanted(next)) || is_in_the_way(&self.batch)
        })
    }
}
