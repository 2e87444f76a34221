//! Where a hold begins, and where a request and a hold end, whichever way their commands ran.
//!
//! ```text
//! begin_hold ─> command ─> end_request ─> command ─> end_request ─> ... ─> end_hold
//! ```
//!
//! State that a request may change belongs in [`Client::end_request`]. State that lasts for a hold belongs in [`HoldState`], which
//! each hold begins anew, or else in the check of [`Client::end_hold`] that nothing is left over.
//!
//! A run of plain commands skips `end_request`. It may, because `SpecialCases` and `Effects::concern_others` end the run whenever
//! that function has work.

use crate::client::Client;
use crate::client::reply_mode::ReplyMode;
use crate::client::session::Asking;
use crate::client::state::{HoldState, MemoryHeadroom, RunsOn};
use crate::execution::commit::flush::{FLUSHALL, end_flush_request};
use simurgh_kernel::time;
use simurgh_log::FsyncMode;
use simurgh_protocol::command::{Command, Lookup, Origin};
use simurgh_protocol::{ShardSet, planted};
use simurgh_storage::Effects;
use simurgh_store::shard::hold::ShardHold;

impl Client {
    /// The client has got its shards, perhaps after a long time in a queue.
    #[inline]
    pub(crate) fn begin_hold(&mut self) {
        self.hold = HoldState { reply_start: self.reply.len(), ..HoldState::default() };
        self.node.prepare_effects(&mut self.effects);
        if self.session.rules.is_relayed {
            // Only the append-only file needs the records.
            self.effects.recording = self.node.store.log().status().mode != FsyncMode::Off;
        }
        self.choose_expiry();
        self.batch.keep_time(time::ticks());
    }

    /// Ends a request that has been answered or refused, or that has begun to wait for a key. A request that waits ends once more
    /// with its reply. `held` is the hold that it ran in, with the shards of its own keys.
    #[inline(never)]
    pub(crate) fn end_request(&mut self, found: Lookup, held: Option<(&mut ShardHold<'_>, ShardSet)>) {
        if matches!(found, Lookup::Found(FLUSHALL)) {
            end_flush_request(self);
        }
        self.reply.step_mode(ReplyMode::end);
        self.reply.follow_up(&self.session, &self.pending);
        self.session.forget_caching(found);
        if self.session.durability.is_next_used {
            self.keep_promise();
            self.hold.chosen_until = Some(self.reply.len());
            self.session.durability.end_next();
        }
        if self.session.asking != Asking::No {
            self.session.asking = self.session.asking.after_request(self.session.transaction.is_some());
        }
        self.pending.census = None;
        self.pending.deferred = None;
        self.batch.headroom = MemoryHeadroom::Unknown;
        self.batch.runs_on = if self.batch.runs_on == RunsOn::Worker { RunsOn::WorkerDone } else { RunsOn::Core };
        self.batch.keep_time(self.batch.ticks);
        let Some((held, own)) = held else { return };
        // Only a data command is known to change nothing but the shards of its own keys.
        let is_data = matches!(found, Lookup::Found(Command::Data(_)));
        if !is_data {
            self.choose_expiry();
        }
        self.commit_request(held, is_data.then_some(own));
    }

    /// Commits what the hold has done. The shards may be released afterwards.
    #[inline]
    pub(crate) fn end_hold(&mut self, held: &mut ShardHold<'_>) {
        // A request that goes on in another hold, such as a walk, may have expired a key that a command waits for.
        if !self.effects.ready.is_empty() {
            self.commit_request(held, None);
        }
        self.commit(held);
        (self.batch.limited_since, self.batch.slides) = (None, false);
        self.assert_nothing_left();
    }

    /// As [`Client::end_hold`], behind a request that needed no shard.
    pub(crate) fn end_without_hold(&mut self) {
        self.reply.pushes.settle(&self.session, None);
        self.assert_nothing_left();
    }

    /// The replies so far keep the promise that they were made under, whatever a later command of the hold chooses.
    #[inline]
    pub(crate) fn keep_promise(&mut self) {
        let has_promised = self.reply.len() > self.hold.reply_start || self.effects.has_records();
        planted!(LatePromise, let has_promised = false);
        if has_promised {
            self.hold.promise = self.hold.promise.max(self.session.promise());
            self.hold.needs_aof |= self.session.durability.needs_aof();
        }
    }

    #[inline(always)]
    fn assert_nothing_left(&self) {
        assert_committed(&self.effects);
        debug_assert!(self.outbox.served.is_empty(), "a served command's reply is left over");
        debug_assert!(self.outbox.discarded.is_empty(), "a value to be freed is left over");
        debug_assert!(self.reply.pushes.are_settled(), "a push or an embargo is left over");
        debug_assert!(!self.reply.is_lent(), "the replies are still lent to a script");
        debug_assert!(self.origin() != Origin::Transaction, "a transaction outlasts its hold");
        debug_assert!(
            self.origin() != Origin::Script && !self.script.attempt.is_abandoned(),
            "a script outlasts its hold"
        );
        debug_assert!(!self.session.durability.is_next_used, "CLIENT DURABILITY NEXT outlasts its write");
    }
}

/// With debug assertions, stops the node if an effect has not reached its receiver.
#[inline(always)]
pub(super) fn assert_committed(effects: &Effects) {
    debug_assert!(!effects.has_records(), "records are left over");
    debug_assert!(!effects.is_in_transaction(), "the records' transaction is still open");
    debug_assert!(!effects.has_news(), "events or invalidations are left over");
    debug_assert!(effects.block.is_none() && !effects.has_unusual_reply, "a command's outcome is left over");
    debug_assert!(effects.view.is_none(), "a view is left over");
    debug_assert!(effects.ready.is_empty(), "ready keys are left over");
}
