//! XLEN, XRANGE, XREVRANGE: count and list entries. Commands: <https://redis.io/docs/latest/commands/xrange/>.

use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::stream::id::StreamId;
use simurgh_values::stream::{Stream, StreamEntry};

/// `XLEN key`.
pub fn xlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (stream, reply) = cx.look::<Stream>(&key)?;
    reply.count(stream.map_or(0, |stream| stream.len()));
    Ok(())
}

/// `XRANGE key start end [COUNT count]`.
pub fn xrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    range(cx, args, RangeOrder::Ascending)
}

/// `XREVRANGE key end start [COUNT count]`.
pub fn xrevrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    range(cx, args, RangeOrder::Descending)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RangeOrder {
    Ascending,
    Descending,
}

fn range(cx: &mut Context<'_>, args: &Args<'_>, order: RangeOrder) -> Result<(), CommandError> {
    let (start, end) = match order {
        RangeOrder::Ascending => (args.at(2), args.at(3)),
        RangeOrder::Descending => (args.at(3), args.at(2)),
    };
    let (start, end) = (StreamId::parse_start(start)?, StreamId::parse_end(end)?);
    let count = read_count(args)?;
    let key = cx.first_key(args);
    let (stream, reply) = cx.look::<Stream>(&key)?;
    let Some(stream) = stream else {
        reply.array(0);
        return Ok(());
    };
    if count == Some(0) {
        reply.null_array();
        return Ok(());
    }
    let (range, count) = (stream.entries.range(start, end), count.unwrap_or(usize::MAX));
    match order {
        RangeOrder::Ascending => write_entries(reply, range.take(count)),
        RangeOrder::Descending => write_entries(reply, range.rev().take(count)),
    };
    Ok(())
}

/// The last `COUNT count`; a negative count is 0.
fn read_count(args: &Args<'_>) -> Result<Option<usize>, CommandError> {
    let (mut count, mut index) = (None, 4);
    while index < args.len() {
        let number = args.get(index + 1).filter(|_| args.is(index, "COUNT")).ok_or(CommandError::Syntax)?;
        let number = parse_i64(number).ok_or(CommandError::NotAnInteger)?;
        count = Some(usize::try_from(number.max(0)).unwrap_or(usize::MAX));
        index += 2;
    }
    Ok(count)
}

/// Writes entries as an array. How many there were.
pub(super) fn write_entries<'a>(reply: &mut Reply, entries: impl Iterator<Item = StreamEntry<'a>>) -> usize {
    let mark = reply.open_array();
    let mut count = 0;
    for entry in entries {
        write_entry(reply, &entry);
        count += 1;
    }
    reply.close_array(mark, count);
    count
}

/// Writes an entry: its id, and its names and values in turn.
pub(super) fn write_entry(reply: &mut Reply, entry: &StreamEntry<'_>) {
    reply.array(2);
    write_entry_parts(reply, entry);
}

/// Writes the two elements of an entry into an array that the caller has begun.
pub(super) fn write_entry_parts(reply: &mut Reply, entry: &StreamEntry<'_>) {
    entry.id.write_to(reply);
    reply.array(entry.fields() * 2);
    entry.items().for_each(|item| item.write_to(reply));
}
