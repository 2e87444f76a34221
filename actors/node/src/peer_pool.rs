//! Idle connections to the client ports of other nodes, for queries that several groups answer.

use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::NetStream;
use simurgh_protocol::config::HostPort;
use std::collections::VecDeque;

/// Beyond this many, a core closes its oldest connection. That also ends those to nodes that are gone.
const IDLE_MAX: usize = 128;

/// A socket stays with the core that has opened it.
pub struct PeerPool(Box<[Lock<IdleConnections>]>);

/// The latest last.
type IdleConnections = VecDeque<(HostPort, NetStream)>;

impl PeerPool {
    pub(crate) fn new(cores: usize) -> Self {
        Self((0..cores).map(|_| Lock::default()).collect())
    }

    /// A connection that is signed in. The other side may have closed it.
    pub fn take(&self, core: usize, peer: &HostPort) -> Option<NetStream> {
        let mut idle = self.0[core].lock();
        let place = idle.iter().rposition(|(address, _)| address == peer)?;
        idle.remove(place).map(|(_, socket)| socket)
    }

    /// Keeps a connection on which no reply is due.
    pub fn put_back(&self, core: usize, peer: HostPort, socket: NetStream) {
        let mut idle = self.0[core].lock();
        if idle.len() == IDLE_MAX {
            idle.pop_front();
        }
        idle.push_back((peer, socket));
    }
}
