//! Estimates for lists.

use super::request::{EstimatedRequest, all_if_zero, integer_at};
use super::size::{DROPPING_SPEEDUP, ValueSize, long_steps};
use crate::list::read;
use crate::list::search::LposOptions;
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_values::list::{List, ListEnd};
use simurgh_values::packed::listpack::Item;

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
        let search = ElementSearch::parse(command, &args)?;
        let visited = list.len().min(search.visited_max);
        (visited >= long_steps() && !search.ends_early(list)).then_some(visited)
    })
}

/// What LREM, LPOS or LINSERT looks for.
struct ElementSearch<'a> {
    wanted: Item<'a>,
    from: ListEnd,
    matches: usize,
    visited_max: usize,
}

impl<'a> ElementSearch<'a> {
    fn parse(command: DataCommand, args: &Args<'a>) -> Option<Self> {
        if command == DataCommand::Lpos {
            let options = LposOptions::parse(args).ok()?;
            let answered = all_if_zero(options.count.unwrap_or(1) as usize);
            return Some(Self {
                wanted: args.at(2).into(),
                from: options.end,
                matches: answered.saturating_add(options.rank as usize - 1),
                visited_max: all_if_zero(options.length_max as usize),
            });
        }
        let count = if command == DataCommand::Lrem { integer_at(args, 2)? } else { 1 };
        Some(Self {
            wanted: args.get(3)?.into(),
            from: if count < 0 { ListEnd::Back } else { ListEnd::Front },
            matches: all_if_zero(count.unsigned_abs() as usize),
            visited_max: usize::MAX,
        })
    }

    /// Tries the search out, for about as long as a thread takes to start. A queue's element is usually near its end.
    fn ends_early(&self, list: &List) -> bool {
        let mut budget = long_steps().div_ceil(4);
        let mut missing = self.matches;
        let (first, towards) = match self.from {
            ListEnd::Front => (0, ListEnd::Back),
            ListEnd::Back => (list.len() - 1, ListEnd::Front),
        };
        list.visit(first, towards, |item| {
            missing -= usize::from(item.same(&self.wanted));
            budget -= 1;
            (1..=budget).contains(&missing)
        });
        missing == 0
    }
}
