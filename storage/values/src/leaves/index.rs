//! The index of a large sorted set: for each member, its hash and the number of its leaf.
//!
//! ```text
//! leaf of the index:  [ hash u32 | hash u32 ... ][ number | number ... ]      by rising hash; all numbers have one width
//! ```
//!
//! Two members may have the same hash, and even the same leaf. Their entries are then alike, and it does not matter which is whose.

use super::columns::{Columns, read_number, width_of};
use super::hash_order::{cut, hash_at, scan_step};
use super::leaf::members_max;
use super::shelf::LeafNumber;
use super::tree::{Path, Tree};
use crate::relocation::Relocation;
use std::ops::Range;

const HASH: usize = size_of::<u32>();

pub(super) type IndexEntry = (u32, LeafNumber);

/// A leaf with more entries is split.
fn entries_max() -> usize {
    2 * members_max()
}

#[derive(Clone)]
struct IndexLeaf {
    columns: Columns,
    count: u32,
    width: u8,
}

impl IndexLeaf {
    fn of(entries: &[IndexEntry], width_min: usize) -> Self {
        let width = entries.iter().map(|(_, number)| width_of((*number).into())).fold(width_min, usize::max);
        let mut bytes = Vec::with_capacity(entries.len() * (HASH + width));
        for (hash, _) in entries {
            bytes.extend_from_slice(&hash.to_le_bytes());
        }
        for (_, number) in entries {
            bytes.extend_from_slice(&number.to_le_bytes()[..width]);
        }
        Self { columns: Columns::new(&bytes), count: entries.len() as u32, width: width as u8 }
    }

    #[inline]
    fn len(&self) -> usize {
        self.count as usize
    }

    #[inline]
    fn hashes(&self) -> &[[u8; HASH]] {
        self.columns.as_slice()[..self.len() * HASH].as_chunks().0
    }

    #[inline]
    fn number_range(&self, at: usize) -> Range<usize> {
        let start = self.len() * HASH + at * usize::from(self.width);
        start..start + usize::from(self.width)
    }

    #[inline]
    fn number(&self, at: usize) -> LeafNumber {
        read_number(&self.columns.as_slice()[self.number_range(at)]) as LeafNumber
    }

    fn entries_from(&self, first: usize) -> Vec<IndexEntry> {
        (first..self.len()).map(|at| (u32::from_le_bytes(self.hashes()[at]), self.number(at))).collect()
    }

    /// How many entries have a lower hash.
    #[inline]
    fn count_below(&self, hash: u32) -> usize {
        self.hashes().partition_point(|other| u32::from_le_bytes(*other) < hash)
    }

    #[inline]
    fn places_of(&self, hash: u32) -> impl Iterator<Item = usize> {
        (self.count_below(hash)..self.len()).take_while(move |at| self.hashes()[*at] == hash.to_le_bytes())
    }

    fn place_of(&self, hash: u32, number: LeafNumber) -> usize {
        self.places_of(hash).find(|at| self.number(*at) == number).expect("each member has its entry")
    }

    /// Returns the bytes of a number, for which there then is room.
    fn make_room(&mut self, number: LeafNumber) -> usize {
        let width = width_of(number.into());
        if width > self.width.into() {
            *self = Self::of(&self.entries_from(0), width);
        }
        self.width.into()
    }
}

/// See the file's head.
#[derive(Clone)]
pub(super) struct HashIndex {
    tree: Tree<u32, IndexLeaf>,
    leaf_bytes: usize,
}

impl HashIndex {
    pub fn new() -> Self {
        let leaf = IndexLeaf::of(&[], 0);
        Self { leaf_bytes: leaf.columns.bytes(), tree: Tree::new(leaf) }
    }

    pub fn bytes(&self) -> usize {
        self.tree.bytes() + self.leaf_bytes
    }

    #[inline]
    fn leaf_of(&self, hash: u32) -> (Path, &IndexLeaf) {
        let (path, leaf) = self.tree.seek(|bound| *bound <= hash);
        leaf.columns.prefetch();
        (path, leaf)
    }

    /// The leaves that have a member with this hash.
    #[inline]
    pub fn numbers_of(&self, hash: u32) -> impl Iterator<Item = LeafNumber> {
        let (_, leaf) = self.leaf_of(hash);
        leaf.places_of(hash).map(|at| leaf.number(at))
    }

    /// Gives the leaf of a hash `added` more entries by `change`. Returns the leaf's path, and how many entries it then has.
    #[inline]
    fn change(&mut self, hash: u32, added: isize, change: impl FnOnce(&mut IndexLeaf)) -> (Path, usize) {
        let (path, _) = self.leaf_of(hash);
        let leaf = self.tree.recount(path, added);
        self.leaf_bytes -= leaf.columns.bytes();
        change(leaf);
        self.leaf_bytes += leaf.columns.bytes();
        (path, leaf.len())
    }

    pub fn insert(&mut self, hash: u32, number: LeafNumber) {
        let (path, count) = self.change(hash, 1, |leaf| {
            let width = leaf.make_room(number);
            let at = leaf.count_below(hash);
            let number_position = leaf.number_range(at).start;
            leaf.columns.insert([(at * HASH, &hash.to_le_bytes()), (number_position, &number.to_le_bytes()[..width])]);
            leaf.count += 1;
        });
        if count > entries_max() {
            self.split(path);
        }
    }

    #[cold]
    fn split(&mut self, path: Path) {
        let leaf = self.tree.leaf_mut(path);
        let entries = leaf.entries_from(0);
        let (kept, gone) = entries.split_at(cut(&entries, entries.len() / 2));
        let Some((bound, _)) = gone.first() else { return };
        self.leaf_bytes -= leaf.columns.bytes();
        *leaf = IndexLeaf::of(kept, 0);
        let right = IndexLeaf::of(gone, 0);
        self.leaf_bytes += leaf.columns.bytes() + right.columns.bytes();
        self.tree.split(path, *bound, right, gone.len());
    }

    pub fn remove(&mut self, hash: u32, number: LeafNumber) {
        let (path, count) = self.change(hash, -1, |leaf| {
            let at = leaf.place_of(hash, number);
            leaf.columns.remove([at * HASH..(at + 1) * HASH, leaf.number_range(at)]);
            leaf.count -= 1;
        });
        self.tree.join_if_small(path, count, entries_max(), |left, right| {
            self.leaf_bytes -= left.columns.bytes() + right.columns.bytes();
            *left = IndexLeaf::of(&[left.entries_from(0), right.entries_from(0)].concat(), 0);
            self.leaf_bytes += left.columns.bytes();
        });
    }

    /// A member with this hash has moved to another leaf.
    pub fn redirect(&mut self, hash: u32, from: LeafNumber, to: LeafNumber) {
        self.change(hash, 0, |leaf| {
            let width = leaf.make_room(to);
            let range = leaf.number_range(leaf.place_of(hash, from));
            leaf.columns.as_mut_slice()[range].copy_from_slice(&to.to_le_bytes()[..width]);
        });
    }

    /// One step of a scan: up to about `count` different entries, and the next cursor.
    pub fn scan(&self, cursor: u64, count: usize) -> (Vec<IndexEntry>, u64) {
        let first = hash_at(cursor);
        let (path, leaf) = self.leaf_of(first);
        let mut entries = leaf.entries_from(leaf.count_below(first));
        let next = scan_step(&mut entries, count, self.tree.bounds_of(path).1.copied());
        entries.sort_unstable();
        entries.dedup();
        (entries, next)
    }

    /// Moves the leaf of the entry with this rank, which there is. Returns the rank at which the next leaf begins.
    pub fn relocate(&mut self, rank: usize, relocation: &mut Relocation) -> usize {
        let (path, leaf, at) = self.tree.at_rank(rank);
        let next = rank - at + leaf.len();
        self.tree.leaf_mut(path).columns.relocate(relocation);
        next
    }
}
