//! An index as a persistent value.
//!
//! ```text
//!  keys        key ── number
//!  documents   number ── key, lengths, record     the record lists all that the other parts hold of the document
//!  text        word ── term ── postings           one dictionary for all TEXT fields
//!  fields      a dictionary of tags, a tree of numbers or points, vectors, or shapes
//! ```
//!
//! A document keeps its number for as long as it exists. Its record lets a removal delete its postings at once, so every count is
//! exact and nothing dead is left, except in graphs of vectors.

mod analysis;
mod audit;
mod dictionary;
mod document;
mod extract;
mod field;
mod figures;
mod hints;
mod numbering;
pub(crate) mod occurrences;
mod view;
mod write;

pub(crate) use dictionary::{Dictionary, Term};
pub(crate) use document::{Document, Section, code_of, number_of};
pub(crate) use field::{Coded, Values};
pub use figures::{Activity, Obstacle};
pub(crate) use figures::{Failures, Figures};
pub use hints::{HintAdoption, HintSaver};
pub(crate) use view::View;
pub use view::{Merge, Scope};

use crate::collections::{Doc, Key, Tree};
use crate::schema::Definition;
use crate::settings::Settings;
use field::FieldData;
use numbering::Numbering;
use std::sync::Arc;

/// The index of one definition.
///
/// A clone takes constant time, and later changes leave it alone. Dropping the last copy of a large index frees many allocations.
#[derive(Clone, Debug)]
pub struct Index {
    definition: Arc<Definition>,
    stem_length_min: usize,
    pub(crate) keys: Tree<Key, Doc>,
    pub(crate) documents: Tree<Doc, Document>,
    numbering: Numbering,
    /// A slot in the upper half, and a document in the lower.
    by_slot: Tree<u64, ()>,
    /// The documents that expire or have a field that does, by the first such time.
    by_expiry: Tree<(i64, Doc), ()>,
    pub(crate) text: Dictionary,
    fields: Arc<Vec<FieldData>>,
    /// The sum of the documents' lengths.
    length: u64,
    /// The greatest score of its own that a document has had.
    pub(crate) score_max: f32,
    /// What the documents' keys and records have allocated.
    document_bytes: usize,
    failures: Failures,
}

impl Index {
    /// An index without documents. Of the settings it keeps `stem_length_min`.
    #[must_use]
    pub fn new(definition: Arc<Definition>, settings: &Settings) -> Self {
        Self {
            stem_length_min: settings.stem_length_min,
            keys: Tree::default(),
            documents: Tree::default(),
            numbering: Numbering::default(),
            by_slot: Tree::default(),
            by_expiry: Tree::default(),
            text: Dictionary::new(definition.text_fields().any(|(field, _)| field.has_suffixes)),
            fields: Arc::new(definition.fields.iter().map(|field| FieldData::new(field)).collect()),
            length: 0,
            score_max: 0.0,
            document_bytes: 0,
            failures: Failures::default(),
            definition: definition.clone(),
        }
    }

    /// Takes a definition that [continues](Definition::continues) its own, and returns how many fields it had.
    ///
    /// A document has the new fields once it is [put](Self::put) again. That keeps its unchanged postings and links.
    pub fn extend(&mut self, definition: Arc<Definition>) -> usize {
        let (count, fields) = (self.fields.len(), Arc::make_mut(&mut self.fields));
        fields.extend(definition.fields[count..].iter().map(|field| FieldData::new(field)));
        if definition.text_fields().any(|(field, _)| field.has_suffixes) {
            self.text.begin_suffixes();
        }
        self.definition = definition;
        count
    }

    /// Forgets the documents that it has refused, before a build tries all keys again.
    pub fn forget_failures(&mut self) {
        self.failures = Failures::default();
        Arc::make_mut(&mut self.fields).iter_mut().for_each(|field| field.failures = Failures::default());
    }

    /// What it was made with.
    #[must_use]
    pub fn definition(&self) -> &Arc<Definition> {
        &self.definition
    }

    /// The number of documents, the expired ones included.
    #[must_use]
    pub fn len(&self) -> usize {
        self.documents.len()
    }

    /// Whether it has no document.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.documents.is_empty()
    }

    /// Whether a key is a document.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        self.number_of(key).is_some()
    }

    /// The documents' keys after `last`, or from the first on. Shorter keys come first.
    pub fn keys_after(&self, last: Option<&[u8]>) -> impl Iterator<Item = &[u8]> + use<'_> {
        let skipped = usize::from(last.is_some_and(|key| self.contains(key)));
        self.keys.iter_from(&Key::new(last.unwrap_or_default())).skip(skipped).map(|(key, _)| &key[..])
    }

    /// The memory that it holds, in the allocator's size classes, as if it shared nothing. The time depends only on the schema.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.table_bytes() + self.text.bytes() + self.fields.iter().map(FieldData::bytes).sum::<usize>()
    }

    fn table_bytes(&self) -> usize {
        let trees = self.keys.bytes() + self.documents.bytes() + self.by_slot.bytes() + self.by_expiry.bytes();
        trees + self.numbering.bytes() + self.document_bytes
    }

    /// The number of vectors that wait to be linked. Queries compare them one by one.
    #[must_use]
    pub fn pending_vectors(&self) -> usize {
        self.fields.iter().filter_map(|field| field.values.vectors()).map(|vectors| vectors.pending()).sum()
    }

    /// How often it has refused a document.
    #[must_use]
    pub fn failure_count(&self) -> u64 {
        self.failures.count
    }

    /// Whether [`Self::maintain`] has work.
    #[must_use]
    pub fn needs_maintenance(&self) -> bool {
        self.text.lacks_suffixes() || self.fields.iter().any(FieldData::needs_linking)
    }

    /// Links pending vectors, mends graphs after removals and lists missing suffixes, for about so many steps of 30 ns.
    /// Returns whether more is due.
    pub fn maintain(&mut self, steps: usize) -> bool {
        self.text.list_suffixes(steps);
        let due = self.fields.iter().filter(|field| field.needs_linking()).count();
        if let Some(share) = steps.checked_div(due) {
            for vectors in Arc::make_mut(&mut self.fields).iter_mut().filter_map(|field| field.values.vectors_mut()) {
                vectors.link_some(share);
            }
        }
        self.needs_maintenance()
    }

    pub(crate) fn number_of(&self, key: &[u8]) -> Option<Doc> {
        self.keys.get(&Key::new(key)).copied()
    }

    pub(crate) fn has_expiries(&self) -> bool {
        !self.by_expiry.is_empty()
    }

    pub(crate) fn values(&self, field: usize) -> &Values {
        &self.fields[field].values
    }

    /// The documents that lack a field with INDEXMISSING.
    pub(crate) fn missing(&self, field: usize) -> &Tree<Doc, ()> {
        &self.fields[field].missing
    }
}
