//! The matches of a query that needs no scores, as a set.

use crate::collections::{Doc, DocSet, END, Finger};
use crate::index::{Document, Index};

#[derive(Debug)]
pub(crate) struct Matches {
    docs: DocSet,
    /// Whether `docs` are those that do not match.
    is_inverted: bool,
    len: usize,
}

impl Matches {
    pub fn only(docs: DocSet) -> Self {
        Self { len: docs.len(), docs, is_inverted: false }
    }

    pub(super) fn all_but(docs: DocSet, index: &Index) -> Self {
        Self { len: index.len() - docs.len(), docs, is_inverted: true }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether a document of the index matches.
    #[inline]
    pub fn contains(&self, doc: Doc) -> bool {
        self.docs.contains(doc) != self.is_inverted
    }

    /// In the order of their numbers.
    pub fn documents<'a>(&self, index: &'a Index) -> impl Iterator<Item = (Doc, &'a Document)> {
        self.documents_from(1, index)
    }

    pub fn documents_from<'a>(&self, mut from: Doc, index: &'a Index) -> impl Iterator<Item = (Doc, &'a Document)> {
        let mut documents = Finger::new(&index.documents);
        std::iter::from_fn(move || {
            loop {
                let least = if self.is_inverted { from } else { self.docs.first_from(from) };
                let (doc, document) = documents.first_from(least).filter(|_| least != END)?;
                from = doc + 1;
                if !self.is_inverted || !self.docs.contains(doc) {
                    return Some((doc, document));
                }
            }
        })
    }
}
