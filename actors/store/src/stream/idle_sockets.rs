//! Connections to the targets of MIGRATE, kept for the next command.

use super::peers::seconds_since;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

const SOCKETS_MAX: usize = 64;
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
struct IdleSocket {
    target: MigrationTarget,
    socket: NetStream,
    since_ns: u64,
}

/// The oldest comes first.
#[derive(Debug, Default)]
pub struct IdleSockets(Mutex<VecDeque<IdleSocket>>);

impl IdleSockets {
    fn lock(&self) -> MutexGuard<'_, VecDeque<IdleSocket>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn count(&self) -> usize {
        self.lock().len()
    }

    pub fn take(&self, target: &MigrationTarget) -> Option<NetStream> {
        let mut sockets = self.lock();
        let at = sockets.iter().rposition(|idle| idle.target == *target)?;
        sockets.remove(at).map(|idle| idle.socket)
    }

    pub fn keep(&self, target: MigrationTarget, socket: NetStream) {
        let mut sockets = self.lock();
        if sockets.len() == SOCKETS_MAX {
            sockets.pop_front();
        }
        sockets.push_back(IdleSocket { target, socket, since_ns: time::monotonic_ns() });
    }

    pub fn close_unused(&self) {
        self.lock().retain(|idle| seconds_since(idle.since_ns) < IDLE_SECONDS_MAX);
    }
}
