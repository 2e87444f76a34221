//! A pipeline whose rows are on several nodes.
//!
//! Each node runs the steps up to the first that depends on other rows, and sends only what that step may need:
//!
//! | that step | a part has |
//! | --- | --- |
//! | GROUPBY | the states of its reducers |
//! | SORTBY | the best rows, up to the end of its window |
//! | LIMIT | the first rows, up to the end of its window |
//! | none | the rows that have passed all filters |
//!
//! Rows have the keys of their documents. So the merged parts give what one run gives with all rows in the order of their keys.

use std::mem;

use serde::{Deserialize, Serialize};
use simurgh_protocol::meter::Work;

use crate::budget::Budget;
use crate::error::{Error, Result, misfit};
use crate::pipeline::{Pipeline, Run, feed, pass};
use crate::steps::{Group, Origin, Step};
use crate::value::{Value, bytes_of};

/// What one node adds to a run. It travels between nodes, and the order of its fields is part of that format.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Partial {
    rows: Vec<Passed>,
    groups: Vec<Group>,
    /// The documents that it has read, and that none of `rows` counts.
    uncounted: usize,
    /// The row at which an expression has failed, with the error. A run that is satisfied before that row does not fail.
    failure: Option<(Origin, String)>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Passed {
    origin: Origin,
    /// The documents that were read since the part's last row, with this one.
    count: usize,
    values: Vec<Value>,
}

/// The run of one part. Its rows come in the order of their keys, unless [any will do](Pipeline::groups_any_order). After an error it must be dropped.
#[derive(Debug)]
pub struct PartRun {
    run: Run,
    partial: Partial,
    /// The end of a LIMIT's window.
    rows_max: usize,
}

impl Pipeline {
    /// Begins the run of one part. Each part needs a `seed` of its own.
    #[must_use]
    pub fn start_part(&self, seed: u64, memory_limit: usize) -> PartRun {
        let run = self.start(seed, memory_limit);
        let rows_max = run.window().map_or(usize::MAX, |window| window.end());
        PartRun { run, partial: Partial::default(), rows_max }
    }
}

impl PartRun {
    /// As [`Run::push`], for the document with this key.
    pub fn push(&mut self, key: &[u8], inputs: &mut [Value], work: Work<'_>) -> Result<()> {
        self.run.fill_row(inputs);
        self.partial.uncounted += 1;
        let Run { steps, head, row, memory, .. } = &mut self.run;
        let budget = &mut Budget { memory, work };
        match pass(&mut steps[..*head], row, budget) {
            Ok(true) => {}
            Ok(false) => return Ok(()),
            Err(Error::Invalid(text)) => {
                self.partial.failure = Some((Origin::new(key), text));
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        match steps.get_mut(*head) {
            Some(Step::Group(grouping)) => grouping.add(row, key, budget)?,
            Some(Step::Sort(sorter)) => {
                // The key goes through the sorter as a last column.
                row.push(Value::text(key));
                sorter.add(row, budget)?;
                row.pop();
            }
            Some(Step::Apply(..) | Step::Filter(_) | Step::Limit(_)) | None => {
                if self.partial.rows.len() < self.rows_max {
                    budget.keep(size_of::<Passed>() + key.len() + bytes_of(row))?;
                    let values = row.iter_mut().map(mem::take).collect();
                    let count = mem::take(&mut self.partial.uncounted);
                    self.partial.rows.push(Passed { origin: Origin::new(key), count, values });
                }
            }
        }
        Ok(())
    }

    /// Whether further rows change nothing. `LIMIT 0 0` counts all of them.
    #[must_use]
    pub fn is_satisfied(&self) -> bool {
        self.partial.failure.is_some() || (self.rows_max > 0 && self.passed() == self.rows_max)
    }

    /// The rows that it has kept for a LIMIT, or for the end of the pipeline.
    #[must_use]
    pub fn passed(&self) -> usize {
        self.partial.rows.len()
    }

    /// The bytes that it keeps now.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.run.bytes()
    }

    /// Ends the input.
    #[must_use]
    pub fn finish(self) -> Partial {
        let Self { run, mut partial, .. } = self;
        match run.steps.into_iter().nth(run.head) {
            Some(Step::Group(grouping)) => partial.groups = grouping.into_groups(),
            Some(Step::Sort(sorter)) => partial.rows.extend(sorter.into_rows().map(|mut values| {
                let origin = Origin(values.pop().unwrap_or_default().to_text());
                Passed { origin, count: 0, values }
            })),
            Some(Step::Apply(..) | Step::Filter(_) | Step::Limit(_)) | None => {}
        }
        partial
    }
}

impl Run {
    /// Takes the parts of all nodes, in place of their rows.
    ///
    /// A [streaming](Pipeline::is_streaming) pipeline may take them page by page. It uses a page up to the key `last`.
    pub fn merge(&mut self, parts: Vec<Partial>, last: Option<&[u8]>, work: Work<'_>) -> Result<()> {
        let has_dropped = |part: &Partial| part.uncounted > 0 || part.rows.iter().any(|row| row.count > 1);
        let may_miscount = self.is_counting() && parts.len() > 1 && parts.iter().any(has_dropped);
        let Partial { mut rows, groups, uncounted, failure } = Partial::sum_of(parts);
        let last = last.map(Origin::new);
        let failure = failure.filter(|(origin, _)| last.as_ref().is_none_or(|last| origin <= last));
        let end = failure.as_ref().map(|(origin, _)| origin).or(last.as_ref());
        rows.retain(|row| end.is_none_or(|end| row.origin <= *end));

        let budget = &mut Budget { memory: &mut self.memory, work };
        if let Some(Step::Group(grouping)) = self.steps.get_mut(self.head) {
            grouping.merge(groups, budget)?;
        }
        budget.spend(rows.len())?;
        rows.sort_unstable_by(|a, b| a.origin.cmp(&b.origin));
        let last_counted = self.take_rows(rows, work)?;
        if let Some((_, text)) = failure.filter(|_| !self.is_satisfied()) {
            return Err(Error::Invalid(text));
        }
        if self.is_counting() {
            self.rows.total = self.rows.total.saturating_add(uncounted);
        }
        if last_counted.is_some() && (may_miscount || self.miscount.is_some()) {
            self.miscount = Some(last_counted);
        } else if may_miscount && last.is_some() {
            self.miscount = Some(None);
        }
        Ok(())
    }

    /// Returns the row with which the total has ended, if it is among these.
    fn take_rows(&mut self, rows: Vec<Passed>, work: Work<'_>) -> Result<Option<Origin>> {
        let mut last_counted = None;
        for Passed { origin, count, mut values } in rows {
            if self.is_satisfied() {
                break;
            }
            if values.len() != self.row.len() {
                return Err(misfit());
            }
            let was_counting = self.is_counting();
            self.rows.total = self.rows.total.saturating_add(if was_counting { count } else { 0 });
            let budget = &mut Budget { memory: &mut self.memory, work };
            feed(&mut self.steps[self.head..], &mut values, &mut self.rows, budget)?;
            if was_counting && !self.is_counting() {
                last_counted = Some(origin);
            }
        }
        Ok(last_counted)
    }

    /// `Some` if the total may be wrong, because no part knows which of its dropped rows precede another part's first row.
    /// The right total is the number of documents up to this key, or of all if there is none.
    #[must_use]
    pub fn miscount(&self) -> Option<Option<&[u8]>> {
        let counts_groups = self.steps.iter().any(|step| matches!(step, Step::Group(_)));
        self.miscount.as_ref().filter(|_| !counts_groups).map(|last| last.as_ref().map(|origin| &origin.0[..]))
    }
}

impl Partial {
    fn sum_of(parts: Vec<Self>) -> Self {
        let mut sum = Self::default();
        for Self { rows, groups, uncounted, failure } in parts {
            sum.rows.extend(rows);
            sum.groups.extend(groups);
            sum.uncounted = sum.uncounted.saturating_add(uncounted);
            sum.failure = sum.failure.into_iter().chain(failure).min();
        }
        sum
    }
}
