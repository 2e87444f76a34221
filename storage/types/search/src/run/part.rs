//! What one index adds to an answer.
//!
//! These types travel between nodes, and the order of their fields and variants is part of that format. None of them nests itself.

use crate::collections::{Bytes, Doc, Key};
use crate::index::{Activity, Document, Figures, Obstacle};
use crate::tape::Tape;
use serde::{Deserialize, Serialize};
use simurgh_aggregation::{Partial, Rows, Value};

/// What one index adds to an answer. [`Request::finish`](crate::Request::finish) refuses one that does not fit its request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Part {
    pub(super) body: Body,
    pub(super) is_by_key: bool,
    pub(super) warnings: Warnings,
    pub(super) profile: Option<Tape>,
}

impl Part {
    /// Adds what only the server knows to a part of FT.INFO. Other parts stay as they are.
    pub fn set_activity(&mut self, activity: Activity, obstacle: Option<Obstacle>) {
        if let Body::Figures(figures) = &mut self.body {
            figures.activity = activity;
            if let Some(obstacle) = obstacle {
                let reason = format!("The build cannot go on, because {obstacle}");
                figures.failures.note(obstacle.key(), &reason);
            }
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Body {
    /// FT.HYBRID has two lists, and the others have one.
    Lists(Vec<List>),
    Tags(Vec<Bytes>),
    Spelling {
        documents: u64,
        words: Vec<Spelled>,
    },
    Figures(Box<Figures>),
    /// The first steps of an aggregation. A page has its last key, unless no match follows that.
    Reduced(Partial, Option<Key>),
    /// The same for a page that is merged by key.
    Listed(List, Option<Key>),
    /// An aggregation that has run on the only index. It cannot be encoded.
    #[serde(skip)]
    Aggregated(Rows),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct List {
    /// The count and the best score of all matches, also those without a row.
    pub total: u64,
    pub best_score: f64,
    /// How many of the first matches have no row, because they precede the page.
    pub skipped: u64,
    pub rows: Vec<Row>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Row {
    pub hit: Hit,
    /// One for each column.
    pub values: Vec<Value>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Hit {
    pub key: Key,
    #[serde(skip)]
    pub doc: Doc,
    pub score: f64,
    pub distance: f64,
    pub sort_key: Value,
    pub notes: Option<Box<Notes>>,
}

/// What few requests want of a hit.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Notes {
    pub explanation: Tape,
    pub terms: Value,
    pub payload: Value,
}

impl Hit {
    /// One that has no score, distance or sort key.
    pub fn plain(doc: Doc, document: &Document) -> Self {
        Self { key: document.key.clone(), doc, score: 0.0, distance: 0.0, sort_key: Value::Missing, notes: None }
    }

    pub fn bytes(&self) -> usize {
        let notes = self
            .notes
            .as_ref()
            .map_or(0, |notes| notes.explanation.bytes() + notes.terms.bytes() + notes.payload.bytes());
        size_of::<Self>() + self.sort_key.bytes() + notes
    }
}

/// One word of FT.SPELLCHECK.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Spelled {
    pub is_known: bool,
    /// The terms near it, each with its count of documents.
    pub suggestions: Vec<(Bytes, u64)>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Warnings {
    /// Of the first and the second search.
    pub is_cut_short: [bool; 2],
    pub has_cut_expansions: bool,
}

impl Warnings {
    pub fn add(&mut self, other: Self) {
        self.is_cut_short = [0, 1].map(|search| self.is_cut_short[search] || other.is_cut_short[search]);
        self.has_cut_expansions |= other.has_cut_expansions;
    }

    pub fn texts(self, is_hybrid: bool) -> Vec<&'static str> {
        let texts = [
            (
                self.is_cut_short[0],
                if is_hybrid { "Timeout limit was reached (SEARCH)" } else { "Timeout limit was reached" },
            ),
            (self.is_cut_short[1], "Timeout limit was reached (VSIM)"),
            (self.has_cut_expansions, "Max prefix expansions limit was reached"),
        ];
        texts.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect()
    }
}
