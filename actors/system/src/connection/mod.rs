//! The connection actor: the asynchronous shell around a [`Client`].
//!
//! It reads what the socket has, lets the client parse and execute the batch, and writes every reply with one write. In
//! between it waits for whichever comes first: bytes, room to write, a message, or the log reaching the position that its
//! oldest reply waits for. A panic here closes this connection and no other.

mod backend;
mod buffers;
mod departure;
mod limits;
mod relocation;
mod sample;
mod socket;
mod turn;
mod waits;

use crate::connection::buffers::take_buffers_back;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_kernel::{core, time};
use simurgh_node::access::admission::Way;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::DeferredRead;
use simurgh_node::client::session::Close;
use simurgh_node::execution::admit::is_held_back;
use simurgh_node::execution::admit::revocation::recheck_user;
use simurgh_node::execution::commit::blocking::leave_shards;
use simurgh_node::execution::hold::batch::{Ran, run_batch};
use simurgh_node::registry::detached::DetachedSender;
use simurgh_node::registry::inbox::ConnectionMessage;
use simurgh_node::registry::shared::ClientShared;
use simurgh_node::{Node, Registered};
use simurgh_protocol::sometimes;
use simurgh_replication::{ReplicaConnection, adopt_replica};
use simurgh_storage::blocking::Waiter;
use simurgh_store::control::pause::WriteFence;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use turn::ConnectionTurn;

/// About what the runtime keeps for a task and its socket.
const TASK_BYTES: usize = 800;
/// Larger buffers are not kept from one request to the next.
const BUFFERS_KEPT: usize = 64 * 1024;

/// Starts the task that serves a connection until it ends.
pub(crate) fn serve(
    node: Arc<Node>,
    shared: Arc<ClientShared>,
    stream: NetStream,
    way: Way,
    certificate: Option<CertificateFacts>,
) {
    let mut client = Box::new(Client::new(node, shared, simurgh_admin::dispatch));
    client.session.identify(way, certificate, &mut client.reply);
    serve_client(client, stream);
}

/// Serves a client that has its user. After an upgrade it may already have requests and replies.
pub(crate) fn serve_client(mut client: Box<Client>, stream: NetStream) {
    client.reply.allow_attachments();
    client.shared.fixed_memory.fetch_add(size_of::<Connection>() + TASK_BYTES, Relaxed);
    let (node, shared, has_more) = (client.node.clone(), client.shared.clone(), !client.incoming.is_at_rest());
    let connection = Connection {
        node,
        shared,
        stream,
        client: Some(client),
        at_end: false,
        has_read: false,
        has_filled_buffer: false,
        turn_bytes: 0,
        turn: ConnectionTurn::default(),
        backend: backend::BackendChoice::default(),
        out_total: 0,
        is_killed: false,
        has_more,
        departure: None,
        becomes_link: false,
        destination: None,
        pause: None,
        timeout: None,
        rest: None,
        ended_wait: None,
        early: Vec::new(),
        sample: None,
    };
    let registered = Registered { node: connection.node.clone(), shared: connection.shared.clone() };
    // In a task of its own, the connection keeps no memory of the steps that have admitted it.
    core::spawn(Box::new(connection).serve_here(registered));
}

/// What the client has sent behind the requests that have run.
fn unparsed_input(client: &Client) -> Vec<u8> {
    let buffer = &client.incoming.buffer;
    buffer[buffer.len() - client.incoming.pending_bytes()..].to_vec()
}

/// A boxed timer future.
type Timer = Pin<Box<dyn Future<Output = ()> + Send>>;

struct Connection {
    node: Arc<Node>,
    shared: Arc<ClientShared>,
    stream: NetStream,
    /// `None` while the client is queued at a shard.
    client: Option<Box<Client>>,
    /// The peer has closed its sending side.
    at_end: bool,
    /// The latest attempt to read brought bytes.
    has_read: bool,
    /// The latest read has used all its room, so the socket probably has more.
    has_filled_buffer: bool,
    /// The bytes read since the connection last yielded because of its input.
    turn_bytes: usize,
    turn: ConnectionTurn,
    backend: backend::BackendChoice,
    out_total: u64,
    /// To be closed as soon as the client is here.
    is_killed: bool,
    /// Where the socket goes instead of being closed.
    departure: Option<DetachedSender>,
    /// The socket goes to a link to a replica instead of being closed.
    becomes_link: bool,
    /// The core that the connection should move to.
    destination: Option<usize>,
    /// Execution is paused until pending output is sent.
    has_more: bool,
    /// The end of the pause that the next request waits for.
    pause: Option<Timer>,
    /// The time at which the client gives up waiting for a key, and the timer for it.
    timeout: Option<(u64, Timer)>,
    /// The end of a pause while the disk or a replica catches up.
    rest: Option<Timer>,
    /// An ended wait that is still queued in its shards.
    ended_wait: Option<Arc<Waiter>>,
    /// Messages about the client's wait that came while it was away.
    early: Vec<ConnectionMessage>,
    sample: Option<Box<sample::BatchSample>>,
}

/// Why [`Connection::run`] has returned.
#[derive(PartialEq, Eq)]
enum LoopEnd {
    Close,
    /// A sample begins or has ended.
    Switch,
    /// The connection goes on on this core.
    Move(usize),
}

/// The event that woke a connection.
enum ConnectionEvent {
    /// Bytes were read.
    Read,
    /// So much was read that the core's other tasks are due.
    ReadEnough,
    /// Messages.
    Messages(Vec<ConnectionMessage>),
    /// The connection is broken.
    Broken,
    /// Everything has been sent and the connection is to close.
    Finished,
    /// Execution may continue.
    Resume,
    /// The client has waited for a key for as long as it wanted to, or its command is to run again.
    Timeout,
}

/// How far [`Connection::execute`] has come.
enum Executed {
    /// Nothing more can run before the next event.
    All,
    UntilClose,
    /// The core's other tasks should run first.
    UntilOthersAreDue,
    /// A command has left something to await.
    UntilWait,
}

impl Connection {
    /// Serves until the connection ends or moves.
    async fn serve_here(mut self: Box<Self>, registered: Registered) {
        let mut end = LoopEnd::Switch;
        while end == LoopEnd::Switch {
            end = self.run::<false>().await;
            if end == LoopEnd::Switch {
                end = Box::pin(self.run::<true>()).await;
            }
        }
        if let LoopEnd::Move(core) = end {
            self.move_to(core, registered);
        } else {
            Box::pin(self.leave(registered)).await;
        }
    }

    /// Closes the socket, or gives it to an upgrade or a link. `registered` is dropped first, so a peer that sees the close finds the
    /// client unlisted.
    async fn leave(mut self, registered: Registered) {
        if let Some(collector) = self.departure.take() {
            if let Some(detached) = Box::pin(self.depart()).await {
                // If the upgrade has stopped waiting, this closes the socket.
                let _ = collector.send(detached);
            }
        } else if let Some(mut client) = self.client.take() {
            if client.reply.sendable(&client.session) < client.reply.waiting() {
                sometimes!(UnsentReply);
            }
            let replica = client.session.replica.take().filter(|_| self.becomes_link);
            let replica =
                replica.map(|candidate| (*candidate, unparsed_input(&client), client.session.identity.seat.take()));
            leave_shards(&registered.node, client).await;
            if let Some((candidate, input, seat)) = replica {
                let connection = ReplicaConnection { registered, seat, socket: self.stream, input, candidate };
                adopt_replica(connection);
            }
        }
    }

    /// The loop is compiled twice, so the ordinary copy has no instructions for sampling.
    async fn run<const SAMPLING: bool>(&mut self) -> LoopEnd {
        // The ordinary copy leaves in the middle of a turn, and the sampling copy finishes that turn.
        let mut is_first = true;
        loop {
            let event = if SAMPLING && std::mem::take(&mut is_first) {
                ConnectionEvent::Resume
            } else {
                poll_fn(|cx| self.poll_in_turn::<SAMPLING>(cx)).await
            };
            match event {
                ConnectionEvent::Broken | ConnectionEvent::Finished => return LoopEnd::Close,
                ConnectionEvent::Read => {
                    let client = self.client.as_mut().expect("it has just read");
                    if !limits::check_arrived(&self.node, client) {
                        return LoopEnd::Close;
                    }
                }
                ConnectionEvent::Resume => {}
                ConnectionEvent::ReadEnough => self.turn.pass().await,
                ConnectionEvent::Timeout => {
                    self.ended_wait = self.client.as_mut().and_then(|client| client.end_or_retry_wait())
                }
                ConnectionEvent::Messages(messages) => {
                    messages.into_iter().for_each(|message| self.accept(message));
                    if let Some(client) = &mut self.client {
                        client.take_pushes();
                        client.reply.publish(&client.shared);
                    }
                    if !SAMPLING && self.sample.is_some() && !self.is_killed {
                        return LoopEnd::Switch;
                    }
                    if let Some(core) = self.take_destination() {
                        return LoopEnd::Move(core);
                    }
                }
            }
            if let Some(waiter) = self.ended_wait.take() {
                Box::pin(self.node.forget_waiter(&waiter)).await;
            }
            // Wait for a queued client to return, because its watches must be ended.
            if self.is_killed && self.client.is_some() {
                return LoopEnd::Close;
            }
            loop {
                match if SAMPLING { self.execute_sampled() } else { self.execute() } {
                    Executed::All => break,
                    Executed::UntilClose => return LoopEnd::Close,
                    Executed::UntilOthersAreDue => self.turn.pass().await,
                    Executed::UntilWait => Box::pin(self.perform_wait()).await,
                }
            }
            if self.at_end && !self.has_requests_to_run() {
                Box::pin(self.close_after_replies()).await;
            }
            if SAMPLING && self.sample.is_none() {
                return LoopEnd::Switch;
            }
        }
    }

    /// Whether execution has stopped for output or an upgrade, and will go on by itself.
    fn has_requests_to_run(&self) -> bool {
        (self.has_more || self.awaits_upgrade()) && self.client.as_ref().is_some_and(|client| !client.is_waiting())
    }

    /// An upgrade's pause is brief, and the next process reads the socket.
    fn awaits_upgrade(&self) -> bool {
        self.pause.is_some() && self.node.store().pause().has_fence(WriteFence::Upgrade)
    }

    /// The peer has closed its sending side and may still read. It gets the replies so far, but no command waits for it:
    /// if the peer has gone altogether, an item popped for it would be lost.
    async fn close_after_replies(&mut self) {
        let Some(client) = &mut self.client else { return };
        if let Some(awaited) = client.reply.holds.awaited_of_group().filter(|_| client.session.close.is_none()) {
            core::spawn(limits::close_unless_kept(self.node.clone(), self.shared.clone(), awaited));
        }
        client.session.close_after_reply();
        client.incoming.discard();
        self.shared.note_paused(false);
        self.shared.note_awaiting(false);
        if let Some(waiter) = client.abandon_wait() {
            self.node.forget_waiter(&waiter).await;
        }
    }

    /// Handles a message. The result of a wait is kept while the client is away, for example during a retry.
    fn accept(&mut self, message: ConnectionMessage) {
        match (message, &mut self.client) {
            (ConnectionMessage::Back(job), _) => {
                let mut client = Client::from_job(job);
                client.end_batch();
                self.has_more = client.reply.is_due();
                self.client = Some(client);
                std::mem::take(&mut self.early).into_iter().for_each(|message| self.accept(message));
            }
            (ConnectionMessage::Kill, _) => self.is_killed = true,
            (ConnectionMessage::Detach(collector), _) => (self.is_killed, self.departure) = (true, Some(collector)),
            (ConnectionMessage::Look, _) => self.timeout = None,
            (ConnectionMessage::Move(core), _) => self.destination = Some(core),
            (ConnectionMessage::Sample, _) => _ = self.sample.get_or_insert_default(),
            (message, None) => self.early.push(message),
            (ConnectionMessage::Served { command, position }, Some(client)) => client.accept_served(command, position),
            (ConnectionMessage::UserChanged, Some(client)) => recheck_user(&mut client.session),
            (ConnectionMessage::Retry, Some(client)) => {
                if let Some(wait) = &mut client.pending.blocked {
                    wait.retries = true;
                }
            }
            (ConnectionMessage::Unblocked(ending), Some(client)) => self.ended_wait = client.end_wait(ending),
        }
    }

    /// Polls for an event. Without one, the connection's turn is over.
    #[inline(always)]
    fn poll_in_turn<const SAMPLING: bool>(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        let event = self.poll_event::<SAMPLING>(cx);
        if event.is_pending() {
            let awaits_server = self.client.as_ref().is_none_or(|client| client.reply.is_held());
            self.shared.awaits_server.store(awaits_server, Relaxed);
            self.turn.end();
        }
        event
    }

    fn poll_event<const SAMPLING: bool>(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        if let Some(messages) = self.shared.inbox.take(cx.waker(), self.client.is_some()) {
            return Poll::Ready(ConnectionEvent::Messages(messages));
        }
        if self.client.as_ref().is_some_and(|client| client.pending.throttled.is_some()) {
            ready!(self.poll_throttle(cx));
        }
        let Some(client) = &self.client else { return Poll::Pending };
        let has_output = !client.reply.is_empty() || !client.reply.holds.is_empty() || client.session.close.is_some();
        let written = match has_output {
            true if SAMPLING => self.poll_write_sampled(cx),
            true => self.poll_write(cx),
            false => Poll::Pending,
        };
        match written {
            Poll::Ready(Err(())) => return Poll::Ready(ConnectionEvent::Broken),
            Poll::Ready(Ok(true)) => return Poll::Ready(ConnectionEvent::Finished),
            Poll::Ready(Ok(false)) | Poll::Pending => {}
        }
        if self.has_more && self.client.as_ref().is_some_and(|client| !client.reply.must_pause(&client.session)) {
            self.has_more = false;
            return Poll::Ready(ConnectionEvent::Resume);
        }
        if let Some(pause) = &mut self.pause {
            if pause.as_mut().poll(cx).is_pending() {
                return if self.awaits_upgrade() { Poll::Pending } else { self.poll_read_while_waiting(cx) };
            }
            self.pause = None;
            self.shared.note_paused(false);
            return Poll::Ready(ConnectionEvent::Resume);
        }
        if self.poll_timeout(cx).is_ready() {
            return Poll::Ready(ConnectionEvent::Timeout);
        }
        if SAMPLING { self.poll_read_sampled(cx) } else { self.poll_read(cx) }
    }

    /// Ready when the client has waited for a key for as long as it wanted to.
    #[inline(always)]
    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(deadline_ns) = self.client.as_ref().and_then(|client| client.pending.blocked.as_ref()?.alarm_ns())
        else {
            self.timeout = None;
            return Poll::Pending;
        };
        if self.timeout.as_ref().is_none_or(|(at, _)| *at != deadline_ns) {
            let left = Duration::from_nanos(deadline_ns.saturating_sub(time::monotonic_ns()));
            self.timeout = Some((deadline_ns, Box::pin(time::sleep(left))));
        }
        let (_, timer) = self.timeout.as_mut().expect("made just now");
        ready!(timer.as_mut().poll(cx));
        self.timeout = None;
        Poll::Ready(())
    }

    /// Parses and runs batches for as long as that needs no waiting.
    #[inline(never)]
    fn execute(&mut self) -> Executed {
        loop {
            let Some(client) = self.client.as_deref_mut() else { return Executed::All };
            if client.session.close == Some(Close::Now) || !limits::may_send(&self.node, client) {
                return Executed::UntilClose;
            }
            if client.pending.has_wait() {
                return Executed::UntilWait;
            }
            if self.has_more || client.session.close.is_some() {
                return Executed::All;
            }
            if self.shared.close_asap.load(Relaxed) {
                return Executed::UntilClose;
            }
            match &client.pending.blocked {
                Some(wait) if !wait.retries => return Executed::All,
                Some(wait) if wait.is_held_back(self.node.store().pause()) => {
                    self.wait_for_end_of_pause();
                    return Executed::All;
                }
                Some(_) => {}
                None if client.reply.must_pause(&client.session) => {
                    // A slow reader must not keep the turn of a long read.
                    DeferredRead::give_up(client);
                    self.has_more = true;
                    return Executed::All;
                }
                None => {
                    if !client.has_request() {
                        return rest(&self.node, client);
                    }
                }
            }
            if client.incoming.peek().is_some_and(|next| is_held_back(&client.session, &client.incoming, next)) {
                DeferredRead::give_up(client);
                self.wait_for_end_of_pause();
                return Executed::All;
            }
            if !self.turn.admits_batch(time::ticks()) {
                return Executed::UntilOthersAreDue;
            }
            match self.client.take().map(|client| run_batch(&self.node, client)) {
                None | Some(Ran::Away) => return Executed::All,
                Some(Ran::Busy(client)) => {
                    self.client.insert(client).end_batch();
                    return Executed::UntilOthersAreDue;
                }
                Some(Ran::Here(client)) => self.has_more = self.client.insert(client).reply.is_due(),
            }
        }
    }

    /// Waits for the end of a pause, while still sending replies and watching for the end of the connection.
    fn wait_for_end_of_pause(&mut self) {
        if self.pause.is_none() {
            let node = self.node.clone();
            let endings = node.store().pause().endings();
            self.shared.note_paused(true);
            self.pause = Some(Box::pin(async move { node.store().pause().ended_since(endings).await }));
        }
    }
}

/// Nothing is left to execute. Reports a protocol error, if that ended the input, and checks the size of the buffers.
#[inline]
fn rest(node: &Node, client: &mut Client) -> Executed {
    if let Some(error) = client.incoming.error {
        if !client.reply.mode.is_silent() {
            client.reply.error(error);
        }
        client.session.close = Some(Close::AfterReply);
        client.incoming.discard();
    }
    // A client in the middle of a long request is not idle.
    if client.incoming.pending_bytes() > 0 {
        client.shared.last_interaction_ms.store(time::wall_ms(), Relaxed);
    }
    // Under `maxmemory-clients` an idle client is measured without buffers. Otherwise they stay until a read finds nothing.
    if limits::counts_all(client) || client.incoming.memory() > BUFFERS_KEPT {
        take_buffers_back(client);
    } else {
        client.publish_input();
    }
    if limits::check_buffers(node, client) { Executed::All } else { Executed::UntilClose }
}
