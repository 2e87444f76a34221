//! A connection on its way to becoming a replica.

use simurgh_cluster::replication::ReplicaProfile;
use simurgh_storage::lineage::ReplicationId;

/// What a connection asks for when it becomes a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SyncRequest {
    /// SYNC: a snapshot and the stream, without offsets or acknowledgements.
    Legacy,
    /// `PSYNC ? -1`.
    #[default]
    Full,
    /// PSYNC with an id and the bytes that the replica has, unless those are invalid.
    Continue(Option<(ReplicationId, u64)>),
}

/// What a connection has said on its way to becoming a replica.
#[derive(Debug, Default)]
pub struct ReplicaCandidate {
    pub profile: ReplicaProfile,
    pub request: SyncRequest,
}
