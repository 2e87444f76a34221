//! Merges parts into the answer that one index with all their documents would give.

use super::answer::{Answer, Contents};
use super::cursor::Cursor;
use super::part::{Body, List, Part, Row, Warnings};
use super::portions::recount_of;
use super::ranking::{Order, spend_for_sort};
use super::{fusion, lexicon};
use crate::budget::{Budget, Stop};
use crate::collections::Key;
use crate::error::{Result, SearchError, refusal};
use crate::matching::Selection;
use crate::request::{Aggregate, Extent, Flow, Plan, Request, Search};
use crate::settings::Scorer;
use crate::tape::Piece;
use simurgh_aggregation::{Rows, Run, Value};
use simurgh_protocol::meter::Meter;
use std::collections::BTreeMap;

pub(super) fn misfit() -> SearchError {
    refusal!("A part of the answer does not fit the request")
}

impl Request {
    /// Makes the answer of one or many parts. Those that are merged [by key](crate::Merge::ByKey) must be in their order.
    pub fn finish(&self, parts: Vec<Part>, budget: &mut Budget<'_>) -> Result<Answer, SearchError> {
        self.finish_after(None, parts, budget)
    }

    /// The same with the `cursor` that [`Self::in_portions`] was given. The answer has a copy of it, with one more page.
    pub fn finish_after(
        &self,
        cursor: Option<&Cursor>,
        mut parts: Vec<Part>,
        budget: &mut Budget<'_>,
    ) -> Result<Answer, SearchError> {
        let mut warnings = Warnings::default();
        parts.iter().for_each(|part| warnings.add(part.warnings));
        let profiles = parts.iter_mut().filter_map(|part| part.profile.take()).collect();
        let contents = budget.shielded(|budget| match (&*self.plan, self.extent(), self.cursor) {
            (Plan::Aggregate(aggregate), Some(Extent::Page(_)), Some(options)) => {
                let mut cursor = cursor.cloned().unwrap_or_else(|| Cursor::unread(self, aggregate, options));
                cursor.add_page((self, aggregate), parts, warnings, budget).map(|()| Contents::Paged(Box::new(cursor)))
            }
            _ if cursor.is_some() => Err(refusal!("The index of this cursor was dropped")),
            _ => self.merge(parts, budget),
        })?;
        Ok(Answer { request: self.clone(), contents, warnings, profiles, elapsed_ms: budget.elapsed_ms() })
    }

    fn merge(&self, parts: Vec<Part>, budget: &mut Budget<'_>) -> Result<Contents> {
        match &*self.plan {
            Plan::Search(search) => merge_search(search, parts, budget).map(Contents::List),
            Plan::Aggregate(aggregate) => self.merge_aggregate(aggregate, parts, budget),
            Plan::Hybrid(hybrid) => {
                fusion::fuse(self, hybrid, merge_lists(parts, hybrid.flow.columns.len(), budget)?, budget)
            }
            Plan::Get(keys, columns, _) => {
                let [list] = merge_lists(parts, columns.len(), budget)?;
                // The reply has a document as often as the request names it.
                let (documents, mut memory) = (list.documents_by_key(), Meter::new(self.bytes_max));
                keys.iter().filter_map(|key| documents.get(&key[..])).try_for_each(|document| {
                    let bytes = document.bytes();
                    budget.spend(1 + bytes / 64)?;
                    memory.take(bytes).map_err(Stop::from)
                })?;
                Ok(Contents::List(list))
            }
            Plan::TagValues(_) => lexicon::merge_tags(parts, budget).map(Contents::Tags),
            Plan::Spelling(spelling) => lexicon::merge_spelling(spelling, parts, budget).map(Contents::Corrections),
            Plan::Info => {
                let mut all = parts
                    .into_iter()
                    .map(|part| if let Body::Figures(figures) = part.body { Ok(figures) } else { Err(misfit()) });
                let mut sum = all.next().transpose()?.unwrap_or_default();
                all.try_for_each(|figures| figures.map(|figures| sum.add(*figures)))?;
                Ok(Contents::Figures(sum))
            }
            Plan::Explanation { .. } | Plan::Names(_) | Plan::Terms(_) | Plan::Synonyms(_) => Ok(Contents::InRequest),
        }
    }

    fn merge_aggregate(
        &self,
        aggregate: &Aggregate,
        mut parts: Vec<Part>,
        budget: &mut Budget<'_>,
    ) -> Result<Contents> {
        if matches!(parts[..], [Part { body: Body::Aggregated(_), .. }])
            && let Body::Aggregated(rows) = parts.remove(0).body
        {
            return Ok(Contents::Reduced(rows, None));
        }
        if matches!(self.extent(), Some(Extent::Reduced)) {
            let mut run = aggregate.flow.pipeline.start(self.seed, self.bytes_max);
            self.merge_portions(aggregate, parts, &mut run, budget)?;
            let count = recount_of(&run);
            return Ok(Contents::Reduced(run.finish(&mut |steps| budget.spend(steps).is_ok())?, count));
        }
        let [mut list] = merge_lists(parts, aggregate.flow.columns.len(), budget)?;
        list.arrange(&aggregate.selection, Order::of_aggregate(aggregate), budget)?;
        let mut feeder = Feeder::new(&aggregate.flow, self.seed, Meter::new(self.bytes_max));
        for mut row in list.rows {
            if feeder.is_satisfied() {
                break;
            }
            feeder.push(&mut row.values, &[Some(row.hit.score)], budget)?;
        }
        feeder.finish(budget).map(|rows| Contents::Reduced(rows, None))
    }
}

fn merge_search(search: &Search, parts: Vec<Part>, budget: &mut Budget<'_>) -> Result<List> {
    let is_alone = parts.len() == 1 && !parts[0].is_by_key;
    let [mut list] = merge_lists(parts, if search.count == 0 { 0 } else { search.columns.len() }, budget)?;
    if is_alone && search.selection.query.nearest.is_some() {
        // Its rows may be only a page of the nearest, which it has counted itself.
        list.sort(&search.selection, Order::of_search(search), budget)?;
    } else {
        list.arrange(&search.selection, Order::of_search(search), budget)?;
    }
    let before_page = search.offset.saturating_sub(list.skipped as usize);
    list.rows.drain(..before_page.min(list.rows.len()));
    list.rows.truncate(search.count);
    Ok(list)
}

/// Joins the lists of all parts, whose rows must have so many values.
pub(super) fn merge_lists<const N: usize>(
    parts: Vec<Part>,
    width: usize,
    budget: &mut Budget<'_>,
) -> Result<[List; N]> {
    let mut merged: [(List, BTreeMap<Key, Row>); N] = std::array::from_fn(|_| Default::default());
    let is_alone = parts.len() == 1;
    for part in parts {
        let Body::Lists(lists) = part.body else { return Err(misfit()) };
        for ((sum, by_key), mut list) in merged.iter_mut().zip(<[List; N]>::try_from(lists).map_err(|_| misfit())?) {
            budget.spend(list.rows.len())?;
            if list.rows.iter().any(|row| row.values.len() != width) || (list.skipped > 0 && !is_alone) {
                return Err(misfit());
            }
            if part.is_by_key {
                list.rows.into_iter().for_each(|row| _ = by_key.insert(row.hit.key.clone(), row));
                continue;
            }
            (sum.total, sum.skipped) = (sum.total.saturating_add(list.total), list.skipped);
            sum.best_score = sum.best_score.max(list.best_score);
            sum.rows.append(&mut list.rows);
        }
    }
    Ok(merged.map(|(mut sum, by_key)| {
        sum.total = sum.total.saturating_add(by_key.len() as u64);
        sum.best_score = by_key.values().map(|row| row.hit.score).fold(sum.best_score, f64::max);
        sum.rows.extend(by_key.into_values());
        sum
    }))
}

impl List {
    /// For FT.GET and FT.MGET, whose only column has all fields.
    pub(super) fn documents_by_key(&self) -> BTreeMap<&[u8], &Value> {
        self.rows.iter().map(|row| (&row.hit.key[..], &row.values[0])).collect()
    }

    /// Cuts the rows of KNN to the nearest of all parts, then sorts.
    pub(super) fn arrange(&mut self, selection: &Selection, order: Order, budget: &mut Budget<'_>) -> Result<()> {
        if let Some(nearest) = &selection.query.nearest {
            self.sort_rows(Order::Distance, budget)?;
            self.rows.truncate(nearest.count);
            self.total = self.rows.len() as u64;
            self.best_score = self.rows.iter().map(|row| row.hit.score).fold(0.0, f64::max);
        }
        self.sort(selection, order, budget)
    }

    /// Also gives the scores their last form.
    fn sort(&mut self, selection: &Selection, order: Order, budget: &mut Budget<'_>) -> Result<()> {
        self.sort_rows(order, budget)?;
        let divisor = score_divisor(selection, self.best_score);
        for Row { hit, .. } in &mut self.rows {
            let plain = hit.score;
            hit.score /= divisor;
            if selection.scorer == Some(Scorer::Bm25StdNorm)
                && let Some(heading) = hit.notes.as_mut().and_then(|notes| notes.explanation.0.get_mut(1))
            {
                let (score, best) = (hit.score, self.best_score);
                let text =
                    format!("Final BM25STD.NORM: {score:.2} = Original Score: {plain:.2} / Max Score: {best:.2}");
                *heading = Piece::Status(text);
            }
        }
        Ok(())
    }

    pub(super) fn sort_rows(&mut self, order: Order, budget: &mut Budget<'_>) -> Result<()> {
        spend_for_sort(self.rows.len(), budget)?;
        self.rows.sort_by(|a, b| order.compare(a.hit.rank(), b.hit.rank()));
        Ok(())
    }
}

pub(super) fn score_divisor(selection: &Selection, best_score: f64) -> f64 {
    if selection.scorer == Some(Scorer::Bm25StdNorm) && best_score > 0.0 { best_score } else { 1.0 }
}

/// Fills in the [late](Flow::late) inputs of a row.
#[inline]
pub(super) fn set_scores(late: &[(usize, usize)], values: &mut [Value], scores: &[Option<f64>]) {
    for (column, score) in late {
        values[*column] = scores[*score].map_or(Value::Missing, Value::Number);
    }
}

/// Passes rows into a pipeline.
pub(super) struct Feeder {
    run: Run,
    late: Vec<(usize, usize)>,
}

impl Feeder {
    pub fn new(flow: &Flow, seed: u64, memory: Meter) -> Self {
        Self { run: flow.pipeline.start(seed, memory.left()), late: flow.late.clone() }
    }

    pub fn is_satisfied(&self) -> bool {
        self.run.is_satisfied()
    }

    /// `scores` are in the order of the flow's late names.
    pub fn push(&mut self, values: &mut [Value], scores: &[Option<f64>], budget: &mut Budget<'_>) -> Result<()> {
        set_scores(&self.late, values, scores);
        Ok(self.run.push(values, &mut |steps| budget.spend(steps).is_ok())?)
    }

    pub fn finish(self, budget: &mut Budget<'_>) -> Result<Rows> {
        Ok(self.run.finish(&mut |steps| budget.spend(steps).is_ok())?)
    }
}
