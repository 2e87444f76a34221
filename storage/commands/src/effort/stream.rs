//! Estimates for streams. Entries are counted by whole nodes, and no further than it takes to be long.

use super::request::{EstimatedRequest, all_if_zero, count_after, count_at};
use super::size::{DROPPING_SPEEDUP, ValueSize, long_steps};
use crate::stream::{References, StreamReadCommand, TrimBound, TrimCommand, TrimOptions, XreadArguments};
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::number::parse_i64;
use simurgh_values::stream::{ConsumerGroup, Stream, StreamId};
use std::ops::RangeInclusive;

/// XAUTOCLAIM looks at up to this many pending entries for each that it may claim.
const ATTEMPTS_PER_CLAIM: usize = 10;

fn size_of_entries(stream: &Stream) -> ValueSize {
    ValueSize::new(stream.len(), stream.entries.bytes())
}

/// The steps for up to `limit` entries with these ids, if they reach `enough`.
fn steps_within(stream: &Stream, ids: RangeInclusive<StreamId>, limit: usize, enough: usize) -> Option<usize> {
    let size = size_of_entries(stream);
    if ids.is_empty() || size.part(limit) < enough {
        return None;
    }
    let mut entries = 0;
    stream.entries.nodes_between(*ids.start(), *ids.end()).find_map(|(_, node)| {
        entries += node.valid() as usize;
        Some(size.part(entries)).filter(|steps| *steps >= enough)
    })
}

pub(super) fn range(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    let (start, end) = if request.command == DataCommand::Xrevrange { (3, 2) } else { (2, 3) };
    request.in_large(1, |stream, _| {
        let ids = StreamId::parse_start(args.at(start)).ok()?..=StreamId::parse_end(args.at(end)).ok()?;
        steps_within(stream, ids, count_after(&args, 4, "COUNT").unwrap_or(usize::MAX), long_steps())
    })
}

pub(super) fn read(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    let is_xread = request.command == DataCommand::Xread;
    let command = if is_xread { StreamReadCommand::Xread } else { StreamReadCommand::Xreadgroup };
    let options = XreadArguments::read(&args, command, request.cx.now_ms).ok()?;
    let words = options.streams.clone()?;
    let streams = words.len() / 2;
    let steps_of = |at| request.in_large(at, |stream, _| read_one(stream, &options, args.at(at + streams)));
    words.take(streams).filter_map(steps_of).reduce(usize::saturating_add)
}

fn read_one(stream: &Stream, options: &XreadArguments<'_>, id: &[u8]) -> Option<usize> {
    let limit = options.limits.count.or(options.limits.total_count).unwrap_or(usize::MAX);
    let after = |id: StreamId| steps_within(stream, id.next()?..=StreamId::MAX, limit, long_steps());
    let Some((group, consumer)) = options.group else { return after(StreamId::parse(id, 0).ok()?) };
    let group = stream.groups.get(group)?;
    if id != b">" {
        let held = group.consumer(group.consumer_named(consumer)?).pending();
        let later = held.range(StreamId::parse(id, 0).ok()?.next()?..);
        return Some(size_of_entries(stream).part(later.take(limit.min(long_steps())).count()));
    }
    let claimable = options.min_idle.map(|_| group.pending().len().min(limit));
    after(group.last_id).max(claimable)
}

fn held_by(group: &ConsumerGroup, consumer: &[u8]) -> Option<usize> {
    Some(group.consumer(group.consumer_named(consumer)?).pending().len())
}

pub(super) fn trim(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    // The usual forms of XADD trim nothing, or a hundred nodes at most.
    if args.is(2, "*") || (args.is(3, "~") && args.is(5, "*")) {
        return None;
    }
    let command = if request.command == DataCommand::Xadd { TrimCommand::Xadd } else { TrimCommand::Xtrim };
    let trim = TrimOptions::read(&args, command).ok()?.trim(request.cx).ok()??;
    let limit = all_if_zero(trim.limit as usize);
    let speedup = if trim.references == References::Keep { DROPPING_SPEEDUP } else { 1 };
    request.in_large(1, |stream: &Stream, _| {
        let (mut last, surplus) = match trim.bound {
            TrimBound::Length(length) => (StreamId::MAX, stream.len().saturating_sub(length as usize)),
            TrimBound::Id(id) => (id.prev()?, usize::MAX),
        };
        if trim.references == References::Spare {
            last = last.min(stream.groups.delivered_up_to());
        }
        Some(steps_within(stream, StreamId::MIN..=last, surplus.min(limit), long_steps() * speedup)? / speedup)
    })
}

pub(super) fn info(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let limit = all_if_zero(count_after(&request.args, 4, "COUNT")?);
    request.in_large(2, |stream, _| Some(size_of_entries(stream).part(limit) + stream.groups.pending().min(limit)))
}

pub(super) fn pending(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let EstimatedRequest { command, args, .. } = *request;
    let key = if matches!(command, DataCommand::Xpending | DataCommand::Xautoclaim) { 1 } else { 2 };
    let now_ms = request.cx.now_ms;
    request.in_large(key, |stream: &Stream, _| {
        let group = stream.groups.get(args.get(key + 1)?)?;
        if command == DataCommand::Xpending && args.is(3, "IDLE") && finds_idle_entries_soon(&args, group, now_ms)? {
            return None;
        }
        Some(pending_visited_max(command, &args, group)?.min(group.pending().len()))
    })
}

/// Whether XPENDING with IDLE ends within its first entries. It usually does, because the oldest are the idlest.
fn finds_idle_entries_soon(args: &Args<'_>, group: &ConsumerGroup, now_ms: i64) -> Option<bool> {
    let count = count_at(args, 7)?;
    let min_idle = parse_i64(args.at(4))?;
    let ids = StreamId::parse_start(args.at(5)).ok()?..=StreamId::parse_end(args.at(6)).ok()?;
    Some(
        count < long_steps() && group.pending_in(ids).take(count).all(|(_, entry)| entry.is_idle_for(min_idle, now_ms)),
    )
}

#[expect(clippy::wildcard_enum_match_arm, reason = "any other command visits all pending entries")]
fn pending_visited_max(command: DataCommand, args: &Args<'_>, group: &ConsumerGroup) -> Option<usize> {
    match command {
        // With IDLE, any number of entries may be skipped.
        DataCommand::Xpending if !args.is(3, "IDLE") => count_at(args, 5),
        DataCommand::Xautoclaim => Some(count_after(args, 6, "COUNT")?.saturating_mul(ATTEMPTS_PER_CLAIM)),
        DataCommand::XgroupDelconsumer => held_by(group, args.at(4)),
        _ => Some(usize::MAX),
    }
}
