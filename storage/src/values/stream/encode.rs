//! The parts of a stream in RDB form. `formats/rdb/value/stream.rs` describes the layout.

use super::{ConsumerGroup, Entries, Groups, PendingEntry, StreamConsumer, StreamId};
use crate::codec::length::write_length;
use crate::codec::string::Sink;
use crate::values::packed::listpack::Listpack;

/// The number that stands for entries read when that is not known.
pub(crate) const UNKNOWN: u64 = u64::MAX;

/// Whether it must be told when consumers were active.
pub(crate) fn consumers_have_active(groups: &Groups) -> bool {
    let is_as_seen = |consumer: &StreamConsumer| consumer.active_ms == Some(consumer.seen_ms);
    !groups.iter().all(|(_, group)| group.consumers().all(is_as_seen))
}

pub(crate) fn write_id(out: &mut Vec<u8>, id: StreamId) {
    write_length(out, id.ms);
    write_length(out, id.seq);
}

pub(crate) fn write_node(out: &mut Sink<'_>, id: StreamId, node: &Listpack) {
    out.string(&id.to_bytes());
    out.string(node.as_bytes());
}

/// Writes the counters between the nodes and the groups.
pub(crate) fn write_counters(out: &mut Sink<'_>, entries: &Entries) {
    write_length(out, entries.len());
    write_id(out, entries.last_id);
    write_id(out, entries.first_id());
    write_id(out, entries.max_deleted_id);
    write_length(out, entries.added);
}

/// Writes a group's fields before its pending entries.
pub(crate) fn write_group_head(out: &mut Sink<'_>, name: &[u8], group: &ConsumerGroup) {
    out.string(name);
    write_id(out, group.last_id);
    write_length(out, group.entries_read.unwrap_or(UNKNOWN));
    write_length(out, group.pending().len() as u64);
}

pub(crate) fn write_pending(out: &mut Sink<'_>, id: StreamId, pending: &PendingEntry) {
    out.extend_from_slice(&id.to_bytes());
    out.extend_from_slice(&pending.delivered_ms.to_le_bytes());
    write_length(out, pending.deliveries);
}

/// Writes a consumer's fields before its pending ids.
pub(crate) fn write_consumer_head(out: &mut Sink<'_>, consumer: &StreamConsumer, has_active: bool) {
    out.string(&consumer.name);
    out.extend_from_slice(&consumer.seen_ms.to_le_bytes());
    if has_active {
        out.extend_from_slice(&consumer.active_ms.unwrap_or(-1).to_le_bytes());
    }
    write_length(out, consumer.pending().len() as u64);
}
