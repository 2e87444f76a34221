//! The phases that read an index.

use super::collector::{Choice, Collector, Queue};
use super::hits::Hits;
use super::lexicon;
use super::part::{Body, Hit, List, Part, Row, Warnings};
use super::ranking::Order;
use super::reduction::Pager;
use crate::budget::Budget;
use crate::collections::{DocSet, Key};
use crate::error::{Result, SearchError, refuse};
use crate::index::{Figures, Index, Merge, Scope, View};
use crate::matching::{Counts, Selection, Statistics};
use crate::request::{Aggregate, Columns, Extent, Plan, Request, Search};
use crate::tape::{Piece, Tape};
use simurgh_protocol::meter::Meter;

const ALL: usize = usize::MAX;
const LOOKUP_STEPS: usize = 16;

impl Request {
    /// The counts of this index, to be [added](Statistics::of) to those of the other nodes.
    pub fn counts(&self, index: &Index, scope: &Scope<'_>, budget: &mut Budget<'_>) -> Result<Counts, SearchError> {
        let Some(selection) = self.selection().filter(|selection| selection.needs_statistics()) else {
            return Ok(Counts::default());
        };
        budget.shielded(|budget| {
            let view = self.view(index, scope, budget)?;
            let sums = selection.statistics(&view, budget)?;
            Ok(match scope.merge {
                Merge::Alone | Merge::Disjoint => Counts::disjoint(sums),
                Merge::ByKey => Counts::by_key(sums, &view, Meter::new(self.bytes_max), budget)?,
            })
        })
    }

    /// Searches one index. Without `statistics`, scores count the documents of the scope.
    pub fn find(
        &self,
        index: &Index,
        scope: &Scope<'_>,
        statistics: Option<&Statistics>,
        budget: &mut Budget<'_>,
    ) -> Result<Hits, SearchError> {
        let started_ms = budget.elapsed_ms();
        let view = budget.shielded(|budget| self.view(index, scope, budget))?;
        let memory = Meter::new(self.bytes_max);
        let mut finder = Finder {
            request: self,
            pager: None,
            view: &view,
            scope,
            statistics,
            memory,
            queues: Vec::new(),
            warnings: Warnings::default(),
            profiles: Vec::new(),
        };
        let body = finder.run(&self.plan, budget)?;
        let profile = self.is_profiled.then(|| finder.profile(budget.elapsed_ms() - started_ms));
        let part = Part { body, is_by_key: scope.merge == Merge::ByKey, warnings: finder.warnings, profile };
        Hits::new(self.clone(), index.clone(), scope, (part, finder.queues, finder.pager), budget)
    }

    fn view<'a>(&self, index: &'a Index, scope: &Scope<'_>, budget: &mut Budget<'_>) -> Result<View<'a>> {
        if !self
            .definition()
            .is_some_and(|own| std::sync::Arc::ptr_eq(own, index.definition()) || own == index.definition())
        {
            refuse!("The index was changed while the query ran");
        }
        Ok(View::new(index, scope, budget)?)
    }
}

struct Finder<'a> {
    request: &'a Request,
    pager: Option<Pager>,
    view: &'a View<'a>,
    scope: &'a Scope<'a>,
    statistics: Option<&'a Statistics>,
    memory: Meter,
    queues: Vec<Queue>,
    warnings: Warnings,
    profiles: Vec<Tape>,
}

impl<'a> Finder<'a> {
    fn run(&mut self, plan: &'a Plan, budget: &mut Budget<'_>) -> Result<Body> {
        match plan {
            Plan::Search(search) => self.search(search, budget)?,
            Plan::Aggregate(aggregate) if let Some(Extent::Count(last)) = self.request.extent() => {
                return budget.shielded(|budget| self.count(&aggregate.selection, last.as_ref(), budget));
            }
            Plan::Aggregate(aggregate) => self.aggregate(aggregate, budget)?,
            Plan::Hybrid(hybrid) => {
                self.collect(&hybrid.text, Choice::new(Order::Score, hybrid.window), budget)?;
                let choice = Choice { hybrid: Some(hybrid), ..Choice::new(Order::Distance, hybrid.vector_window()) };
                self.collect(&hybrid.vectors, choice, budget)?;
            }
            Plan::Get(keys, ..) => self.get(keys, budget)?,
            Plan::TagValues(field) => return lexicon::tag_values(self.view, *field, budget, self.memory),
            Plan::Spelling(spelling) => return lexicon::spell(self.view, spelling, budget, self.memory),
            Plan::Info => return Ok(Body::Figures(Box::new(Figures::of(self.view)))),
            Plan::Explanation { .. } | Plan::Names(_) | Plan::Terms(_) | Plan::Synonyms(_) => {}
        }
        Ok(Body::Lists(Vec::new()))
    }

    fn search(&mut self, search: &'a Search, budget: &mut Budget<'_>) -> Result<()> {
        let key = search.sort_by.as_ref().map(|sort_by| &sort_by.key);
        let loads_key = key.is_some_and(Columns::needs_content) && search.count > 0;
        let choice = match &search.selection.query.nearest {
            Some(nearest) => Choice::new(Order::Distance, self.share_of(nearest.count)),
            None if loads_key => Choice::new(Order::Key, ALL),
            None => Choice::new(Order::of_search(search), search.page_end()),
        };
        self.collect(
            &search.selection,
            Choice { sort_key: key.filter(|_| !loads_key), wants_payloads: search.has_payloads, ..choice },
            budget,
        )
    }

    fn aggregate(&mut self, aggregate: &'a Aggregate, budget: &mut Budget<'_>) -> Result<()> {
        if let Some(Extent::Page(page)) = self.request.extent() {
            let pager = self.pager.insert(Pager::new(page, &aggregate.flow, self.request, self.scope.merge));
            let choice = Choice { after: page.after.as_ref(), ..Choice::new(Order::Key, pager.matches_max) };
            return self.collect(&aggregate.selection, choice, budget);
        }
        let count = match &aggregate.selection.query.nearest {
            Some(nearest) => self.share_of(nearest.count),
            None => aggregate.flow.pipeline.input_rows_max().unwrap_or(ALL),
        };
        let takes_any_order = self.request.groups_in_any_order(aggregate) && self.scope.merge != Merge::ByKey;
        let choice = Choice { takes_any_order, ..Choice::new(Order::of_aggregate(aggregate), count) };
        self.collect(&aggregate.selection, choice, budget)
    }

    /// How many of the `count` nearest this index sends.
    fn share_of(&self, count: usize) -> usize {
        match self.request.extent() {
            Some(Extent::Nearest(share)) if self.scope.merge == Merge::Disjoint => count.min(*share),
            Some(_) | None => count,
        }
    }

    /// Counts the matches up to a key. A part that is merged by key lists them.
    fn count(&mut self, selection: &Selection, last: Option<&Key>, budget: &mut Budget<'_>) -> Result<Body> {
        let (matches, _) = selection.matches(self.view, budget)?;
        let mut list = List::default();
        for (doc, document) in matches.documents(self.view.index) {
            budget.spend(1)?;
            if last.is_some_and(|last| document.key > *last) {
                continue;
            }
            list.total += 1;
            if self.scope.merge == Merge::ByKey {
                self.memory.take(size_of::<Row>())?;
                list.rows.push(Row { hit: Hit::plain(doc, document), values: Vec::new() });
            }
        }
        Ok(Body::Lists(vec![list]))
    }

    fn collect(&mut self, selection: &'a Selection, choice: Choice<'a>, budget: &mut Budget<'_>) -> Result<()> {
        let count = if self.scope.merge == Merge::ByKey && self.pager.is_none() { ALL } else { choice.count };
        let collector = Collector::new(self.view, self.scope.now_ms, Choice { count, ..choice }, self.memory);
        let (queue, outcome) = collector.run(selection, self.statistics, budget)?;
        self.warnings.is_cut_short[self.queues.len()] = outcome.is_cut_short;
        self.warnings.has_cut_expansions |= outcome.has_cut_expansions;
        self.profiles.push(outcome.profile);
        self.queues.push(queue);
        Ok(())
    }

    fn get(&mut self, keys: &[Vec<u8>], budget: &mut Budget<'_>) -> Result<()> {
        budget.spend(keys.len() * LOOKUP_STEPS)?;
        let index = self.view.index;
        let docs: DocSet = keys.iter().filter_map(|key| index.number_of(key)).collect();
        let hit = |doc| Some(Hit::plain(doc, index.documents.get(&doc)?));
        let hits = docs.iter().filter(|doc| self.view.shows(*doc)).filter_map(hit).collect();
        self.queues.push(Queue { hits, ..Queue::default() });
        Ok(())
    }

    fn profile(&mut self, elapsed_ms: f64) -> Tape {
        let mut tape = Tape(vec![Piece::Map(3 + self.profiles.len() as u32)]);
        tape.pair("Total profile time", Piece::Double(elapsed_ms));
        tape.pair("Warning", Piece::Status(self.warnings.texts(false).first().copied().unwrap_or("None").into()));
        for (name, mut profile) in
            ["Iterators profile", "VSIM iterators profile"].into_iter().zip(std::mem::take(&mut self.profiles))
        {
            tape.status(name);
            if self.warnings.is_cut_short.contains(&true) {
                profile = Tape(vec![Piece::Map(0)]);
            }
            tape.0.append(&mut profile.0);
        }
        tape.pair("Result processors profile", Piece::Array(2));
        let found = self.queues.iter().map(|queue| queue.list.total).sum();
        for (name, count) in [("Index", found), ("Sorter", self.queues.iter().map(|queue| queue.len() as u64).sum())] {
            tape.0.push(Piece::Map(2));
            tape.pair("Type", Piece::Status(name.into()));
            tape.pair("Counter", Piece::Integer(count));
        }
        tape
    }
}
