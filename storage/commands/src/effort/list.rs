//! Estimates for lists.

use super::request::{EstimatedRequest, integer_at};
use super::size::{DROPPING_SPEEDUP, ValueSize, long_steps};
use crate::list::read;
use crate::list::search::{ends_within, search_goal};
use simurgh_protocol::Args;
use simurgh_values::list::List;

fn elements_between(args: &Args<'_>, size: ValueSize) -> Option<usize> {
    Some(read::range(size.elements, integer_at(args, 2)?, integer_at(args, 3)?).len())
}

pub(super) fn range(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    request.in_large(1, |_: &List, size| Some(size.part(elements_between(&args, size)?)))
}

pub(super) fn trim(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    request.in_large(1, |_: &List, size| {
        let removed = size.elements - elements_between(&args, size)?;
        Some(size.part(removed) / DROPPING_SPEEDUP)
    })
}

pub(super) fn search(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let EstimatedRequest { command, args, .. } = *request;
    request.in_large(1, |list: &List, _| {
        let goal = search_goal(command, &args)?;
        let visited = list.len().min(goal.reach);
        // The search is tried out for about as long as a thread takes to start. A queue's element is usually near its end.
        (visited >= long_steps() && !ends_within(goal, list, long_steps().div_ceil(4))).then_some(visited)
    })
}
