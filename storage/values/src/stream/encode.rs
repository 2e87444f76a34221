//! The parts of a stream in RDB form. `storage/formats/src/rdb/value/stream.rs` describes the layout.

use super::{ConsumerGroup, Entries, PendingEntry, Producer, Producers, Stream, StreamConsumer, StreamId};
use crate::codec::length::{write_length, write_wide_length};
use crate::codec::string::Sink;
use crate::packed::listpack::Listpack;

/// The number that stands for entries read when that is not known.
pub const UNKNOWN: u64 = u64::MAX;

/// The forms in which a stream is written. Each holds more than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StreamForm {
    /// Redis 7.0's.
    Plain,
    /// Redis 7.2's, which tells when consumers were active.
    Active,
    /// Redis 8.8's, with released entries and producers.
    Newest,
}

impl StreamForm {
    /// The oldest form that holds the stream.
    pub fn of(stream: &Stream) -> Self {
        let is_as_seen = |consumer: &StreamConsumer| consumer.active_ms == Some(consumer.seen_ms);
        if stream.needs_newest_form() {
            Self::Newest
        } else if stream.groups.iter().all(|(_, group)| group.consumers().all(is_as_seen)) {
            Self::Plain
        } else {
            Self::Active
        }
    }
}

pub fn write_id(out: &mut Vec<u8>, id: StreamId) {
    write_length(out, id.ms);
    write_length(out, id.seq);
}

pub fn write_node(out: &mut Sink<'_>, id: StreamId, node: &Listpack) {
    out.string(&id.to_bytes());
    out.string(node.as_bytes());
}

/// Writes the counters between the nodes and the groups.
pub fn write_counters(out: &mut Sink<'_>, entries: &Entries) {
    write_counters_after(out, entries.len(), entries);
}

/// The same behind nodes that have only `length` of the entries.
pub fn write_counters_after(out: &mut Sink<'_>, length: u64, entries: &Entries) {
    write_length(out, length);
    write_id(out, entries.last_id);
    write_id(out, entries.first_id());
    write_id(out, entries.max_deleted_id);
    write_length(out, entries.added);
}

/// Writes a group's fields before its pending entries.
pub fn write_group_head(out: &mut Sink<'_>, name: &[u8], group: &ConsumerGroup) {
    out.string(name);
    write_id(out, group.last_id);
    write_length(out, group.entries_read.unwrap_or(UNKNOWN));
    write_length(out, group.pending().len() as u64);
}

pub fn write_pending(out: &mut Sink<'_>, id: StreamId, pending: &PendingEntry) {
    out.extend_from_slice(&id.to_bytes());
    out.extend_from_slice(&pending.delivered_ms.to_le_bytes());
    write_length(out, pending.deliveries);
}

/// Writes a consumer's fields before its pending ids.
pub fn write_consumer_head(out: &mut Sink<'_>, consumer: &StreamConsumer, has_active: bool) {
    out.string(&consumer.name);
    out.extend_from_slice(&consumer.seen_ms.to_le_bytes());
    if has_active {
        out.extend_from_slice(&consumer.active_ms.unwrap_or(-1).to_le_bytes());
    }
    write_length(out, consumer.pending().len() as u64);
}

/// Writes the limits and the number of producers. A stream without any of its `own` has the default ones.
///
/// Unused producers have the same numbers as those, so their duration is written in a wider form than it needs. Redis reads
/// any form, and writes only the shortest.
pub fn write_producers_head(out: &mut Vec<u8>, own: Option<&Producers>) {
    let stand_in = Producers::default();
    let producers = own.unwrap_or(&stand_in);
    match u32::try_from(producers.limits().seconds) {
        Ok(seconds) if own.is_some() && producers.is_unused() => write_wide_length(out, seconds),
        _ => write_length(out, producers.limits().seconds),
    }
    write_length(out, producers.limits().records);
    write_length(out, producers.iter().len() as u64);
}

pub fn write_producer(out: &mut Sink<'_>, name: &[u8], producer: &Producer) {
    out.string(name);
    write_length(out, producer.records().len() as u64);
    for (message, id) in producer.records() {
        out.string(message);
        write_id(out, id);
    }
}

/// Writes the counters that follow the producers.
pub fn write_producers_tail(out: &mut Vec<u8>, own: Option<&Producers>) {
    write_length(out, own.map_or(0, |producers| producers.added));
    write_length(out, own.map_or(0, |producers| producers.duplicates));
}
