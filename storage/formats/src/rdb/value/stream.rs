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
//!     released: count, then the ids (16 bytes) that are pending without a consumer       from Redis 8.8 on
//! producers: two limits; count, then for each its name and what it added; two counters   from Redis 8.6 on
//! ```

use super::{LoadOptions, ValueRefusal, kind, read_listpack};
use simurgh_processor::prefetch::prefetch_later_nodes;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{WIDE_LENGTH_BYTES, read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::stream::encode::{
    StreamForm, UNKNOWN, write_consumer_head, write_counters, write_group_head, write_id, write_node, write_pending,
    write_producer, write_producers_head, write_producers_tail,
};
use simurgh_values::stream::{
    ConsumerGroup, ConsumerId, Entries, PendingEntry, ProducerLimits, Producers, Stream, StreamId,
};
use std::collections::BTreeMap;

pub(super) fn kind_of(stream: &Stream) -> u8 {
    kind_of_form(StreamForm::of(stream))
}

pub(crate) fn kind_of_form(form: StreamForm) -> u8 {
    match form {
        StreamForm::Plain => kind::STREAM_LISTPACKS_2,
        StreamForm::Active => kind::STREAM_LISTPACKS_3,
        StreamForm::Newest => kind::STREAM_LISTPACKS_5,
    }
}

pub(super) fn write(out: &mut Sink<'_>, stream: &Stream) {
    write_as(out, stream, StreamForm::of(stream));
}

pub(crate) fn write_as(out: &mut Sink<'_>, stream: &Stream, form: StreamForm) {
    let entries = &stream.entries;
    write_length(out, entries.node_count());
    entries.nodes().for_each(|(id, node)| write_node(out, id, &node.open()));
    write_counters(out, entries);
    write_groups(out, stream, form);
}

/// Writes all that follows the counters.
pub(crate) fn write_groups(out: &mut Sink<'_>, stream: &Stream, form: StreamForm) {
    write_groups_as(out, stream, form, |_| None);
}

/// The same, with the `stand_in` of each group that has one.
pub(crate) fn write_groups_as(
    out: &mut Sink<'_>,
    stream: &Stream,
    form: StreamForm,
    stand_in: fn(&ConsumerGroup) -> Option<ConsumerGroup>,
) {
    write_length(out, stream.groups.len() as u64);
    stream
        .groups
        .iter()
        .for_each(|(name, group)| write_group(out, name, stand_in(group).as_ref().unwrap_or(group), form));
    if form == StreamForm::Newest {
        write_producers(out, stream.producers.as_deref());
    }
}

fn write_producers(out: &mut Sink<'_>, own: Option<&Producers>) {
    write_producers_head(out, own);
    own.into_iter().flat_map(Producers::iter).for_each(|(name, producer)| write_producer(out, name, producer));
    write_producers_tail(out, own);
}

/// The form of Redis 5 and 6, which has no place for the counters behind a group's lag, or for producers.
pub(super) fn write_oldest(out: &mut Sink<'_>, stream: &Stream) {
    let (entries, groups) = (&stream.entries, &stream.groups);
    write_length(out, entries.node_count());
    entries.nodes().for_each(|(id, node)| write_node(out, id, &node.open()));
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

fn write_group(out: &mut Sink<'_>, name: &[u8], group: &ConsumerGroup, form: StreamForm) {
    write_group_head(out, name, group);
    write_group_body(out, group, form >= StreamForm::Active);
    if form == StreamForm::Newest {
        write_length(out, group.released().len() as u64);
        group.released().iter().for_each(|id| out.extend_from_slice(&id.to_bytes()));
    }
}

fn write_group_body(out: &mut Sink<'_>, group: &ConsumerGroup, has_active: bool) {
    group.pending().iter().for_each(|(id, pending)| write_pending(out, id, &pending));
    write_length(out, group.consumers().len() as u64);
    for consumer in group.consumers() {
        write_consumer_head(out, consumer, has_active);
        for id in consumer.pending() {
            prefetch_later_nodes(id);
            out.extend_from_slice(&id.to_bytes());
        }
    }
}

pub(crate) fn read_id(cursor: &mut Cursor<'_>) -> Result<StreamId, RdbFault> {
    Ok(StreamId::new(read_length(cursor)?, read_length(cursor)?))
}

fn read_moment(cursor: &mut Cursor<'_>) -> Result<i64, RdbFault> {
    Ok(i64::from_le_bytes(cursor.array()?))
}

pub(super) fn read(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Stream, ValueRefusal> {
    let stream = read_nodes(cursor, loading)?;
    read_tail(kind, cursor, loading, stream)
}

/// A stream that has only the nodes at the cursor.
pub(crate) fn read_nodes(cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Stream, ValueRefusal> {
    let mut stream = Stream::default();
    let entries = &mut stream.entries;
    for _ in 0..read_length(cursor)? {
        let id: [u8; 16] =
            (&*read_string(cursor, loading.string_bytes_max)?).try_into().map_err(|_| RdbFault::Packed)?;
        entries.push_node(StreamId::from_bytes(id), read_listpack(cursor, loading)?)?;
    }
    Ok(stream)
}

/// Reads all that follows the nodes.
pub(crate) fn read_tail(
    kind: u8,
    cursor: &mut Cursor<'_>,
    loading: &LoadOptions<'_>,
    mut stream: Stream,
) -> Result<Stream, ValueRefusal> {
    let entries = &mut stream.entries;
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
    read_groups(kind, cursor, loading, stream)
}

/// Reads all that follows the counters.
pub(crate) fn read_groups(
    kind: u8,
    cursor: &mut Cursor<'_>,
    loading: &LoadOptions<'_>,
    mut stream: Stream,
) -> Result<Stream, ValueRefusal> {
    for _ in 0..read_length(cursor)? {
        let name = read_string(cursor, loading.string_bytes_max)?;
        let group = read_group(kind, cursor, loading, &stream.entries)?;
        if !stream.groups.insert(&name, group) {
            return Err(RdbFault::Repeated.into());
        }
    }
    if kind >= kind::STREAM_LISTPACKS_4 {
        stream.producers = read_producers(cursor, loading)?.map(Box::new);
    }
    Ok(stream)
}

/// Reads expired records too: the timer removes them, and a replay needs no clock.
fn read_producers(cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Option<Producers>, RdbFault> {
    let start = cursor.consumed();
    let seconds = read_length(cursor)?;
    let is_marked_as_own = cursor.consumed() - start == WIDE_LENGTH_BYTES;
    let limits = ProducerLimits { seconds, records: read_length(cursor)? };
    if !ProducerLimits::SECONDS.contains(&limits.seconds) || !ProducerLimits::RECORDS.contains(&limits.records) {
        return Err(RdbFault::Packed);
    }
    let mut producers = Producers::new(limits);
    for _ in 0..read_length(cursor)? {
        let name = read_string(cursor, loading.string_bytes_max)?;
        for _ in 0..read_length(cursor)? {
            let message = read_string(cursor, loading.string_bytes_max)?;
            let before = producers.records();
            producers.record(&name, &message, read_id(cursor)?);
            if producers.records() == before {
                // The message is repeated, or the producer has more records than its limit.
                return Err(RdbFault::Packed);
            }
        }
    }
    producers.added = read_length(cursor)?;
    producers.duplicates = read_length(cursor)?;
    // Redis writes this part for every stream.
    Ok((is_marked_as_own || !producers.is_unused()).then_some(producers))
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
        let pending = (read_moment(cursor)?, read_length(cursor)?.min(PendingEntry::DELIVERIES_MAX));
        if unowned.insert(id, pending).is_some() {
            return Err(RdbFault::Repeated.into());
        }
    }
    for _ in 0..read_length(cursor)? {
        let name = read_string(cursor, loading.string_bytes_max)?;
        let seen_ms = read_moment(cursor)?;
        let consumer = group.create_consumer(&name, seen_ms).ok_or(RdbFault::Repeated)?;
        let has_active = kind >= kind::STREAM_LISTPACKS_3;
        let active_ms = if has_active { read_moment(cursor)? } else { seen_ms };
        group.consumer_mut(consumer).active_ms = Some(active_ms).filter(|at| *at >= 0);
        read_held(cursor, &mut group, Some(consumer), &mut unowned)?;
    }
    if kind == kind::STREAM_LISTPACKS_5 {
        read_held(cursor, &mut group, None, &mut unowned)?;
    }
    // Every pending entry has a consumer or is released.
    if unowned.is_empty() { Ok(group) } else { Err(RdbFault::Packed.into()) }
}

/// Reads a consumer's entries, or the released ones. Each must be pending and in no other such list.
fn read_held(
    cursor: &mut Cursor<'_>,
    group: &mut ConsumerGroup,
    consumer: Option<ConsumerId>,
    unowned: &mut Unowned,
) -> Result<(), RdbFault> {
    for _ in 0..read_length(cursor)? {
        let id = StreamId::from_bytes(cursor.array()?);
        let (delivered_ms, deliveries) = unowned.remove(&id).ok_or(RdbFault::Packed)?;
        group.assign(id, PendingEntry { consumer, delivered_ms, deliveries });
    }
    Ok(())
}
