//! The counts that scores depend on.

use super::terms::Place;
use super::{Matches, synonyms};
use crate::budget::{Budget, Stop};
use crate::collections::{Doc, END};
use crate::error::SearchError;
use crate::index::{Term, View};
use serde::{Deserialize, Serialize};
use simurgh_protocol::meter::Meter;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

const LISTING_STEPS: usize = 4;

/// The position of a tag's field, and the word.
type TermName = (Option<u16>, Vec<u8>);

/// How many documents there are, how long they are, and how many have each term of one query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statistics {
    pub(super) documents: u64,
    pub(super) length: u64,
    pub(super) terms: BTreeMap<TermName, u64>,
}

/// What one index adds to the [`Statistics`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    sums: Statistics,
    /// If another index may have the same keys: a hash of each document's key, and its length.
    documents: Vec<(u64, u32)>,
    /// For each term of the sums, in their order, the positions of the listed documents that have it.
    holders: Vec<Vec<u32>>,
}

impl Statistics {
    /// What a term takes beside its word, in a tree that may be half empty.
    pub(super) const TERM_BYTES: usize = 2 * size_of::<(TermName, u64)>();

    /// Adds up the counts of several indexes. Of those that list a key, the last one counts for it, as for its hit.
    pub fn of(all: Vec<Counts>, budget: &mut Budget<'_>) -> Result<Self, SearchError> {
        let (mut statistics, mut seen) = (Self::default(), BTreeSet::new());
        for counts in all.into_iter().rev() {
            statistics.add(budget.shielded(|budget| counts.without(&mut seen, budget))?);
        }
        // An index counts a term itself if it is not given one. So the rare terms of a wide pattern need not travel back.
        statistics.terms.retain(|_, count| *count > 1);
        Ok(statistics)
    }

    fn add(&mut self, other: Self) {
        self.documents = self.documents.saturating_add(other.documents);
        self.length = self.length.saturating_add(other.length);
        for (term, count) in other.terms {
            let sum = self.terms.entry(term).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    pub(super) fn name(place: Place, word: &[u8]) -> TermName {
        (if let Place::Tag(field) = place { Some(field as u16) } else { None }, word.to_vec())
    }

    pub(super) fn average_length(&self) -> f64 {
        self.length as f64 / self.documents.max(1) as f64
    }
}

impl Counts {
    /// For an index whose keys no other one has.
    pub(crate) fn disjoint(sums: Statistics) -> Self {
        Self { sums, ..Self::default() }
    }

    /// Lists the documents of the view that `sums` was counted in.
    pub(crate) fn by_key(
        sums: Statistics,
        view: &View<'_>,
        mut memory: Meter,
        budget: &mut Budget<'_>,
    ) -> Result<Self, Stop> {
        memory.take(view.documents * size_of::<(u64, u32, Doc)>())?;
        let (mut docs, mut documents) = (Vec::with_capacity(view.documents), Vec::with_capacity(view.documents));
        for (doc, document) in Matches::all_but(view.hidden.clone(), view.index).documents(view.index) {
            budget.spend(LISTING_STEPS)?;
            docs.push(doc);
            documents.push((xxh3_64(&document.key), document.length));
        }
        let mut holders = Vec::new();
        for ((field, word), count) in &sums.terms {
            memory.take(*count as usize * size_of::<u32>())?;
            if field.is_none()
                && let Some(group) = synonyms::holders(word, view, budget)?
            {
                holders
                    .push(group.iter().filter_map(|doc| docs.binary_search(&doc).ok()).map(|at| at as u32).collect());
                continue;
            }
            let dictionary = field.map_or(Some(&view.index.text), |field| view.index.values(field.into()).tags());
            let term = dictionary.and_then(|dictionary| dictionary.get(word)).expect("a counted term exists");
            holders.push(positions_with(term, &docs, budget)?);
        }
        Ok(Self { sums, documents, holders })
    }

    /// Its sums without the keys that are `seen`. Its other keys become seen.
    fn without(self, seen: &mut BTreeSet<u64>, budget: &mut Budget<'_>) -> Result<Statistics, Stop> {
        let Self { mut sums, documents, holders } = self;
        let mut repeated = BTreeSet::new();
        for (position, (key, length)) in (0_u32..).zip(documents) {
            budget.spend(LISTING_STEPS)?;
            if !seen.insert(key) {
                repeated.insert(position);
                sums.documents = sums.documents.saturating_sub(1);
                sums.length = sums.length.saturating_sub(length.into());
            }
        }
        for (count, positions) in sums.terms.values_mut().zip(holders) {
            budget.spend(1 + positions.len())?;
            *count = count.saturating_sub(positions.iter().filter(|at| repeated.contains(at)).count() as u64);
        }
        Ok(sums)
    }
}

/// The positions of those of the ascending `docs` that have a term.
fn positions_with(term: &Term, docs: &[Doc], budget: &mut Budget<'_>) -> Result<Vec<u32>, Stop> {
    let (mut positions, mut cursor, mut next) = (Vec::new(), term.postings.cursor(), 0);
    while let Some(found) = docs.get(next).map(|doc| cursor.seek(*doc)).filter(|found| *found != END) {
        budget.spend(LISTING_STEPS)?;
        next += docs[next..].partition_point(|doc| *doc < found);
        if docs.get(next) == Some(&found) {
            positions.push(next as u32);
            next += 1;
        }
    }
    Ok(positions)
}
