//! Estimates that need only the sizes of values, whatever their type.

use super::request::{EstimatedRequest, all_if_zero, count_after, count_at, integer_at};
use super::size::{ValueSize, long_steps};
use crate::context::Context;
use crate::keyspace::is_lazy;
use simurgh_keyspace::shard::Shard;
use simurgh_protocol::command::{DataCommand, KeyFlags, each_key};
use simurgh_values::collection::CollectionKind;
use simurgh_values::extension::ExtensionValue;

type JoinSizes = fn(ValueSize, ValueSize) -> ValueSize;

/// Joins the sizes of the request's sources. Also returns the index of the argument after the last source.
fn join_sources(request: &mut EstimatedRequest<'_, '_>, join: JoinSizes) -> Option<(ValueSize, usize)> {
    let args = request.args;
    let mut joined = None;
    let found = each_key(request.command.spec(), &args, |key| {
        if !key.flags.contains(KeyFlags::OW) {
            let size = request.size(key.index).unwrap_or_default();
            joined = Some((joined.map_or(size, |(earlier, _)| join(earlier, size)), key.index + 1));
        }
    });
    found.ok().and(joined)
}

pub(super) fn combined(request: &mut EstimatedRequest<'_, '_>, join: JoinSizes) -> Option<usize> {
    let (size, options) = join_sources(request, join)?;
    Some(count_after(&request.args, options, "LIMIT").map_or(size.steps, |limit| size.part(all_if_zero(limit))))
}

pub(super) fn counted(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let count = count_at(&request.args, 2)?;
    Some(request.size(1)?.part(count))
}

pub(super) fn sampled(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let signed = integer_at(&request.args, 2)?;
    let count = signed.unsigned_abs() as usize;
    let size = request.size(1)?;
    Some(if signed < 0 { size.repeated(count) } else { size.part(count) })
}

pub(super) fn counted_by_option(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    let count = count_after(&args, 3, "COUNT").or_else(|| count_after(&args, 3, "EXACTLY"))?;
    let (size, _) = join_sources(request, |first, next| if first.elements > 0 { first } else { next })?;
    Some(size.part(count))
}

pub(super) fn by_value(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let (command, args) = (request.command, request.args);
    let Some(entry) = request.entry(1) else {
        return simurgh_vectors::effort::of_missing_key(command, &args);
    };
    Some(ExtensionValue::of(&*entry.collection()?)?.get().request_steps(command, &args))
}

/// It stops counting at a long request, because the estimate for each key may read all arguments.
pub(super) fn by_values(request: &mut EstimatedRequest<'_, '_>) -> usize {
    let (command, args) = (request.command, request.args);
    let mut of_key =
        |at| Some(ExtensionValue::of(&*request.entry(at)?.collection()?)?.get().request_steps(command, &args));
    let mut steps: usize = 0;
    let found = each_key(command.spec(), &args, |key| {
        if steps < long_steps() {
            steps = steps.saturating_add(of_key(key.index).unwrap_or(0));
        }
    });
    found.map_or(0, |()| steps)
}

pub(super) fn keyspace(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let limit = if request.command == DataCommand::Scan { count_after(&request.args, 2, "COUNT")? } else { usize::MAX };
    let selected = request.cx.database;
    Some(sum_of_shards(request.cx, &|shard| shard.database(selected).counts_at_most().keys).min(limit))
}

pub(super) fn flushed(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    if is_lazy(request.cx, &request.args).ok()? {
        return None;
    }
    let only = (request.command == DataCommand::Flushdb).then_some(request.cx.database);
    Some(sum_of_shards(request.cx, &|shard| {
        let flushed = shard.used_databases().filter(|(number, _)| only.is_none_or(|only| only == *number));
        flushed.map(|(_, database)| ValueSize::new(database.counts_at_most().keys, database.bytes()).steps).sum()
    }))
}

fn sum_of_shards(cx: &mut Context<'_>, count: &dyn Fn(&Shard) -> usize) -> usize {
    let held = cx.shards.held();
    (0..cx.layout.shards).filter(|index| held.has(*index)).map(|index| count(cx.shards.shard(index))).sum()
}
