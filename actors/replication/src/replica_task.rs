//! The link to a replica as a supervised task. It stays on the core of its connection, which owns the socket.

use super::replica_link::serve_replica;
use simurgh_kernel::core;
use simurgh_kernel::net::NetStream;
use simurgh_node::Registered;
use simurgh_protocol::acl::UserSeat;
use simurgh_store::role::ReplicaCandidate;
use simurgh_store::services;

/// A connection that has asked for the stream.
pub struct ReplicaConnection {
    pub registered: Registered,
    /// The link counts against its user's `maxconnections`.
    pub seat: Option<UserSeat>,
    pub socket: NetStream,
    /// What it has sent after its request.
    pub input: Vec<u8>,
    pub candidate: ReplicaCandidate,
}

/// Starts the link that serves the connection from now on.
pub fn adopt_replica(ReplicaConnection { registered, seat, mut socket, input, candidate }: ReplicaConnection) {
    let (node, shared) = (registered.node.clone(), registered.shared.clone());
    node.observers().forget(&shared);
    core::spawn(node.store().supervisor().clone().task(services::REPLICA_LINK, async move {
        Box::pin(serve_replica(&node, &shared, (&mut socket, input), candidate)).await;
        // A peer that sees the close must find the replica unlisted.
        drop((registered, seat));
    }));
}
