//! The leaves of a large sorted set, each under a small number that its tree and its index can hold.

use super::leaf::MemberLeaf;
use std::collections::BTreeSet;
use std::ops::{Index, IndexMut};

pub(super) type LeafNumber = u32;

/// The shelf grows by rows of this many places, so that it never copies more.
const ROW: usize = 1024;
/// A row grows by this many places.
const GROWTH: usize = 4;
/// The bytes of a free number, with its share of a B-tree's slack.
const FREE_BYTES: usize = 8;

#[derive(Clone, Default)]
pub(super) struct Shelf {
    rows: Vec<Vec<Option<MemberLeaf>>>,
    /// Places without a leaf.
    free: BTreeSet<LeafNumber>,
    places: LeafNumber,
}

impl Shelf {
    /// Bytes of the places, without what their leaves have allocated.
    pub fn bytes(&self) -> usize {
        (self.places as usize).next_multiple_of(GROWTH) * size_of::<Option<MemberLeaf>>() + self.free.len() * FREE_BYTES
    }

    pub fn add(&mut self, leaf: MemberLeaf) -> LeafNumber {
        if let Some(number) = self.free.pop_first() {
            *self.place(number) = Some(leaf);
            return number;
        }
        let number = self.places;
        self.places += 1;
        if (number as usize).is_multiple_of(ROW) {
            self.rows.reserve_exact(1);
            self.rows.push(Vec::new());
        }
        let row = &mut self.rows[number as usize / ROW];
        if row.len() == row.capacity() {
            row.reserve_exact(GROWTH);
        }
        row.push(Some(leaf));
        number
    }

    pub fn take(&mut self, number: LeafNumber) -> MemberLeaf {
        self.free.insert(number);
        self.place(number).take().expect("the tree has only numbers in use")
    }

    /// Gives up the last place if more than half are free. If a leaf was there, returns its old number and its new one.
    pub fn shrink(&mut self) -> Option<(LeafNumber, LeafNumber)> {
        if self.free.len() <= self.places as usize / 2 {
            return None;
        }
        self.places -= 1;
        let last = self.places;
        let row = &mut self.rows[last as usize / ROW];
        let leaf = row.pop().flatten();
        row.shrink_to(row.len().next_multiple_of(GROWTH));
        self.rows.pop_if(|row| row.is_empty());
        self.free.remove(&last);
        leaf.map(|leaf| (last, self.add(leaf)))
    }

    #[inline]
    fn place(&mut self, number: LeafNumber) -> &mut Option<MemberLeaf> {
        &mut self.rows[number as usize / ROW][number as usize % ROW]
    }
}

impl Index<LeafNumber> for Shelf {
    type Output = MemberLeaf;

    #[inline]
    fn index(&self, number: LeafNumber) -> &MemberLeaf {
        self.rows[number as usize / ROW][number as usize % ROW].as_ref().expect("the tree has only numbers in use")
    }
}

impl IndexMut<LeafNumber> for Shelf {
    #[inline]
    fn index_mut(&mut self, number: LeafNumber) -> &mut MemberLeaf {
        self.place(number).as_mut().expect("the tree has only numbers in use")
    }
}
