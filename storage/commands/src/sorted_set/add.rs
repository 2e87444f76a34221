//! ZADD and ZINCRBY: add members or change their scores.

use super::limits_of;
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::number::parse_f64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::sorted_set::{SortedSet, SortedSetLimits};

const NOT_A_NUMBER: CommandError = CommandError::Text("ERR resulting score is not a number (NaN)");

/// Which members are touched, and how.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ZaddOptions {
    /// `NX`: only members that are not there.
    pub absent: bool,
    /// `XX`: only members that are.
    pub present: bool,
    /// `GT`: only to a higher score.
    pub greater: bool,
    /// `LT`: only to a lower score.
    pub lower: bool,
    /// `CH`: changed scores are counted too.
    pub count_changed: bool,
    /// `INCR`: the score is an increment.
    pub increment: bool,
}

impl ZaddOptions {
    /// The options from `index` on, and the index behind them.
    pub fn parse(args: &Args<'_>, mut index: usize) -> (Self, usize) {
        let mut options = Self::default();
        loop {
            match () {
                () if args.is(index, "NX") => options.absent = true,
                () if args.is(index, "XX") => options.present = true,
                () if args.is(index, "GT") => options.greater = true,
                () if args.is(index, "LT") => options.lower = true,
                () if args.is(index, "CH") => options.count_changed = true,
                () if args.is(index, "INCR") => options.increment = true,
                () => return (options, index),
            }
            index += 1;
        }
    }

    fn check(&self, pairs: usize) -> Result<(), CommandError> {
        if self.absent && self.present {
            return Err(CommandError::Text("ERR XX and NX options at the same time are not compatible"));
        }
        if (self.greater && (self.absent || self.lower)) || (self.lower && self.absent) {
            return Err(CommandError::Text("ERR GT, LT, and/or NX options at the same time are not compatible"));
        }
        if self.increment && pairs > 1 {
            return Err(CommandError::Text("ERR INCR option supports a single increment-element pair"));
        }
        Ok(())
    }
}

/// The outcome for one member.
enum ZaddOutcome {
    /// A condition prevented the change.
    Untouched,
    /// The member was added with this score.
    Added(f64),
    /// The score changed to this.
    Changed(f64),
    /// The member already had this score.
    Same(f64),
}

fn add_member(
    set: &mut SortedSet,
    member: &[u8],
    score: f64,
    options: ZaddOptions,
    limits: &SortedSetLimits<'_>,
) -> Result<ZaddOutcome, CommandError> {
    let ZaddOptions { absent, present, greater, lower, count_changed: _, increment } = options;
    let mut new = score;
    if absent || present || greater || lower || increment {
        match set.score_of(member) {
            Some(_) if absent => return Ok(ZaddOutcome::Untouched),
            Some(old) => {
                new = if increment { old + score } else { score };
                if new.is_nan() {
                    return Err(NOT_A_NUMBER);
                }
                if (lower && new >= old) || (greater && new <= old) {
                    return Ok(ZaddOutcome::Untouched);
                }
            }
            None if present => return Ok(ZaddOutcome::Untouched),
            None => {}
        }
    }
    Ok(match set.insert(member, new, limits) {
        None => ZaddOutcome::Added(new),
        Some(old) if old == new => ZaddOutcome::Same(new),
        Some(_) => ZaddOutcome::Changed(new),
    })
}

/// `ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]`: how many were added (with CH: or changed), or with INCR
/// the new score.
pub fn zadd(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (options, first) = ZaddOptions::parse(args, 2);
    let words = args.len() - first;
    if words == 0 || !words.is_multiple_of(2) {
        return Err(CommandError::Syntax);
    }
    options.check(words / 2)?;
    let pair = |index| match parse_f64(args.at(index)) {
        Some(score) => Ok((score, args.at(index + 1))),
        None => Err(CommandError::NotAFloat),
    };
    // All scores are read before the first member is touched.
    let pairs = (first..args.len()).step_by(2).map(pair).collect::<Result<Vec<_>, _>>()?;
    add_all(cx, args, &pairs, options).map(drop)
}

/// `ZINCRBY key increment member`: the new score.
pub fn zincrby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let score = parse_f64(args.at(2)).ok_or(CommandError::NotAFloat)?;
    add_all(cx, args, &[(score, args.at(3))], ZaddOptions { increment: true, ..ZaddOptions::default() }).map(drop)
}

/// Adds scores and members to the set at argument 1, and answers as ZADD does; how many came or changed.
pub(crate) fn add_all(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    pairs: &[(f64, &[u8])],
    options: ZaddOptions,
) -> Result<usize, CommandError> {
    let key = cx.first_key(args);
    let limits = limits_of(cx);
    if options.present && cx.edit::<SortedSet>(&key)?.is_none() {
        if options.increment {
            cx.reply.null();
        } else {
            cx.reply.integer(0);
        }
        return Ok(0);
    }
    let mut set = cx.edit_or_create::<SortedSet>(&key)?;
    // As Redis does it: a new set's representation is chosen by the number of words and the first member.
    let first = if set.is_empty() { pairs.first().map_or(0, |(_, member)| member.len()) } else { 0 };
    set.make_room(pairs.len(), first, &limits);
    let (mut added, mut changed, mut last) = (0, 0, None);
    for (score, member) in pairs {
        last = match add_member(&mut set, member, *score, options, &limits)? {
            ZaddOutcome::Untouched => None,
            ZaddOutcome::Same(score) => Some(score),
            ZaddOutcome::Added(score) => {
                added += 1;
                Some(score)
            }
            ZaddOutcome::Changed(score) => {
                changed += 1;
                Some(score)
            }
        };
    }
    drop(set);
    if added + changed > 0 {
        cx.changed(&key);
        cx.notify(Class::SORTED_SET, if options.increment { "zincr" } else { "zadd" }, &key);
    }
    match last {
        _ if !options.increment => cx.reply.count(if options.count_changed { added + changed } else { added }),
        Some(score) => cx.reply.double(score),
        None => cx.reply.null(),
    }
    Ok(added + changed)
}
