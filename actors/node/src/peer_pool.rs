//! Idle connections to the client ports of other nodes, for queries that several groups answer.

use crate::idle_sockets::IdleSockets;
use simurgh_protocol::config::HostPort;

/// Beyond this many, a core closes its oldest connection. That also ends those to nodes that are gone.
const IDLE_MAX: usize = 128;

/// A socket stays with the core that has opened it.
pub struct PeerPool(Box<[IdleSockets<HostPort, IDLE_MAX>]>);

impl PeerPool {
    pub(crate) fn new(cores: usize) -> Self {
        Self((0..cores).map(|_| IdleSockets::default()).collect())
    }

    /// Its connections are signed in.
    pub fn of_core(&self, core: usize) -> &IdleSockets<HostPort, IDLE_MAX> {
        &self.0[core]
    }
}
