//! The connection actor: the asynchronous shell around a [`Client`].
//!
//! It reads what the socket has, lets the client parse and execute the batch, and writes every reply with one write. In
//! between it waits for whichever comes first: bytes, room to write, a message, or the log reaching the position that its
//! oldest reply waits for. A panic here closes this connection and no other.

mod socket;
mod waits;

use super::limits;
use crate::client::Client;
use crate::client::wait::Close;
use crate::execution::batch::{Ran, run_batch};
use crate::node::Node;
use crate::registry::inbox::ConnectionMessage;
use crate::registry::shared::ClientShared;
use crate::session::buffers::take_buffers_back;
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

/// Input that is taken from a client while it waits for a key: enough to see the end of its connection.
const BLOCKED_INPUT_MAX: usize = 64 * 1024;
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
    client.reply.allow_attachments();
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
                    if wait.is_none()
                        && client.may_continue()
                        && client.incoming.is_lent()
                        && client.incoming.is_used_up()
                    {
                        client.incoming.release();
                        return self.rest(client) && !self.shared.close_asap.load(Relaxed);
                    }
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
    #[inline(always)]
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
