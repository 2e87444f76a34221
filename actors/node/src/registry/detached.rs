//! A connection on its way from one process to the next in an upgrade.

use std::os::fd::OwnedFd;

/// Collects the connections of a node.
pub type DetachedSender = simurgh_kernel::sync::mpsc::UnboundedSender<DetachedConnection>;

/// A socket with all that is needed to go on serving it.
#[derive(Debug)]
pub struct DetachedConnection {
    pub socket: OwnedFd,
    pub id: u64,
    pub connected_ms: i64,
    pub session: DetachedSession,
}

/// The state of a client, in a form that does not depend on the server's version.
#[derive(Debug)]
pub struct DetachedSession {
    /// The user, if the client is signed in.
    pub user: Option<Vec<u8>>,
    /// The commands that bring a new client into the same state, in RESP.
    pub setup: Vec<u8>,
    pub is_transaction_aborted: bool,
    /// Requests that have not run.
    pub input: Vec<u8>,
    /// Replies that have not been sent.
    pub output: Vec<u8>,
}
