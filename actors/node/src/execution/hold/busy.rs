//! Answers BUSY to a request that would wait for the shards of a slow script.

use crate::client::Client;
use crate::client::incoming::Prepared;
use crate::client::reply_mode::ReplyMode;
use crate::execution::admit::Admission;
use crate::execution::admit::permission::note_refusal;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{CommandFlags, Lookup};

impl Client {
    /// Refuses the next request if it needs one of the `busy` shards of slow scripts. If all shards are busy, requests
    /// without keys are refused too. This check cannot wait for `admit`, which runs with the shards held.
    #[cold]
    pub(super) fn refuse_as_busy(&mut self, busy: ShardSet) -> bool {
        let Some(next @ Prepared { found: Lookup::Found(command), .. }) = self.incoming.peek().copied() else {
            return false;
        };
        let wanted = if self.session.queues(command) { next.placement.shards() } else { self.shards_wanted(&next) };
        let wanted = wanted | self.batch.headroom.awaited_shards();
        if (!wanted.meets(busy) && !busy.covers(self.node.locks.all()))
            || self.pending.walking.is_some()
            || command.spec().flags.contains(CommandFlags::ALLOW_BUSY)
        {
            return false;
        }
        let refusal = match Admission::of(self).admit_request(next.found, &self.incoming.args(&next)) {
            Err(refusal) => refusal,
            Ok(_) => self.node.scripting.running.busy_error(wanted).into(),
        };
        self.reply.step_mode(ReplyMode::begin);
        note_refusal(&self.session, next.found, &self.incoming.args(&next), &refusal);
        self.refuse(next.found, &refusal);
        self.end_request(next.found, None);
        self.incoming.advance();
        true
    }
}
