//! A sparse table from numbers to items: a radix tree of small pages, which its clones share.
//!
//! A clone copies one pointer. A change copies the shared pages on its path, and changes the others in place. The shape depends only
//! on which numbers are in use, so a table has the same size after a save and a load.

use simurgh_extension::size_class;
use triomphe::Arc;

/// Pages are small, because copying one touches the reference count of each of its items.
const LEAF_BITS: u32 = 4;
const BRANCH_BITS: u32 = 5;
const LEAF_ITEMS: usize = 1 << LEAF_BITS;
const BRANCH_PAGES: usize = 1 << BRANCH_BITS;

#[derive(Clone, Debug, Default)]
struct Leaf<T> {
    /// One bit for each item.
    used: u16,
    items: [T; LEAF_ITEMS],
}

type Branch<T> = [Page<T>; BRANCH_PAGES];

#[derive(Clone, Debug, Default)]
enum Page<T> {
    #[default]
    Empty,
    Leaf(Arc<Leaf<T>>),
    Branch(Arc<Branch<T>>),
}

/// Which page of a branch that covers `bits` bits leads to `index`.
#[inline]
fn child_of(index: u32, bits: u32) -> usize {
    (index >> (bits - BRANCH_BITS)) as usize % BRANCH_PAGES
}

impl<T: Clone + Default> Page<T> {
    fn is_empty(&self) -> bool {
        matches!(self, Self::Empty)
    }

    /// Without the pages below it.
    fn bytes(&self) -> usize {
        match self {
            Self::Empty => 0,
            Self::Leaf(_) => size_class(size_of::<usize>() + size_of::<Leaf<T>>()),
            Self::Branch(_) => size_class(size_of::<usize>() + size_of::<Branch<T>>()),
        }
    }

    /// The leaf of `index`, unshared. Missing pages are made, and added to `bytes`.
    fn leaf_mut(&mut self, index: u32, bits: u32, bytes: &mut usize) -> &mut Leaf<T> {
        if self.is_empty() {
            *self = if bits == LEAF_BITS { Self::Leaf(Arc::default()) } else { Self::Branch(Arc::default()) };
            *bytes += self.bytes();
        }
        match self {
            Self::Empty => unreachable!("the page was just made"),
            Self::Leaf(leaf) => Arc::make_mut(leaf),
            Self::Branch(pages) => {
                Arc::make_mut(pages)[child_of(index, bits)].leaf_mut(index, bits - BRANCH_BITS, bytes)
            }
        }
    }

    /// Frees the unused pages on the way to `index`, and takes them from `bytes`.
    fn prune(&mut self, index: u32, bits: u32, bytes: &mut usize) {
        let is_unused = match self {
            Self::Empty => false,
            Self::Leaf(leaf) => leaf.used == 0,
            Self::Branch(pages) => {
                Arc::make_mut(pages)[child_of(index, bits)].prune(index, bits - BRANCH_BITS, bytes);
                pages.iter().all(Self::is_empty)
            }
        };
        if is_unused {
            *bytes -= std::mem::take(self).bytes();
        }
    }

    /// `prefix` holds the bits of the index that lead to this page.
    fn first(&self, prefix: u32) -> Option<u32> {
        match self {
            Self::Empty => None,
            Self::Leaf(leaf) => Some(prefix << LEAF_BITS | leaf.used.trailing_zeros()),
            Self::Branch(pages) => pages.iter().zip(0..).find_map(|(page, at)| page.first(prefix << BRANCH_BITS | at)),
        }
    }

    fn recount(&self, item_bytes: &dyn Fn(&T) -> usize) -> usize {
        let below = match self {
            Self::Empty => 0,
            Self::Leaf(leaf) => leaf.items.iter().map(item_bytes).sum(),
            Self::Branch(pages) => pages.iter().map(|page| page.recount(item_bytes)).sum(),
        };
        self.bytes() + below
    }
}

/// Items by number.
#[derive(Clone, Debug)]
pub struct Radix<T> {
    root: Page<T>,
    /// The root covers the numbers that have up to this many bits.
    bits: u32,
    len: u32,
    bytes: usize,
}

impl<T> Default for Radix<T> {
    fn default() -> Self {
        Self { root: Page::Empty, bits: LEAF_BITS, len: 0, bytes: 0 }
    }
}

impl<T: Clone + Default> Radix<T> {
    /// The number of items.
    pub fn len(&self) -> u32 {
        self.len
    }

    /// The memory of the pages. O(1).
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds up the memory of all pages, and what their items own. A default item must own nothing.
    pub fn recount(&self, item_bytes: &dyn Fn(&T) -> usize) -> usize {
        self.root.recount(item_bytes)
    }

    /// The lowest number in use.
    pub fn first(&self) -> Option<u32> {
        self.root.first(0)
    }

    #[inline]
    pub fn get(&self, index: u32) -> Option<&T> {
        if !self.covers(index) {
            return None;
        }
        let (mut page, mut bits) = (&self.root, self.bits);
        while let Page::Branch(pages) = page {
            page = &pages[child_of(index, bits)];
            bits = bits.wrapping_sub(BRANCH_BITS);
        }
        let Page::Leaf(leaf) = page else { return None };
        let at = index as usize % LEAF_ITEMS;
        (leaf.used >> at & 1 == 1).then(|| &leaf.items[at])
    }

    /// An item that must exist.
    #[inline]
    pub fn item(&self, index: u32) -> &T {
        self.get(index).expect("the number is in use")
    }

    /// The item of a number. A missing one is added with its default value.
    pub fn entry(&mut self, index: u32) -> &mut T {
        while !self.covers(index) {
            self.grow();
        }
        let leaf = self.root.leaf_mut(index, self.bits, &mut self.bytes);
        let at = index as usize % LEAF_ITEMS;
        self.len += u32::from(leaf.used >> at & 1 == 0);
        leaf.used |= 1 << at;
        &mut leaf.items[at]
    }

    /// Adds an item to a table whose numbers have no gaps.
    pub fn push(&mut self, item: T) {
        *self.entry(self.len) = item;
    }

    pub fn remove(&mut self, index: u32) -> Option<T> {
        self.get(index)?;
        let leaf = self.root.leaf_mut(index, self.bits, &mut self.bytes);
        let at = index as usize % LEAF_ITEMS;
        let item = std::mem::take(&mut leaf.items[at]);
        leaf.used &= !(1 << at);
        self.len -= 1;
        if leaf.used == 0 {
            self.root.prune(index, self.bits, &mut self.bytes);
            self.shrink();
        }
        Some(item)
    }

    /// Removes an item from a table whose numbers have no gaps, and moves the last one into its place.
    pub fn swap_remove(&mut self, index: u32) {
        let last = self.remove(self.len - 1).expect("the numbers have no gaps");
        if index < self.len {
            *self.entry(index) = last;
        }
    }

    #[inline]
    fn covers(&self, index: u32) -> bool {
        u64::from(index) >> self.bits == 0
    }

    fn grow(&mut self) {
        self.bits += BRANCH_BITS;
        if !self.root.is_empty() {
            let mut pages = Branch::default();
            pages[0] = std::mem::take(&mut self.root);
            self.root = Page::Branch(Arc::new(pages));
            self.bytes += self.root.bytes();
        }
    }

    fn shrink(&mut self) {
        while let Page::Branch(pages) = &self.root
            && pages[1..].iter().all(Page::is_empty)
        {
            self.bytes -= self.root.bytes();
            self.bits -= BRANCH_BITS;
            self.root = pages[0].clone();
        }
        if self.root.is_empty() {
            self.bits = LEAF_BITS;
        }
    }
}

/// A set of numbers, whose clones share their memory.
#[derive(Clone, Debug, Default)]
pub struct NumberSet {
    words: Radix<u64>,
    len: u32,
}

impl NumberSet {
    pub fn len(&self) -> u32 {
        self.len
    }

    pub fn bytes(&self) -> usize {
        self.words.bytes()
    }

    pub fn recount(&self) -> usize {
        self.words.recount(&|_| 0)
    }

    pub fn first(&self) -> Option<u32> {
        self.words.first().map(|word| word * 64 + self.words.item(word).trailing_zeros())
    }

    #[inline]
    pub fn contains(&self, number: u32) -> bool {
        self.words.get(number / 64).is_some_and(|word| word >> (number % 64) & 1 == 1)
    }

    pub fn insert(&mut self, number: u32) {
        self.len += u32::from(!self.contains(number));
        *self.words.entry(number / 64) |= 1 << (number % 64);
    }

    /// Returns whether it was in the set.
    pub fn remove(&mut self, number: u32) -> bool {
        if !self.contains(number) {
            return false;
        }
        self.len -= 1;
        let word = self.words.entry(number / 64);
        *word &= !(1 << (number % 64));
        if *word == 0 {
            self.words.remove(number / 64);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::Numbers;
    use std::collections::BTreeMap;

    #[test]
    fn a_table_behaves_as_a_map_and_leaves_its_clones_alone() {
        let (mut table, mut model, mut numbers) = (Radix::<u64>::default(), BTreeMap::new(), Numbers(1));
        for value in 0..600 {
            let index = (numbers.next() as u32) >> (numbers.next() % 32);
            *table.entry(index) = value;
            model.insert(index, value);
        }
        let (clone, before) = (table.clone(), model.clone());
        while let Some((index, value)) = if model.len() % 2 == 0 { model.pop_last() } else { model.pop_first() } {
            assert_eq!([table.remove(index), table.remove(index)], [Some(value), None]);
            assert_eq!((table.first(), table.len() as usize), (model.keys().next().copied(), model.len()));
            assert!(model.len() % 50 != 0 || table.bytes() == table.recount(&|_| 0));
        }
        assert_eq!((table.bytes(), table.bits), (0, LEAF_BITS));
        assert!(before.iter().all(|(index, value)| clone.get(*index) == Some(value)));
    }
}
