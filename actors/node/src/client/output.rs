//! A client's replies on their way to its socket.

use crate::client::pushes::Pushes;
use crate::client::reply_holds::ReplyHolds;
use crate::client::reply_mode::ReplyMode;
use crate::client::session::Session;
use crate::registry::shared::ClientShared;
use simurgh_kernel::net::{AsyncWrite, NetStream};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::secret::{reserve, wipe_spare};
use simurgh_protocol::shared_bytes::is_worth_moving;
use simurgh_protocol::{Reply, planted, sometimes};
use simurgh_store::configuration::ActiveSettings;
use std::io::{self, IoSlice};
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

/// This many bytes fit into any empty socket buffer.
const LAST_BYTES_MAX: usize = 4096;

/// Waiting output becomes a chunk from this size on.
const CHUNK_BYTES_MIN: usize = 32 * 1024;

/// Pending output at which a client without limits pauses.
const OUTPUT_PAUSE: usize = 1 << 20;

/// Bytes of replies that no limit counts. Redis keeps as many in the client itself, up to 16 KiB if it has needed them lately.
pub const OUTPUT_UNCOUNTED: usize = 1024;

/// The replies that have not been sent. Commands write to it as to a [`Reply`].
#[derive(Debug)]
pub struct Output {
    pub(super) buffer: Reply,
    /// CLIENT REPLY.
    pub mode: ReplyMode,
    pub pushes: Pushes,
    pub holds: ReplyHolds,
    /// Bytes at the start of the buffer that have been sent.
    sent: usize,
    /// Execution stops for a write to the socket once the replies have this length.
    pub(crate) due_at: usize,
    /// A script has the replies, and the buffer is that of its commands.
    is_lent: bool,
    /// The buffer is wiped once it is sent.
    has_secret: bool,
}

/// A client's replies while a script adds its result to them.
#[derive(Debug)]
pub(crate) struct LentReplies {
    pub reply: Reply,
    sent: usize,
}

impl Deref for Output {
    type Target = Reply;

    #[inline(always)]
    fn deref(&self) -> &Reply {
        &self.buffer
    }
}

impl DerefMut for Output {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut Reply {
        &mut self.buffer
    }
}

/// Pending output at which a client pauses.
fn output_pause(live: &ActiveSettings) -> usize {
    let limit = &live.config.client_output_buffer_limits.normal;
    Knob::OutputPause
        .or(OUTPUT_PAUSE)
        .max(limit.hard_bytes as usize)
        .max(limit.soft_bytes as usize)
        .max(live.clients_bytes_max as usize)
}

impl Output {
    pub(super) fn new(buffer: Reply) -> Self {
        let (mode, pushes, holds) = Default::default();
        Self { buffer, mode, pushes, holds, sent: 0, due_at: 0, is_lent: false, has_secret: false }
    }

    /// Takes a step of CLIENT REPLY, such as [`ReplyMode::end`], which may drop replies.
    #[inline]
    pub fn step_mode(&mut self, step: impl FnOnce(&mut ReplyMode, &mut Reply)) {
        step(&mut self.mode, &mut self.buffer);
    }

    /// Takes the replies together with the count of their sent bytes, which means nothing for another buffer.
    pub(crate) fn lend(&mut self) -> LentReplies {
        let lent = LentReplies { reply: std::mem::take(&mut self.buffer), sent: self.sent };
        (self.sent, self.is_lent) = (0, true);
        lent
    }

    /// Undoes [`Output::lend`].
    pub(crate) fn take_back(&mut self, lent: LentReplies) {
        self.buffer = lent.reply;
        self.is_lent = false;
        self.sent = lent.sent;
    }

    pub(crate) fn is_lent(&self) -> bool {
        self.is_lent
    }

    /// Makes room for a reply that holds a password, and for some after it. A buffer that grows would leave the password behind.
    pub fn expect_secret(&mut self, bytes_max: usize) {
        self.has_secret = true;
        reserve(self.buffer.buffer(), bytes_max + CHUNK_BYTES_MIN);
    }

    /// Whether the next byte to send waits for a position of the log.
    #[inline]
    pub fn is_held(&self) -> bool {
        self.holds.cover(self.sent)
    }

    /// How many bytes of the replies may be sent.
    #[inline]
    pub fn sendable(&mut self, session: &Session) -> usize {
        let first_held = if self.holds.is_empty() { None } else { self.holds.first_held(session) };
        first_held.map_or(self.len(), |start| start.min(self.len())) - self.sent
    }

    /// Whether the next `count` bytes are all that waits, and fit into one write.
    pub fn ends_with(&self, count: usize) -> bool {
        count <= LAST_BYTES_MAX && count == self.waiting()
    }

    /// Whether replies are to be sent before more are made.
    pub fn is_due(&self) -> bool {
        self.buffer.len() >= self.due_at || self.buffer.is_stopped()
    }

    /// Whether so much output waits that nothing more may be executed until some of it is sent.
    #[inline]
    pub fn must_pause(&self, session: &Session) -> bool {
        let waiting = self.waiting();
        let is_too_much = waiting > Knob::OutputPause.or(OUTPUT_PAUSE) && waiting > output_pause(&session.live);
        if is_too_much {
            sometimes!(OutputPause);
        }
        planted!(UnboundedOutput, return false);
        is_too_much
    }

    /// Stops building replies at the length that closes the client, because they will never be sent.
    #[inline]
    pub(crate) fn limit(&mut self, session: &Session) {
        let live = &session.live;
        // The replies to a primary are dropped anyway.
        if !live.limits_replies || session.rules.is_relayed {
            return self.buffer.give_up_at(usize::MAX);
        }
        let hard_bytes = live.config.client_output_buffer_limits.normal.hard_bytes;
        let of_all = if session.shared.no_evict.load(Relaxed) { 0 } else { live.clients_bytes_max as u64 };
        let room = live.settings.container.map_or(0, |container| session.node.store.memory().room_in(container) as u64);
        let bytes = [hard_bytes, of_all, room].into_iter().filter(|bytes| *bytes > 0).min().unwrap_or(u64::MAX);
        let end = usize::try_from(bytes).unwrap_or(usize::MAX).saturating_add(self.sent + OUTPUT_UNCOUNTED);
        self.buffer.give_up_at(end.saturating_sub(self.buffer.attached_bytes()));
    }

    /// Bytes of replies that have not been sent.
    pub fn waiting(&self) -> usize {
        self.buffer.len() - self.sent + self.buffer.attached_bytes()
    }

    /// Writes some of the next `sendable` bytes and of the attachments among them. Returns the number written.
    #[inline(always)]
    pub fn poll_send(
        &mut self,
        stream: &mut NetStream,
        cx: &mut Context<'_>,
        sendable: usize,
    ) -> Poll<io::Result<usize>> {
        let (start, end) = (self.sent, self.sent + sendable);
        let (written, from_buffer) = if self.buffer.attached_bytes() == 0 {
            let written = ready!(stream.poll_write_some(cx, &self.buffer.bytes()[start..end]))?;
            (written, written)
        } else {
            std::hint::cold_path();
            let written =
                ready!(Pin::new(stream).poll_write_vectored(cx, &self.buffer.slices(start, end).map(IoSlice::new)))?;
            (written, self.buffer.consume_slices(start, written))
        };
        self.buffer.note_progress();
        self.note_sent(from_buffer);
        Poll::Ready(Ok(written))
    }

    /// `count` more bytes of the replies have been sent.
    fn note_sent(&mut self, count: usize) {
        self.sent += count;
        if self.sent == self.buffer.len() {
            self.buffer.buffer().clear();
            if self.has_secret {
                self.has_secret = false;
                wipe_spare(self.buffer.buffer());
            }
        } else if is_worth_moving(self.sent, self.buffer.len() - self.sent) {
            self.buffer.drop_sent(self.sent);
        } else {
            return;
        }
        self.forget_front(self.sent);
    }

    /// The socket is full: the next `sendable` bytes leave the buffer as a chunk, which has no empty room and is freed once it is sent.
    #[cold]
    pub fn seal_sendable(&mut self, sendable: usize) {
        // A chunk precedes a byte of the buffer, so the last one stays.
        let end = self.sent + sendable - 1;
        let has_much_room = self.buffer.buffer().capacity() > 4 * CHUNK_BYTES_MIN;
        if (end >= Knob::OutputStep.or(CHUNK_BYTES_MIN) || has_much_room) && end >= self.buffer.len() / 2 {
            self.buffer.seal(self.sent, end);
            self.forget_front(end);
        }
    }

    /// So many bytes have left the front of the buffer, among them all that were sent.
    #[inline]
    fn forget_front(&mut self, bytes: usize) {
        self.holds.shift(bytes);
        self.sent = 0;
    }

    /// Takes all bytes that have not been sent, for the next process.
    pub(crate) fn take_unsent(&mut self) -> Vec<u8> {
        let mut unsent = Vec::with_capacity(self.waiting());
        while self.sent < self.len() {
            let before = unsent.len();
            self.slices(self.sent, self.len()).iter().for_each(|slice| unsent.extend_from_slice(slice));
            self.sent += self.buffer.consume_slices(self.sent, unsent.len() - before);
        }
        unsent
    }

    /// Copies the figures of the buffer to the registry.
    #[inline]
    pub fn publish(&self, shared: &ClientShared) {
        if self.is_lent {
            return;
        }
        let waiting = self.waiting() as u64;
        shared.output.store(waiting, Relaxed);
        shared.output_capacity.store(self.capacity() as u64, Relaxed);
        if waiting > shared.output_peak.load(Relaxed) {
            shared.output_peak.store(waiting, Relaxed);
        }
    }
}
