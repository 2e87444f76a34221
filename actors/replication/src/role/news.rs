//! What links tell the owner of the role. It handles each message at once, in the link's thread.

use super::provenance::Provenance;
use simurgh_store::role::{AttachedReplica, ReplicaStage, UpstreamStage};
use simurgh_store::verdict::Verdict;

/// From the link to the primary. It counts only while the link's epoch lasts.
pub(crate) enum PrimaryNews<'a> {
    /// Another attempt begins.
    Connecting,
    Reached(UpstreamStage),
    /// Bytes have come. `is_fed` unless they may be a refusal.
    Heard {
        at_ns: u64,
        is_fed: bool,
    },
    /// This member has loaded its own files. That time does not count as silence of the primary.
    LoadedFiles,
    /// The link has applied all but `pending` bytes. The owner asks `is_killed` itself, so that this cannot overtake `Killed`.
    Applied {
        pending: u64,
        health: LinkHealth,
        is_killed: &'a dyn Fn() -> bool,
    },
    /// The connection has ended. `refusal` is empty unless this node takes no more of the primary's data.
    Lost {
        refusal: String,
    },
    /// A client has killed the connection.
    Killed,
    /// This replica has every write that the primary had at this time.
    CurrentAt(i64),
    /// Whether the primary is a server of ours, if that is known.
    Identified(Option<bool>),
    /// The data now relates to the primary in this way.
    Provenance(Provenance),
    /// These are now the primary's writes that have failed here, and that nobody has accepted.
    WritesDropped(Verdict),
    /// A full sync is to bring those writes.
    RepairNeeded,
    /// The link ends for that sync.
    RepairBegun,
    /// A snapshot or a flush has replaced the data.
    DataReplaced,
}

/// Whether the primary could count on this replica.
#[derive(Clone, Copy)]
pub(crate) enum LinkHealth {
    /// Its files lack the data, or it has stalled.
    Unready,
    /// A replica outside a group follows the stream.
    Following,
    /// A member could acknowledge at `since_ns`.
    InStep { since_ns: u64, has_caught_up: bool },
}

/// From the link to a replica.
pub(crate) enum ReplicaNews {
    Attached(AttachedReplica),
    Reached(ReplicaStage),
    /// It has applied and synced the stream up to these offsets, as far as it says.
    Acknowledged {
        applied: Option<u64>,
        synced: Option<u64>,
    },
    /// Whether it lacks a command of the stream, so that only a full sync lets it go on.
    NeedsFullSync(bool),
    /// Whether it cannot hold the search indexes that this node has.
    LacksIndexes(bool),
    /// It has read a snapshot too slowly for the rate of writes.
    TooSlowWithoutFile,
    /// The file for its snapshot could not be written.
    FileFailed,
    Left,
}
