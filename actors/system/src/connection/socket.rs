//! A connection's reads and writes, and the limits on how much it reads ahead.

use super::{Connection, ConnectionEvent};
use crate::connection::buffers::{lend_buffers, read_room, take_buffers_back, trim_sent_output, widen_buffer};
use crate::connection::limits;
use simurgh_kernel::net::AsyncWrite;
use simurgh_kernel::{core, time};
use simurgh_protocol::config::Config;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::SHARED_BYTES_MIN;
use simurgh_store::news::Topic;
use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

/// Input that is taken from a blocked client before its limits are looked at.
const BLOCKED_INPUT_MAX: usize = 64 * 1024;
/// The room that an announced argument gets before any of it has arrived. From there the buffer doubles as it fills.
const READ_ROOM_MAX: usize = 1 << 20;
/// An argument gets all its room once the rest is at most this many times what has arrived, because each growth may copy.
const BELIEVED_FACTOR: usize = 32;
/// Room after a large argument for options such as `EX 60`, which would otherwise make the whole buffer move.
const OPTIONS_ROOM: usize = 128;
/// How long a connection rests when the disk or a replica has fallen behind.
const CONGESTED: Duration = Duration::from_millis(5);
/// How much unwanted input is read at once.
const DISCARDED_BYTES: usize = 16 * 1024;
/// After a write of this size the core's other connections get their turn.
const LARGE_WRITE: usize = 1 << 20;
/// A connection also yields after this much input. The runtime counts reads and not bytes, so one turn could take a hundred megabytes.
const TURN_BYTES_MAX: usize = 1 << 20;
/// A longer write may end a reply that took long to read, so `timeout` counts from there.
const QUICK_WRITE: usize = 4096;

/// Input that is taken from a client whose output waits. Many clients send all of a pipeline before they read the first reply: if
/// nothing were read meanwhile, both would wait for each other. One read can double the input, so this stays well below the limit
/// at which a slow reader would be disconnected.
fn paused_input_max(config: &Config) -> u64 {
    (config.client_query_buffer_bytes_max / 4).clamp(32 << 20, 1 << 30)
}

/// Makes room for a read of about `least` bytes. A large argument gets little more room than it needs, so that its buffer can
/// become the stored value. Memory stays proportional to what has arrived.
#[inline]
fn make_room(buffer: &mut Vec<u8>, missing: usize, least: usize) {
    let free = buffer.capacity() - buffer.len();
    if missing > least {
        let is_believed = missing / BELIEVED_FACTOR <= buffer.len();
        let wanted = if is_believed { missing } else { missing.min(buffer.len().max(READ_ROOM_MAX)) };
        if free < wanted / 4 {
            let ends_large = wanted == missing && buffer.len() + missing >= Knob::SharedString.or(SHARED_BYTES_MIN);
            buffer.reserve_exact(wanted + if ends_large { OPTIONS_ROOM } else { 0 });
        }
    } else if free < least / 4 && (missing == 0 || free < missing) {
        buffer.reserve(least);
    }
}

impl Connection {
    /// Sends what may be sent. Ready with `true` when everything has gone and the connection is to close.
    #[inline(never)]
    pub(super) fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<Result<bool, ()>> {
        loop {
            let client = self.client.as_mut().expect("the caller has looked");
            let sendable = client.reply.sendable(&client.session);
            if sendable == 0 {
                if client.reply.holds.is_empty() {
                    limits::check_output(&self.node, client);
                    return self.poll_sent(cx);
                }
                ready!(client.reply.holds.poll_first(&client.session, cx.waker()));
                continue;
            }
            if client.session.close.is_some() && client.reply.ends_with(sendable) {
                // Unregister first, so that the client is unlisted on every core once its last reply arrives.
                self.node.forget_client(&self.shared);
            }
            match client.reply.poll_send(&mut self.stream, cx, sendable.min(LARGE_WRITE)) {
                Poll::Pending => {
                    client.reply.seal_sendable(sendable);
                    return if limits::check_output(&self.node, client) { Poll::Pending } else { Poll::Ready(Err(())) };
                }
                Poll::Ready(Ok(count)) if count > 0 => {
                    self.out_total += count as u64;
                    self.shared.net_output.store(self.out_total, Relaxed);
                    self.node.stats().total_net_output_bytes.add(count as u64);
                    self.node.stats().total_writes_processed.add(1);
                    if count > QUICK_WRITE || !client.reply.is_empty() {
                        self.shared.last_interaction_ms.store(time::wall_ms(), Relaxed);
                    }
                    if client.reply.is_empty() {
                        trim_sent_output(client);
                    }
                    client.reply.publish(&client.shared);
                    if client.reply.is_empty() && client.reply.holds.is_empty() {
                        return self.poll_sent(cx);
                    }
                    if count >= LARGE_WRITE {
                        return core::poll_later(cx);
                    }
                }
                Poll::Ready(_) => return Poll::Ready(Err(())),
            }
        }
    }

    /// All output is written. Ready with `true` if the connection is to close, once a ring has passed the output on.
    #[inline]
    fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<Result<bool, ()>> {
        if self.client.as_ref().is_none_or(|client| client.session.close.is_none()) {
            return Poll::Ready(Ok(false));
        }
        Pin::new(&mut self.stream).poll_flush(cx).map(|flushed| flushed.map(|()| true).map_err(drop))
    }

    #[inline(always)]
    pub(super) fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        if std::mem::take(&mut self.has_read) && self.stream.poll_readable(cx).is_pending() {
            if let Some(client) = &mut self.client {
                take_buffers_back(client);
            }
            return Poll::Pending;
        }
        if self.turn_bytes >= TURN_BYTES_MAX {
            self.turn_bytes = 0;
            return Poll::Ready(ConnectionEvent::ReadEnough);
        }
        self.poll_receive(cx)
    }

    /// Reads on while a request waits, because the end of the connection lies behind all its input.
    #[cold]
    pub(super) fn poll_read_while_waiting(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        let client = self.client.as_mut().expect("the caller has looked");
        limits::measure(&self.node, client);
        // At the limit of the query buffer the client would be closed.
        if client.incoming.unparsed().len() as u64 >= client.live().config.client_query_buffer_bytes_max / 4 {
            return Poll::Pending;
        }
        self.poll_read(cx)
    }

    /// Drops the input of a connection that closes after its replies. Its client may read none before it has sent its whole pipeline.
    #[cold]
    fn poll_discard(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        match ready!(self.stream.poll_receive(cx, &mut Vec::with_capacity(DISCARDED_BYTES))) {
            Ok(0) => self.at_end = true,
            Ok(_) => cx.waker().wake_by_ref(),
            Err(_) => return Poll::Ready(ConnectionEvent::Broken),
        }
        Poll::Pending
    }

    /// Waits for the end of a congestion of this node. The pace of other nodes is a matter of time, so for that the connection rests.
    #[cold]
    fn poll_again_soon<T>(&mut self, cx: &mut Context<'_>) -> Poll<T> {
        let rest = self.rest.get_or_insert_with(|| {
            let store = self.node.store().clone();
            if !store.is_congested() {
                return Box::pin(time::sleep(CONGESTED));
            }
            Box::pin(async move { store.news().until(Topic::Log, || !store.is_congested()).await })
        });
        if rest.as_mut().poll(cx).is_ready() {
            self.rest = None;
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    /// Ready when `repl-throttle-bytes` lets the client go on. One that waits for a key is not held, because the end of its connection
    /// must be seen before it gets an element.
    #[cold]
    pub(super) fn poll_throttle(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let pending = &mut self.client.as_mut().expect("the caller has looked").pending;
        let is_blocked = pending.blocked.is_some();
        pending.throttled.take_if(|wait| is_blocked || wait.is_over(&self.node.store().log().throttle));
        if pending.throttled.is_some() { self.poll_again_soon(cx) } else { Poll::Ready(()) }
    }

    #[inline(never)]
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        let client = self.client.as_mut().expect("the caller has looked");
        if self.at_end {
            return Poll::Pending;
        }
        if client.session.close.is_some() {
            return self.poll_discard(cx);
        }
        let is_congested =
            self.node.store().is_congested() || client.reply.holds.outruns_group(self.node.store().log());
        if is_congested && !self.shared.waits() {
            take_buffers_back(client);
            return self.poll_again_soon(cx);
        }
        if client.reply.must_pause(&client.session)
            && client.incoming.pending_bytes() as u64 >= paused_input_max(&client.live().config)
        {
            return Poll::Pending;
        }
        // The end of the connection lies behind all its input, and must be seen before the client gets an element.
        if client.pending.blocked.is_some()
            && client.incoming.pending_bytes() >= BLOCKED_INPUT_MAX
            && !limits::check_buffers(&self.node, client)
        {
            return Poll::Ready(ConnectionEvent::Broken);
        }
        if client.incoming.buffer.capacity() == 0 {
            lend_buffers(client);
        }
        let least = read_room(client);
        if std::mem::take(&mut self.has_filled_buffer) {
            widen_buffer(client);
        }
        let incoming = &mut *client.incoming;
        let missing = incoming.wanted_room();
        make_room(&mut incoming.buffer, missing, least);
        match self.stream.poll_receive(cx, &mut incoming.buffer) {
            Poll::Pending => {
                take_buffers_back(client);
                Poll::Pending
            }
            // While the disk takes no writes, replies may wait for ever, and clients that give up must not pile up.
            Poll::Ready(Ok(0))
                if (client.reply.waiting() > 0 || Pin::new(&mut self.stream).poll_flush(cx).is_pending())
                    && !self.node.store().log().status().refuses =>
            {
                self.at_end = true;
                Poll::Ready(ConnectionEvent::Resume)
            }
            Poll::Ready(Ok(0)) | Poll::Ready(Err(_)) => Poll::Ready(ConnectionEvent::Broken),
            Poll::Ready(Ok(count)) => {
                (self.has_read, self.turn_bytes) = (true, self.turn_bytes + count);
                self.has_filled_buffer = client.incoming.buffer.len() == client.incoming.buffer.capacity();
                self.node.stats().total_net_input_bytes.add(count as u64);
                self.node.stats().total_reads_processed.add(1);
                // Only this connection writes the counter.
                let total = self.shared.net_input.load(Relaxed) + count as u64;
                self.shared.net_input.store(total, Relaxed);
                self.count_read();
                Poll::Ready(ConnectionEvent::Read)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_argument_gets_room_for_itself_and_for_little_else() {
        const LEAST: usize = 16 * 1024;
        let (mut buffer, length) = (Vec::with_capacity(LEAST), 220_000_usize);
        while buffer.len() < length {
            let come = buffer.len();
            make_room(&mut buffer, if come == 0 { 0 } else { length - come }, LEAST);
            let read = (buffer.capacity() - come).min(30_000);
            assert!(read > 0);
            buffer.resize(come + read, b'v');
        }
        assert_eq!(buffer.capacity(), length + OPTIONS_ROOM);
        // An announced length must not reserve memory before its bytes arrive.
        let mut buffer = vec![b'v'; LEAST];
        make_room(&mut buffer, 500 << 20, LEAST);
        assert!(buffer.capacity() <= LEAST + READ_ROOM_MAX);
    }
}
