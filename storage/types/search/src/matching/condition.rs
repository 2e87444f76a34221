//! Conditions whose matches are not stored in the order of documents. One is tested on a document's record, and its matches are
//! collected only if it has to lead.

use super::{Context, Step};
use crate::budget::Stop;
use crate::collections::{Doc, DocSet, DocSetBuilder, Tree};
use crate::geo::Circle;
use crate::index::{Coded, Index, Section, Values, code_of};
use crate::query::{NumberRange, ShapeQuery, VectorQuery};
use simurgh_shapes::Shape;
use std::ops::RangeInclusive;

/// A search for a radius costs about as much as so many distances. It leads an intersection unless another operand is smaller.
const RADIUS_ESTIMATE: usize = 2000;
const DISTANCE_ON_EARTH_STEPS: usize = 4;

pub(super) enum Condition<'a> {
    /// Ranges of codes, and for points the circle that the ranges cover.
    Codes(Vec<RangeInclusive<u64>>, Option<&'a Circle>),
    Shape(&'a ShapeQuery),
    Near(&'a VectorQuery, f64),
    Missing,
    /// The matches are known from the start.
    Listed,
}

impl Condition<'_> {
    pub fn numbers(NumberRange { low, high }: NumberRange) -> Self {
        let range =
            code_of(low.value) + u64::from(low.is_exclusive)..=code_of(high.value) - u64::from(high.is_exclusive);
        Self::Codes(vec![range], None)
    }
}

pub(super) struct Scan<'a> {
    pub condition: Condition<'a>,
    field: usize,
    collected: Option<DocSet>,
}

impl<'a> Scan<'a> {
    pub fn new(field: usize, condition: Condition<'a>) -> Self {
        Self { condition, field, collected: None }
    }

    pub fn listed(docs: DocSet) -> Self {
        Self { condition: Condition::Listed, field: 0, collected: Some(docs) }
    }

    pub fn estimate(&self, index: &Index) -> usize {
        if let Some(docs) = &self.collected {
            return docs.len();
        }
        match (&self.condition, index.values(self.field)) {
            (Condition::Codes(ranges, _), Values::Codes(tree)) => {
                ranges.iter().map(ends).map(|(first, last)| tree.estimate_between(&first, &last)).sum()
            }
            (Condition::Near(..), _) => RADIUS_ESTIMATE,
            (Condition::Missing, _) => index.missing(self.field).len(),
            _ => index.len(),
        }
    }

    pub fn seek(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<Doc> {
        if let Some(docs) = &self.collected {
            return Ok(docs.first_from(doc));
        }
        let docs = self.collect(cx)?;
        cx.memory.take(docs.bytes())?;
        Ok(self.collected.insert(docs).first_from(doc))
    }

    pub fn test(&self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<bool> {
        if let Some(docs) = &self.collected {
            return Ok(docs.contains(doc));
        }
        if cx.view.has_lapsed(doc, self.field) {
            return Ok(matches!(self.condition, Condition::Missing));
        }
        match (&self.condition, cx.view.index.values(self.field)) {
            (Condition::Codes(ranges, circle), _) => {
                let document = cx.document(doc);
                cx.budget.spend(document.record.len() / 256)?;
                let mut covered =
                    document.codes(self.field).filter(|code| ranges.iter().any(|range| range.contains(code)));
                Ok(covered.any(|code| circle.is_none_or(|circle| circle.contains(code))))
            }
            (Condition::Shape(query), Values::Shapes(tree, _)) => {
                tree.get(&doc).map_or(Ok(false), |shapes| relates(shapes, query, cx))
            }
            (Condition::Near(query, radius), Values::Vectors(vectors)) => {
                cx.budget.spend(vectors.format().distance_steps())?;
                Ok(vectors.distance_to(doc, &query.vector).is_some_and(|distance| distance <= *radius))
            }
            _ => Ok(cx.document(doc).section(Section::Missing(self.field)).is_some()),
        }
    }

    fn collect(&self, cx: &mut Context<'a, '_, '_>) -> Step<DocSet> {
        let (view, mut docs) = (cx.view, DocSetBuilder::new());
        let is_live = |doc| !view.has_lapsed(doc, self.field);
        let mut add = |doc| {
            if is_live(doc) {
                docs.add(doc)
            }
        };
        match (&self.condition, view.index.values(self.field)) {
            (Condition::Codes(ranges, circle), Values::Codes(tree)) => {
                ranges.iter().try_for_each(|range| collect_codes(tree, range, *circle, cx, &mut add))?;
            }
            (Condition::Shape(query), Values::Shapes(tree, _)) => {
                for (doc, shapes) in tree.iter() {
                    relates(shapes, query, cx)?.then(|| add(*doc));
                }
            }
            (Condition::Near(query, radius), Values::Vectors(vectors)) => {
                let work = &mut |steps| cx.budget.spend(steps).is_ok();
                let hits = vectors
                    .within(&query.vector, *radius, query.epsilon, &is_live, work)
                    .map_err(|_| Stop::Interrupted)?;
                hits.into_iter().for_each(|hit| add(hit.document));
            }
            _ => {
                for doc in view.index.missing(self.field).keys().copied().chain(view.lapsed_documents(self.field)) {
                    cx.budget.spend(1)?;
                    docs.add(doc);
                }
            }
        }
        Ok(docs.finish())
    }
}

fn ends(range: &RangeInclusive<u64>) -> (Coded, Coded) {
    (Coded { code: *range.start(), doc: 0 }, Coded { code: *range.end(), doc: Doc::MAX })
}

fn collect_codes(
    tree: &Tree<Coded, ()>,
    range: &RangeInclusive<u64>,
    circle: Option<&Circle>,
    cx: &mut Context<'_, '_, '_>,
    add: &mut impl FnMut(Doc),
) -> Step<()> {
    let (first, last) = ends(range);
    for (&Coded { code, doc }, ()) in tree.iter_from(&first).take_while(|(coded, ())| **coded <= last) {
        cx.budget.spend(if circle.is_some() { DISTANCE_ON_EARTH_STEPS } else { 1 })?;
        if circle.is_none_or(|circle| circle.contains(code)) {
            add(doc);
        }
    }
    Ok(())
}

fn relates(shapes: &[Shape], query: &ShapeQuery, cx: &mut Context<'_, '_, '_>) -> Step<bool> {
    for shape in shapes {
        cx.budget.spend(shape.work(&query.shape))?;
        if shape.relates(query.relation, &query.shape) {
            return Ok(true);
        }
    }
    Ok(false)
}
