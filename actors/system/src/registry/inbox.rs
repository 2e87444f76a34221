//! A connection's mailbox: messages from other threads, and pushes that wait to be taken.

use crate::registry::push::Push;
use crate::shards::ShardJob;
use simurgh_protocol::acl::Denial;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Waker;

/// How a wait ended when nobody could serve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitEnd {
    /// Its time was over, or CLIENT UNBLOCK said so.
    Timeout,
    /// CLIENT UNBLOCK with ERROR.
    Error,
    /// Its user has lost the permission for the command.
    Denied(Denial),
}

/// What is sent to a connection.
#[derive(Debug)]
pub enum ConnectionMessage {
    /// Its client comes back from a shard that was busy.
    Back(Box<dyn ShardJob>),
    /// Close. What is waiting to be sent is dropped.
    Kill,
    /// The permissions of its user have changed.
    UserChanged,
    /// Something that it may wait for has changed: look again.
    Look,
    /// The reply of the command that it waited in; to be sent once the log is safe up to `position`.
    Served {
        /// The reply.
        reply: Vec<u8>,
        /// What it depends on.
        position: u64,
    },
    /// The command that it waits in may be served, but not by the one who saw that.
    Retry,
    /// Somebody else has ended its wait.
    Unblocked(WaitEnd),
}

/// A connection's mailbox: bounded, since each sender has a limit of its own (one client, one kill, the output limit).
///
/// Pushes lie beside the messages until the client itself takes them, between two of its commands: wherever it is meanwhile,
/// they keep their order, and they are shared among all who are sent the same.
#[derive(Debug, Default)]
pub struct Inbox {
    state: Mutex<InboxState>,
    /// The connection has left its waker and nothing has come since: it need not look under the lock.
    is_quiet: AtomicBool,
}

#[derive(Debug, Default)]
struct InboxState {
    messages: Vec<ConnectionMessage>,
    pushes: Vec<Push>,
    /// Bytes of pushes not yet taken.
    pushed: usize,
    waker: Option<Waker>,
}

impl Inbox {
    fn lock(&self) -> MutexGuard<'_, InboxState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a message and wakes the connection.
    pub fn send(&self, message: ConnectionMessage) {
        self.put(|state| state.messages.push(message));
    }

    /// Sends what the client did not ask for; how many bytes of that wait now.
    pub fn push(&self, push: Push) -> usize {
        self.put(|state| {
            state.pushed += push.len();
            state.pushes.push(push);
            state.pushed
        })
    }

    fn put<R>(&self, put: impl FnOnce(&mut InboxState) -> R) -> R {
        let (result, waker) = {
            let mut state = self.lock();
            let result = put(&mut state);
            self.is_quiet.store(false, Ordering::Release);
            (result, state.waker.take())
        };
        if let Some(waker) = waker {
            waker.wake();
        }
        result
    }

    /// Bytes of pushes that the connection has not taken yet: what its output limit counts too.
    #[must_use]
    pub fn pushed(&self) -> usize {
        self.lock().pushed
    }

    /// Returns a client to its connection.
    pub fn give_back(&self, client: Box<dyn ShardJob>) {
        self.send(ConnectionMessage::Back(client));
    }

    /// Takes what has come, or leaves the waker for what will: nothing means that there is nothing to do. Pushes are left to
    /// the client, if it is here. Always called by the same task.
    #[inline]
    pub fn take(&self, waker: &Waker, is_client_here: bool) -> Option<Vec<ConnectionMessage>> {
        if self.is_quiet.load(Ordering::Acquire) {
            return None;
        }
        self.take_locked(waker, is_client_here)
    }

    fn take_locked(&self, waker: &Waker, is_client_here: bool) -> Option<Vec<ConnectionMessage>> {
        let mut state = self.lock();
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

    /// Takes the pushes; `into` is empty, and its memory serves for the next ones.
    pub(crate) fn take_pushes(&self, into: &mut Vec<Push>) {
        let mut state = self.lock();
        state.pushed = 0;
        std::mem::swap(&mut state.pushes, into);
    }
}
