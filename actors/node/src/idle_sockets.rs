//! Connections to other servers, kept for the next MIGRATE or the next query that several groups answer.

use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::time::{self, seconds_since};
use simurgh_protocol::config::HostPort;
use std::collections::VecDeque;

const MIGRATION_SOCKETS_MAX: usize = 64;
const IDLE_SECONDS_MAX: u64 = 10;

/// What two commands must agree on to share a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrationTarget {
    pub address: HostPort,
    /// A command without a password must not inherit the rights of an earlier one.
    pub signs_in: bool,
    pub uses_tls: bool,
}

#[derive(Debug)]
struct IdleSocket<T> {
    target: T,
    socket: NetStream,
    since_ns: u64,
}

/// The oldest comes first, and is closed when there are more than `MAX`.
#[derive(Debug)]
pub struct IdleSockets<T = MigrationTarget, const MAX: usize = MIGRATION_SOCKETS_MAX>(Lock<VecDeque<IdleSocket<T>>>);

impl<T, const MAX: usize> Default for IdleSockets<T, MAX> {
    fn default() -> Self {
        Self(Lock::default())
    }
}

impl<T: PartialEq, const MAX: usize> IdleSockets<T, MAX> {
    pub fn count(&self) -> usize {
        self.0.lock().len()
    }

    /// The other side may have closed the connection.
    pub fn take(&self, target: &T) -> Option<NetStream> {
        let mut sockets = self.0.lock();
        let at = sockets.iter().rposition(|idle| idle.target == *target)?;
        sockets.remove(at).map(|idle| idle.socket)
    }

    /// Keeps a connection on which no reply is due.
    pub fn keep(&self, target: T, socket: NetStream) {
        let mut sockets = self.0.lock();
        if sockets.len() == MAX {
            sockets.pop_front();
        }
        sockets.push_back(IdleSocket { target, socket, since_ns: time::monotonic_ns() });
    }

    pub fn close_unused(&self) {
        self.0.lock().retain(|idle| seconds_since(idle.since_ns) < IDLE_SECONDS_MAX);
    }
}
