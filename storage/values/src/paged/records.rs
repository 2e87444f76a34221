//! A tree of records as an ordered map, and as a sequence.

use super::leaf::{PageRecord, RecordPage};
use super::leaves::Leaves;
use super::tree::{PageTree, Place};
use std::ops::Range;

impl PageTree {
    #[inline]
    pub(crate) fn get(&self, key: &[u8]) -> Option<PageRecord<'_>> {
        let page = self.leaf_of_key(key)?.records();
        page.search(key).ok().map(|index| page.get(index))
    }

    pub(crate) fn nth(&self, rank: usize) -> Option<PageRecord<'_>> {
        self.records(rank..rank.saturating_add(1)).next()
    }

    /// How many keys `is_before` holds for. It must hold for all up to some key, also for their beginnings, and for none from there on.
    pub(crate) fn partition_point(&self, is_before: &dyn Fn(&[u8]) -> bool) -> usize {
        let found = self.leaf(Place::Behind(is_before));
        found.map_or(0, |found| found.first_rank + found.leaf.records().partition_point(is_before))
    }

    /// Adds a record, or replaces the one with its key. Returns whether it is new.
    pub(crate) fn insert(&mut self, record: PageRecord<'_>) -> bool {
        self.change_leaf(Place::Key(record.key), |leaf, _| {
            let page = leaf.records_mut();
            let found = page.search(record.key);
            found.into_iter().for_each(|index| page.remove(index..index + 1));
            page.insert(found.unwrap_or_else(|index| index), record);
            found.is_err()
        })
    }

    /// Removes a record. Returns whether it was there.
    pub(crate) fn remove(&mut self, key: &[u8]) -> bool {
        let Some(Ok(index)) = self.leaf_of_key(key).map(|leaf| leaf.records().search(key)) else {
            return false;
        };
        self.change_leaf(Place::Key(key), |leaf, _| leaf.records_mut().remove(index..index + 1));
        true
    }

    /// Adds a record behind the last.
    pub(crate) fn push(&mut self, record: PageRecord<'_>) {
        self.change_leaf(Place::Rank(self.len()), |leaf, end| leaf.records_mut().insert(end, record));
    }

    /// The records with these ranks. Ranks beyond the last are left out.
    pub(crate) fn records(&self, ranks: Range<usize>) -> PageRecords<'_> {
        let ranks = ranks.start..ranks.end.min(self.len());
        PageRecords { leaves: self.leaves(ranks.clone()), ranks, front: None, back: None }
    }
}

/// Records from either end.
#[derive(Clone)]
pub struct PageRecords<'a> {
    leaves: Leaves<'a>,
    ranks: Range<usize>,
    /// The leaves that the two ends are in, with their first ranks.
    front: Option<(usize, &'a RecordPage)>,
    back: Option<(usize, &'a RecordPage)>,
}

fn record_in((first_rank, page): (usize, &RecordPage), rank: usize) -> Option<PageRecord<'_>> {
    rank.checked_sub(first_rank).filter(|index| *index < page.len()).map(|index| page.get(index))
}

impl<'a> PageRecords<'a> {
    #[inline]
    fn at_hand(&self, rank: usize) -> Option<PageRecord<'a>> {
        [self.front, self.back].into_iter().find_map(|leaf| record_in(leaf?, rank))
    }
}

impl<'a> Iterator for PageRecords<'a> {
    type Item = PageRecord<'a>;

    #[inline]
    fn next(&mut self) -> Option<PageRecord<'a>> {
        let rank = self.ranks.next()?;
        self.at_hand(rank).or_else(|| {
            self.front = self.leaves.next().map(|found| (found.first_rank, found.leaf.records()));
            record_in(self.front?, rank)
        })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.ranks.size_hint()
    }
}

impl DoubleEndedIterator for PageRecords<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        let rank = self.ranks.next_back()?;
        self.at_hand(rank).or_else(|| {
            self.back = self.leaves.next_back().map(|found| (found.first_rank, found.leaf.records()));
            record_in(self.back?, rank)
        })
    }
}

impl ExactSizeIterator for PageRecords<'_> {}
