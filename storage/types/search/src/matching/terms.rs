//! Matchers that read postings.

use super::{Context, Step};
use crate::collections::{Cursor, Doc, END};
use crate::index::{Term, View, occurrences};
use crate::schema::{ALL_TEXT, TextMask};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Where a term is looked for.
#[derive(Clone, Copy)]
pub(super) enum Place {
    Text(TextMask),
    /// The field's position.
    Tag(usize),
}

pub(super) struct TermCursor<'a> {
    pub term: &'a Term,
    pub place: Place,
    /// The inverse document frequency, as the query's scorer reckons it.
    pub rarity: f64,
    cursor: Cursor<'a>,
}

impl<'a> TermCursor<'a> {
    pub fn new(term: &'a Term, place: Place, rarity: f64) -> Self {
        Self { term, place, rarity, cursor: term.postings.cursor() }
    }

    #[inline]
    pub fn seek(&mut self, mut doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<Doc> {
        loop {
            doc = self.cursor.seek(doc);
            if doc == END || self.is_in_place(cx.view) {
                return Ok(doc);
            }
            cx.budget.spend(1)?;
            doc += 1;
        }
    }

    #[inline]
    pub fn test(&mut self, doc: Doc, view: &View<'_>) -> bool {
        self.cursor.seek(doc) == doc && self.is_in_place(view)
    }

    #[inline]
    fn is_in_place(&self, view: &View<'_>) -> bool {
        match self.place {
            Place::Text(ALL_TEXT) if !view.has_any_lapsed() => true,
            Place::Text(fields) => occurrences::is_in(self.cursor.payload(), view.live_text(self.cursor.doc(), fields)),
            Place::Tag(field) => !view.has_lapsed(self.cursor.doc(), field),
        }
    }

    #[inline]
    pub fn frequency(&self) -> u32 {
        occurrences::frequency(self.cursor.payload())
    }

    pub fn add_positions(&self, view: &View<'_>, out: &mut Vec<u32>) {
        if let Place::Text(fields) = self.place {
            occurrences::add_positions(self.cursor.payload(), view.live_text(self.cursor.doc(), fields), out);
        }
    }
}

/// One term of an [`Expansion`]. A pattern may stand for millions, so it has a cursor only between its first document and its last.
pub(super) struct Alternative<'a> {
    pub term: &'a Term,
    rarity: f64,
    cursor: Option<Box<TermCursor<'a>>>,
}

impl<'a> Alternative<'a> {
    /// With its place in the queue of its expansion.
    pub const BYTES: usize = size_of::<Self>() + size_of::<(Doc, u32)>();

    pub fn new(term: &'a Term, rarity: f64) -> Self {
        Self { term, rarity, cursor: None }
    }
}

/// The union of the terms that a pattern or a list of tags stands for.
pub(super) struct Expansion<'a> {
    pub terms: Vec<Alternative<'a>>,
    pub place: Place,
    /// The pattern as FT.PROFILE shows it. A list of plain tags has none.
    pub pattern: Option<String>,
    /// The terms that are not in the present document, each with a document up to which it has no match.
    waiting: BinaryHeap<Reverse<(Doc, u32)>>,
    /// The others, in their order.
    current: Vec<u32>,
}

impl<'a> Expansion<'a> {
    pub fn new(terms: Vec<Alternative<'a>>, place: Place, pattern: Option<String>) -> Self {
        let first_docs = terms.iter().map(|alternative| alternative.term.postings.cursor().seek(1));
        let waiting = first_docs.zip(0..).map(Reverse).collect();
        Self { terms, place, pattern, waiting, current: Vec::new() }
    }

    pub fn current(&self) -> impl Iterator<Item = &TermCursor<'a>> {
        self.current.iter().filter_map(|term| self.terms[*term as usize].cursor.as_deref())
    }

    pub fn seek(&mut self, mut doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<Doc> {
        while doc != END && !self.test(doc, cx)? {
            doc = self.waiting.peek().map_or(END, |Reverse((next, _))| *next);
        }
        Ok(doc)
    }

    pub fn test(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<bool> {
        while let Some(Reverse((_, term))) = self.waiting.peek().copied().filter(|Reverse((next, _))| *next <= doc) {
            self.waiting.pop();
            self.current.push(term);
        }
        cx.budget.spend(1 + 2 * self.current.len())?;
        self.current.retain(|number| {
            let Alternative { term, rarity, cursor } = &mut self.terms[*number as usize];
            let open = cursor.get_or_insert_with(|| Box::new(TermCursor::new(term, self.place, *rarity)));
            let is_found = open.test(doc, cx.view);
            if open.cursor.doc() == END {
                *cursor = None;
            } else if !is_found {
                self.waiting.push(Reverse((open.cursor.doc().max(doc + 1), *number)));
            }
            is_found
        });
        self.current.sort_unstable();
        Ok(!self.current.is_empty())
    }
}
