//! What the role's actor (`actors/replication/src/role`) publishes, and the way to it.
//!
//! | file | subject |
//! | --- | --- |
//! | `published` | the value that all may read, and the one handle that writes it |
//! | `peers` | the role, the primary and the replicas in that value |
//! | `messages` | what the code below the actor tells it |
//! | `acks` | requests for the acknowledgements of replicas |
//! | `candidate` | a connection on its way to becoming a replica |

mod acks;
mod candidate;
mod messages;
mod peers;
mod published;

pub use acks::AckRequests;
pub use candidate::{ReplicaCandidate, SyncRequest};
pub use messages::RoleMessage;
pub use peers::{AttachedReplica, LinkUptime, ReplicaStage, ReplicationPeers, Upstream, UpstreamStage};
pub use published::{Replication, RolePublisher};
