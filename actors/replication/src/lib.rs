//! Replication: the links to replicas, the link to a primary, and changes of role. `docs/operators/replication.md` has the promises.
//!
//! | file | subject |
//! | --- | --- |
//! | `role` | the role's actor: changes of role, the duties that a group assigns, and a primary's timers |
//! | `node_tasks` | starts that actor, and the tasks that it orders |
//! | `slots` | the slots that a cluster assigns, and their migration |
//! | `member_feed`, `member_link` | the two ends of the link to a member of a group |
//! | `replica_link`, `replica_task` | a primary's connection to one replica, and its task |
//! | `link_pace` | how that connection slows writers down |
//! | `send_snapshot` | a full sync on that connection |
//! | `command_probe`, `needed_commands` | which commands a replica of Redis or Valkey has, and which it needs |
//! | `foreign_replica` | the end of a link before a write that Redis or Valkey would drop |
//! | `foreign_snapshot` | the refusal of a full sync that Redis or Valkey cannot load |
//! | `following` | the task that connects a replica to its primary, again and again |
//! | `primary_link` | one such connection |
//! | `history` | how it changes the id of the stream, between two requests |
//! | `undo`, `rewind` | how a member drops the end of its log: key by key, or by loading its files again |
//! | `receive_snapshot` | a full sync on that connection |
//! | `apply` | batches of the primary's commands, and acknowledgements |
//! | `foreign_primary` | the verdict on the stream of Redis or Valkey |
//! | `parse_ahead` | another core prepares the next batches |
//! | `engine_batch` | where such a batch ends with a storage engine |
//! | `switchover` | a FAILOVER before a promotion by Sentinel |
//! | `lag_probe` | how old a replica's data is |
//! | `migration` | the network side of MIGRATE |
//! | `outgoing` | requests to another server |
//!
//! The role changes only while all shards are held, and each change starts a new epoch. The link to a primary checks its epoch
//! while it holds the shards, so nothing from a former primary is applied after REPLICAOF has answered.
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

mod apply;
mod command_probe;
mod engine_batch;
mod following;
mod foreign_primary;
mod foreign_replica;
mod foreign_snapshot;
mod history;
mod lag_probe;
mod link_pace;
mod member_feed;
mod member_link;
mod migration;
mod needed_commands;
mod node_tasks;
pub mod outgoing;
mod parse_ahead;
mod payload;
mod primary_link;
mod receive_snapshot;
mod replica_link;
mod replica_task;
mod rewind;
pub mod role;
mod send_snapshot;
mod slots;
mod switchover;
mod undo;

pub use migration::Migration;
pub use node_tasks::start_role;
pub use outgoing::{admits_members, password_of};
pub use replica_task::{ReplicaConnection, adopt_replica};
pub use switchover::switch_over;
pub use undo::dump_for_undo;

use simurgh_cluster::replication::PeerError;
use simurgh_log::{ReadError, SubscriptionEnd};
use simurgh_store::persistence::loading::RecoveryError;
use simurgh_store::persistence::snapshotter::SnapshotError;

/// The core of the role's actor, and of its children such as the link to a primary.
const CORE: usize = 0;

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
    #[error("{}. Mend that, or set `{}` to follow all the same", .0, .0.directive())]
    Loss(#[from] simurgh_store::verdict::MoveRefused),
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

impl From<ReadError> for LinkError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::OutOfReach => Self::Refused(error.to_string()),
            ReadError::Io(error) => Self::Io(error),
            ReadError::Ended(end) => Self::Subscription(end),
        }
    }
}
