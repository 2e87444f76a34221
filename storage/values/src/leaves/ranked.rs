//! A large sorted set: leaves in the order of scores, and of texts where scores are equal.
//!
//! ```text
//! by score or rank:   tree   ->  number of a leaf  ->  shelf  ->  leaf
//! by member:          index  ->  number of a leaf  ->  shelf  ->  leaf
//! ```
//!
//! Each member is stored once. When a leaf is split or joined, the smaller part takes the other number, and the index follows.

use super::Member;
use super::handover::{LeafHandover, Owner};
use super::hash_order::hash_of;
use super::index::HashIndex;
use super::leaf::{LeafIter, MemberLeaf, members_max};
use super::shelf::{LeafNumber, Shelf};
use super::sought::Sought;
use super::tree::{Bound, Path, Tree};
use crate::handover::{Handover, SnapshotPiece, StepBudget, Stepwise};
use crate::primitives::key_hash::KeyHasher;
use crate::relocation::Relocation;
use simurgh_extension::size_class;
use std::ops::Range;

/// Members in one step of a scan, about.
const SCANNED_TOGETHER: usize = 10;

/// A score, and as much of a text as it takes to part two leaves.
#[derive(Clone, PartialEq, PartialOrd)]
struct ScoreBound {
    score: f64,
    text: Box<[u8]>,
}

impl Bound for ScoreBound {
    fn bytes(&self) -> usize {
        if self.text.is_empty() { 0 } else { size_class(self.text.len()) }
    }
}

impl ScoreBound {
    /// The shortest bound between the member at `at` and the one before it.
    fn before(leaf: &MemberLeaf, at: usize) -> Self {
        let score = leaf.score(at);
        if leaf.score(at - 1) < score {
            return Self { score, text: Box::default() };
        }
        leaf.member(at).with_text(|text| {
            let shared =
                leaf.member(at - 1).with_text(|last| last.iter().zip(text).take_while(|(a, b)| a == b).count());
            Self { score, text: text[..=shared].into() }
        })
    }
}

/// Members with scores, found by member and by rank.
#[derive(Clone)]
pub struct RankedMembers {
    hasher: KeyHasher,
    tree: Tree<ScoreBound, LeafNumber>,
    shelf: Shelf,
    index: HashIndex,
    leaf_bytes: usize,
    handover: LeafHandover<ScoreBound>,
}

impl std::fmt::Debug for RankedMembers {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("RankedMembers").field("len", &self.len()).finish_non_exhaustive()
    }
}

impl RankedMembers {
    /// An empty set, for members hashed by `hasher`.
    #[must_use]
    pub fn new(hasher: &KeyHasher) -> Self {
        let leaf = MemberLeaf::default();
        let leaf_bytes = leaf.bytes();
        let mut shelf = Shelf::default();
        let tree = Tree::new(shelf.add(leaf));
        let handover = LeafHandover::new(Owner::SortedSet);
        Self { hasher: hasher.clone(), tree, shelf, index: HashIndex::new(), leaf_bytes, handover }
    }

    /// Number of members.
    #[must_use]
    pub fn len(&self) -> usize {
        self.tree.len()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Bytes of members, tree and index.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_class(size_of::<Self>()) + self.tree.bytes() + self.shelf.bytes() + self.index.bytes() + self.leaf_bytes
    }

    /// A member's leaf, its place there and its score.
    #[inline]
    fn find(&self, sought: &Sought<'_>) -> Option<(LeafNumber, usize, f64)> {
        self.index.numbers_of(sought.hash).find_map(|number| {
            let leaf = &self.shelf[number];
            leaf.prefetch();
            let at = leaf.find(sought)?;
            Some((number, at, leaf.score(at)))
        })
    }

    /// The leaf that a member with this score belongs into.
    #[inline]
    fn leaf_for(&self, score: f64, text: &[u8]) -> (Path, LeafNumber) {
        let (path, number) =
            self.tree.seek(|bound| bound.score < score || (bound.score == score && *bound.text <= *text));
        (path, *number)
    }

    /// The score of a member.
    #[must_use]
    pub fn score_of(&self, member: &[u8]) -> Option<f64> {
        self.find(&Sought::new(member, &self.hasher)).map(|(_, _, score)| score)
    }

    /// How many members are before this one, and its score.
    #[must_use]
    pub fn rank_of(&self, member: &[u8]) -> Option<(usize, f64)> {
        let (_, at, score) = self.find(&Sought::new(member, &self.hasher))?;
        Some((self.tree.rank_of(self.leaf_for(score, member).0) + at, score))
    }

    /// How many members have a score that `is_before` holds for. It must hold up to some rank, and for none from there on.
    pub fn count_by_score(&self, is_before: impl Fn(f64) -> bool) -> usize {
        let (path, number) = self.tree.seek(|bound| is_before(bound.score));
        let leaf = &self.shelf[*number];
        self.tree.rank_of(path) + leaf.partition_point(|at| is_before(leaf.score(at)))
    }

    /// How many members `is_before` holds for. It must hold up to some rank, and for none from there on.
    pub fn count_by_text(&self, is_before: impl Fn(&[u8]) -> bool) -> usize {
        // A bound between two scores has no text, and texts may well rise with their scores.
        let (path, number) = self.tree.seek_by_leaves(|number| self.shelf[*number].member(0).with_text(&is_before));
        let leaf = &self.shelf[*number];
        self.tree.rank_of(path) + leaf.partition_point(|at| leaf.member(at).with_text(&is_before))
    }

    /// The members of these ranks, by rising score, or by falling score with `rev()`. Ranks beyond the last are left out.
    pub fn range(
        &self,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (Member<'_>, f64)> + ExactSizeIterator + use<'_> {
        let end = ranks.end.min(self.len());
        RankRange { set: self, ranks: ranks.start.min(end)..end, front: LeafIter::default(), back: LeafIter::default() }
    }

    /// One step of a scan, with the promise of [`super::HashedMembers::scan`].
    pub fn scan(&self, cursor: u64, mut with: impl FnMut(&[u8], f64)) -> u64 {
        let (entries, next) = self.index.scan(cursor, SCANNED_TOGETHER);
        for (hash, number) in entries {
            let leaf = &self.shelf[number];
            for at in leaf.places_of(hash) {
                leaf.member(at).with_text(|text| {
                    if hash_of(text, &self.hasher) == hash {
                        with(text, leaf.score(at));
                    }
                });
            }
        }
        next
    }

    /// Adds a member, or gives it another score. Returns the score that it had. The score is not NaN.
    pub fn insert(&mut self, member: &[u8], score: f64) -> Option<f64> {
        assert!(!score.is_nan(), "NaN has no place in an order");
        let sought = Sought::new(member, &self.hasher);
        let found = self.find(&sought);
        if let Some((_, at, old)) = found {
            if old == score {
                return Some(old);
            }
            self.take_out(self.leaf_for(old, member).0, at..at + 1);
        }
        let (path, number) = self.leaf_for(score, member);
        let leaf = &self.shelf[number];
        leaf.prefetch();
        let at = leaf.partition_point(|at| {
            let other = leaf.score(at);
            other < score || (other == score && leaf.member(at).with_text(|text| text < member))
        });
        let count = self.change(path, 1, |leaf| leaf.insert(at, &sought, score));
        match found {
            None => self.index.insert(sought.hash, number),
            Some((from, _, _)) if from != number => self.index.redirect(sought.hash, from, number),
            Some(_) => {}
        }
        if count > members_max() {
            self.split(path, at);
        }
        found.map(|(_, _, old)| old)
    }

    /// Removes a member. Returns the score that it had.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        let sought = Sought::new(member, &self.hasher);
        let (number, at, score) = self.find(&sought)?;
        self.index.remove(sought.hash, number);
        self.take_out(self.leaf_for(score, member).0, at..at + 1);
        Some(score)
    }

    /// Removes the members of these ranks. Ranks beyond the last are left out.
    pub fn remove_ranks(&mut self, ranks: Range<usize>) {
        let mut left = ranks.end.min(self.len()).saturating_sub(ranks.start);
        while left > 0 {
            let (path, &number, at) = self.tree.at_rank(ranks.start);
            let leaf = &self.shelf[number];
            let places = at..leaf.len().min(at + left);
            for (member, _) in leaf.members(places.clone()) {
                self.index.remove(member.with_text(|text| hash_of(text, &self.hasher)), number);
            }
            left -= places.len();
            self.take_out(path, places);
        }
    }

    /// Gives a leaf `added` more members by `change`. Returns how many it then has.
    #[inline]
    fn change(&mut self, path: Path, added: isize, change: impl FnOnce(&mut MemberLeaf)) -> usize {
        let leaf = &mut self.shelf[*self.tree.recount(path, added)];
        self.handover.hand_over(leaf);
        self.leaf_bytes -= leaf.bytes();
        change(leaf);
        self.leaf_bytes += leaf.bytes();
        leaf.len()
    }

    /// Takes members out of a leaf. Their entries in the index are the caller's concern.
    fn take_out(&mut self, path: Path, places: Range<usize>) {
        let count = self.change(path, -places.len().cast_signed(), |leaf| leaf.remove(places));
        let is_joined = self.tree.join_if_small(path, count, members_max(), |left, right| {
            let is_left_smaller = self.shelf[*left].len() < self.shelf[right].len();
            let (from, to) = if is_left_smaller { (*left, right) } else { (right, *left) };
            *left = to;
            let mut other = self.shelf.take(from);
            let joined = &mut self.shelf[to];
            redirect(&mut self.index, &other, from, to, &self.hasher);
            self.handover.hand_over_both(joined, &mut other);
            self.leaf_bytes -= joined.bytes() + other.bytes();
            if is_left_smaller {
                std::mem::swap(joined, &mut other);
            }
            joined.append(other);
            self.leaf_bytes += joined.bytes();
        });
        if is_joined {
            // Two places for each leaf that goes keep the shelf half full.
            self.shrink_shelf();
            self.shrink_shelf();
        }
    }

    fn shrink_shelf(&mut self) {
        let Some((from, to)) = self.shelf.shrink() else { return };
        let leaf = &self.shelf[to];
        let (path, _) = leaf.member(0).with_text(|text| self.leaf_for(leaf.score(0), text));
        *self.tree.leaf_mut(path) = to;
        redirect(&mut self.index, leaf, from, to, &self.hasher);
    }

    /// Splits the leaf that has just got a member at `newest`.
    #[cold]
    fn split(&mut self, path: Path, newest: usize) {
        let number = *self.tree.leaf_mut(path);
        let leaf = &mut self.shelf[number];
        let count = leaf.len();
        // Scores that rise or fall, as times do, leave full leaves behind, and hardly a member has to move.
        let at = match self.tree.bounds_of(path) {
            (_, None) if newest == count - 1 => newest,
            (None, _) if newest == 0 => 1,
            _ => count / 2,
        };
        let bound = ScoreBound::before(leaf, at);
        let is_left_smaller = at < count - at;
        self.leaf_bytes -= leaf.bytes();
        let smaller = leaf.split_off(|place| (place < at) == is_left_smaller);
        self.leaf_bytes += leaf.bytes() + smaller.bytes();
        let new = self.shelf.add(smaller);
        redirect(&mut self.index, &self.shelf[new], number, new, &self.hasher);
        let (left, right) = if is_left_smaller { (new, number) } else { (number, new) };
        *self.tree.leaf_mut(path) = left;
        self.tree.split(path, bound, right, count - at);
    }

    /// A step of a defragmentation. Positions go through the ranks of the members, and then through those of the index. Returns the next
    /// one, or 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        let rank = position as usize;
        let len = self.len();
        let next = if rank < len {
            let (_, &number, at) = self.tree.at_rank(rank);
            self.shelf[number].relocate(relocation);
            rank - at + self.shelf[number].len()
        } else if rank < 2 * len {
            len + self.index.relocate(rank - len, relocation)
        } else {
            rank
        };
        if next < 2 * len { next as u64 } else { 0 }
    }

    /// Starts the stepwise snapshot.
    pub fn begin_handover(&mut self, record: Handover) {
        self.handover.begin(record);
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        if self.record().is_some() { Some(self) } else { None }
    }
}

/// Tells the index that all members of `leaf` have got another number.
fn redirect(index: &mut HashIndex, leaf: &MemberLeaf, from: LeafNumber, to: LeafNumber, hasher: &KeyHasher) {
    for (member, _) in leaf.all() {
        index.redirect(member.with_text(|text| hash_of(text, hasher)), from, to);
    }
}

impl Stepwise for RankedMembers {
    fn record(&self) -> Option<&Handover> {
        self.handover.record()
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        self.handover.visit(&mut self.tree, |number, with| with(&mut self.shelf[*number]), step, piece)
    }
}

/// A set that is freed before a snapshot has seen it is kept for that.
impl Drop for RankedMembers {
    fn drop(&mut self) {
        if let Some(plan) = self.wanted_by() {
            let bytes = self.bytes();
            let empty = Self::new(&self.hasher);
            plan.adopt(Box::new(std::mem::replace(self, empty)), bytes);
        }
    }
}

/// The members of a range of ranks.
struct RankRange<'a> {
    set: &'a RankedMembers,
    /// The ranks that are still to come.
    ranks: Range<usize>,
    front: LeafIter<'a>,
    back: LeafIter<'a>,
}

impl<'a> RankRange<'a> {
    fn leaf_at(&self, rank: usize) -> (&'a MemberLeaf, usize) {
        let (_, number, at) = self.set.tree.at_rank(rank);
        (&self.set.shelf[*number], at)
    }
}

impl<'a> Iterator for RankRange<'a> {
    type Item = (Member<'a>, f64);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let rank = self.ranks.next()?;
        self.front.next().or_else(|| {
            let (leaf, at) = self.leaf_at(rank);
            self.front = leaf.members(at..leaf.len());
            self.front.next()
        })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.ranks.size_hint()
    }
}

impl DoubleEndedIterator for RankRange<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        let rank = self.ranks.next_back()?;
        self.back.next_back().or_else(|| {
            let (leaf, at) = self.leaf_at(rank);
            self.back = leaf.members(0..at + 1);
            self.back.next_back()
        })
    }
}

impl ExactSizeIterator for RankRange<'_> {}
