//! Replication: the links to replicas, the link to a primary, and changes of role. `docs/operators/replication.md` has the promises.
//!
//! | file | subject |
//! | --- | --- |
//! | `role`, `role_actor` | changes of role, and the actor that follows them up |
//! | `duty`, `urgent_hold` | the role that a group assigns, and the hold of all shards for it |
//! | `slots` | the slots that a cluster assigns, and their migration |
//! | `member_feed`, `member_link` | the two ends of the link to a member of a group |
//! | `replica_link`, `replica_actor` | a primary's connection to one replica, and its actor |
//! | `link_pace` | how that connection slows writers down |
//! | `send_snapshot` | a full sync on that connection |
//! | `version_probe` | which snapshots a Redis replica reads |
//! | `file_backlog` | older bytes of the stream, from the append-only file |
//! | `heartbeat` | PINGs, the lifetime of the backlog |
//! | `following` | the actor that connects a replica to its primary, again and again |
//! | `primary_link` | one such connection |
//! | `cut_back` | how a member drops the end of its log |
//! | `receive_snapshot` | a full sync on that connection |
//! | `apply` | batches of the primary's commands, and acknowledgements |
//! | `parse_ahead` | another core prepares the next batches |
//! | `engine_batch` | where such a batch ends with a storage engine |
//! | `switchover` | a FAILOVER before a promotion by Sentinel |
//! | `lag_probe` | how old a replica's data is |
//! | `migration` | the network side of MIGRATE |
//! | `outgoing` | requests to another server |
//!
//! The role changes only while all shards are held, and each change starts a new epoch. The link to a primary checks its epoch
//! while it holds the shards, so nothing from a former primary is applied after REPLICAOF has answered.

#![allow(missing_docs, reason = "items are public only for the layers above")]

mod apply;
mod cut_back;
mod duty;
mod engine_batch;
mod file_backlog;
mod following;
mod heartbeat;
mod lag_probe;
mod link_pace;
mod member_feed;
mod member_link;
mod migration;
pub mod outgoing;
mod parse_ahead;
mod primary_link;
mod receive_snapshot;
mod replica_actor;
mod replica_link;
pub mod role;
mod role_actor;
mod send_snapshot;
mod slots;
mod switchover;
mod urgent_hold;
mod version_probe;

pub use migration::Migration;
pub use outgoing::{admits_members, password_of};
pub use replica_actor::{ReplicaConnection, adopt_replica};
pub use role_actor::RoleActor;
pub use slots::check_vacancy;
pub use switchover::switch_over;

use simurgh_cluster::replication::PeerError;
use simurgh_store::persistence::SnapshotError;
use simurgh_store::persistence::loading::RecoveryError;
use simurgh_store::stream::SubscriptionEnd;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// Why a link ended.
#[derive(Debug, thiserror::Error)]
enum LinkError {
    #[error("the peer closed the connection")]
    Closed,
    #[error("this server closed the connection")]
    Killed,
    #[error("the peer made no progress for repl-timeout seconds")]
    Timeout,
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Peer(#[from] PeerError),
    #[error(transparent)]
    Subscription(#[from] SubscriptionEnd),
    #[error("the snapshot failed: {0}")]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Load(#[from] RecoveryError),
}

/// The result of `work`, or nothing if `stop` is ready first.
pub async fn unless<T>(stop: impl Future<Output = ()>, work: impl Future<Output = T>) -> Option<T> {
    let (mut stop, mut work) = (pin!(stop), pin!(work));
    poll_fn(|cx| match stop.as_mut().poll(cx) {
        Poll::Ready(()) => Poll::Ready(None),
        Poll::Pending => work.as_mut().poll(cx).map(Some),
    })
    .await
}
