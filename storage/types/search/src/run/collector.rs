//! Counts the matches of one search, and keeps those that its request needs, in their order.
//!
//! | the request needs | how |
//! | --- | --- |
//! | scores, distances or terms | each match is ranked, unless its score is surely too low |
//! | many matches by key, as an aggregation does | `key_walk` |
//! | the first by a numeric field | `number_walk` |
//! | another order | each match is ranked |

use super::key_walk::KeyWalk;
use super::number_walk::first_by_number;
use super::part::{Hit, List, Notes};
use super::ranking::{Best, Order, Rank};
use crate::budget::{Budget, Stop};
use crate::collections::Key;
use crate::error::Result;
use crate::index::{Section, View};
use crate::matching::{Found, Matches, Outcome, Selection, Sink, Statistics};
use crate::request::{Columns, Hybrid, RowSource};
use simurgh_aggregation::Value;
use simurgh_protocol::meter::Meter;
use std::collections::VecDeque;

/// Which hits of a search are kept.
#[derive(Clone, Copy)]
pub(super) struct Choice<'a> {
    pub order: Order,
    pub count: usize,
    /// Where the index has the key of the order.
    pub sort_key: Option<&'a Columns>,
    /// For the range of FT.HYBRID, whose hits need their distances.
    pub hybrid: Option<&'a Hybrid>,
    pub wants_payloads: bool,
    /// For a page of a cursor: only later keys are kept.
    pub after: Option<&'a Key>,
    /// All matches are kept, and they need not come in their order.
    pub takes_any_order: bool,
}

impl Choice<'_> {
    pub fn new(order: Order, count: usize) -> Self {
        Self { order, count, sort_key: None, hybrid: None, wants_payloads: false, after: None, takes_any_order: false }
    }
}

/// Hits that wait for their values, and the list that they become rows of.
#[derive(Default)]
pub(super) struct Queue {
    pub hits: VecDeque<Hit>,
    /// The matches that follow those hits.
    pub walk: Option<KeyWalk>,
    pub list: List,
}

impl Queue {
    pub fn len(&self) -> usize {
        self.hits.len() + self.walk.as_ref().map_or(0, KeyWalk::left)
    }
}

pub(super) struct Collector<'a> {
    view: &'a View<'a>,
    now_ms: i64,
    choice: Choice<'a>,
    best: Best,
    queue: Queue,
}

impl<'a> Collector<'a> {
    pub fn new(view: &'a View<'a>, now_ms: i64, choice: Choice<'a>, memory: Meter) -> Self {
        Self { view, now_ms, choice, best: Best::new(choice.order, choice.count, memory), queue: Queue::default() }
    }

    pub fn run(
        mut self,
        selection: &'a Selection,
        statistics: Option<&Statistics>,
        budget: &mut Budget<'_>,
    ) -> Result<(Queue, Outcome)> {
        let outcome = if selection.is_plain() {
            let (matches, mut outcome) = selection.matches(self.view, budget)?;
            let choosing = self.choose(matches, budget).map_err(Into::into);
            outcome.is_cut_short |= budget.forgive(choosing)?;
            outcome
        } else {
            selection.run(self.view, statistics, budget, &mut self)?
        };
        let Self { best, mut queue, .. } = self;
        queue.hits = budget.shielded(|budget| best.into_sorted(budget))?.into();
        if selection.query.nearest.is_some() {
            queue.list.total = queue.hits.len() as u64;
            queue.list.best_score = queue.hits.iter().map(|hit| hit.score).fold(0.0, f64::max);
        }
        Ok((queue, outcome))
    }

    fn choose(&mut self, mut matches: Matches, budget: &mut Budget<'_>) -> Result<(), Stop> {
        let (Choice { order, count, sort_key, wants_payloads, .. }, index) = (self.choice, self.view.index);
        self.queue.list.total = matches.len() as u64;
        if count == 0 {
            return Ok(());
        }
        if self.choice.takes_any_order {
            self.queue.walk = Some(KeyWalk::in_any_order(matches));
            return Ok(());
        }
        if matches!(order, Order::Key) && !wants_payloads && KeyWalk::suits(&matches, index) {
            self.queue.walk = Some(KeyWalk::new(matches, count, self.choice.after.cloned()));
            return Ok(());
        }
        if let (Order::Sorted { is_descending }, Some(field)) = (order, sort_key.and_then(Columns::numeric_field)) {
            matches = first_by_number(self.view, &matches, (field, is_descending), count, budget)?.unwrap_or(matches);
        }
        let sortable = sort_key.and_then(Columns::text_field).map(Section::Sortable);
        matches.documents(index).try_for_each(|(doc, document)| {
            budget.spend(2)?;
            let text = sortable.and_then(|section| document.section(section));
            if text.is_some_and(|text| self.best.excludes_text(text)) {
                return Ok(());
            }
            self.take(Found::plain(doc, document))
        })
    }
}

impl<'a> Sink<'a> for Collector<'a> {
    #[inline]
    fn least_score(&self) -> f64 {
        self.best.least_score()
    }

    #[inline]
    fn count(&mut self) {
        self.queue.list.total += 1;
    }

    #[inline]
    fn take(&mut self, found: Found<'a>) -> Result<(), Stop> {
        let Found { doc, document, score, mut distance, explanation, terms } = found;
        let (index, choice, list) = (self.view.index, &self.choice, &mut self.queue.list);
        list.best_score = list.best_score.max(score);
        if choice.after.is_some_and(|after| document.key <= *after) {
            return Ok(());
        }
        let row = RowSource { index, doc, document, content: None, terms: None, now_ms: self.now_ms };
        let sort_key = choice.sort_key.map_or(Value::Missing, |key| key.read_recorded(row));
        if let Some(Hybrid { target: (field, vector), .. }) = choice.hybrid {
            distance =
                index.values(*field).vectors().and_then(|vectors| vectors.distance_to(doc, vector)).unwrap_or(distance);
        }
        if !self.best.wants(Rank { key: &document.key, score, distance, sort_key: &sort_key }) {
            return Ok(());
        }
        let payload = if choice.wants_payloads { document.section(Section::Payload).map(Value::text) } else { None };
        let notes = (explanation.is_some() || terms.is_some() || payload.is_some()).then(|| {
            Box::new(Notes {
                explanation: explanation.unwrap_or_default(),
                terms: terms.unwrap_or_default(),
                payload: payload.unwrap_or_default(),
            })
        });
        self.best.add(Hit { key: document.key.clone(), doc, score, distance, sort_key, notes })
    }
}
