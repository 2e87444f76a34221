//! The connection actor: the asynchronous shell around a [`Client`].
//!
//! It reads what the socket has, lets the client parse and execute the batch, and writes every reply with one write. In
//! between it waits for whichever comes first: bytes, room to write, a message, or the log reaching the position that its
//! oldest reply waits for. A panic here closes this connection and no other.

mod waits;

use super::limits;
use crate::client::Client;
use crate::client::wait::Close;
use crate::execution::batch::{Ran, run_batch};
use crate::node::Node;
use crate::registry::inbox::ConnectionMessage;
use crate::registry::shared::ClientShared;
use crate::session::buffers::{lend_buffers, read_room, take_buffers_back};
use crate::shards::{HeldShards, hold_set};
use simurgh_kernel::net::Stream;
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_kernel::rehearsal::{Point, reached};
use simurgh_kernel::{core, time};
use simurgh_storage::blocking::Waiter;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

/// The most room that is made at once for an argument still being received: memory follows what has arrived.
const READ_ROOM_MAX: usize = 1 << 20;
/// Input that is taken from a client while it waits for a key: enough to see the end of its connection.
const BLOCKED_INPUT_MAX: usize = 64 * 1024;
/// How long a connection reads nothing when the disk has fallen behind.
const CONGESTED: Duration = Duration::from_millis(5);
/// Input that is taken from a client whose output waits. Many clients send all of a pipeline before they read the first reply: if
/// nothing were read meanwhile, both would wait for each other.
const PAUSED_INPUT_MAX: usize = 32 << 20;
/// Reply buffers above this are given back once they are empty.
const REPLY_KEPT: usize = 64 * 1024;
/// Larger ones are not kept from one request to the next.
const BUFFERS_KEPT: usize = 64 * 1024;

/// Removes the client from the node's registry however its connection ends.
struct Registered {
    node: Arc<Node>,
    shared: Arc<ClientShared>,
}

impl Drop for Registered {
    fn drop(&mut self) {
        self.node.forget_client(&self.shared);
    }
}

/// Serves one connection until it ends.
pub(crate) async fn serve(
    node: Arc<Node>,
    shared: Arc<ClientShared>,
    stream: Stream,
    certificate: Option<CertificateFacts>,
) {
    let mut client = Box::new(Client::new(node.clone(), shared.clone(), crate::commands::dispatch));
    client.identify(certificate);
    let mut connection = Connection {
        node,
        shared,
        stream,
        client: Some(client),
        at_end: false,
        out_total: 0,
        is_killed: false,
        has_more: false,
        pause: None,
        timeout: None,
        rest: None,
        ended_wait: None,
        early: Vec::new(),
    };
    // Gone before its socket is, so that whoever sees the end finds no trace of it.
    let registered = Registered { node: connection.node.clone(), shared: connection.shared.clone() };
    connection.run().await;
    if let Some(mut client) = connection.client.take() {
        if client.sendable() < client.output_waiting() {
            reached(Point::UnsentReply);
        }
        leave_shards(&registered.node, client).await;
    }
}

/// Ends the watches of a client that has gone, and its wait for a key.
async fn leave_shards(node: &Node, mut client: Box<Client>) {
    if let Some(waiter) = client.abandon_wait() {
        node.forget_waiter(&waiter).await;
    }
    if !client.session.watch.is_empty() {
        let mut held = hold_set(&node.store.shards, client.session.watch.shards()).await;
        client.session.watch.end(&node.store.layout, &mut HeldShards(&mut held));
    }
}

/// Room for a read of at least about `least` bytes. A large argument gets room for all that it lacks and for nothing else, so that its client
/// is counted with what it sends; but not for more than has come already, as long as that is much.
fn make_room(buffer: &mut Vec<u8>, missing: usize, least: usize) {
    let free = buffer.capacity() - buffer.len();
    if missing > least {
        let wanted = missing.min(buffer.len().max(READ_ROOM_MAX));
        if free < wanted / 4 {
            buffer.reserve_exact(wanted);
        }
    } else if free < least / 4 && (missing == 0 || free < missing) {
        buffer.reserve(least);
    }
}

/// Something that is ready later.
type Timer = Pin<Box<dyn Future<Output = ()> + Send>>;

struct Connection {
    node: Arc<Node>,
    shared: Arc<ClientShared>,
    stream: Stream,
    /// Away while it is in the queue of a shard.
    client: Option<Box<Client>>,
    /// The peer has sent everything it will.
    at_end: bool,
    out_total: u64,
    /// To be closed as soon as the client is here.
    is_killed: bool,
    /// Execution has stopped until what waits has been sent.
    has_more: bool,
    /// The end of the pause that the next request waits for.
    pause: Option<Timer>,
    /// The time at which the client gives up waiting for a key, and the timer for it.
    timeout: Option<(i64, Timer)>,
    /// The end of a rest from reading, which the disk needs.
    rest: Option<Timer>,
    /// A wait that has ended and lies with its shards still.
    ended_wait: Option<Arc<Waiter>>,
    /// Messages about the client's wait that came while it was away.
    early: Vec<ConnectionMessage>,
}

/// What a connection has waited for.
enum ConnectionEvent {
    /// Bytes were read.
    Read,
    /// Messages.
    Messages(Vec<ConnectionMessage>),
    /// The connection is broken.
    Broken,
    /// Everything has been sent and the connection is to close.
    Finished,
    /// What execution had stopped for is over.
    Resume,
    /// The client has waited for a key for as long as it wanted to.
    Timeout,
}

impl Connection {
    async fn run(&mut self) {
        loop {
            match poll_fn(|cx| self.poll_event(cx)).await {
                ConnectionEvent::Broken | ConnectionEvent::Finished => return,
                ConnectionEvent::Read => {
                    let client = self.client.as_mut().expect("it has just read");
                    if !limits::check_arrived(&self.node, client) {
                        return;
                    }
                }
                ConnectionEvent::Resume => {}
                ConnectionEvent::Timeout => {
                    self.ended_wait = self.client.as_mut().and_then(|client| client.give_up_wait())
                }
                ConnectionEvent::Messages(messages) => {
                    messages.into_iter().for_each(|message| self.accept(message));
                    if let Some(client) = &mut self.client {
                        client.take_pushes();
                        client.publish_output();
                    }
                }
            }
            if let Some(waiter) = self.ended_wait.take() {
                self.node.forget_waiter(&waiter).await;
            }
            // A client that is away is waited for: its watches are to be ended.
            if self.is_killed && self.client.is_some() {
                return;
            }
            if !self.execute().await {
                return;
            }
            if self.at_end && !self.has_requests_to_run() {
                Box::pin(self.close_after_replies()).await;
            }
        }
    }

    /// Whether execution has stopped for output or a pause, and will go on by itself.
    fn has_requests_to_run(&self) -> bool {
        (self.has_more || self.pause.is_some()) && self.client.as_ref().is_some_and(|client| !client.is_waiting())
    }

    /// The peer has closed its sending side and may still read. It gets the replies so far, but no command waits for it:
    /// if the peer has gone altogether, an item popped for it would be lost.
    async fn close_after_replies(&mut self) {
        let Some(client) = &mut self.client else { return };
        client.pending.close.get_or_insert(Close::AfterReply);
        client.incoming.discard();
        if let Some(waiter) = client.abandon_wait() {
            self.node.forget_waiter(&waiter).await;
        }
    }

    /// Takes a message. What its client's wait has come to is kept for a client that is away, to try again by itself say.
    fn accept(&mut self, message: ConnectionMessage) {
        match (message, &mut self.client) {
            (ConnectionMessage::Back(job), _) => {
                let mut client = Client::from_job(job);
                client.end_batch();
                self.has_more = client.is_output_due();
                self.client = Some(client);
                std::mem::take(&mut self.early).into_iter().for_each(|message| self.accept(message));
            }
            (ConnectionMessage::Kill, _) => self.is_killed = true,
            (ConnectionMessage::Look, _) => self.timeout = None,
            (message, None) => self.early.push(message),
            (ConnectionMessage::Served { reply, position }, Some(client)) => client.accept_served(&reply, position),
            (ConnectionMessage::UserChanged, Some(client)) => client.recheck_user(),
            (ConnectionMessage::Retry, Some(client)) => {
                if let Some(wait) = &mut client.pending.blocked {
                    wait.retries = true;
                }
            }
            (ConnectionMessage::Unblocked(ending), Some(client)) => self.ended_wait = client.end_wait(ending),
        }
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        if let Some(messages) = self.shared.inbox.take(cx.waker(), self.client.is_some()) {
            return Poll::Ready(ConnectionEvent::Messages(messages));
        }
        if self.client.is_none() {
            return Poll::Pending;
        }
        match self.poll_write(cx) {
            Poll::Ready(Err(())) => return Poll::Ready(ConnectionEvent::Broken),
            Poll::Ready(Ok(true)) => return Poll::Ready(ConnectionEvent::Finished),
            Poll::Ready(Ok(false)) | Poll::Pending => {}
        }
        if self.has_more && self.client.as_ref().is_some_and(|client| !client.must_pause()) {
            self.has_more = false;
            return Poll::Ready(ConnectionEvent::Resume);
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
            self.shared.note_paused(false);
            return Poll::Ready(ConnectionEvent::Resume);
        }
        if self.poll_timeout(cx).is_ready() {
            return Poll::Ready(ConnectionEvent::Timeout);
        }
        self.poll_read(cx)
    }

    /// Ready when the client has waited for a key for as long as it wanted to.
    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(deadline_ms) = self.client.as_ref().and_then(|client| client.wait_deadline()) else {
            self.timeout = None;
            return Poll::Pending;
        };
        if self.timeout.as_ref().is_none_or(|(at, _)| *at != deadline_ms) {
            let left = u64::try_from(deadline_ms - time::wall_ms()).unwrap_or(0);
            self.timeout = Some((deadline_ms, Box::pin(time::sleep(Duration::from_millis(left)))));
        }
        let (_, timer) = self.timeout.as_mut().expect("made just now");
        ready!(timer.as_mut().poll(cx));
        self.timeout = None;
        Poll::Ready(())
    }

    /// Sends what may be sent. Ready with `true` when everything has gone and the connection is to close.
    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<Result<bool, ()>> {
        loop {
            let client = self.client.as_mut().expect("the caller has looked");
            let sendable = client.sendable();
            if sendable == 0 {
                if client.output.holds.is_empty() {
                    limits::check_output(&self.node, client);
                    return Poll::Ready(Ok(client.pending.close.is_some()));
                }
                ready!(client.poll_hold(cx.waker()));
                continue;
            }
            if client.takes_leave_with(sendable) {
                // Whoever has the last reply finds no trace of its client, on whichever core.
                self.node.forget_client(&self.shared);
            }
            match self.stream.poll_write_some(cx, client.unsent(sendable)) {
                Poll::Pending => {
                    client.free_sent_output();
                    return if limits::check_output(&self.node, client) { Poll::Pending } else { Poll::Ready(Err(())) };
                }
                Poll::Ready(Ok(count)) if count > 0 => {
                    client.sent(count);
                    self.out_total += count as u64;
                    self.shared.net_output.store(self.out_total, Relaxed);
                    self.node.stats.total_net_output_bytes.add(count as u64);
                    self.node.stats.total_writes_processed.add(1);
                    let is_idle = client.reply.is_empty() && client.reply.buffer().capacity() > REPLY_KEPT;
                    if is_idle && !self.node.debug.keeps_reply_buffers.load(Relaxed) {
                        *client.reply.buffer() = Vec::new();
                    }
                    client.publish_output();
                }
                Poll::Ready(_) => return Poll::Ready(Err(())),
            }
        }
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        let client = self.client.as_mut().expect("the caller has looked");
        if client.pending.close.is_some() || self.at_end {
            return Poll::Pending;
        }
        if self.node.store.is_congested() {
            // Nobody tells when that is over: it is looked at again after a moment.
            let rest = self.rest.get_or_insert_with(|| Box::pin(time::sleep(CONGESTED)));
            if rest.as_mut().poll(cx).is_ready() {
                self.rest = None;
                cx.waker().wake_by_ref();
            }
            return Poll::Pending;
        }
        if client.must_pause() && client.incoming.pending_bytes() >= PAUSED_INPUT_MAX {
            return Poll::Pending;
        }
        if client.pending.blocked.is_some() && client.incoming.pending_bytes() >= BLOCKED_INPUT_MAX {
            return Poll::Pending;
        }
        if client.incoming.buffer.capacity() == 0 {
            lend_buffers(client);
        }
        let least = read_room(client);
        let incoming = &mut *client.incoming;
        let missing = incoming.wanted_room();
        make_room(&mut incoming.buffer, missing, least);
        match self.stream.poll_read_into(cx, &mut incoming.buffer) {
            Poll::Pending => {
                take_buffers_back(client);
                client.publish_input();
                Poll::Pending
            }
            // While the disk takes no writes, replies may wait for ever, and clients that give up must not pile up.
            Poll::Ready(Ok(0)) if client.output_waiting() > 0 && !self.node.store.log.refuses() => {
                self.at_end = true;
                Poll::Ready(ConnectionEvent::Resume)
            }
            Poll::Ready(Ok(0)) | Poll::Ready(Err(_)) => Poll::Ready(ConnectionEvent::Broken),
            Poll::Ready(Ok(count)) => {
                self.node.stats.total_net_input_bytes.add(count as u64);
                self.node.stats.total_reads_processed.add(1);
                // Nobody else counts here.
                let total = self.shared.net_input.load(Relaxed) + count as u64;
                self.shared.net_input.store(total, Relaxed);
                Poll::Ready(ConnectionEvent::Read)
            }
        }
    }

    /// Executes everything that can be executed; whether the connection lives on.
    async fn execute(&mut self) -> bool {
        if self.client.as_ref().is_some_and(|client| !limits::may_send(&self.node, client)) {
            return false;
        }
        loop {
            if self.has_more {
                return true;
            }
            let Some(mut client) = self.client.take() else { return true };
            if client.pending.close == Some(Close::Now) || self.shared.close_asap.load(Relaxed) {
                self.client = Some(client);
                return false;
            }
            // A command that queued at a busy shard has left what is to be waited for.
            if let Some(wait) = client.pending.wait.take() {
                self.client = Some(client);
                Box::pin(self.perform(wait)).await;
                continue;
            }
            let retries = client.shards_to_retry().is_some();
            if client.pending.blocked.is_some() && !retries {
                self.client = Some(client);
                return true;
            }
            if client.must_pause() && !retries {
                self.has_more = true;
                self.client = Some(client);
                return true;
            }
            if !retries && client.incoming.is_lent() && client.incoming.peek().is_none() {
                client.incoming.release();
                if !client.incoming.buffer.is_empty() {
                    client.parse();
                }
            }
            if !retries && client.incoming.peek().is_none() {
                return self.rest(client);
            }
            if client.incoming.peek().is_some_and(|next| client.is_held_back(&client.incoming, next)) {
                self.client = Some(client);
                self.wait_for_end_of_pause();
                return true;
            }
            match run_batch(&self.node, client) {
                Ran::Away => return true,
                Ran::Busy(mut client) => {
                    client.end_batch();
                    self.client = Some(client);
                    core::yield_now().await;
                }
                Ran::Here(mut client) => {
                    let wait = client.pending.wait.take();
                    if client.pending.close == Some(Close::Now) || !limits::may_send(&self.node, &client) {
                        self.client = Some(client);
                        return false;
                    }
                    let is_closing = client.pending.close.is_some();
                    if is_closing {
                        client.incoming.discard();
                    }
                    self.has_more = client.is_output_due();
                    self.client = Some(client);
                    if let Some(wait) = wait {
                        Box::pin(self.perform(wait)).await;
                    }
                    if is_closing {
                        return true;
                    }
                }
            }
        }
    }

    /// Nothing to execute: reports a protocol error, if that is what ended the stream, and gives the buffer back. Whether the
    /// connection lives on: its buffers may be too large.
    fn rest(&mut self, mut client: Box<Client>) -> bool {
        if client.incoming.error.is_some()
            && let Some(error) = client.incoming.error.take()
        {
            if !client.output.mode.is_silent() {
                client.reply.error(error);
            }
            client.pending.close = Some(Close::AfterReply);
            client.incoming.discard();
        }
        // Where all of them is counted, it is counted at rest. Otherwise they stay until it turns out that nothing more has come.
        if limits::counts_all(&client) || client.incoming.memory() > BUFFERS_KEPT {
            take_buffers_back(&mut client);
        }
        client.publish_input();
        let may_stay = limits::check_buffers(&self.node, &mut client);
        self.client = Some(client);
        may_stay
    }

    /// The next request is held back: the connection stays where it is reached by messages and can send.
    fn wait_for_end_of_pause(&mut self) {
        if self.pause.is_none() {
            let node = self.node.clone();
            self.shared.note_paused(true);
            self.pause = Some(Box::pin(async move { node.store.pause.over().await }));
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
        assert_eq!(buffer.capacity(), length);
        // Who announces much is not believed before it comes.
        let mut buffer = vec![b'v'; LEAST];
        make_room(&mut buffer, 500 << 20, LEAST);
        assert!(buffer.capacity() <= LEAST + READ_ROOM_MAX);
    }
}
