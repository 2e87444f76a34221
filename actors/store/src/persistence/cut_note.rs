//! Where a former primary has cut its log back. `simurgh restore --from` needs that to leave the dropped writes out.
//!
//! A note is an empty file among the kept increments. It is not synced: its loss only leaves a gap that a restore refuses.

use simurgh_cluster::replication::IncrementPlace;
use simurgh_storage::lineage::ReplicationId;

/// The increments up to `end` hold the same data as the stream `id` up to `offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CutNote {
    pub end: IncrementPlace,
    pub id: ReplicationId,
    pub offset: u64,
}

impl CutNote {
    pub(super) fn file_name(&self) -> String {
        format!("{}-{}-{}-{}.cut", self.end.sequence, self.end.byte, self.id, self.offset)
    }

    /// Reads the name of a note's file.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut fields = name.strip_suffix(".cut")?.splitn(4, '-');
        Some(Self {
            end: IncrementPlace { sequence: fields.next()?.parse().ok()?, byte: fields.next()?.parse().ok()? },
            id: ReplicationId::parse(fields.next()?.as_bytes())?,
            offset: fields.next()?.parse().ok()?,
        })
    }
}
