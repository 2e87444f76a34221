//! The link to a replica as a child of the role's actor. It stays on the core of its connection, which owns the socket.

use super::replica_link::serve_replica;
use simurgh_kernel::actor::{Actor, ActorCell, ActorProcessingErr, ActorRef};
use simurgh_kernel::net::NetStream;
use simurgh_node::Registered;
use simurgh_protocol::acl::UserSeat;
use simurgh_store::stream::peers::ReplicaCandidate;
use std::convert::Infallible;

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

struct ReplicaLinkActor;

impl Actor for ReplicaLinkActor {
    /// Its input is the socket and the stream.
    type Msg = Infallible;
    type State = Option<ReplicaConnection>;
    type Arguments = ReplicaConnection;

    async fn pre_start(
        &self,
        _myself: ActorRef<Infallible>,
        connection: ReplicaConnection,
    ) -> Result<Self::State, ActorProcessingErr> {
        Ok(Some(connection))
    }

    async fn post_start(
        &self,
        myself: ActorRef<Infallible>,
        state: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        // The state goes to the parent when the actor ends, but the socket must close on this core.
        if let Some(ReplicaConnection { registered, seat, mut socket, input, candidate }) = state.take() {
            let Registered { node, shared } = &registered;
            Box::pin(serve_replica(node, shared, (&mut socket, input), candidate)).await;
            // A peer that sees the close must find the replica unlisted.
            drop((registered, seat));
        }
        myself.stop(None);
        Ok(())
    }
}

/// Starts the link that serves the connection from now on.
pub async fn adopt_replica(connection: ReplicaConnection) {
    let Registered { node, shared } = &connection.registered;
    node.observers.forget(shared);
    let parent = node.store.replication.role_actor.started().await;
    // This fails only while the node stops, and then the connection is closed.
    let _ = Actor::spawn_linked(None, ReplicaLinkActor, connection, parent).await;
}

/// Whether a child of the role's actor is the link to a replica.
pub(super) fn is_replica_link(child: &ActorCell) -> bool {
    child.is_message_type_of::<Infallible>() == Some(true)
}
