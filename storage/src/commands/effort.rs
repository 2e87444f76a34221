//! Estimates how many elements a command will visit, so that a long one can run where it delays nobody else.
//!
//! An estimate changes nothing and leaves no trace. It need not be exact, and the arguments may be invalid.

use crate::commands::list::read::range;
use crate::context::Context;
use crate::primitives::key_hash::Key;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, DataCommand, each_key};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::number::parse_i64;

/// This many elements take about a millisecond, and starting a thread a twentieth of that.
const LONG_ELEMENTS_MIN: usize = 32_768;

/// What a command's time grows with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// The collection under argument 1.
    FirstKey,
    /// The collections under all its keys.
    AllKeys,
    /// The collection under its first key, from this argument on.
    FirstSource(u8),
    /// The smallest of the collections under its keys, from this argument on.
    SmallestKey(u8),
    /// The elements between arguments 2 and 3.
    Range,
}

impl Effort {
    /// Returns nothing for a command that is quick, or that often ends early, such as LREM.
    #[must_use]
    #[inline]
    #[expect(clippy::wildcard_enum_match_arm, reason = "few of the commands visit whole collections")]
    pub fn of(command: DataCommand) -> Option<Self> {
        use DataCommand::*;
        match command {
            Smembers | Hgetall | Hkeys | Hvals | Copy | Dump | Sort | SortRo => Some(Self::FirstKey),
            Sunion | Sunionstore | Sunioncard | Zunion | Zunionstore => Some(Self::AllKeys),
            Sdiff | Sdiffcard | Zdiff => Some(Self::FirstSource(1)),
            Sdiffstore | Zdiffstore => Some(Self::FirstSource(2)),
            Sinter | Sintercard | Zinter | Zintercard => Some(Self::SmallestKey(1)),
            Sinterstore | Zinterstore => Some(Self::SmallestKey(2)),
            Lrange | Zrange | Zrevrange | Zrangebyscore | Zrevrangebyscore | Xrange | Xrevrange => Some(Self::Range),
            _ => None,
        }
    }

    /// Whether this request would take long. The shards of its keys must be held.
    #[inline(never)]
    pub fn is_long(self, command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> bool {
        let elements = match self {
            Self::FirstKey => first_length(cx, args),
            Self::Range => range_length(command, first_length(cx, args), args),
            Self::FirstSource(first) => lengths(command, cx, args, first.into()).first().copied().unwrap_or(0),
            Self::AllKeys => lengths(command, cx, args, 1).into_iter().fold(0, usize::saturating_add),
            Self::SmallestKey(first) => lengths(command, cx, args, first.into()).into_iter().min().unwrap_or(0),
        };
        elements >= Knob::LongCommand.or(LONG_ELEMENTS_MIN) && !ends_early(command, args)
    }
}

/// Whether an option ends the command after some elements. SORT with LIMIT still sorts.
#[expect(clippy::wildcard_enum_match_arm, reason = "nearly all commands name the option alike")]
fn ends_early(command: DataCommand, args: &Args<'_>) -> bool {
    let option = match command {
        DataCommand::Sort | DataCommand::SortRo => return false,
        DataCommand::Xrange | DataCommand::Xrevrange => "COUNT",
        _ => "LIMIT",
    };
    (3..args.len()).any(|at| args.is(at, option))
}

fn length_under(cx: &mut Context<'_>, key: &Key<'_>) -> usize {
    // A request with the wrong number of arguments may hold no shard for its key.
    if !cx.shards.held().has(cx.layout.shard_of(key)) {
        return 0;
    }
    cx.database_of(key).get(key).and_then(|entry| entry.collection()).map_or(0, |collection| collection.len())
}

fn first_length(cx: &mut Context<'_>, args: &Args<'_>) -> usize {
    if args.len() < 2 {
        return 0;
    }
    let key = cx.first_key(args);
    length_under(cx, &key)
}

/// The lengths under the keys from argument `first` on.
fn lengths(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>, first: usize) -> Vec<usize> {
    let mut lengths = Vec::new();
    // The handler reports keys that cannot be found.
    let _ = each_key(Command::Data(command).spec(), args, |position| {
        if position.index >= first {
            let key = cx.key(args.at(position.index));
            lengths.push(length_under(cx, &key));
        }
    });
    lengths
}

/// Ranks give the length. Other bounds count only if they cover everything.
fn range_length(command: DataCommand, length: usize, args: &Args<'_>) -> usize {
    let (Some(start), Some(stop)) = (args.get(2), args.get(3)) else { return 0 };
    if length < Knob::LongCommand.or(LONG_ELEMENTS_MIN) {
        return 0;
    }
    let has_ranks = matches!(command, DataCommand::Lrange | DataCommand::Zrange | DataCommand::Zrevrange)
        && !(4..args.len()).any(|at| args.is(at, "BYSCORE") || args.is(at, "BYLEX"));
    let is_open = |at| ["-", "+", "-inf", "+inf", "inf"].iter().any(|word| args.is(at, word));
    match (parse_i64(start), parse_i64(stop)) {
        (Some(start), Some(stop)) if has_ranks => range(length, start, stop).len(),
        _ if is_open(2) && is_open(3) => length,
        _ => 0,
    }
}
