//! Finds and scores the documents that a query matches.
//!
//! A [`Matcher`] moves forward through the documents' numbers. It can *seek* its next match, or *test* one document. An intersection
//! seeks only in its smallest operand and tests the others, so it never costs the size of a large one.

mod build;
mod condition;
mod matches;
mod profile;
mod proximity;
mod score;
mod selection;
mod standard;
mod statistics;
mod synonyms;
mod terms;

pub(crate) use matches::Matches;
pub(crate) use selection::{Found, Outcome, Selection, Sink};
pub use statistics::{Counts, Statistics};

use crate::budget::{Budget, Stop};
use crate::collections::{Doc, END, Finger};
use crate::index::{Document, View};
use condition::Scan;
use proximity::Proximity;
use simurgh_protocol::meter::Meter;
use synonyms::SynonymGroup;
use terms::{Expansion, TermCursor};

type Step<T> = Result<T, Stop>;
type TermVisit<'v, 'a> = &'v mut dyn FnMut(&TermCursor<'a>, &mut Budget<'_>) -> Step<()>;

/// What all matchers of one query share.
struct Context<'a, 'b, 'c> {
    view: &'a View<'a>,
    documents: Finger<'a, Document>,
    budget: &'b mut Budget<'c>,
    memory: Meter,
}

impl<'a> Context<'a, '_, '_> {
    #[inline]
    fn document(&mut self, doc: Doc) -> &'a Document {
        self.documents.first_from(doc).expect("only documents that exist are matched").1
    }

    fn first_document_from(&mut self, doc: Doc) -> Doc {
        self.documents.first_from(doc).map_or(END, |(doc, _)| doc)
    }
}

struct Matcher<'a> {
    kind: Kind<'a>,
    weight: f64,
    /// About how many documents it matches.
    estimate: usize,
    /// No document between the last request and this one matches.
    floor: Doc,
    /// Whether the floor is known to match.
    is_on_floor: bool,
    /// How many matches it has found.
    matches: u64,
}

enum Kind<'a> {
    Nothing,
    Everything,
    Term(TermCursor<'a>),
    Expansion(Expansion<'a>),
    Synonyms(SynonymGroup<'a>),
    Scan(Scan<'a>),
    And(Intersection<'a>),
    Or(Vec<Matcher<'a>>),
    Not(Box<Matcher<'a>>),
    Optional(Box<Matcher<'a>>),
}

struct Intersection<'a> {
    /// In the query's order, so that sums of scores are the same on every node.
    children: Vec<Matcher<'a>>,
    /// Their positions, from the smallest on.
    order: Vec<usize>,
    proximity: Option<Proximity>,
}

impl<'a> Matcher<'a> {
    fn new(kind: Kind<'a>, weight: f64, estimate: usize) -> Self {
        Self { kind, weight, estimate, floor: 0, is_on_floor: false, matches: 0 }
    }

    /// The first match from `doc` on, or `END`. Requests never go back.
    #[inline]
    fn seek(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<Doc> {
        if (doc > self.floor || !self.is_on_floor) && self.floor != END {
            cx.budget.spend(1)?;
            let doc = doc.max(self.floor);
            // The most frequent kind is spared a call.
            self.floor =
                if let Kind::Term(term) = &mut self.kind { term.seek(doc, cx) } else { self.kind.seek(doc, cx) }?;
            self.is_on_floor = self.floor != END;
            self.matches += u64::from(self.is_on_floor);
        }
        Ok(self.floor)
    }

    /// Whether a document that exists matches.
    #[inline]
    fn test(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<bool> {
        if doc < self.floor || (doc == self.floor && self.is_on_floor) {
            return Ok(doc == self.floor);
        }
        cx.budget.spend(1)?;
        self.is_on_floor = self.kind.test(doc, cx)?;
        self.floor = doc + Doc::from(!self.is_on_floor);
        self.matches += u64::from(self.is_on_floor);
        Ok(self.is_on_floor)
    }

    /// Visits the terms that a matching document has.
    fn each_term(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>, visit: TermVisit<'_, 'a>) -> Step<()> {
        let children = match &mut self.kind {
            Kind::Term(term) => return visit(term, cx.budget),
            Kind::Expansion(expansion) => return expansion.current().try_for_each(|term| visit(term, cx.budget)),
            Kind::And(Intersection { children, .. }) | Kind::Or(children) => children,
            Kind::Synonyms(group) => &mut group.members,
            Kind::Optional(child) => std::slice::from_mut(&mut **child),
            Kind::Nothing | Kind::Everything | Kind::Scan(_) | Kind::Not(_) => &mut [],
        };
        cx.budget.spend(children.len() / 4)?;
        for child in children {
            if child.test(doc, cx)? {
                child.each_term(doc, cx, visit)?;
            }
        }
        Ok(())
    }

    /// The ascending positions of those terms.
    fn positions(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>, out: &mut Vec<u32>) -> Step<()> {
        let view = cx.view;
        out.clear();
        self.each_term(doc, cx, &mut |term, budget| {
            let had_some = !out.is_empty();
            term.add_positions(view, out);
            if had_some {
                out.sort();
                out.dedup();
            }
            budget.spend(1 + out.len() / 4)
        })
    }
}

impl<'a> Kind<'a> {
    fn seek(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<Doc> {
        match self {
            Self::Nothing => Ok(END),
            Self::Everything | Self::Optional(_) => Ok(cx.first_document_from(doc)),
            Self::Term(term) => term.seek(doc, cx),
            Self::Expansion(expansion) => expansion.seek(doc, cx),
            Self::Scan(scan) => scan.seek(doc, cx),
            Self::And(intersection) => intersection.seek(doc, cx),
            Self::Or(children) | Self::Synonyms(SynonymGroup { members: children, .. }) => {
                cx.budget.spend(children.len() / 4)?;
                children.iter_mut().try_fold(END, |first, child| Ok(first.min(child.seek(doc, cx)?)))
            }
            Self::Not(child) => {
                let mut doc = cx.first_document_from(doc);
                while doc != END && child.test(doc, cx)? {
                    doc = cx.first_document_from(doc + 1);
                }
                Ok(doc)
            }
        }
    }

    fn test(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<bool> {
        match self {
            Self::Nothing => Ok(false),
            Self::Everything | Self::Optional(_) => Ok(true),
            Self::Term(term) => Ok(term.test(doc, cx.view)),
            Self::Expansion(expansion) => expansion.test(doc, cx),
            Self::Scan(scan) => scan.test(doc, cx),
            Self::And(intersection) => intersection.test(doc, cx),
            Self::Or(children) | Self::Synonyms(SynonymGroup { members: children, .. }) => {
                cx.budget.spend(children.len() / 4)?;
                children.iter_mut().try_fold(false, |is_found, child| Ok(is_found || child.test(doc, cx)?))
            }
            Self::Not(child) => child.test(doc, cx).map(|is_found| !is_found),
        }
    }
}

impl<'a> Intersection<'a> {
    fn seek(&mut self, mut doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<Doc> {
        loop {
            doc = self.children[self.order[0]].seek(doc, cx)?;
            if doc == END || self.test(doc, cx)? {
                return Ok(doc);
            }
            doc += 1;
        }
    }

    fn test(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<bool> {
        for position in &self.order {
            if !self.children[*position].test(doc, cx)? {
                return Ok(false);
            }
        }
        let Some(proximity) = &mut self.proximity else { return Ok(true) };
        let mut memory = cx.memory;
        for (child, positions) in self.children.iter_mut().zip(&mut proximity.lists) {
            child.positions(doc, cx, positions)?;
            memory.take(size_of_val(&positions[..]))?;
        }
        proximity.holds(cx.budget)
    }
}
