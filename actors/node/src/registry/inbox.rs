//! A connection's mailbox: messages from other threads, and pushes that wait to be taken.

use crate::registry::detached::DetachedSender;
use crate::registry::push::Push;
use crate::registry::subscriptions::ChannelName;
use simurgh_kernel::lock::Lock;
use simurgh_protocol::acl::Denial;
use simurgh_store::shard::hold::ShardJob;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Waker;

/// How a blocking command ended without being served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitEnd {
    /// The timeout passed, or CLIENT UNBLOCK forced it.
    Timeout,
    /// CLIENT UNBLOCK with ERROR.
    Error,
    /// The node has become a replica.
    RoleChange,
    /// Its user has lost the permission for the command.
    Denied(Denial),
}

/// A blocking command that has run at last, perhaps on another client's thread.
#[derive(Debug)]
pub struct ServedCommand {
    /// Its reply.
    pub reply: Vec<u8>,
    /// The time of its last run.
    pub nanos: u64,
    /// The reply is no error.
    pub succeeded: bool,
    /// `Inbox::push_count` before it ran, while keys are tracked. Those pushes go before its reply.
    pub earlier_pushes: Option<u64>,
}

/// A message to a connection.
#[derive(Debug)]
pub enum ConnectionMessage {
    /// The client returns from a busy shard.
    Back(Box<dyn ShardJob>),
    /// Close the connection and drop its pending output.
    Kill,
    /// An upgrade wants the socket.
    Detach(DetachedSender),
    /// The permissions of its user have changed.
    UserChanged,
    /// A condition that the connection may wait for has changed.
    Look,
    /// Go on on the core with this number, which has less to do.
    Move(usize),
    /// Time the stages of the next batch.
    Sample,
    /// The reply to a blocking command, to be sent once the log is safe up to `position`.
    Served {
        /// The reply, and how the command went.
        command: ServedCommand,
        /// The log position that the reply depends on.
        position: u64,
    },
    /// The blocked command may succeed now, but the sender could not run it.
    Retry,
    /// Another client ended the wait.
    Unblocked(WaitEnd),
}

/// A connection's mailbox: bounded, since each sender has a limit of its own (one client, one kill, the output limit).
///
/// Pushes are kept apart from messages until the client takes them between two commands. They keep their order while
/// the client is away, and receivers share their bytes.
#[derive(Debug, Default)]
pub struct Inbox {
    state: Lock<InboxState>,
    /// Nothing has arrived since the waker was stored, so a poll can skip the lock.
    is_quiet: AtomicBool,
}

#[derive(Debug, Default)]
struct InboxState {
    messages: Vec<ConnectionMessage>,
    pushes: Vec<Push>,
    /// Bytes of pushes not yet taken.
    pushed: usize,
    /// Pushes that have been taken.
    taken_count: u64,
    parked: Vec<ParkedMessages>,
    waker: Option<Waker>,
}

impl InboxState {
    fn waiting_bytes(&self) -> usize {
        self.pushed + self.parked.iter().map(|parked| parked.bytes).sum::<usize>()
    }
}

/// The messages of a transaction or script that is still running.
#[derive(Debug)]
pub(crate) struct ParkedMessages {
    /// The id of its client.
    pub publisher: u64,
    /// Each with the channel or pattern that it has come by.
    messages: Vec<(ChannelName, Push)>,
    bytes: usize,
}

impl ParkedMessages {
    /// Whether one of them has come by this channel or pattern.
    pub fn has_subscription(&self, name: &[u8]) -> bool {
        self.messages.iter().any(|(subscription, _)| **subscription == *name)
    }
}

impl Inbox {
    /// Sends a message and wakes the connection.
    pub fn send(&self, message: ConnectionMessage) {
        self.put(|state| state.messages.push(message));
    }

    /// Queues a push. Returns the bytes of all queued pushes.
    pub fn push(&self, push: Push) -> usize {
        self.put(|state| {
            state.pushed += push.len();
            state.pushes.push(push);
            state.waiting_bytes()
        })
    }

    /// Keeps a message until its publisher releases it. Returns true for the first one of that publisher.
    pub(crate) fn park(&self, publisher: u64, subscription: &ChannelName, push: Push) -> bool {
        let mut state = self.state.lock();
        let known = state.parked.iter().position(|parked| parked.publisher == publisher);
        let index = known.unwrap_or(state.parked.len());
        if known.is_none() {
            state.parked.push(ParkedMessages { publisher, messages: Vec::new(), bytes: 0 });
        }
        let parked = &mut state.parked[index];
        parked.bytes += push.len();
        parked.messages.push((subscription.clone(), push));
        known.is_none()
    }

    /// Queues the parked messages of the publishers that `is_due` selects, with no other push between them.
    pub(crate) fn release_parked(&self, is_due: impl Fn(&ParkedMessages) -> bool) {
        if !self.state.lock().parked.iter().any(&is_due) {
            return;
        }
        self.put(|state| {
            for parked in state.parked.extract_if(.., |parked| is_due(parked)) {
                state.pushed += parked.bytes;
                state.pushes.extend(parked.messages.into_iter().map(|(_, push)| push));
            }
        });
    }

    fn put<R>(&self, put: impl FnOnce(&mut InboxState) -> R) -> R {
        let (result, waker) = {
            let mut state = self.state.lock();
            let result = put(&mut state);
            self.is_quiet.store(false, Ordering::Release);
            (result, state.waker.take())
        };
        if let Some(waker) = waker {
            waker.wake();
        }
        result
    }

    /// The bytes of queued and parked pushes, which count against the output limit.
    #[must_use]
    pub fn pushed(&self) -> usize {
        self.state.lock().waiting_bytes()
    }

    /// Returns a client to its connection.
    pub fn give_back(&self, client: Box<dyn ShardJob>) {
        self.send(ConnectionMessage::Back(client));
    }

    /// Takes the queued messages, or stores the waker and returns `None` if there is no work. The client takes pushes
    /// itself, if it is here. Only one task may call this.
    #[inline]
    pub fn take(&self, waker: &Waker, is_client_here: bool) -> Option<Vec<ConnectionMessage>> {
        if self.is_quiet.load(Ordering::Acquire) {
            return None;
        }
        self.take_locked(waker, is_client_here)
    }

    fn take_locked(&self, waker: &Waker, is_client_here: bool) -> Option<Vec<ConnectionMessage>> {
        let mut state = self.state.lock();
        if state.messages.is_empty() && (state.pushes.is_empty() || !is_client_here) {
            match &mut state.waker {
                Some(known) => known.clone_from(waker),
                None => state.waker = Some(waker.clone()),
            }
            self.is_quiet.store(true, Ordering::Release);
            return None;
        }
        Some(std::mem::take(&mut state.messages))
    }

    /// Lets the next message wake the connection, without taking those that wait.
    pub fn wake_at_next(&self, waker: &Waker) {
        self.state.lock().waker = Some(waker.clone());
    }

    /// The number of pushes that have ever been queued.
    pub(crate) fn push_count(&self) -> u64 {
        let state = self.state.lock();
        state.taken_count + state.pushes.len() as u64
    }

    /// Swaps the queued pushes with the empty `into`, whose capacity is reused. Returns `Inbox::push_count`.
    pub fn take_pushes(&self, into: &mut Vec<Push>) -> u64 {
        let mut state = self.state.lock();
        state.pushed = 0;
        state.taken_count += state.pushes.len() as u64;
        std::mem::swap(&mut state.pushes, into);
        state.taken_count
    }
}
