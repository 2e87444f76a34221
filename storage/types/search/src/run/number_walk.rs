//! Finds the first matches of a SORTBY by reading its numeric field in order, so that most matches are never looked at.

use crate::budget::{Budget, Stop};
use crate::collections::DocSetBuilder;
use crate::index::{Coded, Values, View};
use crate::matching::Matches;
use std::ops::ControlFlow;

/// Reading so many entries of the field costs as much as ranking one match.
const ENTRIES_PER_MATCH: usize = 8;
/// Finding a document by its number.
const LOOKUP_STEPS: usize = 4;

/// The first `count` matches in the order of a numeric field, and those that tie with the last of them.
/// Returns `None` if ranking all matches is quicker, or if too few of them have a number.
pub(super) fn first_by_number(
    view: &View<'_>,
    matches: &Matches,
    (field, is_descending): (usize, bool),
    count: usize,
    budget: &mut Budget<'_>,
) -> Result<Option<Matches>, Stop> {
    let Values::Codes(codes) = view.index.values(field) else { return Ok(None) };
    let mut entries_left = matches.len().saturating_mul(ENTRIES_PER_MATCH);
    if count > matches.len() / 2 || count.saturating_mul(codes.len()) / matches.len().max(1) > entries_left {
        return Ok(None);
    }
    let (mut docs, mut found, mut last_code) = (DocSetBuilder::new(), 0, 0);
    let mut visit = |&Coded { code, doc }: &Coded| -> Result<_, Stop> {
        if found >= count && code != last_code {
            return Ok(ControlFlow::Break(true));
        }
        let Some(left) = entries_left.checked_sub(1) else { return Ok(ControlFlow::Break(false)) };
        let is_match = matches.contains(doc) && !view.has_lapsed(doc, field);
        entries_left = if is_match { left.saturating_sub(ENTRIES_PER_MATCH) } else { left };
        budget.spend(if is_match { LOOKUP_STEPS } else { 1 })?;
        // A JSON document with several numbers is sorted by the first.
        if is_match && view.index.documents.get(&doc).and_then(|document| document.codes(field).next()) == Some(code) {
            docs.add(doc);
            (found, last_code) = (found + 1, code);
        }
        Ok(ControlFlow::Continue(()))
    };
    let end = codes.visit_keys(is_descending, &mut |coded| match visit(coded) {
        Ok(flow) => flow.map_break(Ok),
        Err(stop) => ControlFlow::Break(Err(stop)),
    });
    let is_whole = end.break_value().unwrap_or(Ok(found >= count))?;
    Ok(is_whole.then(|| Matches::only(docs.finish())))
}
