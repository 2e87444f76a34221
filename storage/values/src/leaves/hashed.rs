//! A large set: each leaf has the members of one range of hashes, in no order.

use super::Member;
use super::handover::{LeafHandover, Owner};
use super::hash_order::{cut, hash_at, hash_of, scan_step};
use super::leaf::{LeafIter, MemberLeaf, members_max};
use super::sought::Sought;
use super::tree::{Path, Tree};
use crate::handover::{Handover, SnapshotPiece, StepBudget, Stepwise};
use crate::packed::listpack::Item;
use crate::primitives::key_hash::KeyHasher;
use crate::relocation::Relocation;
use simurgh_extension::size_class;

/// Members, found by their texts and by their ranks. The ranks are the same for the same seed and history.
#[derive(Clone)]
pub struct HashedMembers {
    hasher: KeyHasher,
    tree: Tree<u32, MemberLeaf>,
    leaf_bytes: usize,
    handover: LeafHandover<u32>,
}

impl std::fmt::Debug for HashedMembers {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("HashedMembers").field("len", &self.len()).finish_non_exhaustive()
    }
}

impl HashedMembers {
    /// An empty set, for members hashed by `hasher`.
    #[must_use]
    pub fn new(hasher: &KeyHasher) -> Self {
        let leaf = MemberLeaf::default();
        let handover = LeafHandover::new(Owner::Set);
        Self { hasher: hasher.clone(), leaf_bytes: leaf.bytes(), tree: Tree::new(leaf), handover }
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

    /// Bytes of members and tree.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_class(size_of::<Self>()) + self.tree.bytes() + self.leaf_bytes
    }

    #[inline]
    fn leaf_of(&self, hash: u32) -> (Path, &MemberLeaf) {
        let (path, leaf) = self.tree.seek(|bound| *bound <= hash);
        leaf.prefetch();
        (path, leaf)
    }

    /// Whether `item` is a member.
    #[must_use]
    pub fn contains(&self, item: Item<'_>) -> bool {
        Sought::with(item, &self.hasher, |sought| self.leaf_of(sought.hash).1.find(sought).is_some())
    }

    /// Adds a member. Returns whether it was none before.
    pub fn insert(&mut self, item: Item<'_>) -> bool {
        item.with_text(|text| {
            let sought = Sought::of_item(text, item, &self.hasher);
            let (path, leaf) = self.leaf_of(sought.hash);
            if leaf.find(&sought).is_some() {
                return false;
            }
            if self.change(path, 1, |leaf| leaf.insert(leaf.len(), &sought, 0.0)) > members_max() {
                self.split(path);
            }
            true
        })
    }

    /// Removes a member. Returns whether it was one.
    pub fn remove(&mut self, item: Item<'_>) -> bool {
        let found = Sought::with(item, &self.hasher, |sought| {
            let (path, leaf) = self.leaf_of(sought.hash);
            Some((path, leaf.find(sought)?))
        });
        let Some((path, at)) = found else { return false };
        let count = self.change(path, -1, |leaf| leaf.remove(at..at + 1));
        self.tree.join_if_small(path, count, members_max(), |left, mut right| {
            self.handover.hand_over_both(left, &mut right);
            self.leaf_bytes -= left.bytes() + right.bytes();
            left.append(right);
            self.leaf_bytes += left.bytes();
        });
        true
    }

    /// Gives a leaf `added` more members by `change`. Returns how many it then has.
    #[inline]
    fn change(&mut self, path: Path, added: isize, change: impl FnOnce(&mut MemberLeaf)) -> usize {
        let leaf = self.tree.recount(path, added);
        self.handover.hand_over(leaf);
        self.leaf_bytes -= leaf.bytes();
        change(leaf);
        self.leaf_bytes += leaf.bytes();
        leaf.len()
    }

    #[cold]
    fn split(&mut self, path: Path) {
        let leaf = self.tree.leaf_mut(path);
        let hashes: Vec<_> = hashes_in(leaf, &self.hasher).map(|(hash, _)| (hash, ())).collect();
        let mut sorted = hashes.clone();
        sorted.sort_unstable();
        let Some(&(bound, ())) = sorted.get(cut(&sorted, sorted.len() / 2)) else { return };
        self.leaf_bytes -= leaf.bytes();
        let right = leaf.split_off(|at| hashes[at].0 >= bound);
        self.leaf_bytes += leaf.bytes() + right.bytes();
        let count = right.len();
        self.tree.split(path, bound, right, count);
    }

    /// The members, by their ranks.
    #[must_use]
    pub fn iter(&self) -> HashedIter<'_> {
        HashedIter { set: self, rank: 0, leaf: LeafIter::default() }
    }

    /// The member that has `rank` others before it.
    #[must_use]
    pub fn nth(&self, rank: usize) -> Option<Member<'_>> {
        let (_, leaf, at) = (rank < self.len()).then(|| self.tree.at_rank(rank))?;
        Some(leaf.member(at))
    }

    /// One step of a scan: calls `with` for up to about `count` members, and returns the next cursor. The first cursor and the last
    /// are 0. A member that is there from the first call to the last comes exactly once.
    pub fn scan(&self, cursor: u64, count: usize, mut with: impl FnMut(&[u8])) -> u64 {
        let first = hash_at(cursor);
        let (path, leaf) = self.leaf_of(first);
        let mut members: Vec<_> = hashes_in(leaf, &self.hasher).filter(|(hash, _)| *hash >= first).collect();
        members.sort_unstable_by_key(|(hash, _)| *hash);
        let next = scan_step(&mut members, count, self.tree.bounds_of(path).1.copied());
        for (_, member) in members {
            member.with_text(&mut with);
        }
        next
    }

    /// A step of a defragmentation. A position is a rank. Returns the next one, or 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        let rank = position as usize;
        if rank >= self.len() {
            return 0;
        }
        let (path, leaf, at) = self.tree.at_rank(rank);
        let next = rank - at + leaf.len();
        self.tree.leaf_mut(path).relocate(relocation);
        if next < self.len() { next as u64 } else { 0 }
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

fn hashes_in<'a>(leaf: &'a MemberLeaf, hasher: &KeyHasher) -> impl Iterator<Item = (u32, Member<'a>)> {
    leaf.all().map(|(member, _)| (member.with_text(|text| hash_of(text, hasher)), member))
}

impl Stepwise for HashedMembers {
    fn record(&self) -> Option<&Handover> {
        self.handover.record()
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        self.handover.visit(&mut self.tree, |leaf, with| with(leaf), step, piece)
    }
}

/// A set that is freed before a snapshot has seen it is kept for that.
impl Drop for HashedMembers {
    fn drop(&mut self) {
        if let Some(plan) = self.wanted_by() {
            let bytes = self.bytes();
            let empty = Self::new(&self.hasher);
            plan.adopt(Box::new(std::mem::replace(self, empty)), bytes);
        }
    }
}

/// The members of a [`HashedMembers`].
pub struct HashedIter<'a> {
    set: &'a HashedMembers,
    /// The rank of the next leaf's first member.
    rank: usize,
    leaf: LeafIter<'a>,
}

impl<'a> Iterator for HashedIter<'a> {
    type Item = Member<'a>;

    #[inline]
    fn next(&mut self) -> Option<Member<'a>> {
        loop {
            if let Some((member, _)) = self.leaf.next() {
                return Some(member);
            }
            let (_, leaf, _) = (self.rank < self.set.len()).then(|| self.set.tree.at_rank(self.rank))?;
            self.rank += leaf.len();
            self.leaf = leaf.all();
        }
    }
}
