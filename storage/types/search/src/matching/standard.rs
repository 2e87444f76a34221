//! BM25STD, the default scorer, for a search that wants only its best hits and no explanations.
//!
//! Its scores have the same bits as those of `score`. A match that could not reach the page even as a text of no length is only counted.

use super::score::{relative_length, standard};
use super::terms::TermCursor;
use super::{Context, Intersection, Kind, Matcher, Step};
use crate::collections::Doc;
use crate::index::Document;

#[derive(Clone, Copy)]
pub(super) struct Standard {
    pub average_length: f64,
    /// No document has a greater score of its own.
    pub own_score_max: f64,
}

impl Standard {
    /// A match with its score, unless that is less than `bar`.
    #[inline]
    pub fn score<'a>(
        self,
        (doc, root): (Doc, &mut Matcher<'a>),
        bar: f64,
        cx: &mut Context<'a, '_, '_>,
    ) -> Step<Option<(&'a Document, f64)>> {
        if bar > 0.0 && self.own_score_max * sum(root, doc, 0.0, cx)? < bar {
            return Ok(None);
        }
        let document = cx.document(doc);
        let length = relative_length(document.length, self.average_length);
        let score = f64::from(document.score) * sum(root, doc, length, cx)?;
        let score = if score.is_nan() { 0.0 } else { score };
        Ok((score >= bar).then_some((document, score)))
    }
}

#[inline(always)]
fn sum<'a>(matcher: &mut Matcher<'a>, doc: Doc, length: f64, cx: &mut Context<'a, '_, '_>) -> Step<f64> {
    match &matcher.kind {
        Kind::Term(term) => Ok(of_term(term, matcher.weight, length)),
        Kind::Everything => Ok(standard(1.0, 1.0, matcher.weight, length)),
        Kind::Nothing | Kind::Not(_) | Kind::Scan(_) => Ok(0.0),
        Kind::Expansion(_) | Kind::Synonyms(_) | Kind::Optional(_) | Kind::And(_) | Kind::Or(_) => {
            of_operands(matcher, doc, length, cx)
        }
    }
}

fn of_operands<'a>(matcher: &mut Matcher<'a>, doc: Doc, length: f64, cx: &mut Context<'a, '_, '_>) -> Step<f64> {
    let children = match &mut matcher.kind {
        Kind::Expansion(expansion) => {
            let scores = expansion.current().map(|term| of_term(term, 1.0, length));
            let join = if expansion.pattern.is_some() { f64::max } else { |sum, score| sum + score };
            return Ok(matcher.weight * scores.fold(0.0, join));
        }
        Kind::Synonyms(group) => {
            return Ok(standard(group.frequency(doc, cx)?.into(), group.rarity, matcher.weight, length));
        }
        Kind::Optional(child) => std::slice::from_mut(&mut **child),
        Kind::And(Intersection { children, .. }) | Kind::Or(children) => children,
        Kind::Term(_) | Kind::Everything | Kind::Nothing | Kind::Not(_) | Kind::Scan(_) => &mut [],
    };
    cx.budget.spend(children.len())?;
    let mut total = 0.0;
    for child in children {
        if child.test(doc, cx)? {
            total += sum(child, doc, length, cx)?;
        }
    }
    Ok(matcher.weight * total)
}

#[inline]
fn of_term(term: &TermCursor<'_>, weight: f64, length: f64) -> f64 {
    standard(term.frequency().into(), term.rarity, weight, length)
}
