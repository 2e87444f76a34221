//! Reads the leaves of a tree as they were at one moment, and keeps none of them.

use super::child::{Child, LoadedPage, Page, WantedPage};
use super::leaf::{Leaf, PageRecord};
use super::tree::{PageTree, Pager, Place, lock};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

#[derive(Debug)]
pub struct PageWalk {
    /// The next page comes last.
    ahead: Vec<Ahead>,
    tree: Box<PageTree>,
}

#[derive(Debug)]
struct Ahead {
    child: Child,
    height: u8,
}

/// A leaf with its lowest key, which for a stream is its node's id.
pub type WalkedLeaf = (Box<[u8]>, Arc<Leaf>);

/// Shares the pages that the engine lacks or that have some of the `kept` ranks, and names the others.
fn share(children: &[Child], durable_below: u64, kept: &Range<usize>, mut rank: usize) -> Vec<Child> {
    let shared = children.iter().filter_map(|child| {
        let (key, first_rank) = (child.key.clone(), rank);
        rank += child.summary.count;
        let is_shared = (first_rank < kept.end && kept.start < rank) || !child.is_below(durable_below);
        Some(match child.page.get().filter(|_| is_shared) {
            Some(Page::Leaf(leaf)) => Child::new(key, Page::Leaf(leaf.clone())),
            Some(Page::Branch(below)) => Child::new(key, Page::Branch(share(below, durable_below, kept, first_rank))),
            None => Child::on_disk(key, child.summary, *child.stored.get()?),
        })
    });
    shared.filter(|child| child.summary.count > 0).collect()
}

impl Pager {
    /// Returns whether `with` wants more.
    fn read_through(
        &self,
        (children, height): (&[Child], u8),
        (first, last): (&[u8], &[u8]),
        with: &mut dyn FnMut(PageRecord<'_>) -> bool,
    ) -> Option<bool> {
        if children.is_empty() {
            return Some(true);
        }
        for child in &children[Place::Key(first).among(children).0..=Place::Key(last).among(children).0] {
            child.is_used.store(true, Relaxed);
            let loaded;
            let page = if let Some(page) = child.page.get() {
                page
            } else {
                loaded = self.source.read(&self.wanted(child, height))?;
                &loaded.page
            };
            let goes_on = match page {
                Page::Leaf(leaf) => leaf.records().iter().all(&mut *with),
                Page::Branch(below) => self.read_through((below, height - 1), (first, last), with)?,
            };
            if !goes_on {
                return Some(false);
            }
        }
        Some(true)
    }
}

impl PageTree {
    /// The tree as it is now, to be read. Its missing pages are those of the engine's newest view, so it must not outlive that view.
    #[must_use]
    pub fn freeze(&self) -> Self {
        self.freeze_with(&(0..0))
    }

    /// The same, sharing the pages with the `kept` ranks that are in memory.
    pub(super) fn freeze_with(&self, kept: &Range<usize>) -> Self {
        let ledger = *lock(&self.pager.ledger);
        let root = (share(&self.root, ledger.known_durable_below, kept, 0), self.height);
        Self::of_root(self.pager.kind, &self.pager.source, self.pager.id, ledger, root)
    }

    /// A walk over the leaves that it has now.
    #[must_use]
    pub fn walk(&self) -> PageWalk {
        self.walk_sharing(&(0..0))
    }

    fn walk_sharing(&self, kept: &Range<usize>) -> PageWalk {
        let mut tree = self.freeze_with(kept);
        let ahead = std::mem::take(&mut tree.root).into_iter().rev().map(|child| Ahead { child, height: self.height });
        PageWalk { ahead: ahead.collect(), tree: Box::new(tree) }
    }

    /// Calls `with` for the records of the leaves in which the keys from `first` to `last` would be, until it returns false. A page that
    /// is not in memory is read at once, and is not kept. Returns `None` if that fails.
    pub(crate) fn read_through(
        &self,
        first: &[u8],
        last: &[u8],
        with: &mut dyn FnMut(PageRecord<'_>) -> bool,
    ) -> Option<()> {
        self.pager.read_through((&self.root, self.height), (first, last), with).map(drop)
    }

    /// Runs `reads`, which may go through pages that are not in memory. Returns `None` if one of those cannot be read.
    pub fn checked<R>(&self, reads: impl FnOnce() -> R) -> Option<R> {
        self.pager.has_failed.store(false, Relaxed);
        self.pager.is_checked.store(true, Relaxed);
        let result = reads();
        self.pager.is_checked.store(false, Relaxed);
        (!self.pager.has_failed.load(Relaxed)).then_some(result)
    }

    /// For a read that has no way to report its failure. Only [`Self::checked`] can then keep a wrong result from being used.
    pub(crate) fn note_failed_read(&self) {
        let is_checked = self.pager.is_checked.load(Relaxed);
        assert!(is_checked, "the server stops in the middle of a command, because a page cannot be read");
        self.pager.has_failed.store(true, Relaxed);
    }

    /// Calls `with` for each leaf. The caller has loaded them, or runs within [`Self::checked`].
    pub(crate) fn for_each_leaf(&self, mut with: impl FnMut(&[u8], &Leaf)) {
        let mut walk = self.walk_sharing(&(0..usize::MAX));
        let read = |wanted: &WantedPage| self.pager.source.read(wanted).ok_or_else(|| self.note_failed_read());
        while let Ok(Some((key, leaf))) = walk.next_leaf(read) {
            with(&key, &leaf);
        }
    }
}

impl PageWalk {
    pub fn next_leaf<E>(
        &mut self,
        read: impl Fn(&WantedPage) -> Result<LoadedPage, E>,
    ) -> Result<Option<WalkedLeaf>, E> {
        while let Some(Ahead { mut child, height }) = self.ahead.pop() {
            let page = child
                .page
                .take()
                .map_or_else(|| read(&self.tree.pager.wanted(&child, height)).map(|it| it.page), Ok)?;
            match page {
                Page::Leaf(leaf) => return Ok(Some((child.key, leaf))),
                Page::Branch(below) => {
                    self.ahead.extend(below.into_iter().rev().map(|child| Ahead { child, height: height - 1 }))
                }
            }
        }
        Ok(None)
    }
}
