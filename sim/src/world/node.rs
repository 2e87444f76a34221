//! One node of the world: its address, its disk, its clock, and the server that runs on it now.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

#[cfg(madsim)]
use simurgh_kernel::simulation::Machine;
use simurgh_system::Node;

use crate::disk::Platter;

const PORT: u16 = 6379;

/// The address of the node with this index.
pub fn address_of(node: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 1 + node as u8], PORT))
}

/// The index of the node with this address.
pub fn index_of(address: SocketAddr) -> Option<usize> {
    (0..usize::from(u8::MAX)).find(|node| address_of(*node) == address)
}

/// The name of a node in traces and pictures.
pub fn name_of(address: SocketAddr) -> String {
    match index_of(address) {
        Some(node) => format!("node {node}"),
        None => address.to_string(),
    }
}

/// The arguments of REPLICAOF.
pub fn host_and_port(node: Option<usize>) -> String {
    node.map(address_of).map_or("NO ONE".to_owned(), |address| format!("{} {}", address.ip(), address.port()))
}

/// A reading of one or more wall clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    /// The time in milliseconds, by the clock that is furthest behind.
    pub ms: i64,
    /// The same by the clock that is furthest ahead.
    pub ahead_ms: i64,
    /// The latest that any has ever shown.
    pub latest_ms: i64,
    /// The number of steps so far.
    pub steps: u64,
}

impl Moment {
    pub(super) fn covering(self, other: Self) -> Self {
        Self {
            ms: self.ms.min(other.ms),
            ahead_ms: self.ahead_ms.max(other.ahead_ms),
            latest_ms: self.latest_ms.max(other.latest_ms),
            steps: self.steps + other.steps,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct NodeState {
    /// Set from the end of a start until the process ends. It is weak, so that a crash frees the server.
    pub serving: Option<Weak<Node>>,
    pub clock_steps: u64,
    /// The latest that the clock showed before a step.
    pub latest_ms: i64,
}

/// A node; clones share it.
#[derive(Debug, Clone)]
pub struct SimNode {
    /// Its place in the world's list of nodes.
    pub index: usize,
    /// Where its server listens.
    pub address: SocketAddr,
    /// Its disk.
    pub platter: Platter,
    /// The machine that it runs on.
    #[cfg(madsim)]
    pub machine: Machine,
    pub(super) state: Arc<Mutex<NodeState>>,
}

impl SimNode {
    /// Whether the server has started and serves.
    pub fn is_serving(&self) -> bool {
        self.state().serving.is_some()
    }

    /// The server that runs now, for judges that look inside it.
    pub fn server(&self) -> Option<Arc<Node>> {
        self.state().serving.as_ref()?.upgrade()
    }

    /// Reads the wall clock.
    pub fn clock(&self) -> Moment {
        #[cfg(madsim)]
        let ms = self.machine.wall_ms();
        #[cfg(not(madsim))]
        let ms = simurgh_kernel::time::wall_ms();
        let state = self.state();
        Moment { ms, ahead_ms: ms, latest_ms: state.latest_ms.max(ms), steps: state.clock_steps }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, NodeState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
