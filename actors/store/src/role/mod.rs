//! What the role's actor (`actors/replication/src/role`) publishes, and the way to it.
//!
//! | file | subject |
//! | --- | --- |
//! | `published` | the value that all may read, and the one handle that writes it |
//! | `peers` | the role, the primary and the replicas in that value |
//! | `messages` | what the code below the actor tells it |
//! | `candidate` | a connection on its way to becoming a replica |

mod candidate;
mod messages;
mod peers;
mod published;

pub use candidate::{ReplicaCandidate, SyncRequest};
pub use messages::RoleMessage;
pub use peers::{AttachedReplica, LinkUptime, ReplicaStage, ReplicationPeers, Upstream, UpstreamStage};
pub use published::{Replication, RolePublisher};
