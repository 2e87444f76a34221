//! A client's pending replies, and the log positions that they wait for.
//!
//! Replies leave in order, so a waiting reply also holds back later ones.

use crate::client::Client;
use crate::client::pushes::Pushes;
use crate::client::reply_mode::ReplyMode;
use crate::registry::limits::clients_max;
use simurgh_kernel::net::{AsyncWrite, NetStream};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::is_worth_moving;
use simurgh_protocol::{Reply, planted, sometimes};
use simurgh_store::stream::embargo::Embargo;
use simurgh_store::stream::log::{AofLog, Promise};
use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker, ready};

/// This many bytes fit into any empty socket buffer.
const LAST_BYTES_MAX: usize = 4096;

/// Waiting output becomes a chunk from this size on.
const CHUNK_BYTES_MIN: usize = 32 * 1024;
/// The position of a hold whose embargo is not settled; no promise is ever kept that far.
const UNSETTLED: u64 = u64::MAX;

/// Pending output at which a client without limits pauses.
const OUTPUT_PAUSE: usize = 1 << 20;

/// Bytes of replies that no limit counts. Redis keeps as many in the client itself, up to 16 KiB if it has needed them lately.
pub const OUTPUT_UNCOUNTED: usize = 1024;

/// The state of a client's replies besides their bytes.
#[derive(Debug, Default)]
pub struct OutputState {
    /// CLIENT REPLY.
    pub mode: ReplyMode,
    pub pushes: Pushes,
    /// Replies that wait for a position of the stream, sorted by their first byte.
    pub holds: VecDeque<ReplyHold>,
    /// Bytes at the start of the replies that have been sent.
    pub sent: usize,
    /// Execution stops for a write to the socket once the replies have this length.
    pub end: usize,
    /// A script has the replies, and `Client::reply` is the buffer of its commands.
    pub is_lent: bool,
}

/// A client's replies while a script adds its result to them.
#[derive(Debug)]
pub(crate) struct LentReplies {
    pub reply: Reply,
    sent: usize,
}

impl OutputState {
    /// So many bytes have left the front of the buffer, among them all that were sent.
    #[inline]
    fn forget_front(&mut self, bytes: usize) {
        self.holds.iter_mut().for_each(|hold| hold.start = hold.start.saturating_sub(bytes));
        self.sent = 0;
    }

    /// Whether the last reply waits behind so many uncommitted bytes that the client should send no more for now.
    #[inline]
    pub fn outruns_group(&self, log: &AofLog) -> bool {
        const UNCOMMITTED_BYTES_MAX: u64 = 8 << 20;
        self.holds.back().is_some_and(|last| {
            last.promise >= Promise::Quorum
                && log.safe().saturating_sub(log.kept(Promise::Quorum)) > UNCOMMITTED_BYTES_MAX
        })
    }
}

/// Output that waits.
#[derive(Debug)]
pub struct ReplyHold {
    /// The offset in the reply buffer.
    start: usize,
    /// The position of the log that it waits for.
    position: u64,
    /// The state that the log must reach at that position.
    promise: Promise,
    /// Where an unsettled position will come from.
    embargo: Option<Arc<Embargo>>,
    /// The connection has left its waker with the embargo or with the log.
    has_waker: bool,
}

/// Pending output at which this client pauses.
fn output_pause(client: &Client) -> usize {
    let config = &client.live().config;
    let (limit, clients) = (&config.client_output_buffer_limits.normal, clients_max(config));
    Knob::OutputPause
        .or(OUTPUT_PAUSE)
        .max(limit.hard_bytes as usize)
        .max(limit.soft_bytes as usize)
        .max(clients as usize)
}

impl Client {
    /// Whether replies are to be sent before more are made.
    pub fn is_output_due(&self) -> bool {
        self.reply.len() >= self.output.end || self.reply.is_stopped()
    }

    /// Whether so much output waits that nothing more may be executed until some of it is sent.
    #[inline]
    pub fn must_pause(&self) -> bool {
        let waiting = self.output_waiting();
        let is_too_much = waiting > Knob::OutputPause.or(OUTPUT_PAUSE) && waiting > output_pause(self);
        if is_too_much {
            sometimes!(OutputPause);
        }
        planted!(UnboundedOutput, return false);
        is_too_much
    }

    /// Stops building replies at the length that closes the client, because they will never be sent.
    #[inline]
    pub(crate) fn limit_replies(&mut self) {
        let config = &self.live.config;
        let (hard_bytes, of_all) = (config.client_output_buffer_limits.normal.hard_bytes, clients_max(config) as u64);
        // The replies to a primary are dropped anyway.
        if (hard_bytes | of_all) == 0 || self.rules.is_relayed {
            return self.reply.give_up_at(usize::MAX);
        }
        let of_all = if self.shared.no_evict.load(Relaxed) { 0 } else { of_all };
        let bytes = [hard_bytes, of_all].into_iter().filter(|bytes| *bytes > 0).min().unwrap_or(u64::MAX);
        let end = usize::try_from(bytes).unwrap_or(usize::MAX).saturating_add(self.output.sent + OUTPUT_UNCOUNTED);
        self.reply.give_up_at(end.saturating_sub(self.reply.attached_bytes()));
    }

    /// Bytes of replies that have not been sent.
    pub fn output_waiting(&self) -> usize {
        self.reply.len() - self.output.sent + self.reply.attached_bytes()
    }

    /// Takes the replies together with the count of their sent bytes, which means nothing for another buffer.
    pub(crate) fn lend_replies(&mut self) -> LentReplies {
        let lent = LentReplies { reply: std::mem::take(&mut self.reply), sent: self.output.sent };
        planted!(ScriptHidesOutput, return lent);
        (self.output.sent, self.output.is_lent) = (0, true);
        lent
    }

    /// Undoes [`Client::lend_replies`].
    pub(crate) fn take_replies_back(&mut self, lent: LentReplies) {
        self.reply = lent.reply;
        self.output.sent = lent.sent;
        self.output.is_lent = false;
    }

    /// Whether the next byte to send waits for a position of the log.
    pub fn is_output_held(&self) -> bool {
        self.output.holds.front().is_some_and(|hold| hold.start <= self.output.sent)
    }

    /// The last position that a reply needs from the group.
    pub fn awaited_of_group(&self) -> Option<(Promise, u64)> {
        let hold = self.output.holds.iter().rfind(|hold| hold.promise >= Promise::Quorum)?;
        Some((hold.promise, hold.position))
    }

    /// Marks the reply at `begin` as independent of the keyspace.
    pub fn note_keyless(&mut self, begin: usize) {
        let begin = self.hold.keyless.filter(|(_, end)| *end == begin).map_or(begin, |(before, _)| before);
        self.hold.keyless = Some((begin, self.reply.len()));
    }

    /// The replies from byte `start` on wait until a promise is kept up to `position` of the log.
    pub fn hold_from(&mut self, start: usize, position: u64, promise: Promise) {
        if !self.is_kept(promise, position) {
            self.add_hold(ReplyHold { start, position, promise, embargo: None, has_waker: false });
            if matches!(promise, Promise::Synced | Promise::Quorum) {
                self.node.store.log.want_synced(self.shared.core(), position);
            }
        }
    }

    /// A node closes its clients when their writes may never be committed. Their positions are reached later all the same.
    #[inline]
    fn is_kept(&self, promise: Promise, position: u64) -> bool {
        position <= self.node.store.log.kept(promise)
            && (promise < Promise::Quorum || !self.shared.close_asap.load(Relaxed))
    }

    /// On the primary of a group, the replies from byte `start` on wait until it is known that it still was the primary.
    #[cold]
    pub(crate) fn hold_until_confirmed(&mut self, start: usize) {
        let store = &self.node.store;
        if !store.replication.is_replica() {
            planted!(UnconfirmedReads, return);
            let round = store.commitment.ask_round(&store.log);
            self.hold_from(start, round, Promise::Confirmed);
        }
    }

    /// The message at byte `start` waits for its embargo.
    pub(crate) fn hold_message(&mut self, start: usize, embargo: &Arc<Embargo>) {
        planted!(EarlyPush, return);
        let promise = embargo.promise_with(self.promise());
        if let Some(position) = embargo.position() {
            return promise.into_iter().for_each(|promise| self.hold_from(start, position, promise));
        }
        let last = self.output.holds.back().and_then(|hold| hold.embargo.as_ref());
        if last.is_none_or(|last| !Arc::ptr_eq(last, embargo)) {
            self.add_hold(ReplyHold {
                start,
                position: UNSETTLED,
                promise: promise.unwrap_or(Promise::Attempted),
                embargo: Some(embargo.clone()),
                has_waker: false,
            });
        }
    }

    /// Holds stay sorted by their start. A message is held when it is taken, but the replies before it only when their
    /// shards are released.
    #[inline]
    fn add_hold(&mut self, hold: ReplyHold) {
        if self.output.holds.back().is_none_or(|last| last.start <= hold.start) {
            return self.output.holds.push_back(hold);
        }
        self.output.holds.insert(self.output.holds.partition_point(|other| other.start <= hold.start), hold);
    }

    /// The promise for this client's replies, from the server's mode and its own choice.
    pub fn promise(&self) -> Option<Promise> {
        self.node.store.log.promise(self.session.durability.in_force())
    }

    /// Holds the latest reply until this log position is safe.
    pub(crate) fn wait_for_position(&mut self, position: u64) {
        self.hold.waits_for = self.hold.waits_for.max(position);
    }

    /// How many bytes of the replies may be sent.
    #[inline]
    pub fn sendable(&mut self) -> usize {
        let end = if self.output.holds.is_empty() { self.reply.len() } else { self.end_of_safe_output() };
        end - self.output.sent
    }

    fn end_of_safe_output(&mut self) -> usize {
        while let Some(hold) = self.output.holds.front() {
            if let Some(embargo) = hold.embargo.as_ref().filter(|embargo| embargo.position().is_some()) {
                let (start, embargo) = (hold.start, embargo.clone());
                self.output.holds.pop_front();
                self.hold_message(start, &embargo);
            } else if self.is_kept(hold.promise, hold.position) {
                self.output.holds.pop_front();
            } else {
                return hold.start.min(self.reply.len());
            }
        }
        self.reply.len()
    }

    /// Ready when the first hold may have ended. Always called with the waker of the client's connection.
    pub fn poll_hold(&mut self, waker: &Waker) -> Poll<()> {
        let Some(hold) = self.output.holds.front_mut() else { return Poll::Ready(()) };
        if std::mem::replace(&mut hold.has_waker, true) {
            return Poll::Pending;
        }
        let has_ended = match &hold.embargo {
            Some(embargo) => embargo.position_or_wake(waker).is_some(),
            None => {
                self.node.store.log.wake_when_kept(self.shared.core(), hold.promise, hold.position, waker);
                // The position may have become safe before the waker was there.
                hold.position <= self.node.store.log.kept(hold.promise)
            }
        };
        if has_ended { Poll::Ready(()) } else { Poll::Pending }
    }

    /// The connection has a new task, which the wakers left so far do not wake.
    pub fn forget_wakers(&mut self) {
        self.output.holds.iter_mut().for_each(|hold| hold.has_waker = false);
    }

    /// Whether the next `count` bytes are the connection's last, and fit into one write.
    pub fn takes_leave_with(&self, count: usize) -> bool {
        self.pending.close.is_some() && count <= LAST_BYTES_MAX && count == self.output_waiting()
    }

    /// Writes some of the next `sendable` bytes and of the attachments among them. Returns the number written.
    #[inline(always)]
    pub fn poll_send(
        &mut self,
        stream: &mut NetStream,
        cx: &mut Context<'_>,
        sendable: usize,
    ) -> Poll<io::Result<usize>> {
        let (start, end) = (self.output.sent, self.output.sent + sendable);
        let (written, from_buffer) = if self.reply.attached_bytes() == 0 {
            let written = ready!(stream.poll_write_some(cx, &self.reply.bytes()[start..end]))?;
            (written, written)
        } else {
            std::hint::cold_path();
            let written =
                ready!(Pin::new(stream).poll_write_vectored(cx, &self.reply.slices(start, end).map(IoSlice::new)))?;
            (written, self.reply.consume_slices(start, written))
        };
        self.reply.note_progress();
        self.sent(from_buffer);
        Poll::Ready(Ok(written))
    }

    /// `count` more bytes of the replies have been sent.
    pub(crate) fn sent(&mut self, count: usize) {
        self.output.sent += count;
        if self.output.sent == self.reply.len() {
            self.reply.buffer().clear();
        } else if is_worth_moving(self.output.sent, self.reply.len() - self.output.sent) {
            self.reply.drop_sent(self.output.sent);
        } else {
            return;
        }
        self.output.forget_front(self.output.sent);
    }

    /// The socket is full: the next `sendable` bytes leave the buffer as a chunk, which has no empty room and is freed once it is sent.
    #[cold]
    pub fn seal_output(&mut self, sendable: usize) {
        // A chunk precedes a byte of the buffer, so the last one stays.
        let end = self.output.sent + sendable - 1;
        let has_much_room = self.reply.buffer().capacity() > 4 * CHUNK_BYTES_MIN;
        if (end >= Knob::OutputStep.or(CHUNK_BYTES_MIN) || has_much_room) && end >= self.reply.len() / 2 {
            self.reply.seal(self.output.sent, end);
            self.output.forget_front(end);
        }
    }
}
