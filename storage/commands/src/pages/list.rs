//! The pages of a list.

use super::request::{PageRequest, behind_keys};
use crate::effort::request::{count_after, count_at, integer_at};
use crate::list::read::range;
use crate::list::search::ends_within;
use simurgh_protocol::command::{DataCommand, ValueNeed};
use simurgh_values::list::{List, ListEnd};
use simurgh_values::paged::PageTree;

#[expect(clippy::wildcard_enum_match_arm, reason = "the rows tell the other commands apart")]
pub(super) fn touch(request: &PageRequest<'_>, command: DataCommand, list: &List, tree: &PageTree) -> Option<()> {
    let (args, length) = (&request.args, list.len());
    let between = || Some(range(length, integer_at(args, 2)?, integer_at(args, 3)?));
    match command {
        DataCommand::Lindex | DataCommand::Lset => {
            let rank = list.number(integer_at(args, 2)?)?;
            tree.touch(rank..rank + 1);
        }
        DataCommand::Lrange => tree.touch(between()?),
        DataCommand::Ltrim => {
            let kept = between()?;
            tree.touch_edges(kept.end..length);
            tree.touch_edges(0..kept.start);
        }
        _ if command.spec().needs == ValueNeed::Search => {
            let goal = request.search_goal()?;
            if goal.matches == usize::MAX {
                // It sees all within its reach. So a list beyond memory is sifted before its pages have pushed other keys out.
                tree.each_run_to_search(goal, &mut |ranks| {
                    tree.touch(ranks);
                    true
                });
            } else {
                ends_within(goal, list, goal.reach);
            }
        }
        _ => {
            let (end, taken) = taken_at_end(request, command)?;
            // The element behind those that are taken is the new end.
            let count = taken.saturating_add(1).min(length);
            tree.touch(if end == ListEnd::Front { 0..count } else { length - count..length });
        }
    }
    Some(())
}

/// The end that the command changes, and how many elements it takes from there.
#[expect(clippy::wildcard_enum_match_arm, reason = "other commands change no end")]
fn taken_at_end(request: &PageRequest<'_>, command: DataCommand) -> Option<(ListEnd, usize)> {
    use DataCommand::{Blmove, Blmovem, Blmpop, Blpop, Brpop, Brpoplpush, Lmove, Lmovem, Lmpop, Lpop, Rpop, Rpoplpush};
    let (args, is_source) = (&request.args, request.word == 1);
    let end_at = |at| if args.is(at, "LEFT") { ListEnd::Front } else { ListEnd::Back };
    Some(match command {
        DataCommand::Lpush | DataCommand::Lpushx => (ListEnd::Front, 0),
        DataCommand::Rpush | DataCommand::Rpushx => (ListEnd::Back, 0),
        Lpop => (ListEnd::Front, count_at(args, 2).unwrap_or(1)),
        Rpop => (ListEnd::Back, count_at(args, 2).unwrap_or(1)),
        Blpop => (ListEnd::Front, 1),
        Brpop => (ListEnd::Back, 1),
        Lmpop | Blmpop => {
            let behind = behind_keys(args, if command == Lmpop { 1 } else { 2 })?;
            (end_at(behind), count_after(args, behind, "COUNT").unwrap_or(1))
        }
        Rpoplpush | Brpoplpush if is_source => (ListEnd::Back, 1),
        Rpoplpush | Brpoplpush => (ListEnd::Front, 0),
        Lmove | Blmove | Lmovem | Blmovem if is_source => {
            (end_at(3), count_after(args, 5, "COUNT").or_else(|| count_after(args, 5, "EXACTLY")).unwrap_or(1))
        }
        Lmove | Blmove | Lmovem | Blmovem => (end_at(4), 0),
        _ => return None,
    })
}
