//! An aggregation with WITHCURSOR, between its batches.
//!
//! With GROUPBY, SORTBY or KNN it keeps the finished rows. Otherwise it keeps the last key that it has read, and the request runs
//! again for the *page* after that key. So it holds nothing of an index, and survives all that may happen to one.

use super::answer::write_rows;
use super::part::{Part, Warnings};
use super::portions::recount_of;
use crate::budget::Budget;
use crate::collections::Key;
use crate::error::{Result, refuse};
use crate::request::{Aggregate, CursorOptions, Page, Portion, Request};
use crate::schema::Definition;
use crate::tape::write_count;
use simurgh_aggregation::{Format, Rows, Run};
use simurgh_protocol::Reply;
use std::sync::Arc;

/// Rows that FT.CURSOR READ sends in batches.
#[derive(Clone, Debug)]
pub struct Cursor {
    rows: Rows,
    next: usize,
    /// The rows of all batches so far.
    sent: usize,
    has_replied: bool,
    options: CursorOptions,
    format: Format,
    warnings: Vec<&'static str>,
    /// `None` once it has all its rows.
    rest: Option<Box<Rest>>,
    /// The round that corrects the total of the first batch.
    count: Option<Portion>,
}

/// Where the next page begins.
#[derive(Clone, Debug)]
struct Rest {
    run: Run,
    after: Option<Key>,
    definition: Option<Arc<Definition>>,
}

impl Cursor {
    pub(super) fn new(rows: Rows, options: CursorOptions, format: Format, warnings: Vec<&'static str>) -> Self {
        Self { rows, next: 0, sent: 0, has_replied: false, options, format, warnings, rest: None, count: None }
    }

    /// One that has read no page yet.
    pub(super) fn unread(request: &Request, aggregate: &Aggregate, options: CursorOptions) -> Self {
        let pipeline = &aggregate.flow.pipeline;
        let rest =
            Rest { run: pipeline.start(request.seed, 0), after: None, definition: request.definition().cloned() };
        Self { rest: Some(Box::new(rest)), ..Self::new(pipeline.no_rows(), options, request.format, Vec::new()) }
    }

    /// The page that each of so many indexes adds. One row beyond the batch tells whether that is the last.
    ///
    /// Each page searches anew. So a cursor reads ahead as many rows as it has sent, and a long export takes few pages.
    pub(super) fn next_page(cursor: Option<&Self>, options: CursorOptions, indexes: usize) -> Page {
        let rest = cursor.and_then(|cursor| cursor.rest.as_deref());
        let (count, kept, sent) = cursor.map_or((options.count, 0, 0), |it| (it.options.count, it.rows.len(), it.sent));
        let missing = count.saturating_add(1).saturating_sub(kept);
        // The keys are never spread quite evenly.
        let share = |rows: usize| {
            if indexes > 1 { rows.min((rows / indexes).saturating_add(rows / indexes / 4 + 8)) } else { rows }
        };
        let ahead = sent.max(rest.map_or(0, |rest| rest.run.rows_to_skip()));
        let after = rest.and_then(|rest| rest.after.clone());
        Page { after, rows_min: share(missing), rows_max: share(missing.saturating_add(ahead)) }
    }

    /// Takes the parts of its next page.
    pub(super) fn add_page(
        &mut self,
        (request, aggregate): (&Request, &Aggregate),
        parts: Vec<Part>,
        warnings: Warnings,
        budget: &mut Budget<'_>,
    ) -> Result<()> {
        let Some(mut rest) = self.rest.take() else { return Ok(()) };
        if !request.definition().zip(rest.definition.as_ref()).is_some_and(|(now, first)| now.continues(first)) {
            refuse!("The index of this cursor was dropped");
        }
        rest.run.set_memory_limit(request.bytes_max.saturating_sub(self.rows.bytes()));
        let end = request.merge_portions(aggregate, parts, &mut rest.run, budget)?;
        rest.run.move_rows(&mut self.rows);
        self.count = recount_of(&rest.run);
        for warning in warnings.texts(false) {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        // A page that was cut short has gaps, so the answer ends with it, as one without a cursor would.
        if end > rest.after && !rest.run.is_satisfied() && !warnings.is_cut_short[0] {
            rest.after = end;
            self.rest = Some(rest);
        }
        Ok(())
    }

    pub(super) fn wanted_count(&self) -> Option<Portion> {
        self.count.clone().filter(|_| !self.has_replied && !self.needs_page())
    }

    pub(super) fn set_total(&mut self, total: usize) {
        self.rows.set_total(total);
    }

    /// Whether its request must run again [for a page](Request::finish_after) before it has a whole batch.
    #[must_use]
    pub fn needs_page(&self) -> bool {
        self.rest.is_some() && self.rows.len() <= self.options.count
    }

    /// The memory that it holds until its next batch.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.rows.bytes()
    }

    /// After so long without a read it is to be dropped.
    #[must_use]
    pub fn idle_max_ms(&self) -> u64 {
        self.options.idle_max_ms
    }

    /// Sets the size of all later batches.
    pub fn set_count(&mut self, count: Option<usize>) {
        self.options.count = count.filter(|count| *count > 0).unwrap_or(self.options.count);
    }

    /// Writes the next batch, followed by `id` if rows may be left and else by 0. Returns whether rows may be left.
    pub fn write_next(&mut self, id: u64, count: Option<usize>, reply: &mut Reply) -> bool {
        self.set_count(count);
        let batch = self.next..self.next.saturating_add(self.options.count).min(self.rows.len());
        let is_first = !std::mem::replace(&mut self.has_replied, true);
        self.sent += batch.len();
        self.next = batch.end;
        reply.array(2);
        write_rows(&self.rows, is_first, batch, self.format, &self.warnings, reply);
        let has_more = self.next < self.rows.len() || self.rest.is_some();
        write_count(if has_more { id } else { 0 }, reply);
        if self.rest.is_some() {
            self.rows.forget(std::mem::take(&mut self.next));
        }
        has_more
    }
}
