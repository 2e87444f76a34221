//! ZRANGE, the commands that it has replaced, and ZRANGESTORE: a part of a sorted set, in order.

use super::interval::{Interval, Measure, limited, rank_words};
use super::limits_of;
use super::reply_members;
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::Collection;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::sorted_set::SortedSet;
use std::ops::Range;

/// The options that a command's name implies or leaves open.
#[derive(Clone, Copy)]
struct ZrangeForm {
    /// The kind of bounds, or `None` if an option chooses it.
    measure: Option<Measure>,
    /// Whether it begins with the highest score, unless an option says it.
    reverse: Option<bool>,
    /// The index of the source's key.
    source: usize,
    /// Whether the result is stored, and so has scores in any case.
    is_stored: bool,
}

const ZRANGE: ZrangeForm = ZrangeForm { measure: None, reverse: None, source: 1, is_stored: false };
const ZRANGESTORE: ZrangeForm = ZrangeForm { measure: None, reverse: None, source: 2, is_stored: true };

const fn form(measure: Measure, reverse: bool) -> ZrangeForm {
    ZrangeForm { measure: Some(measure), reverse: Some(reverse), source: 1, is_stored: false }
}

/// A parsed range request.
pub(crate) struct ZrangeQuery<'a> {
    measure: Measure,
    interval: Interval<'a>,
    reverse: bool,
    offset: i64,
    count: i64,
    with_scores: bool,
}

impl<'a> ZrangeQuery<'a> {
    /// The range that a valid request reads, counts, stores or removes.
    #[expect(clippy::wildcard_enum_match_arm, reason = "other commands name no range")]
    pub(crate) fn of_command(command: DataCommand, args: &Args<'a>) -> Option<Self> {
        let implied = match command {
            DataCommand::Zrange | DataCommand::Zremrangebyrank => ZRANGE,
            DataCommand::Zrangestore => ZRANGESTORE,
            DataCommand::Zrevrange => form(Measure::Rank, true),
            DataCommand::Zrangebyscore | DataCommand::Zremrangebyscore | DataCommand::Zcount => {
                form(Measure::Score, false)
            }
            DataCommand::Zrevrangebyscore => form(Measure::Score, true),
            DataCommand::Zrangebylex | DataCommand::Zremrangebylex | DataCommand::Zlexcount => {
                form(Measure::Member, false)
            }
            DataCommand::Zrevrangebylex => form(Measure::Member, true),
            _ => return None,
        };
        Self::parse(args, implied).ok()
    }

    /// The most members that LIMIT lets through.
    pub(crate) fn limit(&self) -> usize {
        usize::try_from(self.count).unwrap_or(usize::MAX)
    }

    fn parse(args: &Args<'a>, form: ZrangeForm) -> Result<Self, CommandError> {
        let (mut measure, mut reverse) = (form.measure, form.reverse);
        let (mut offset, mut count, mut with_scores) = (0, -1, false);
        let mut index = form.source + 3;
        while index < args.len() {
            match () {
                () if !form.is_stored && args.is(index, "WITHSCORES") => with_scores = true,
                () if args.is(index, "LIMIT") && index + 2 < args.len() => {
                    let number = |at| parse_i64(args.at(at)).ok_or(CommandError::NotAnInteger);
                    (offset, count) = (number(index + 1)?, number(index + 2)?);
                    index += 2;
                }
                () if form.reverse.is_none() && args.is(index, "REV") => reverse = Some(true),
                () if measure.is_none() && args.is(index, "BYLEX") => measure = Some(Measure::Member),
                () if measure.is_none() && args.is(index, "BYSCORE") => measure = Some(Measure::Score),
                () => return Err(CommandError::Syntax),
            }
            index += 1;
        }
        let (measure, reverse) = (measure.unwrap_or(Measure::Rank), reverse.unwrap_or(false));
        if measure == Measure::Rank && count != -1 {
            return Err(CommandError::Text(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            ));
        }
        if with_scores && measure == Measure::Member {
            return Err(CommandError::Text("ERR syntax error, WITHSCORES not supported in combination with BYLEX"));
        }
        if measure == Measure::Rank {
            // LIMIT without a limit is let through, and its offset ignored.
            offset = 0;
        }
        let (first, second) = (args.at(form.source + 1), args.at(form.source + 2));
        let interval = Interval::parse(measure, first, second, reverse)?;
        Ok(Self { measure, interval, reverse, offset, count, with_scores })
    }

    pub(crate) fn is_ambiguous_in(&self, set: &SortedSet) -> bool {
        self.measure.is_ambiguous_in(set)
    }

    pub(crate) fn ranks(&self, set: &SortedSet) -> Range<usize> {
        limited(self.interval.ranks(set, self.reverse), self.offset, self.count, self.reverse)
    }
}

fn answer(cx: &mut Context<'_>, args: &Args<'_>, form: ZrangeForm) -> Result<(), CommandError> {
    let query = ZrangeQuery::parse(args, form)?;
    let key = cx.first_key(args);
    let (set, reply) = cx.look::<SortedSet>(&key)?;
    let Some(set) = set else {
        reply.array(0);
        return Ok(());
    };
    let members = set.members(query.ranks(&set));
    if query.reverse {
        reply_members(reply, members.rev(), query.with_scores);
    } else {
        reply_members(reply, members, query.with_scores);
    }
    Ok(())
}

/// `ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]`: the members between two ranks, scores or members.
pub fn zrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, ZRANGE)
}

/// `ZREVRANGE key start stop [WITHSCORES]`: the members between two ranks, from the highest score.
pub fn zrevrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, form(Measure::Rank, true))
}

/// `ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]`: the members between two scores.
pub fn zrangebyscore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, form(Measure::Score, false))
}

/// `ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]`: the members between two scores, from the highest.
pub fn zrevrangebyscore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, form(Measure::Score, true))
}

/// `ZRANGEBYLEX key min max [LIMIT offset count]`: the members between two of them, where all scores are equal.
pub fn zrangebylex(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, form(Measure::Member, false))
}

/// `ZREVRANGEBYLEX key max min [LIMIT offset count]`: the members between two of them, from the last.
pub fn zrevrangebylex(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    answer(cx, args, form(Measure::Member, true))
}

/// `ZRANGESTORE destination source min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]`: stores what ZRANGE answers; how many there are.
pub fn zrangestore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let query = ZrangeQuery::parse(args, ZRANGESTORE)?;
    let limits = limits_of(cx);
    let source = cx.key(args.at(2));
    let (set, _) = cx.look::<SortedSet>(&source)?;
    let mut result = SortedSet::default();
    let mut recorded_ranks = None;
    if let Some(set) = set {
        let ranks = query.ranks(&set);
        recorded_ranks = query.measure.is_ambiguous_in(&set).then(|| rank_words(&ranks));
        result = set.copy_ranks(ranks, &limits);
    }
    let key = cx.first_key(args);
    let has_changed = store(cx, &key, result, "zrangestore");
    if let Some([first, last]) = recorded_ranks.filter(|_| has_changed) {
        cx.log_instead(&[b"ZRANGESTORE", args.at(1), args.at(2), first.as_bytes(), last.as_bytes()]);
    }
    Ok(())
}

/// Puts a command's result under its destination's key, and answers how many members it has. Returns true if the
/// key has changed.
pub(crate) fn store(cx: &mut Context<'_>, key: &Key<'_>, result: SortedSet, event: &'static str) -> bool {
    let count = result.len();
    let has_changed = cx.replace(key, Collection::SortedSet(result));
    if has_changed {
        cx.changed(key);
        if count > 0 {
            cx.notify(Class::SORTED_SET, event, key);
        } else {
            cx.notify(Class::GENERIC, "del", key);
        }
    }
    cx.reply.count(count);
    has_changed
}
