//! Moves pushes from a client's inbox between its replies.
//!
//! A client takes pushes between two commands, never inside one. Pushes that a command causes for its own client follow right
//! behind its reply, as in Redis. They pass through the inbox too, so all subscribers hear messages in the same order.

use crate::client::Client;
use crate::client::output::Output;
use crate::client::session::Session;
use crate::client::wait::{GivenUp, KeyWait, Pending};
use crate::observers::pubsub::{Bundle, Publisher};
use crate::registry::push::Push;
use simurgh_log::{Embargo, FsyncMode};
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use simurgh_storage::Shards;
use simurgh_store::shard::hold::{HeldShards, ShardHold};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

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
    /// Of the messages that the running transaction or script has published.
    bundle: Option<Arc<Bundle>>,
    /// The running script may take further shards after its first message.
    pub(crate) is_roaming: bool,
}

impl Pushes {
    /// Whether no request has left a push or an embargo behind.
    pub(crate) fn are_settled(&self) -> bool {
        self.aside.is_empty() && !self.are_expected && self.embargo.is_none() && self.bundle.is_none()
    }

    /// Records that the current command pushed to its own client. That push must directly follow its reply.
    pub fn expect(&mut self) {
        self.are_expected = true;
    }

    /// This client as the source of a message. [`Pushes::settle`] must follow.
    fn publisher(&mut self, session: &Session, is_in_script: bool) -> Publisher {
        // A script may write to further shards behind its message, so that waits for the script's end in any mode.
        let must_wait = session.node.store.log().status().mode != FsyncMode::Off || is_in_script;
        if self.embargo.is_none() && must_wait {
            self.embargo = Some(Embargo::new(session.promise()));
        }
        Publisher { client: session.shared.id, embargo: self.embargo.clone(), bundle: self.bundle.clone() }
    }

    /// The client's records have joined the stream. Its messages wait for its own changes, and for the last change of
    /// each shard that it may have read.
    #[inline]
    pub(crate) fn settle(&mut self, session: &Session, held: Option<&mut ShardHold<'_>>) {
        if let Some(embargo) = self.embargo.take() {
            std::hint::cold_path();
            let read = held.map_or(0, |held| HeldShards(held).last_position());
            embargo.settle(session.durability.last_change.max(read));
        }
    }
}

impl Client {
    /// This client as the source of the keyspace events and invalidations in its effects.
    pub fn publisher(&mut self) -> Publisher {
        if !self.effects.events.is_empty() {
            self.join_bundle();
        }
        self.reply.pushes.publisher(&self.session, self.script.in_turns)
    }

    /// This client as the source of a PUBLISH.
    pub fn message_publisher(&mut self) -> Publisher {
        self.join_bundle();
        self.publisher()
    }

    /// In a transaction or script, keeps the next messages together until [`Client::end_transaction`].
    fn join_bundle(&mut self) {
        let pushes = &mut self.reply.pushes;
        if self.effects.is_in_transaction() && pushes.bundle.is_none() {
            let roaming = if pushes.is_roaming { pushes.publisher(&self.session, true).embargo } else { None };
            pushes.bundle = Some(self.node.observers.pubsub.begin_bundle(self.shared.id, roaming));
        }
    }

    /// Ends a transaction, script or plug-in's command, for the change stream and for subscribers.
    #[inline]
    pub fn end_transaction(&mut self) {
        self.effects.end_transaction();
        if let Some(bundle) = self.reply.pushes.bundle.take() {
            self.node.observers.pubsub.release_bundle(&bundle);
        }
    }

    /// The client has subscribed. If that was too late for the messages of a running script, the confirmation waits until the client
    /// can read all writes of that script.
    pub fn await_missed_script(&mut self) {
        let Some(embargo) = self.node.observers.pubsub.roaming_publisher() else { return };
        self.pending.wait(move |connection| {
            Box::pin(async move {
                let ended =
                    poll_fn(|cx| embargo.position_or_wake(cx.waker()).map_or(Poll::Pending, |_| Poll::Ready(())));
                connection.attend(pin!(ended), GivenUp::WhenKilled).await
            })
        });
    }
}

impl Output {
    /// Writes a push after the replies, or aside while CLIENT REPLY discards them.
    pub fn out_of_band(&mut self, with: impl FnOnce(&mut Reply)) {
        if !self.mode.is_silent() {
            return with(&mut self.buffer);
        }
        let mut aside = Reply::new(self.buffer.protocol());
        std::mem::swap(aside.buffer(), &mut self.pushes.aside);
        with(&mut aside);
        std::mem::swap(aside.buffer(), &mut self.pushes.aside);
    }

    /// Takes the pushes from the inbox and puts them behind the replies so far. Not within a command.
    pub fn take_pushes(&mut self, session: &Session, pending: &Pending) {
        let mut out = std::mem::take(self.buffer.buffer());
        self.write_pushes(session, pending, &mut out, 0);
        *self.buffer.buffer() = out;
    }

    /// Writes queued pushes before the current command's reply. Inside EXEC they must wait for its end.
    pub fn take_pushes_first(&mut self, session: &Session, pending: &Pending) {
        if session.rules.is_nested {
            return self.pushes.expect();
        }
        let mut out = Vec::new();
        let aside = if self.mode.is_silent() { self.pushes.aside.len() } else { 0 };
        self.write_pushes(session, pending, &mut out, self.buffer.len() + aside);
        self.out_of_band(|reply| reply.buffer().append(&mut out));
    }

    /// Inserts queued pushes before the reply that begins at `mark`.
    pub(crate) fn take_pushes_at(&mut self, session: &Session, pending: &Pending, mark: usize) {
        let mut out = Vec::new();
        let mark = mark.min(self.buffer.len());
        self.write_pushes(session, pending, &mut out, mark);
        self.buffer.buffer().splice(mark..mark, out);
    }

    /// Writes the first `count` pushes of the inbox's life, as far as they still wait. A served command has run after them.
    pub(crate) fn take_earlier_pushes(&mut self, session: &Session, count: u64) {
        let later_count = (self.gather_pushes(session) - count) as usize;
        let later = self.pushes.taken.split_off(self.pushes.taken.len().saturating_sub(later_count));
        let mut out = std::mem::take(self.buffer.buffer());
        self.write_gathered(session, &mut out, 0);
        *self.buffer.buffer() = out;
        self.pushes.taken = later;
    }

    /// Appends the pushes to `out`, whose first byte will be byte `offset` of the replies.
    fn write_pushes(&mut self, session: &Session, pending: &Pending, out: &mut Vec<u8>, offset: usize) {
        self.gather_pushes(session);
        // An invalidation must not overtake the reply that it outdates.
        if !pending.has_view && !pending.blocked.as_ref().is_some_and(KeyWait::has_tracked_reply_due) {
            self.write_gathered(session, out, offset);
        }
    }

    /// Moves the pushes from the inbox behind those that were taken before. Returns how many the inbox has ever had.
    fn gather_pushes(&mut self, session: &Session) -> u64 {
        if self.pushes.taken.is_empty() {
            return session.shared.inbox.take_pushes(&mut self.pushes.taken);
        }
        let mut later = Vec::new();
        let count = session.shared.inbox.take_pushes(&mut later);
        self.pushes.taken.append(&mut later);
        count
    }

    fn write_gathered(&mut self, session: &Session, out: &mut Vec<u8>, offset: usize) {
        let mut taken = std::mem::take(&mut self.pushes.taken);
        let protocol = self.protocol();
        out.reserve(taken.iter().map(Push::len).sum());
        for push in taken.drain(..) {
            let is_wanted = match &push {
                Push::Line(_) => session.is_monitor && !self.mode.is_silent(),
                Push::Message(..) => true,
                Push::Invalidation { .. } => protocol == Protocol::Resp3 || session.is_subscriber,
            };
            if is_wanted && session.close.is_none() {
                if let Push::Message(_, Some(embargo)) = &push {
                    self.holds.add_embargo(session, offset + out.len(), embargo);
                }
                push.write(out, protocol);
            }
        }
        if taken.capacity() <= PUSHES_KEPT {
            self.pushes.taken = taken;
        }
    }

    /// Sends the pushes that the finished request caused.
    #[inline]
    pub(crate) fn follow_up(&mut self, session: &Session, pending: &Pending) {
        if !self.pushes.aside.is_empty() || self.pushes.are_expected {
            self.append_own_pushes(session, pending);
        }
    }

    #[cold]
    fn append_own_pushes(&mut self, session: &Session, pending: &Pending) {
        self.buffer.buffer().append(&mut std::mem::take(&mut self.pushes.aside));
        if self.pushes.are_expected {
            self.pushes.are_expected = false;
            self.take_pushes(session, pending);
        }
    }
}
