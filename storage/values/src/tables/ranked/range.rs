//! Reads a range of ranks along the leaves.

use super::{Ranked, Ranking};
use std::ops::Range;

/// Items of a range of ranks.
pub struct RankRange<'a, T: Ranking> {
    tree: &'a Ranked<T>,
    /// The ranks that are still to come.
    ranks: Range<usize>,
    front: std::slice::Iter<'a, T>,
    back: std::slice::Iter<'a, T>,
}

impl<'a, T: Ranking> RankRange<'a, T> {
    pub(super) fn new(tree: &'a Ranked<T>, ranks: Range<usize>) -> Self {
        let to = ranks.end.min(tree.len);
        Self { tree, ranks: ranks.start.min(to)..to, front: [].iter(), back: [].iter() }
    }
}

impl<T: Ranking> Iterator for RankRange<'_, T> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        let rank = self.ranks.next()?;
        if self.front.as_slice().is_empty() {
            let (leaf, at) = self.tree.leaf(rank);
            self.front = leaf[at..].iter();
        }
        self.front.next().copied()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.ranks.size_hint()
    }
}

impl<T: Ranking> DoubleEndedIterator for RankRange<'_, T> {
    fn next_back(&mut self) -> Option<T> {
        let rank = self.ranks.next_back()?;
        if self.back.as_slice().is_empty() {
            let (leaf, at) = self.tree.leaf(rank);
            self.back = leaf[..=at].iter();
        }
        self.back.next_back().copied()
    }
}

impl<T: Ranking> ExactSizeIterator for RankRange<'_, T> {}
