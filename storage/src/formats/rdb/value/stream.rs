//! Streams: their nodes as they are, then the counters, then the groups with each consumer's pending entries.
//!
//! ```text
//! nodes: count, then for each its id (16 bytes, as a string) and its listpack
//! entries, last id               numbers as lengths, an id as two
//! first id, greatest deleted id, entries ever added                                     not in the oldest form
//! groups: count, then for each its name, last id and entries read                       the latter not in the oldest form
//!     pending: count, then for each its id (16 bytes), since when (8), how often
//!     consumers: count, then for each its name, when seen (8), when active (8)           the latter in newer forms only
//!         pending: count, then the ids (16 bytes)
//!     released: count, then the ids (16 bytes) that are pending without a consumer       in Redis 8.10's form only
//! producers: two limits; count, then for each its name and what it added; two counters   in Redis 8.10's form only
//! ```

use super::{LoadOptions, ValueRefusal, kind, read_listpack};
use crate::codec::cursor::{Cursor, RdbFault};
use crate::codec::length::{read_length, write_length};
use crate::codec::string::{Sink, read_string};
use crate::formats::rdb::skip::skip_producers;
use crate::primitives::prefetch::prefetch;
use crate::values::stream::encode::{
    UNKNOWN, consumers_have_active, write_consumer_head, write_counters, write_group_head, write_id, write_node,
    write_pending,
};
use crate::values::stream::{ConsumerGroup, ConsumerId, Entries, PendingEntry, Stream, StreamId};
use std::collections::BTreeMap;

/// The form that holds when consumers were active is needed only where that is not when they were seen.
pub(super) fn kind_of(stream: &Stream) -> u8 {
    if consumers_have_active(&stream.groups) { kind::STREAM_LISTPACKS_3 } else { kind::STREAM_LISTPACKS_2 }
}

pub(super) fn write(out: &mut Sink<'_>, stream: &Stream) {
    write_as(out, stream, consumers_have_active(&stream.groups));
}

pub(crate) fn write_as(out: &mut Sink<'_>, stream: &Stream, has_active: bool) {
    let (entries, groups) = (&stream.entries, &stream.groups);
    write_length(out, entries.nodes().len() as u64);
    entries.nodes().iter().for_each(|(id, node)| write_node(out, *id, node));
    write_counters(out, entries);
    write_length(out, groups.len() as u64);
    groups.iter().for_each(|(name, group)| write_group(out, name, group, has_active));
}

/// The form of Redis 5 and 6, which has no place for the counters behind a group's lag.
pub(super) fn write_oldest(out: &mut Sink<'_>, stream: &Stream) {
    let (entries, groups) = (&stream.entries, &stream.groups);
    write_length(out, entries.nodes().len() as u64);
    entries.nodes().iter().for_each(|(id, node)| write_node(out, *id, node));
    write_length(out, entries.len());
    write_id(out, entries.last_id);
    write_length(out, groups.len() as u64);
    for (name, group) in groups.iter() {
        out.string(name);
        write_id(out, group.last_id);
        write_length(out, group.pending().len() as u64);
        write_group_body(out, group, false);
    }
}

fn write_group(out: &mut Sink<'_>, name: &[u8], group: &ConsumerGroup, has_active: bool) {
    write_group_head(out, name, group);
    write_group_body(out, group, has_active);
}

fn write_group_body(out: &mut Sink<'_>, group: &ConsumerGroup, has_active: bool) {
    for (id, pending) in group.pending() {
        prefetch_later_nodes(id);
        prefetch_later_nodes(pending);
        write_pending(out, *id, pending);
    }
    write_length(out, group.consumers().len() as u64);
    for consumer in group.consumers() {
        write_consumer_head(out, consumer, has_active);
        for id in consumer.pending() {
            prefetch_later_nodes(id);
            out.extend_from_slice(&id.to_bytes());
        }
    }
}

/// Entries become pending in the order of their ids, so the next nodes of a B-tree mostly follow this one in memory.
#[inline]
fn prefetch_later_nodes<T>(item: &T) {
    const BYTES_AHEAD: usize = 3584;
    prefetch(std::ptr::from_ref(item).cast::<u8>().wrapping_add(BYTES_AHEAD));
}

fn read_id(cursor: &mut Cursor<'_>) -> Result<StreamId, RdbFault> {
    Ok(StreamId::new(read_length(cursor)?, read_length(cursor)?))
}

fn read_moment(cursor: &mut Cursor<'_>) -> Result<i64, RdbFault> {
    Ok(i64::from_le_bytes(cursor.array()?))
}

/// A stream with pending entries that have no consumer (XNACK) is refused. Producers' records are skipped: they only
/// detect requests repeated within seconds.
pub(super) fn read(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Stream, ValueRefusal> {
    let mut stream = Stream::default();
    let entries = &mut stream.entries;
    for _ in 0..read_length(cursor)? {
        let id: [u8; 16] =
            (&*read_string(cursor, loading.string_bytes_max)?).try_into().map_err(|_| RdbFault::Packed)?;
        entries.push_node(StreamId::from_bytes(id), read_listpack(cursor, loading)?)?;
    }
    let length = read_length(cursor)?;
    entries.last_id = read_id(cursor)?;
    entries.added = length;
    if kind != kind::STREAM_LISTPACKS {
        // The first id is where the first entry is.
        read_id(cursor)?;
        entries.max_deleted_id = read_id(cursor)?;
        entries.added = read_length(cursor)?;
    }
    if length != entries.len() || entries.greatest_id() > entries.last_id {
        return Err(RdbFault::Packed.into());
    }
    for _ in 0..read_length(cursor)? {
        let name = read_string(cursor, loading.string_bytes_max)?;
        let group = read_group(kind, cursor, loading, &stream.entries)?;
        if !stream.groups.insert(&name, group) {
            return Err(RdbFault::Repeated.into());
        }
    }
    if kind == kind::STREAM_LISTPACKS_5 {
        skip_producers(cursor, loading.string_bytes_max)?;
    }
    Ok(stream)
}

/// A group's pending entries, before its consumers are known.
type Unowned = BTreeMap<StreamId, (i64, u64)>;

fn read_group(
    kind: u8,
    cursor: &mut Cursor<'_>,
    loading: &LoadOptions<'_>,
    entries: &Entries,
) -> Result<ConsumerGroup, ValueRefusal> {
    let last_id = read_id(cursor)?;
    let entries_read = match kind {
        // How far it has read was not counted then.
        kind::STREAM_LISTPACKS => entries.count_up_to(last_id),
        _ => Some(read_length(cursor)?).filter(|read| *read != UNKNOWN),
    };
    let (mut group, mut unowned) = (ConsumerGroup::new(last_id, entries_read), Unowned::new());
    for _ in 0..read_length(cursor)? {
        let id = StreamId::from_bytes(cursor.array()?);
        let pending = (read_moment(cursor)?, read_length(cursor)?);
        if unowned.insert(id, pending).is_some() {
            return Err(RdbFault::Repeated.into());
        }
    }
    for _ in 0..read_length(cursor)? {
        let name = read_string(cursor, loading.string_bytes_max)?;
        let seen_ms = read_moment(cursor)?;
        let consumer = group.create_consumer(&name, seen_ms).ok_or(RdbFault::Repeated)?;
        let has_active = kind == kind::STREAM_LISTPACKS_3 || kind == kind::STREAM_LISTPACKS_5;
        let active_ms = if has_active { read_moment(cursor)? } else { seen_ms };
        group.consumer_mut(consumer).active_ms = Some(active_ms).filter(|at| *at >= 0);
        read_held(cursor, &mut group, consumer, &mut unowned)?;
    }
    if kind == kind::STREAM_LISTPACKS_5 && read_length(cursor)? > 0 {
        return Err(ValueRefusal::Unsupported("stream with entries that were given back (XNACK)"));
    }
    // Every pending entry needs a consumer.
    if unowned.is_empty() { Ok(group) } else { Err(RdbFault::Packed.into()) }
}

/// Reads a consumer's entries. Each must be pending and belong to no other consumer.
fn read_held(
    cursor: &mut Cursor<'_>,
    group: &mut ConsumerGroup,
    consumer: ConsumerId,
    unowned: &mut Unowned,
) -> Result<(), RdbFault> {
    for _ in 0..read_length(cursor)? {
        let id = StreamId::from_bytes(cursor.array()?);
        let (delivered_ms, deliveries) = unowned.remove(&id).ok_or(RdbFault::Packed)?;
        group.assign(id, PendingEntry { consumer, delivered_ms, deliveries });
    }
    Ok(())
}
