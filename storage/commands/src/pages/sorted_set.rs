//! The pages of a sorted set.

use super::request::{PageRequest, behind_keys};
use crate::effort::request::{count_after, count_at};
use crate::geo;
use crate::sorted_set::{ZaddOptions, ZrangeQuery};
use simurgh_protocol::Args;
use simurgh_protocol::command::{CommandFlags, DataCommand, ValueNeed};
use simurgh_protocol::number::parse_f64;
use simurgh_values::paged::PageTree;
use simurgh_values::sorted_set::SortedSet;

#[expect(clippy::wildcard_enum_match_arm, reason = "no other need names pages of a sorted set")]
pub(super) fn touch(request: &PageRequest<'_>, command: DataCommand, set: &SortedSet, tree: &PageTree) -> Option<()> {
    let args = &request.args;
    match command.spec().needs {
        ValueNeed::NamedElements => touch_members(command, args, set),
        ValueNeed::Ends => {
            let (is_lowest, count) = popped(command, args)?;
            let (length, count) = (set.len(), count.min(set.len()));
            let ranks = if is_lowest { 0..count } else { length - count..length };
            tree.touch(ranks.clone());
            set.touch_removal(ranks);
            Some(())
        }
        ValueNeed::Range if request.overwrites_key() => None,
        ValueNeed::Range if command.spec().docs.group == "geo" => {
            let members = geo::members_in_boxes(command, args, set)? as u64;
            let bytes = members.saturating_mul(tree.stored_bytes() / tree.len().max(1) as u64);
            // The handler's pass reads the members of a wide area.
            (!tree.is_blocked() && !tree.should_not_keep(bytes)).then(|| geo::touch_searched(command, args, set))?
        }
        ValueNeed::Range => touch_range(command, args, set, tree),
        _ => None,
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the other commands read the scores of their members")]
fn touch_members(command: DataCommand, args: &Args<'_>, set: &SortedSet) -> Option<()> {
    let (options, first) = ZaddOptions::parse(args, 2);
    let add = |at, is_increment: bool| {
        let (score, member) = (parse_f64(args.get(at)?)?, args.get(at + 1)?);
        set.touch_member(member, |old| Some(old.filter(|_| is_increment).map_or(score, |old| old + score)));
        Some(())
    };
    match command {
        DataCommand::Zadd => (first..args.len()).step_by(2).try_for_each(|at| add(at, options.increment))?,
        DataCommand::Zincrby => add(2, true)?,
        DataCommand::Geoadd => {
            for at in (first..args.len()).step_by(3) {
                let (member, score) = (args.get(at + 2)?, geo::score_at(args, at)?);
                set.touch_member(member, |_| Some(score));
            }
        }
        DataCommand::Zrem => args.from(2).for_each(|member| set.touch_member(member, |_| None)),
        DataCommand::Zrank | DataCommand::Zrevrank => _ = set.rank_of(args.at(2)),
        _ => args.from(2).for_each(|member| _ = set.score_of(member)),
    }
    Some(())
}

/// Whether the command takes the lowest members, and how many.
#[expect(clippy::wildcard_enum_match_arm, reason = "other commands pop nothing")]
fn popped(command: DataCommand, args: &Args<'_>) -> Option<(bool, usize)> {
    use DataCommand::{Bzmpop, Bzpopmax, Bzpopmin, Zmpop, Zpopmax, Zpopmin};
    match command {
        Zpopmin | Zpopmax => Some((command == Zpopmin, count_at(args, 2).unwrap_or(1))),
        Bzpopmin | Bzpopmax => Some((command == Bzpopmin, 1)),
        Zmpop | Bzmpop => {
            let behind = behind_keys(args, if command == Zmpop { 1 } else { 2 })?;
            Some((args.is(behind, "MIN"), count_after(args, behind, "COUNT").unwrap_or(1)))
        }
        _ => None,
    }
}

fn touch_range(command: DataCommand, args: &Args<'_>, set: &SortedSet, tree: &PageTree) -> Option<()> {
    let query = ZrangeQuery::of_command(command, args)?;
    let (ranks, writes) = (query.ranks(set), command.spec().flags.contains(CommandFlags::WRITE));
    if tree.is_blocked() || matches!(command, DataCommand::Zcount | DataCommand::Zlexcount) {
        return None;
    }
    if writes {
        query.is_ambiguous_in(set);
    }
    if writes && command != DataCommand::Zrangestore {
        set.touch_removal(ranks)
    } else {
        tree.touch(ranks)
    }
    Some(())
}
