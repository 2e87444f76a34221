//! Chooses the portion that each index is asked for, and merges the portions of an aggregation.

use super::answer::{Answer, Contents};
use super::cursor::Cursor;
use super::finish::{merge_lists, misfit};
use super::part::{Body, Part, Row};
use super::ranking::Order;
use super::reduction::Reduction;
use crate::budget::Budget;
use crate::collections::Key;
use crate::error::{Result, SearchError};
use crate::request::{Aggregate, Extent, Plan, Portion, Request};
use crate::settings::Scorer;
use simurgh_aggregation::{Partial, Run};

impl Request {
    /// Asks each of so many indexes for no more than the answer needs. `cursor` has the earlier pages of this request.
    #[must_use]
    pub fn in_portions(self, indexes: usize, cursor: Option<&Cursor>) -> Self {
        let portion = self.choose_extent(indexes.max(1), cursor).map(Portion);
        self.with_portion(portion)
    }

    fn choose_extent(&self, indexes: usize, cursor: Option<&Cursor>) -> Option<Extent> {
        let selection = self.selection()?;
        if let Some(nearest) = &selection.query.nearest {
            let share = (nearest.count as f64 * nearest.shard_ratio?).ceil() as usize;
            return Some(Extent::Nearest(share.max(nearest.count.div_ceil(indexes))));
        }
        let Plan::Aggregate(Aggregate { flow, .. }) = &*self.plan else { return None };
        // These scores depend on the best one of all matches.
        if selection.scorer == Some(Scorer::Bm25StdNorm) {
            return None;
        }
        Some(match self.cursor.filter(|_| flow.pipeline.is_streaming()) {
            Some(options) => Extent::Page(Cursor::next_page(cursor, options, indexes)),
            None => Extent::Reduced,
        })
    }

    /// What [`Self::in_portions`] has chosen.
    #[must_use]
    pub fn portion(&self) -> Option<&Portion> {
        self.portion.as_ref()
    }

    /// Takes what another node has chosen for the same request.
    #[must_use]
    pub fn with_portion(mut self, portion: Option<Portion>) -> Self {
        self.portion = portion;
        self
    }

    pub(super) fn extent(&self) -> Option<&Extent> {
        self.portion.as_ref().map(|portion| &portion.0)
    }

    /// Whether its rows go straight from the index into groups, which are put into the order of their first keys afterwards.
    pub(super) fn groups_in_any_order(&self, Aggregate { flow, .. }: &Aggregate) -> bool {
        matches!(self.extent(), Some(Extent::Reduced))
            && flow.pipeline.groups_any_order()
            && !flow.columns.needs_content()
    }

    /// Gives all parts to `run`. Returns the key up to which they are complete, unless they have all matches.
    pub(super) fn merge_portions(
        &self,
        aggregate: &Aggregate,
        parts: Vec<Part>,
        run: &mut Run,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Key>> {
        let (mut partials, mut listed, mut ends) = (Vec::new(), Vec::new(), Vec::new());
        for part in parts {
            match part.body {
                Body::Reduced(partial, end) => {
                    partials.push(partial);
                    ends.extend(end);
                }
                Body::Listed(list, end) => {
                    listed.push(Part { body: Body::Lists(vec![list]), ..part });
                    ends.extend(end);
                }
                Body::Lists(_) | Body::Tags(_) | Body::Spelling { .. } | Body::Figures(_) | Body::Aggregated(_) => {
                    listed.push(part)
                }
            }
        }
        if !listed.is_empty() {
            partials.push(self.reduce_listed(aggregate, listed, budget)?);
        }
        let end = ends.into_iter().min();
        run.merge(partials, end.as_deref(), &mut |steps| budget.spend(steps).is_ok())?;
        Ok(end)
    }

    /// For the slots that move key by key. Both their groups list whole rows, because a key may be in both.
    fn reduce_listed(&self, aggregate: &Aggregate, parts: Vec<Part>, budget: &mut Budget<'_>) -> Result<Partial> {
        let [mut list] = merge_lists(parts, aggregate.flow.columns.len(), budget)?;
        list.sort_rows(Order::Key, budget)?;
        let mut reduction = Reduction::new(&aggregate.flow, self.seed, self.bytes_max);
        for Row { hit, mut values } in list.rows {
            if reduction.is_satisfied(None) {
                break;
            }
            reduction.push(&hit.key, &mut values, hit.score, budget)?;
        }
        if let Body::Reduced(partial, _) = reduction.finish(None) { Ok(partial) } else { Err(misfit()) }
    }
}

/// The portion that corrects the total of `run`.
pub(super) fn recount_of(run: &Run) -> Option<Portion> {
    run.miscount().map(|last| Portion(Extent::Count(last.map(Key::new))))
}

impl Answer {
    /// `Some` if its total needs one more round. Ask all indexes for this portion, and give their parts to [`Self::recount`].
    #[must_use]
    pub fn wanted_count(&self) -> Option<Portion> {
        if let Contents::Reduced(_, count) = &self.contents {
            return count.clone();
        }
        if let Contents::Paged(cursor) = &self.contents { cursor.wanted_count() } else { None }
    }

    /// Takes those parts.
    pub fn recount(&mut self, parts: Vec<Part>, budget: &mut Budget<'_>) -> Result<(), SearchError> {
        let [list] = budget.shielded(|budget| merge_lists(parts, 0, budget))?;
        let total = usize::try_from(list.total).map_err(|_| misfit())?;
        if let Contents::Reduced(rows, _) = &mut self.contents {
            rows.set_total(total);
        } else if let Contents::Paged(cursor) = &mut self.contents {
            cursor.set_total(total);
        }
        Ok(())
    }

    /// Its cursor, if that needs another page for a whole batch.
    #[must_use]
    pub fn unfilled_cursor(&self) -> Option<&Cursor> {
        if let Contents::Paged(cursor) = &self.contents { cursor.needs_page().then_some(cursor) } else { None }
    }
}
