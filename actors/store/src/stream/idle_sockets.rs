//! Connections to the targets of MIGRATE, kept for the next command.

use super::peers::seconds_since;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use std::collections::VecDeque;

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
pub struct IdleSockets(Lock<VecDeque<IdleSocket>>);

impl IdleSockets {
    pub fn count(&self) -> usize {
        self.0.lock().len()
    }

    pub fn take(&self, target: &MigrationTarget) -> Option<NetStream> {
        let mut sockets = self.0.lock();
        let at = sockets.iter().rposition(|idle| idle.target == *target)?;
        sockets.remove(at).map(|idle| idle.socket)
    }

    pub fn keep(&self, target: MigrationTarget, socket: NetStream) {
        let mut sockets = self.0.lock();
        if sockets.len() == SOCKETS_MAX {
            sockets.pop_front();
        }
        sockets.push_back(IdleSocket { target, socket, since_ns: time::monotonic_ns() });
    }

    pub fn close_unused(&self) {
        self.0.lock().retain(|idle| seconds_since(idle.since_ns) < IDLE_SECONDS_MAX);
    }
}
