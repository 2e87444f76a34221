//! The hits of one index, while their values are loaded.

use super::collector::Queue;
use super::finish::{Feeder, score_divisor};
use super::key_walk;
use super::part::{Body, Hit, Part, Row};
use super::ranking::{Best, Order};
use super::reduction::{Pager, Reduction};
use crate::budget::Budget;
use crate::collections::{Doc, Finger, Key};
use crate::content::Content;
use crate::error::{Result, SearchError};
use crate::index::{Document, Index, Merge, Scope};
use crate::request::{Aggregate, Columns, Extent, Plan, Request, RowSource, Search};
use simurgh_aggregation::Value;
use simurgh_protocol::meter::Meter;
use std::sync::Arc;

/// What is reused from one hit to the next.
struct Reader<'a> {
    documents: Finger<'a, Document>,
    values: Vec<Value>,
}

impl<'a> Reader<'a> {
    fn new(index: &'a Index) -> Self {
        Self { documents: Finger::new(&index.documents), values: Vec::new() }
    }
}

/// What takes the rows of an aggregation as they are loaded.
enum Sink {
    /// The whole pipeline, for the only index.
    Whole(Feeder),
    /// Its first steps.
    Part(Reduction),
}

impl Sink {
    #[inline]
    fn push(&mut self, key: &Key, values: &mut [Value], score: f64, budget: &mut Budget<'_>) -> Result<()> {
        match self {
            Self::Whole(feeder) => feeder.push(values, &[Some(score)], budget),
            Self::Part(reduction) => reduction.push(key, values, score, budget),
        }
    }
}

/// The result of [`Request::find`]. Call [`Self::wanted`] and [`Self::supply`] until no key is wanted, then [`Self::into_part`].
///
/// It holds a clone of the index. The contents must be those that this clone has seen. After an error it is of no further use.
pub struct Hits {
    request: Request,
    index: Arc<Index>,
    now_ms: i64,
    merge: Merge,
    part: Part,
    queues: Vec<Queue>,
    /// For a SORTBY that the index has no key for: the best hits so far. All hits are loaded for their keys, and then these again.
    sorter: Option<Best>,
    sink: Option<Sink>,
    /// For one page of a cursor.
    pager: Option<Pager>,
    is_paged: bool,
    memory: Meter,
}

impl Hits {
    pub(super) fn new(
        request: Request,
        index: Index,
        scope: &Scope<'_>,
        (part, queues, pager): (Part, Vec<Queue>, Option<Pager>),
        budget: &mut Budget<'_>,
    ) -> Result<Self> {
        let held: usize = queues.iter().map(|queue| queue.hits.len() * size_of::<Hit>()).sum();
        let memory = Meter::new(request.bytes_max.saturating_sub(held));
        let (now_ms, merge) = (scope.now_ms, scope.merge);
        let mut hits = Self {
            request: request.clone(),
            index: Arc::new(index),
            now_ms,
            merge,
            part,
            queues,
            sorter: None,
            sink: None,
            pager,
            is_paged: false,
            memory,
        };
        budget.shielded(|budget| hits.refill(budget))?;
        if let Plan::Search(search) = &*request.plan {
            hits.begin_search(search);
        } else if let Plan::Aggregate(aggregate) = &*request.plan {
            hits.sink = hits.sink_for(aggregate);
        }
        Ok(hits)
    }

    fn sink_for(&self, aggregate: &Aggregate) -> Option<Sink> {
        let flow = &aggregate.flow;
        let part = || Some(Sink::Part(Reduction::new(flow, self.request.seed, self.memory.left())));
        match (self.request.extent(), self.merge) {
            (Some(Extent::Page(_)), Merge::Alone | Merge::Disjoint) | (Some(Extent::Reduced), Merge::Disjoint) => {
                part()
            }
            (_, Merge::Alone) if self.request.groups_in_any_order(aggregate) => part(),
            (Some(Extent::Count(_)), _) | (_, Merge::Disjoint | Merge::ByKey) => None,
            (_, Merge::Alone) => Some(Sink::Whole(Feeder::new(flow, self.request.seed, self.memory))),
        }
    }

    /// Whether an aggregation needs no further rows.
    #[inline]
    fn is_satisfied(&self) -> bool {
        match &self.sink {
            Some(Sink::Whole(feeder)) => feeder.is_satisfied(),
            Some(Sink::Part(reduction)) => reduction.is_satisfied(self.pager.as_ref()),
            None => false,
        }
    }

    /// The next matches of the walk. There are none once the time is up, if a partial answer will do.
    fn walk_on<'a>(&mut self, index: &'a Index, budget: &mut Budget<'_>) -> Result<Vec<(Doc, &'a Document)>> {
        let Some(Queue { walk, .. }) = self.queues.first_mut() else { return Ok(Vec::new()) };
        let is_cut_short = &mut self.part.warnings.is_cut_short[0];
        walk.take_if(|walk| walk.left() == 0);
        // A search that was cut short has left so few matches that all of them are used.
        if budget.is_late() && !*is_cut_short && walk.take().is_some() {
            *is_cut_short = true;
        }
        Ok(walk.as_mut().map(|walk| walk.next_batch(index, budget)).transpose()?.unwrap_or_default())
    }

    fn refill(&mut self, budget: &mut Budget<'_>) -> Result<()> {
        if self.queues.first().is_some_and(|queue| queue.walk.is_some() && queue.hits.len() < key_walk::BATCH) {
            let index = self.index.clone();
            let batch = self.walk_on(&index, budget)?;
            self.queues[0].hits.extend(batch.into_iter().map(|(doc, document)| Hit::plain(doc, document)));
        }
        Ok(())
    }

    fn begin_search(&mut self, search: &Search) {
        let is_nearest = search.selection.query.nearest.is_some();
        // Which of the nearest are among the nearest of all parts is not known yet.
        self.is_paged = self.merge == Merge::Alone || (self.merge == Merge::Disjoint && !is_nearest);
        if search.count > 0 && search.sort_by.as_ref().is_some_and(|sort_by| sort_by.key.needs_content()) {
            let count = if self.is_paged { search.page_end() } else { usize::MAX };
            self.sorter =
                (!self.queues[0].hits.is_empty()).then(|| Best::new(Order::of_search(search), count, self.memory));
        } else if self.is_paged {
            if is_nearest {
                self.queues[0]
                    .hits
                    .make_contiguous()
                    .sort_unstable_by(|a, b| Order::of_search(search).compare(a.rank(), b.rank()));
            }
            self.cut_to_page(search);
        }
    }

    fn cut_to_page(&mut self, search: &Search) {
        let Queue { hits, list, .. } = &mut self.queues[0];
        hits.truncate(search.page_end());
        if self.merge == Merge::Alone {
            list.skipped = hits.drain(..search.offset.min(hits.len())).len() as u64;
        }
    }

    fn columns<'p>(&self, plan: &'p Plan) -> Option<&'p Columns> {
        match plan {
            Plan::Search(Search { sort_by: Some(sort_by), .. }) if self.sorter.is_some() => Some(&sort_by.key),
            Plan::Search(Search { columns, count: 1.., .. }) | Plan::Get(_, columns, _) => Some(columns),
            Plan::Aggregate(aggregate) => Some(&aggregate.flow.columns),
            Plan::Hybrid(hybrid) => Some(&hybrid.flow.columns),
            Plan::Search(_)
            | Plan::Spelling(_)
            | Plan::TagValues(_)
            | Plan::Info
            | Plan::Explanation { .. }
            | Plan::Names(_)
            | Plan::Terms(_)
            | Plan::Synonyms(_) => None,
        }
    }

    /// The next keys whose contents it needs, at most so many. A key may be wanted twice. None means that loading is over.
    #[must_use]
    pub fn wanted(&self, count_max: usize) -> Vec<&[u8]> {
        if !self.columns(&self.request.plan).is_some_and(Columns::needs_content) {
            return Vec::new();
        }
        self.queues.iter().flat_map(|queue| &queue.hits).take(count_max).map(|hit| &hit.key[..]).collect()
    }

    /// The fields of those hashes that it needs, sorted. `None` stands for all. It may change with each [`Self::supply`].
    #[must_use]
    pub fn wanted_fields(&self) -> Option<Vec<Vec<u8>>> {
        self.columns(&self.request.plan).map_or(Some(Vec::new()), Columns::hash_fields)
    }

    /// Takes the contents of the first wanted keys, in their order. `None` is for a key that is gone, whose hit is dropped.
    pub fn supply(&mut self, contents: &[Option<Content>], budget: &mut Budget<'_>) -> Result<(), SearchError> {
        let plan = self.request.plan.clone();
        let index = self.index.clone();
        budget.shielded(|budget| {
            let mut reader = Reader::new(&index);
            for content in contents {
                let Some((queue, hit)) = self.next_hit() else { break };
                match content {
                    Some(content) => self.take(&plan, queue, hit, Some(content), &mut reader, budget)?,
                    None => self.queues[queue].list.total = self.queues[queue].list.total.saturating_sub(1),
                }
            }
            self.advance(&plan, budget)
        })
    }

    fn next_hit(&mut self) -> Option<(usize, Hit)> {
        if self.is_satisfied() {
            return None;
        }
        let mut queues = self.queues.iter_mut().enumerate();
        let (position, hit) = queues.find_map(|(position, queue)| Some((position, queue.hits.pop_front()?)))?;
        self.pager.iter_mut().for_each(|pager| pager.note_match(&hit.key));
        Some((position, hit))
    }

    /// Ends the round of sort keys once all have come, and an aggregation once its LIMIT is reached.
    fn advance(&mut self, plan: &Plan, budget: &mut Budget<'_>) -> Result<()> {
        if self.is_satisfied() {
            self.queues[0].hits.clear();
            self.queues[0].walk = None;
        }
        self.refill(budget)?;
        if let Plan::Search(search) = plan
            && let Some(sorter) = self.sorter.take_if(|_| self.queues[0].hits.is_empty())
        {
            self.queues[0].hits = sorter.into_sorted(budget)?.into();
            if self.is_paged {
                self.cut_to_page(search);
            }
        }
        Ok(())
    }

    fn take(
        &mut self,
        plan: &Plan,
        queue: usize,
        mut hit: Hit,
        content: Option<&Content>,
        reader: &mut Reader<'_>,
        budget: &mut Budget<'_>,
    ) -> Result<()> {
        let Reader { documents, values } = reader;
        values.clear();
        if let Some(columns) = self.columns(plan).filter(|columns| columns.len() > 0) {
            let (_, document) = documents.first_from(hit.doc).expect("a hit is a document");
            let terms = hit.notes.as_ref().map(|notes| &notes.terms);
            let row = RowSource { index: &self.index, doc: hit.doc, document, content, terms, now_ms: self.now_ms };
            columns.read(row, values, budget, self.memory)?;
        }
        if let Some(sorter) = &mut self.sorter {
            hit.sort_key = values.pop().unwrap_or_default();
            return if sorter.wants(hit.rank()) { Ok(sorter.add(hit)?) } else { Ok(()) };
        }
        if let (Some(sink), Plan::Aggregate(aggregate)) = (&mut self.sink, plan) {
            let score = hit.score / score_divisor(&aggregate.selection, self.queues[0].list.best_score);
            return sink.push(&hit.key, values, score, budget);
        }
        self.memory.take(size_of::<Row>() + values.iter().map(Value::bytes).sum::<usize>())?;
        self.queues[queue].list.rows.push(Row { hit, values: std::mem::take(values) });
        Ok(())
    }

    /// Passes the rest of the walk straight into the pipeline, without making hits of it.
    fn feed_walk(&mut self, columns: &Columns, index: &Index, budget: &mut Budget<'_>) -> Result<()> {
        let mut values = vec![Value::Missing; columns.len()];
        while self.sink.is_some() && !self.is_satisfied() {
            let batch = self.walk_on(index, budget)?;
            for &(doc, document) in &batch {
                let row = RowSource { index, doc, document, content: None, terms: None, now_ms: self.now_ms };
                columns.read_in_place(row, &mut values);
                self.pager.iter_mut().for_each(|pager| pager.note_match(&document.key));
                self.sink.iter_mut().try_for_each(|sink| sink.push(&document.key, &mut values, 0.0, budget))?;
                if self.is_satisfied() {
                    break;
                }
            }
            if batch.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Does what needs no contents.
    pub fn into_part(mut self, budget: &mut Budget<'_>) -> Result<Part, SearchError> {
        let plan = self.request.plan.clone();
        let index = self.index.clone();
        budget.shielded(|budget| {
            let mut reader = Reader::new(&index);
            while let Some((queue, hit)) = self.next_hit() {
                self.take(&plan, queue, hit, None, &mut reader, budget)?;
                if let Plan::Aggregate(aggregate) = &*plan
                    && self.queues[0].hits.is_empty()
                {
                    self.feed_walk(&aggregate.flow.columns, &index, budget)?;
                }
                if self.queues[queue].hits.is_empty() {
                    self.advance(&plan, budget)?;
                }
            }
            let mut lists = self.queues.into_iter().map(|queue| queue.list);
            match (self.sink, self.pager, &mut self.part.body) {
                (Some(Sink::Whole(feeder)), _, body) => *body = Body::Aggregated(feeder.finish(budget)?),
                (Some(Sink::Part(reduction)), pager, body) => *body = reduction.finish(pager),
                (None, Some(pager), body) => *body = Body::Listed(lists.next().unwrap_or_default(), pager.end(false)),
                (None, None, Body::Lists(all)) => all.extend(lists),
                (None, None, _) => {}
            }
            Ok(self.part)
        })
    }
}
