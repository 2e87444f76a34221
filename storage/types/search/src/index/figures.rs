//! The numbers of FT.INFO, which add up over nodes.

use super::{Values, View};
use serde::{Deserialize, Serialize};

/// The most bytes of a key that a failure keeps.
const KEY_BYTES_MAX: usize = 1024;

/// What the server knows about an index on one node.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Activity {
    /// Whether it is being built.
    pub is_indexing: bool,
    /// From 0 to 1. Of several nodes the least counts.
    pub share_indexed: f64,
    /// How many commands have used it.
    pub uses: u64,
    /// The open cursors of this index.
    pub cursors: u64,
    /// The open cursors of all indexes.
    pub all_cursors: u64,
    /// The most cursors that one index may have.
    pub cursors_max: u64,
}

impl Default for Activity {
    fn default() -> Self {
        Self { is_indexing: false, share_indexed: 1.0, uses: 0, cursors: 0, all_cursors: 0, cursors_max: 128 }
    }
}

/// What keeps a build from going on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A read has failed.
    Unreadable {
        /// Its error.
        cause: String,
        /// The key that cannot be read. `None` if the names of keys cannot be.
        key: Option<Vec<u8>>,
    },
    /// The node is at its limit of memory.
    Memory,
}

impl Obstacle {
    pub(crate) fn key(&self) -> &[u8] {
        if let Self::Unreadable { key: Some(key), .. } = self { key } else { &[] }
    }
}

impl std::fmt::Display for Obstacle {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self::Unreadable { cause, key } = self else {
            return write!(formatter, "'maxmemory' leaves no room for it");
        };
        match key {
            Some(key) => write!(formatter, "the key '{}'", key[..key.len().min(KEY_BYTES_MAX)].escape_ascii()),
            None => write!(formatter, "the list of keys"),
        }?;
        write!(formatter, " cannot be read ({})", cause.replace(['\r', '\n'], " "))
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Failures {
    pub count: u64,
    /// The reason and the key.
    pub last: Option<(String, Vec<u8>)>,
}

impl Failures {
    pub fn note(&mut self, key: &[u8], reason: &str) {
        self.count += 1;
        self.last = Some((reason.to_owned(), key[..key.len().min(KEY_BYTES_MAX)].to_vec()));
    }

    /// Whether the last is a build that waits for memory. Nodes send only its text.
    pub fn is_for_memory(&self) -> bool {
        self.last.as_ref().is_some_and(|(reason, _)| reason.ends_with(&Obstacle::Memory.to_string()))
    }

    fn add(&mut self, other: Self) {
        self.count = self.count.saturating_add(other.count);
        self.last = other.last.or(self.last.take());
    }
}

/// Only `documents` heeds a query's scope.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Figures {
    pub documents: u64,
    pub terms: u64,
    pub postings: u64,
    pub text_bytes: u64,
    pub tag_bytes: u64,
    pub code_bytes: u64,
    pub vector_bytes: u64,
    pub shape_bytes: u64,
    pub key_bytes: u64,
    pub table_bytes: u64,
    pub all_bytes: u64,
    pub failures: Failures,
    pub field_failures: Vec<Failures>,
    pub activity: Activity,
}

impl Figures {
    pub fn of(view: &View<'_>) -> Self {
        let index = view.index;
        let mut figures = Self {
            documents: view.documents as u64,
            terms: index.text.len() as u64,
            postings: index.text.postings() as u64,
            text_bytes: index.text.bytes() as u64,
            key_bytes: index.keys.bytes() as u64,
            table_bytes: (index.table_bytes() - index.keys.bytes()) as u64,
            all_bytes: index.bytes() as u64,
            failures: index.failures.clone(),
            field_failures: index.fields.iter().map(|field| field.failures.clone()).collect(),
            ..Self::default()
        };
        index.fields.iter().for_each(|field| figures.add_field(&field.values));
        figures
    }

    fn add_field(&mut self, values: &Values) {
        let (bytes, postings) = match values {
            Values::Elsewhere => return,
            Values::Tags(dictionary) => (&mut self.tag_bytes, dictionary.postings()),
            Values::Codes(tree) => (&mut self.code_bytes, tree.len()),
            Values::Vectors(_) => (&mut self.vector_bytes, 0),
            Values::Shapes(..) => (&mut self.shape_bytes, 0),
        };
        *bytes += values.bytes() as u64;
        self.postings += postings as u64;
    }

    pub fn add(&mut self, mut other: Self) {
        self.sums().into_iter().zip(other.sums()).for_each(|(sum, more)| *sum = sum.saturating_add(*more));
        self.activity.is_indexing |= other.activity.is_indexing;
        self.activity.share_indexed = self.activity.share_indexed.min(other.activity.share_indexed);
        self.failures.add(other.failures);
        self.field_failures.iter_mut().zip(other.field_failures).for_each(|(failures, more)| failures.add(more));
    }

    fn sums(&mut self) -> [&mut u64; 14] {
        [
            &mut self.documents,
            &mut self.terms,
            &mut self.postings,
            &mut self.text_bytes,
            &mut self.tag_bytes,
            &mut self.code_bytes,
            &mut self.vector_bytes,
            &mut self.shape_bytes,
            &mut self.key_bytes,
            &mut self.table_bytes,
            &mut self.all_bytes,
            &mut self.activity.uses,
            &mut self.activity.cursors,
            &mut self.activity.all_cursors,
        ]
    }
}
