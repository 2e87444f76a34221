//! With a storage engine: how much a command adds to its values, and when it may add no more.

use super::residence::{each_needed_key, need_of};
use crate::context::Context;
use crate::stream::{StreamReadCommand, XreadArguments};
use simurgh_keyspace::cold::Need;
use simurgh_protocol::command::{Command, CommandFlags, DataCommand, KeyFlags, each_key};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::CollectionKind;
use simurgh_values::stream::Stream;
use std::collections::BTreeSet;

/// A value or a word below this size is never refused, however small `maxmemory` is.
const REFUSED_BYTES_MIN: u64 = 64 << 10;
const TOO_LARGE: CommandError =
    CommandError::Text("OOM the value takes half of 'maxmemory', which is the most that one key may take");

const TOO_MANY_PENDING: CommandError =
    CommandError::Text("OOM the stream's pending entries take half of 'maxmemory'. Acknowledge some, or raise that");

/// Whether the command may add more than its words bring, as SETBIT and SUNIONSTORE do.
pub(super) fn may_amplify(command: DataCommand, args: &Args<'_>) -> bool {
    command.spec().flags.contains(CommandFlags::WRITE) && need_of(Command::Data(command), args) == Need::Value
}

/// The memory of the keys that the command names. A key counts once, although TS.MADD may name it for each of its samples.
pub(super) fn named_memory(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> u64 {
    let (mut bytes, mut first, mut others) = (0, None, BTreeSet::new());
    each_needed_key(Command::Data(command), args, (cx.database, cx.layout.databases), |database, word, _| {
        let (name, is_first) = ((database, args.at(word)), first.is_none());
        // Most commands name one key, and are spared the set's allocation.
        if is_first || (first != Some(name) && others.insert(name)) {
            first.get_or_insert(name);
            bytes += memory_of(cx, args, database, word);
        }
    });
    bytes
}

fn memory_of(cx: &mut Context<'_>, args: &Args<'_>, database: usize, word: usize) -> u64 {
    let key = if word == 1 { cx.first_key(args) } else { cx.key(args.at(word)) };
    let database = cx.shard_of(&key).database(database);
    // A collection in pages has no limit, and counts its changes by itself.
    let unpaged = database.get(&key).filter(|_| database.with_pages(&key, |_, _| ()).is_none());
    unpaged.map_or(0, |entry| entry.memory() as u64)
}

/// A value must stay small enough to be loaded again, beside a copy that a checkpoint encodes. `memory` is [`named_memory`], or 0
/// for a command that replaces its values.
pub(super) fn check_growth(
    command: DataCommand,
    cx: &mut Context<'_>,
    args: &Args<'_>,
    memory: u64,
) -> Result<(), CommandError> {
    let (spec, limit) = (command.spec(), (cx.settings.memory_max / 2).max(REFUSED_BYTES_MIN));
    if cx.settings.memory_max == 0 || !spec.flags.contains(CommandFlags::WRITE) || cx.is_repeating() {
        return Ok(());
    }
    if command == DataCommand::Xreadgroup {
        return check_pending(cx, args, limit);
    }
    if let Some(mut end) = written_end(command, args) {
        if cx.layout.tier.is_some() {
            // The string goes over to pages, where zeros take no room.
            end = args.from(2).map(|word| word.len() as u64).max().unwrap_or(0);
        }
        // BITFIELD checks only where a field of up to eight bytes begins.
        return if end > limit && end <= cx.settings.bulk_max.saturating_add(8) { Err(TOO_LARGE) } else { Ok(()) };
    }
    let adds = spec.flags.contains(CommandFlags::DENYOOM);
    let mut is_refused = adds && args.from(2).any(|word| word.len() as u64 > limit);
    if memory > limit && spec.takes_one_key() {
        is_refused |= adds;
    } else if memory > limit {
        // The handler reports a request whose keys cannot be found.
        let _ = each_key(spec, args, |key| {
            is_refused |= key.flags.contains(KeyFlags::INSERT) && memory_of(cx, args, cx.database, key.index) > limit;
        });
    }
    if is_refused { Err(TOO_LARGE) } else { Ok(()) }
}

/// For a command that writes at offsets of a string: the byte behind the last that it writes. A few words may ask for any size, and a
/// write near the front adds nothing. The handler reports an offset that is malformed or beyond any string.
#[expect(clippy::wildcard_enum_match_arm, reason = "other commands name no offset of a string")]
pub(crate) fn written_end(command: DataCommand, args: &Args<'_>) -> Option<u64> {
    let number = |word: &[u8]| u64::try_from(parse_i64(word)?).ok();
    let field_end = |at: usize| {
        let (bits, offset) = (number(args.get(at + 1)?.get(1..)?)?, args.get(at + 2)?);
        let first =
            offset.strip_prefix(b"#").map_or_else(|| number(offset), |index| number(index)?.checked_mul(bits))?;
        Some(first.checked_add(bits)?.div_ceil(8))
    };
    let end = match command {
        DataCommand::Setbit => number(args.at(2)).map(|bit| bit / 8 + 1),
        DataCommand::Setrange if args.at(3).is_empty() => None,
        DataCommand::Setrange => number(args.at(2)).map(|offset| offset + args.at(3).len() as u64),
        DataCommand::Bitfield => {
            (2..args.len()).filter(|at| args.is(*at, "SET") || args.is(*at, "INCRBY")).filter_map(field_end).max()
        }
        _ => return None,
    };
    Some(end.unwrap_or(0))
}

/// A stream's groups are not in pages. Beyond the limit they would fill the cache, and each change would wait for a checkpoint.
fn check_pending(cx: &mut Context<'_>, args: &Args<'_>, limit: u64) -> Result<(), CommandError> {
    // The handler reports a malformed request.
    let Ok(options) = XreadArguments::read(args, StreamReadCommand::Xreadgroup, cx.now_ms) else { return Ok(()) };
    let words = options.streams.filter(|_| !options.is_unacknowledged).unwrap_or_default();
    let streams = words.len() / 2;
    let is_full = |at: usize| {
        let key = cx.key(args.at(at));
        let groups = cx
            .database_of(&key)
            .get(&key)
            .and_then(|entry| Some(Stream::of(&*entry.plain_collection()?)?.groups.bytes()));
        groups.is_some_and(|bytes| bytes as u64 > limit)
    };
    if words.take(streams).filter(|at| args.at(at + streams) == b">").any(is_full) {
        Err(TOO_MANY_PENDING)
    } else {
        Ok(())
    }
}
