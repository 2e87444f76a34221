//! Whether a full sync may replace a replica's data without a copy of it.

use simurgh_log::{Ancestry, StreamHead};
use simurgh_storage::lineage::ReplicationId;

/// How a replica's data relates to its primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Provenance {
    /// It was loaded at the start, and the primary has not been heard since.
    Unknown,
    /// It is a former primary's, and REPLICAOF has asked for it to be replaced.
    Released,
    /// It came from the primary's stream with this id, or was set aside for that stream.
    /// The replica's own id differs if it has given that stream up.
    Stream(ReplicationId),
}

impl Provenance {
    /// Whether the stream `id`, with its earlier ids, may lack writes of the data that stands at `own`.
    pub fn may_be_lost_to(self, own: &StreamHead, id: ReplicationId, ancestry: &Ancestry) -> bool {
        let is_continued = own.lineage.id == id || ancestry.contains(&own.lineage.id, own.offset);
        !is_continued && self != Self::Released && self != Self::Stream(id)
    }
}
