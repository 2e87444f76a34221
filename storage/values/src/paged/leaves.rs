//! Goes from leaf to leaf, and brings each into memory.

use super::tree::{FoundLeaf, PageTree, Place};
use std::ops::Range;

impl PageTree {
    /// The leaves that have these ranks.
    pub(crate) fn leaves(&self, ranks: Range<usize>) -> Leaves<'_> {
        Leaves { tree: self, ranks: ranks.start..ranks.end.min(self.len()), passed: 0 }
    }
}

/// Leaves from either end. Within a plan it ends at a missing one, and wants as much again as it has passed. So a long search
/// takes few rounds.
#[derive(Clone)]
pub(crate) struct Leaves<'a> {
    tree: &'a PageTree,
    ranks: Range<usize>,
    passed: usize,
}

impl<'a> Leaves<'a> {
    /// Goes on from the leaf that begins with this rank, and reads none before it.
    pub fn skip_to(&mut self, rank: usize) {
        (self.ranks.start, self.passed) = (self.ranks.start.max(rank), 0);
    }

    fn leaf_at(&mut self, rank: usize, ahead: Range<usize>) -> Option<FoundLeaf<'a>> {
        let found = self.tree.leaf(Place::Rank(rank));
        match found {
            Some(found) => self.passed += found.count,
            None => {
                self.tree.touch(ahead.start.max(self.ranks.start)..ahead.end.min(self.ranks.end));
                self.ranks = 0..0;
            }
        }
        found
    }
}

impl<'a> Iterator for Leaves<'a> {
    type Item = FoundLeaf<'a>;

    fn next(&mut self) -> Option<FoundLeaf<'a>> {
        let rank = self.ranks.clone().next()?;
        let found = self.leaf_at(rank, rank..rank + self.passed)?;
        self.ranks.start = found.first_rank + found.count;
        Some(found)
    }
}

impl DoubleEndedIterator for Leaves<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let rank = self.ranks.clone().next_back()?;
        let found = self.leaf_at(rank, rank.saturating_sub(self.passed)..rank)?;
        self.ranks.end = found.first_rank;
        Some(found)
    }
}
