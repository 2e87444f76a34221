//! ZREM, ZREMRANGEBYRANK, ZREMRANGEBYSCORE, ZREMRANGEBYLEX: remove members.

use super::interval::{Interval, Measure, rank_words};
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::sorted_set::SortedSet;

/// `ZREM key member [member ...]`: how many were removed.
pub fn zrem(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let removed = match cx.edit::<SortedSet>(&key)? {
        Some(mut set) => args.from(2).filter(|member| set.remove(member).is_some()).count(),
        None => 0,
    };
    tell(cx, &key, removed, "zrem");
    cx.reply.count(removed);
    Ok(())
}

/// Reports the change if members were removed.
pub(super) fn tell(cx: &mut Context<'_>, key: &Key<'_>, removed: usize, event: &'static str) {
    if removed > 0 {
        cx.changed(key);
        cx.notify(Class::SORTED_SET, event, key);
        cx.notify_if_gone(key);
    }
}

/// `ZREMRANGEBYRANK key start stop`: how many were removed.
pub fn zremrangebyrank(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    remove_between(cx, args, Measure::Rank, "zremrangebyrank")
}

/// `ZREMRANGEBYSCORE key min max`: how many were removed.
pub fn zremrangebyscore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    remove_between(cx, args, Measure::Score, "zremrangebyscore")
}

/// `ZREMRANGEBYLEX key min max`: how many were removed.
pub fn zremrangebylex(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    remove_between(cx, args, Measure::Member, "zremrangebylex")
}

fn remove_between(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    measure: Measure,
    event: &'static str,
) -> Result<(), CommandError> {
    let interval = Interval::parse(measure, args.at(2), args.at(3), false)?;
    let key = cx.first_key(args);
    let (ranks, is_ambiguous) = match cx.edit::<SortedSet>(&key)? {
        Some(mut set) => {
            let found = (interval.ranks(&set, false), measure.is_ambiguous_in(&set));
            set.remove_ranks(found.0.clone());
            found
        }
        None => (0..0, false),
    };
    tell(cx, &key, ranks.len(), event);
    if is_ambiguous && !ranks.is_empty() {
        let [first, last] = rank_words(&ranks);
        cx.log_instead(&[b"ZREMRANGEBYRANK", args.at(1), first.as_bytes(), last.as_bytes()]);
    }
    cx.reply.count(ranks.len());
    Ok(())
}
