//! Moves pushes from a client's inbox between its replies.
//!
//! A client takes pushes between two commands, never inside one. Pushes that a command causes for its own client follow right
//! behind its reply, as in Redis. They pass through the inbox too, so all subscribers hear messages in the same order.

use crate::client::Client;
use crate::client::wait::KeyWait;
use crate::observers::pubsub::Publisher;
use crate::registry::push::Push;
use simurgh_protocol::resp::Protocol;
use simurgh_storage::Shards;
use simurgh_store::shard::hold::{HeldShards, ShardHold};
use simurgh_store::stream::embargo::Embargo;
use simurgh_store::stream::log::FsyncMode;
use std::sync::Arc;

/// After a burst, a client keeps room for at most this many pushes.
const PUSHES_KEPT: usize = 4;

/// A client's pushes on their way from the inbox to the replies.
#[derive(Debug, Default)]
pub struct Pushes {
    /// Pushes to send after the current request's reply.
    aside: Vec<u8>,
    /// The current request has pushed to the client's own inbox.
    are_expected: bool,
    /// Pushes from the inbox. They stay here only while the reply of a served command or of a view is on its way.
    taken: Vec<Push>,
    /// Of the messages that this client has published in the hold under way.
    embargo: Option<Arc<Embargo>>,
}

impl Pushes {
    /// Whether no request has left a push or an embargo behind.
    pub(crate) fn are_settled(&self) -> bool {
        self.aside.is_empty() && !self.are_expected && self.embargo.is_none()
    }
}

impl Client {
    /// Writes a push after the replies, or aside while CLIENT REPLY discards them.
    pub fn out_of_band(&mut self, with: impl FnOnce(&mut simurgh_protocol::Reply)) {
        if !self.output.mode.is_silent() {
            return with(&mut self.reply);
        }
        let mut aside = simurgh_protocol::Reply::new(self.reply.protocol());
        std::mem::swap(aside.buffer(), &mut self.output.pushes.aside);
        with(&mut aside);
        std::mem::swap(aside.buffer(), &mut self.output.pushes.aside);
    }

    /// Takes the pushes from the inbox and puts them behind the replies so far. Not within a command.
    pub fn take_pushes(&mut self) {
        let mut out = std::mem::take(self.reply.buffer());
        self.write_pushes(&mut out, 0);
        *self.reply.buffer() = out;
    }

    /// Writes queued pushes before the current command's reply. Inside EXEC they must wait for its end.
    pub fn take_pushes_first(&mut self) {
        if self.rules.is_nested {
            return self.expect_pushes();
        }
        let mut out = Vec::new();
        let aside = if self.output.mode.is_silent() { self.output.pushes.aside.len() } else { 0 };
        self.write_pushes(&mut out, self.reply.len() + aside);
        self.out_of_band(|reply| reply.buffer().append(&mut out));
    }

    /// Inserts queued pushes before the reply that begins at `mark`.
    pub(crate) fn take_pushes_at(&mut self, mark: usize) {
        let mut out = Vec::new();
        let mark = mark.min(self.reply.len());
        self.write_pushes(&mut out, mark);
        self.reply.buffer().splice(mark..mark, out);
    }

    /// Appends the pushes to `out`, whose first byte will be byte `offset` of the replies.
    fn write_pushes(&mut self, out: &mut Vec<u8>, offset: usize) {
        let mut taken = std::mem::take(&mut self.output.pushes.taken);
        if taken.is_empty() {
            self.shared.inbox.take_pushes(&mut taken);
        } else {
            let mut later = Vec::new();
            self.shared.inbox.take_pushes(&mut later);
            taken.append(&mut later);
        }
        // An invalidation must not overtake the reply that it outdates.
        if self.pending.view.is_some() || self.pending.blocked.as_ref().is_some_and(KeyWait::has_tracked_reply_due) {
            self.output.pushes.taken = taken;
            return;
        }
        let (is_leaving, is_shown_lines) =
            (self.pending.close.is_some(), self.session.is_monitor && !self.output.mode.is_silent());
        let (protocol, is_subscriber) = (self.reply.protocol(), self.session.is_subscriber);
        out.reserve(taken.iter().map(Push::len).sum());
        for push in taken.drain(..) {
            let is_wanted = match &push {
                Push::Line(_) => is_shown_lines,
                Push::Message(..) => true,
                Push::Invalidation { .. } => protocol == Protocol::Resp3 || is_subscriber,
            };
            if is_wanted && !is_leaving {
                if let Push::Message(_, Some(embargo)) = &push {
                    self.hold_message(offset + out.len(), embargo);
                }
                push.write(out, protocol);
            }
        }
        if taken.capacity() <= PUSHES_KEPT {
            self.output.pushes.taken = taken;
        }
    }

    /// This client as the source of a message. `Client::settle_messages` must follow.
    pub fn publisher(&mut self) -> Publisher {
        // A script may write to further shards behind its message, so that waits for the script's end in any mode.
        let must_wait = self.node.store.log.mode() != FsyncMode::Off || self.script.in_turns;
        if self.output.pushes.embargo.is_none() && must_wait {
            self.output.pushes.embargo = Some(Embargo::new(self.promise()));
        }
        Publisher { client: self.shared.id, embargo: self.output.pushes.embargo.clone() }
    }

    /// The client's records have joined the stream. Its messages wait for its own changes, and for the last change of
    /// each shard that it may have read.
    #[inline]
    pub(crate) fn settle_messages(&mut self, held: Option<&mut ShardHold<'_>>) {
        if self.output.pushes.embargo.is_some() {
            self.settle_embargo(held);
        }
    }

    #[cold]
    fn settle_embargo(&mut self, held: Option<&mut ShardHold<'_>>) {
        let Some(embargo) = self.output.pushes.embargo.take() else { return };
        let read = held.map_or(0, |held| HeldShards(held).last_position());
        embargo.settle(self.session.durability.last_change.max(read));
    }

    /// Records that the current command pushed to its own client. That push must directly follow its reply.
    pub fn expect_pushes(&mut self) {
        self.output.pushes.are_expected = true;
    }

    /// Sends the pushes that the finished request caused.
    #[inline]
    pub(crate) fn follow_up(&mut self) {
        if !self.output.pushes.aside.is_empty() || self.output.pushes.are_expected {
            self.append_own_pushes();
        }
    }

    #[cold]
    fn append_own_pushes(&mut self) {
        self.reply.buffer().append(&mut std::mem::take(&mut self.output.pushes.aside));
        if self.output.pushes.are_expected {
            self.output.pushes.are_expected = false;
            self.take_pushes();
        }
    }
}
