//! The counts that scores depend on.

use super::terms::Place;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How many documents there are, how long they are, and how many have each term of one query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statistics {
    pub(super) documents: u64,
    pub(super) length: u64,
    /// By the position of a tag's field, and the word.
    pub(super) terms: BTreeMap<(Option<u16>, Vec<u8>), u64>,
}

impl Statistics {
    /// Adds those of other documents.
    pub fn add(&mut self, other: Self) {
        self.documents = self.documents.saturating_add(other.documents);
        self.length = self.length.saturating_add(other.length);
        for (term, count) in other.terms {
            let sum = self.terms.entry(term).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    pub(super) fn name(place: Place, word: &[u8]) -> (Option<u16>, Vec<u8>) {
        (if let Place::Tag(field) = place { Some(field as u16) } else { None }, word.to_vec())
    }

    pub(super) fn average_length(&self) -> f64 {
        self.length as f64 / self.documents.max(1) as f64
    }
}
