//! Finds elements while the shard is held, and keeps only the pages on the way to the last one.
//!
//! So a reader that goes from rank to rank reads each page once. So does one that looks up the names of another collection in
//! their order, because all collections of a server order their names by one hash.

use super::child::{LoadedPage, Page, WantedPage};
use super::elements::ElementType;
use super::hashed::{self, joined};
use super::leaf::{PageRecord, RecordPage};
use super::tree::{PageTree, Place};
use crate::hash::HashRow;
use crate::hash::paged::row_of;
use crate::sorted_set::leftovers::may_be_removed;
use crate::sorted_set::paged::{member_of, score_in, with_record};
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;

/// Reads a page that is not in memory.
pub type ReadPage<'a, E> = dyn Fn(&WantedPage) -> Result<LoadedPage, E> + 'a;

/// Takes an element with its score, which is 1 unless it is of a sorted set. Returns whether it wants another.
pub type TakeElement<'a, E> = dyn FnMut(&[u8], f64) -> Result<bool, E> + 'a;

/// The way from the root to one leaf.
struct Path<'a, E> {
    tree: &'a PageTree,
    read: &'a ReadPage<'a, E>,
    /// For each level, the page that was read last.
    pages: Vec<Option<LoadedPage>>,
}

impl<'a, E> Path<'a, E> {
    fn new(tree: &'a PageTree, read: &'a ReadPage<'a, E>) -> Self {
        Self { tree, read, pages: (0..=tree.height).map(|_| None).collect() }
    }

    /// A leaf with the rank of its first record. Returns `None` for an empty tree.
    fn leaf(&mut self, mut place: Place<'_>) -> Result<Option<(usize, &RecordPage)>, E> {
        let mut children = &self.tree.root;
        let mut first_rank = 0;
        for (height, last) in (0..=self.tree.height).rev().zip(&mut self.pages) {
            if children.is_empty() {
                break;
            }
            let (index, before) = place.among(children);
            first_rank += before;
            place = place.below(before);
            let child = &children[index];
            child.is_used.store(true, Relaxed);
            let page = if let Some(page) = child.page.get() {
                page
            } else {
                let same = last.take().filter(|last| child.stored.get().is_some_and(|it| it.number == last.number));
                let loaded = same.map_or_else(|| (self.read)(&self.tree.pager.wanted(child, height)), Ok)?;
                &last.insert(loaded).page
            };
            match page {
                Page::Leaf(leaf) => return Ok(Some((first_rank, leaf.records()))),
                Page::Branch(below) => children = below,
            }
        }
        Ok(None)
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<PageRecord<'_>>, E> {
        Ok(self.leaf(Place::Key(key))?.and_then(|(_, page)| Some(page.get(page.search(key).ok()?))))
    }

    fn each(&mut self, ranks: Range<usize>, with: &mut dyn FnMut(PageRecord<'_>) -> Result<bool, E>) -> Result<(), E> {
        let mut rank = ranks.start;
        while rank < ranks.end.min(self.tree.len())
            && let Some((first_rank, page)) = self.leaf(Place::Rank(rank))?
        {
            for index in rank - first_rank..page.len().min(ranks.end - first_rank) {
                if !with(page.get(index))? {
                    return Ok(());
                }
            }
            rank = first_rank + page.len();
        }
        Ok(())
    }

    /// The score in a record by name, or `None` for a leftover.
    fn member_score(&mut self, of: ElementType, record: PageRecord<'_>) -> Result<Option<f64>, E> {
        if of != ElementType::SortedSet {
            return Ok(Some(1.0));
        }
        let score = score_in(record);
        with_record(hashed::name_in(&record), score, |twin| {
            let is_member = !may_be_removed(self.tree, twin.key) || self.get(twin.key)?.is_some();
            Ok(is_member.then_some(score))
        })
    }
}

/// Reads a list, a hash, a set or a sorted set. It ends at the first error of a read or of a callback.
pub struct PageReader<'a, E> {
    of: ElementType,
    path: Path<'a, E>,
    /// To the records by score that tell members from leftovers.
    twins: Path<'a, E>,
}

impl<'a, E> PageReader<'a, E> {
    pub fn new(of: ElementType, tree: &'a PageTree, read: &'a ReadPage<'a, E>) -> Self {
        Self { of, path: Path::new(tree, read), twins: Path::new(tree, read) }
    }

    /// The elements with these ranks, which the collection must have.
    pub fn each_ranked(&mut self, ranks: Range<usize>, with: &mut TakeElement<'_, E>) -> Result<(), E> {
        self.path.each(ranks, &mut |record| match self.of {
            ElementType::SortedSet => {
                let (member, score) = member_of(record);
                with(member, score)
            }
            ElementType::Set | ElementType::Hash => with(hashed::name_in(&record), 1.0),
            ElementType::List | ElementType::String | ElementType::Stream | ElementType::Series => {
                with(record.value, 1.0)
            }
        })
    }

    /// All members of a set or a sorted set that has `length` of them, in the order of their hashes.
    pub fn each_named(&mut self, length: usize, with: &mut TakeElement<'_, E>) -> Result<(), E> {
        let first = if self.of == ElementType::SortedSet { length } else { 0 };
        self.path.each(first..usize::MAX, &mut |record| {
            self.twins.member_score(self.of, record)?.map_or(Ok(true), |score| with(hashed::name_in(&record), score))
        })
    }

    /// All fields of a hash, live or not.
    pub fn each_row(&mut self, with: &mut dyn FnMut(HashRow<'_>) -> Result<bool, E>) -> Result<(), E> {
        self.path.each(0..usize::MAX, &mut |record| with(row_of(record)))
    }

    /// The score of a member of a set or a sorted set.
    pub fn score_of(&mut self, member: &[u8]) -> Result<Option<f64>, E> {
        joined(&hashed::prefix(self.path.tree.hasher(), member), member, |key| {
            self.path.get(key)?.map_or(Ok(None), |record| self.twins.member_score(self.of, record))
        })
    }
}
