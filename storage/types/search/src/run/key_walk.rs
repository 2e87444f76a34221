//! Reads many matches in the order of their keys, a batch at a time. It takes a bit for each document, where a sort takes a whole hit.
//!
//! If any order will do, it reads them by their numbers. That is how they lie in memory.

use crate::budget::{Budget, Stop};
use crate::collections::{Doc, Finger, Key};
use crate::index::{Document, Index};
use crate::matching::Matches;

/// Passing so many keys costs about as much as sorting one hit.
const KEYS_PER_MATCH_MAX: usize = 32;
pub(super) const BATCH: usize = 256;

pub(super) struct KeyWalk {
    matches: Matches,
    /// How many more it gives at most.
    left: usize,
    /// The key of the last that it has given.
    last: Option<Key>,
    /// In a walk by numbers: the least that it has not given.
    next_number: Option<Doc>,
}

impl KeyWalk {
    /// Whether the matches are too many to sort.
    pub fn suits(matches: &Matches, index: &Index) -> bool {
        matches.len() >= index.len() / KEYS_PER_MATCH_MAX
    }

    /// A walk over the first `count` matches, from the start or `after` a key.
    pub fn new(matches: Matches, count: usize, after: Option<Key>) -> Self {
        Self { left: count.min(matches.len()), matches, last: after, next_number: None }
    }

    pub fn in_any_order(matches: Matches) -> Self {
        Self { next_number: Some(1), ..Self::new(matches, usize::MAX, None) }
    }

    pub fn left(&self) -> usize {
        self.left
    }

    pub fn next_batch<'a>(
        &mut self,
        index: &'a Index,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<(Doc, &'a Document)>, Stop> {
        let count = self.left.min(BATCH);
        let mut batch = Vec::with_capacity(count);
        if let Some(next) = &mut self.next_number {
            budget.spend(count)?;
            batch.extend(self.matches.documents_from(*next, index).take(count));
            *next = batch.last().map_or(*next, |(doc, _)| doc + 1);
        } else {
            self.fill_by_key(&mut batch, count, index, budget)?;
        }
        // These loads do not depend on one another, so the processor waits for memory once and not for each record.
        std::hint::black_box(batch.iter().filter_map(|(_, document)| document.record.first()).fold(0, |a, b| a ^ b));
        self.left = if batch.len() < count { 0 } else { self.left - count };
        Ok(batch)
    }

    fn fill_by_key<'a>(
        &mut self,
        batch: &mut Vec<(Doc, &'a Document)>,
        count: usize,
        index: &'a Index,
        budget: &mut Budget<'_>,
    ) -> Result<(), Stop> {
        let mut documents = Finger::new(&index.documents);
        let mut keys = self.last.as_ref().map_or_else(|| index.keys.iter(), |last| index.keys.iter_from(last));
        if self.last.as_ref().is_some_and(|last| index.contains(last)) {
            keys.next();
        }
        while batch.len() < count {
            budget.spend(1)?;
            let Some((_, &doc)) = keys.next() else { break };
            if self.matches.contains(doc) {
                batch.push(documents.first_from(doc).expect("a key has its document"));
            }
        }
        self.last = batch.last().map(|(_, document)| document.key.clone());
        Ok(())
    }
}
