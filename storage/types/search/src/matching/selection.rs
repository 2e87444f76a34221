//! Runs one query on one index, and hands over each hit with its score.

use super::build::Builder;
use super::score::Scoring;
use super::standard::Standard;
use super::{Context, Kind, Matcher, Matches, Statistics, Step, profile};
use crate::budget::{Budget, Stop};
use crate::collections::{Doc, DocSet, DocSetBuilder, END, Finger};
use crate::error::Result;
use crate::index::{Document, View};
use crate::query::{Nearest, NodeKind, Policy, Query};
use crate::settings::{OnTimeout, Scorer, Settings};
use crate::tape::Tape;
use crate::text::shown_term;
use simurgh_aggregation::Value;
use simurgh_protocol::meter::Meter;
use simurgh_vectors::field::{FieldIndex, Hit, rank_of};

/// A walk through a graph meets about so many nodes for each that it keeps in view.
const MET_PER_WIDTH: usize = 32;
const DEFAULT_TANH_FACTOR: f64 = 4.0;

/// A query, and how its hits are scored.
#[derive(Debug)]
pub(crate) struct Selection {
    pub query: Query,
    pub slop: Option<u32>,
    pub in_order: bool,
    /// `None` if no score is needed.
    pub scorer: Option<Scorer>,
    pub scores_tags: bool,
    pub tanh_factor: f64,
    pub payload: Vec<u8>,
    pub explains: bool,
    pub lists_terms: bool,
    /// For FT.PROFILE: whether it has LIMITED.
    pub profile: Option<bool>,
    pub limits: Limits,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub expansions_max: usize,
    pub prefix_length_min: usize,
    pub allows_partial: bool,
    pub bytes_max: usize,
}

pub(crate) struct Found<'a> {
    pub doc: Doc,
    pub document: &'a Document,
    pub score: f64,
    /// From the vector of KNN.
    pub distance: f64,
    pub explanation: Option<Tape>,
    /// The query's terms that it has, if they are wanted.
    pub terms: Option<Value>,
}

impl<'a> Found<'a> {
    #[inline]
    pub fn plain(doc: Doc, document: &'a Document) -> Self {
        Self { doc, document, score: 0.0, distance: 0.0, explanation: None, terms: None }
    }
}

#[derive(Default)]
pub(crate) struct Outcome {
    pub is_cut_short: bool,
    pub has_cut_expansions: bool,
    pub profile: Tape,
}

/// Takes the matches of a search.
pub(crate) trait Sink<'a> {
    /// A match with a lower score is of no use, except that it counts.
    fn least_score(&self) -> f64;

    fn count(&mut self);

    fn take(&mut self, found: Found<'a>) -> Step<()>;
}

impl Selection {
    pub fn new(query: Query, settings: &Settings) -> Self {
        let limits = Limits {
            expansions_max: settings.expansions_max,
            prefix_length_min: settings.prefix_length_min,
            allows_partial: settings.on_timeout == OnTimeout::Return,
            bytes_max: settings.query_bytes_max,
        };
        Self {
            query,
            slop: None,
            in_order: false,
            scorer: None,
            scores_tags: true,
            tanh_factor: DEFAULT_TANH_FACTOR,
            payload: Vec::new(),
            explains: false,
            lists_terms: false,
            profile: None,
            limits,
        }
    }

    pub fn needs_statistics(&self) -> bool {
        self.scorer.is_some_and(Scorer::needs_statistics) && !self.is_bare_nearest()
    }

    /// As in Redis, the star before KNN adds nothing to a score.
    fn is_bare_nearest(&self) -> bool {
        self.query.nearest.is_some() && matches!(self.query.root.kind, NodeKind::Everything)
    }

    fn context<'a, 'b, 'c>(&self, view: &'a View<'a>, budget: &'b mut Budget<'c>) -> Context<'a, 'b, 'c> {
        Context {
            view,
            documents: Finger::new(&view.index.documents),
            budget,
            memory: Meter::new(self.limits.bytes_max),
        }
    }

    fn builder<'a, 'x, 'b, 'c>(
        &'a self,
        cx: &'x mut Context<'a, 'b, 'c>,
        given: Option<&'x Statistics>,
    ) -> Builder<'a, 'x, 'b, 'c> {
        let counted =
            Statistics { documents: cx.view.documents as u64, length: cx.view.length, ..Statistics::default() };
        Builder { selection: self, cx, given, counted, lists_counts: false, has_cut_expansions: false }
    }

    pub fn statistics(&self, view: &View<'_>, budget: &mut Budget<'_>) -> Result<Statistics> {
        let mut cx = self.context(view, budget);
        let mut builder = Builder { lists_counts: true, ..self.builder(&mut cx, None) };
        builder.build(&self.query.root)?;
        Ok(builder.counted)
    }

    /// Whether a match is no more than its document, so that [`Self::matches`] will do.
    pub fn is_plain(&self) -> bool {
        self.scorer.is_none() && !self.lists_terms && self.query.nearest.is_none()
    }

    fn needs_only_standard_score(&self) -> bool {
        matches!(self.scorer, Some(Scorer::Bm25Std | Scorer::Bm25StdNorm)) && !self.explains && !self.lists_terms
    }

    pub fn matches(&self, view: &View<'_>, budget: &mut Budget<'_>) -> Result<(Matches, Outcome)> {
        budget.begin_search();
        let (mut outcome, mut docs, mut is_everything) = (Outcome::default(), DocSetBuilder::new(), false);
        let mut cx = self.context(view, budget);
        let mut builder = self.builder(&mut cx, None);
        let root = builder.build(&self.query.root);
        outcome.has_cut_expansions = builder.has_cut_expansions;
        let search = root.and_then(|mut root| {
            is_everything = matches!(root.kind, Kind::Everything);
            if is_everything {
                root.matches = view.index.len() as u64;
            } else {
                collect_into(&mut docs, &mut root, &mut cx)?;
            }
            self.profile.into_iter().for_each(|is_limited| root.profile(&mut outcome.profile, is_limited));
            Ok(())
        });
        outcome.is_cut_short = budget.forgive(search)?;
        let all = is_everything.then(|| Matches::all_but(view.hidden.clone(), view.index));
        Ok((all.unwrap_or_else(|| Matches::only(docs.finish())), outcome))
    }

    /// With KNN it visits the nearest documents, and those that tie with the last of them.
    pub fn run<'a>(
        &'a self,
        view: &'a View<'a>,
        given: Option<&Statistics>,
        budget: &mut Budget<'_>,
        sink: &mut impl Sink<'a>,
    ) -> Result<Outcome> {
        let mut outcome = Outcome::default();
        budget.begin_search();
        let search = self.search(&mut self.context(view, budget), given, &mut outcome, sink);
        outcome.is_cut_short = budget.forgive(search)?;
        Ok(outcome)
    }

    fn search<'a>(
        &'a self,
        cx: &mut Context<'a, '_, '_>,
        given: Option<&Statistics>,
        outcome: &mut Outcome,
        sink: &mut impl Sink<'a>,
    ) -> Result<()> {
        let mut builder = self.builder(cx, given);
        let mut root = builder.build(&self.query.root)?;
        let average_length = given.unwrap_or(&builder.counted).average_length();
        outcome.has_cut_expansions = builder.has_cut_expansions;
        if let Some(nearest) = &self.query.nearest {
            let hits = find_nearest(nearest, &mut root, cx)?;
            if self.profile.is_some() {
                profile::head(&mut outcome.profile, "VECTOR", hits.len() as u64, 1);
                outcome.profile.status("Child iterator");
            }
            let mut again = self.builder(cx, given).build(&self.query.root)?;
            for Hit { document: doc, distance } in hits {
                again.test(doc, cx)?;
                sink.count();
                sink.take(Found { distance, ..self.describe(doc, &mut again, average_length, cx)? })?;
            }
        } else if self.needs_only_standard_score() {
            let standard = Standard { average_length, own_score_max: cx.view.index.score_max.into() };
            each_match(&mut root, cx, |doc, root, cx| {
                sink.count();
                let scored = standard.score((doc, root), sink.least_score(), cx)?;
                scored.map_or(Ok(()), |(document, score)| sink.take(Found { score, ..Found::plain(doc, document) }))
            })?;
        } else {
            each_match(&mut root, cx, |doc, root, cx| {
                sink.count();
                sink.take(self.describe(doc, root, average_length, cx)?)
            })?;
        }
        if let Some(is_limited) = self.profile {
            root.profile(&mut outcome.profile, is_limited);
        }
        Ok(())
    }

    #[inline]
    fn describe<'a>(
        &self,
        doc: Doc,
        root: &mut Matcher<'a>,
        average_length: f64,
        cx: &mut Context<'a, '_, '_>,
    ) -> Step<Found<'a>> {
        let document = cx.document(doc);
        let mut found = Found::plain(doc, document);
        if let Some(scorer) = self.scorer {
            let (tanh_factor, payload, explanation) =
                (self.tanh_factor, &self.payload[..], self.explains.then(Tape::default));
            let mut scoring = Scoring { scorer, average_length, tanh_factor, payload, doc, document, explanation };
            found.score = match self.is_bare_nearest() {
                true => scoring.score(&mut Matcher::new(Kind::Nothing, 1.0, 0), cx)?,
                false => scoring.score(root, cx)?,
            };
            found.explanation = scoring.explanation;
            cx.budget.spend(1 + payload.len() / 64 + found.explanation.as_ref().map_or(0, Tape::bytes))?;
        }
        if self.lists_terms {
            let mut terms = Vec::new();
            root.each_term(doc, cx, &mut |term, budget| {
                terms.push(Value::text(shown_term(&term.term.word).as_bytes()));
                budget.spend(4 + term.term.word.len() / 16)
            })?;
            found.terms = Some(if terms.is_empty() { Value::Null } else { Value::Array(terms.into()) });
        }
        Ok(found)
    }
}

#[inline]
fn each_match<'a, 'b, 'c>(
    root: &mut Matcher<'a>,
    cx: &mut Context<'a, 'b, 'c>,
    mut visit: impl FnMut(Doc, &mut Matcher<'a>, &mut Context<'a, 'b, 'c>) -> Step<()>,
) -> Step<()> {
    let mut doc = root.seek(1, cx)?;
    while doc != END {
        if cx.view.shows(doc) {
            visit(doc, root, cx)?;
        }
        doc = root.seek(doc + 1, cx)?;
    }
    Ok(())
}

/// Returns the hits in the order of their documents.
fn find_nearest<'a>(nearest: &Nearest, filter: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<Vec<Hit>> {
    let (view, field) = (cx.view, nearest.query.position());
    let Some(vectors) = view.index.values(field).vectors().filter(|_| nearest.count > 0) else { return Ok(Vec::new()) };
    let passing = if matches!(filter.kind, Kind::Everything) { None } else { Some(collect(filter, cx)?) };
    let mut hits = match passing.as_ref().filter(|docs| is_better_compared(nearest, vectors, docs.len())) {
        Some(docs) => compare_all(nearest, vectors, docs, cx)?,
        None => {
            let passes = |doc| {
                passing.as_ref().map_or_else(|| view.shows(doc), |docs| docs.contains(doc))
                    && !view.has_lapsed(doc, field)
            };
            let work = &mut |steps| cx.budget.spend(steps).is_ok();
            vectors
                .nearest(&nearest.query.vector, nearest.count, nearest.width_in(vectors.algorithm()), &passes, work)
                .map_err(|_| Stop::Interrupted)?
        }
    };
    hits.sort_unstable_by_key(|hit| hit.document);
    Ok(hits)
}

fn collect<'a>(filter: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<DocSet> {
    let mut docs = DocSetBuilder::new();
    collect_into(&mut docs, filter, cx).map(|()| docs.finish())
}

fn collect_into<'a>(docs: &mut DocSetBuilder, filter: &mut Matcher<'a>, cx: &mut Context<'a, '_, '_>) -> Step<()> {
    each_match(filter, cx, |doc, _, _| {
        docs.add(doc);
        Ok(())
    })
}

/// A walk with a filter gets longer as the share of passing documents falls.
fn is_better_compared(nearest: &Nearest, vectors: &FieldIndex, passing: usize) -> bool {
    let Some(width) = nearest.width_in(vectors.algorithm()) else { return true };
    let met = width.saturating_mul(MET_PER_WIDTH).saturating_mul(vectors.documents()) / passing.max(1);
    nearest.policy.map_or(passing <= met, |policy| policy == Policy::BruteForce)
}

fn compare_all(nearest: &Nearest, vectors: &FieldIndex, docs: &DocSet, cx: &mut Context<'_, '_, '_>) -> Step<Vec<Hit>> {
    let mut hits = Vec::new();
    for doc in docs.iter().filter(|doc| !cx.view.has_lapsed(*doc, nearest.query.position())) {
        cx.budget.spend(1 + vectors.format().distance_steps())?;
        cx.memory.take(size_of::<Hit>())?;
        hits.extend(vectors.distance_to(doc, &nearest.query.vector).map(|distance| Hit { document: doc, distance }));
    }
    if hits.len() > nearest.count {
        let last = rank_of(hits.select_nth_unstable_by_key(nearest.count - 1, |hit| rank_of(hit.distance)).1.distance);
        hits.retain(|hit| rank_of(hit.distance) <= last);
    }
    Ok(hits)
}
