//! The tree, and the ways to its leaves.
//!
//! A command's pages are in memory before its handler runs. [`PageTree::plan`] finds them: it runs the same lookups, which note a
//! missing page and give up there. Outside a plan a missing page is read at once, and a failure of that read ends the process.

use super::child::{Child, LoadedPage, Page, Summary, WantedPage, Weight};
use super::leaf::Leaf;
use super::pin::PinCounts;
use super::sieve::Sieve;
use super::stored::Ledger;
use super::{PageHome, PageSizes, PageSource, PinnedReader, TreeKind};
use crate::primitives::key_hash::KeyHasher;
use crate::primitives::random::Random;
use crate::sorted_set::leftovers::Leftovers;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Of a tree beyond `maxmemory`, a command keeps pages up to this share of that, if it has another way.
pub(super) const KEPT_SHARE: u64 = 8;

pub struct PageTree {
    pub(super) root: Vec<Child>,
    /// The levels of pages below the root's children.
    pub(super) height: u8,
    pub(super) summary: Summary,
    pub(super) pager: Pager,
    /// The memory as the entry has counted it. It follows [`Pager::memory`] whenever the tree is changed or settled.
    pub(super) counted_bytes: usize,
    /// The rank from which the next look for pages to drop goes on.
    pub(super) hand: usize,
    pub(super) pins: Arc<Mutex<PinCounts>>,
    pub(super) sieves: Vec<Arc<Sieve>>,
    /// Only a sorted set has some.
    pub(crate) leftovers: Option<Box<Leftovers>>,
    /// Seeds the next command that draws elements at random, so that its plan draws the same ones.
    draws: AtomicU64,
}

/// Brings the pages of one tree into memory, and counts them.
pub(super) struct Pager {
    pub source: Arc<dyn PageSource>,
    /// Only a copy has one. Checkpoints may delete its pages from the engine's newest view.
    pub reader: Option<PinnedReader>,
    pub kind: TreeKind,
    pub sizes: PageSizes,
    pub id: u64,
    pub ledger: Mutex<Ledger>,
    plan: Mutex<Option<Plan>>,
    pub memory: AtomicUsize,
    pub missing: AtomicUsize,
    /// Whether [`PageTree::checked`] runs, and whether a read has failed meanwhile.
    pub is_checked: AtomicBool,
    pub has_failed: AtomicBool,
}

#[derive(Default)]
struct Plan {
    arrived: BTreeMap<u64, Page>,
    wanted: BTreeMap<u64, WantedPage>,
}

/// Names a leaf.
#[derive(Clone, Copy)]
pub(crate) enum Place<'a> {
    /// The one with the element of this rank, or the last.
    Rank(usize),
    /// The one in which this key would be.
    Key(&'a [u8]),
    /// The last whose lowest key this holds for, or the first.
    Behind(&'a dyn Fn(&[u8]) -> bool),
    /// One with the element that expires first.
    Soonest,
}

/// The index of the child in which a key would be. `children` is not empty.
#[inline]
pub(super) fn index_of_key(children: &[Child], key: &[u8]) -> usize {
    children[1..].partition_point(|child| *child.key <= *key)
}

impl Place<'_> {
    /// The index of the child that leads there, and the elements before that child. `children` is not empty.
    #[inline]
    pub(super) fn among(self, children: &[Child]) -> (usize, usize) {
        let later = &children[1..];
        let index = match self {
            Self::Rank(rank) => {
                let mut before = 0;
                for (index, child) in children[..later.len()].iter().enumerate() {
                    if rank < before + child.summary.count {
                        return (index, before);
                    }
                    before += child.summary.count;
                }
                return (later.len(), before);
            }
            Self::Key(key) => index_of_key(children, key),
            Self::Behind(is_before) => later.partition_point(|child| is_before(&child.key)),
            Self::Soonest => {
                let times =
                    children.iter().enumerate().filter_map(|(index, child)| Some((child.summary.soonest?, index)));
                times.min().map_or(0, |(_, index)| index)
            }
        };
        (index, children[..index].iter().map(|child| child.summary.count).sum())
    }

    /// The same place within a child that has so many elements `before` it.
    pub(super) fn below(self, before: usize) -> Self {
        if let Self::Rank(rank) = self { Self::Rank(rank - before) } else { self }
    }
}

/// A leaf with its place in the tree.
#[derive(Clone, Copy)]
pub(crate) struct FoundLeaf<'a> {
    pub first_rank: usize,
    pub count: usize,
    pub key: &'a [u8],
    pub leaf: &'a Leaf,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Pager {
    pub fn reweigh(&self, before: Weight, after: Weight) {
        if before.bytes != after.bytes {
            self.memory.fetch_add(after.bytes.wrapping_sub(before.bytes), Relaxed);
        }
        if before.missing != after.missing {
            self.missing.fetch_add(after.missing.wrapping_sub(before.missing), Relaxed);
        }
    }

    pub fn home(&self) -> Option<PageHome> {
        Some(PageHome { space: lock(&self.ledger).space?, value: self.id })
    }

    pub fn wanted(&self, child: &Child, height: u8) -> WantedPage {
        let (home, page) = self.home().zip(child.stored.get()).expect("only a stored page leaves memory");
        let (key, summary) = (child.key.clone(), child.summary);
        let wanted_bytes = if height == 0 { summary.bytes } else { 0 };
        WantedPage { home, page: *page, wanted_bytes, kind: self.kind, height, key, summary }
    }

    pub fn read(&self, wanted: &WantedPage) -> Option<LoadedPage> {
        self.reader.as_ref().map_or_else(|| self.source.read(wanted), |read| read(wanted))
    }

    pub fn is_planning(&self) -> bool {
        lock(&self.plan).is_some()
    }

    /// The page of a child. Returns `None` only within a plan.
    #[inline]
    pub fn open<'a>(&self, child: &'a Child, height: u8) -> Option<&'a Page> {
        child.is_used.store(true, Relaxed);
        child.page.get().or_else(|| self.open_missing(child, height, false))
    }

    #[cold]
    fn open_missing<'a>(&self, child: &'a Child, height: u8, is_all_wanted: bool) -> Option<&'a Page> {
        let mut wanted = self.wanted(child, height);
        let page = if let Some(plan) = &mut *lock(&self.plan) {
            let arrived = plan.arrived.remove(&wanted.page.number);
            if arrived.is_none() {
                wanted.wanted_bytes = if is_all_wanted { child.summary.bytes } else { wanted.wanted_bytes };
                plan.wanted.insert(wanted.page.number, wanted);
            }
            arrived?
        } else {
            debug_assert!(false, "a command uses a page that its plan has missed");
            let loaded = self.read(&wanted);
            loaded.expect("the server stops in the middle of a command, because a page cannot be read").page
        };
        let before = child.weight();
        let page = child.page.get_or_init(|| page);
        self.reweigh(before, Child::weight_of_all(std::slice::from_ref(child)));
        Some(page)
    }

    /// Opens only the pages that have a record which has expired.
    fn count_due(&self, children: &[Child], height: u8, now_ms: i64) -> usize {
        let is_due = |at: Option<i64>| at.is_some_and(|at| at <= now_ms);
        let count = |page: &Page| match page {
            Page::Branch(below) => self.count_due(below, height - 1, now_ms),
            Page::Leaf(leaf) => leaf.records().iter().filter(|record| is_due(record.expires_at)).count(),
        };
        children
            .iter()
            .filter(|child| is_due(child.summary.soonest))
            .filter_map(|child| self.open(child, height))
            .map(count)
            .sum()
    }

    fn touch(&self, children: &[Child], height: u8, ranks: Range<usize>) {
        let mut before = 0;
        for child in children {
            let own = before..before + child.summary.count;
            before = own.end;
            if own.start >= ranks.end {
                return;
            }
            let wanted = ranks.start.max(own.start)..ranks.end.min(own.end);
            if wanted.is_empty() {
                continue;
            }
            child.is_used.store(true, Relaxed);
            if let Some(Page::Branch(below)) =
                child.page.get().or_else(|| self.open_missing(child, height, wanted == own))
            {
                self.touch(below, height - 1, wanted.start - own.start..wanted.end - own.start);
            }
        }
    }
}

impl PageTree {
    /// An empty tree.
    #[must_use]
    pub fn new(kind: TreeKind, source: &Arc<dyn PageSource>) -> Self {
        Self::of_root(kind, source, source.new_id(), Ledger::default(), (Vec::new(), 0))
    }

    pub(super) fn of_root(
        kind: TreeKind,
        source: &Arc<dyn PageSource>,
        id: u64,
        ledger: Ledger,
        (root, height): (Vec<Child>, u8),
    ) -> Self {
        let (usual, weight) = (source.sizes(), Child::weight_of_all(&root));
        let pager = Pager {
            source: source.clone(),
            reader: None,
            kind,
            sizes: PageSizes { leaf_bytes: kind.leaf_bytes(usual.leaf_bytes), ..usual },
            id,
            ledger: Mutex::new(ledger),
            plan: Mutex::default(),
            memory: weight.bytes.into(),
            missing: weight.missing.into(),
            is_checked: false.into(),
            has_failed: false.into(),
        };
        let (summary, draws) = (Summary::of(&root), Random::new(source.new_id()).next_u64().into());
        let (pins, sieves) = Default::default();
        Self {
            root,
            height,
            summary,
            pager,
            counted_bytes: weight.bytes,
            hand: 0,
            pins,
            sieves,
            leftovers: None,
            draws,
        }
    }

    /// The number of records, or of a stream's entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.summary.count
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bytes of all leaves, in memory or not.
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        self.summary.bytes
    }

    #[must_use]
    pub fn leaf_count(&self) -> u64 {
        self.summary.leaves
    }

    /// When the next record expires.
    #[must_use]
    pub fn soonest(&self) -> Option<i64> {
        self.summary.soonest
    }

    /// How many records have expired.
    pub(crate) fn count_due(&self, now_ms: i64) -> usize {
        self.pager.count_due(&self.root, self.height, now_ms)
    }

    /// The bytes in memory, as they were when the tree was last changed or settled.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.counted_bytes
    }

    /// How many allocations there are, about.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        self.counted_bytes / PageSizes::USUAL.leaf_bytes + 2
    }

    /// Counts the pages that have been loaded since.
    pub fn settle(&mut self) {
        self.counted_bytes = *self.pager.memory.get_mut();
    }

    /// Whether every page is in memory.
    #[must_use]
    #[inline]
    pub fn is_whole(&self) -> bool {
        self.pager.missing.load(Relaxed) == 0
    }

    /// `None` before the first checkpoint.
    #[must_use]
    pub fn home(&self) -> Option<PageHome> {
        self.pager.home()
    }

    pub(crate) fn source(&self) -> &dyn PageSource {
        &*self.pager.source
    }

    pub(crate) fn hasher(&self) -> &KeyHasher {
        self.pager.source.hasher()
    }

    /// Whether a command should rather not bring all of its pages into memory.
    #[must_use]
    pub fn is_too_large_to_keep(&self) -> bool {
        self.pager.source.is_too_large_to_keep(self.stored_bytes())
    }

    /// Whether a command that can do with fewer pages should not bring so many bytes of them into memory.
    #[must_use]
    pub fn should_not_keep(&self, bytes: u64) -> bool {
        self.is_too_large_to_keep() && self.pager.source.is_too_large_to_keep(bytes.saturating_mul(KEPT_SHARE))
    }

    /// The seed of the next command that draws elements.
    #[must_use]
    pub fn draw_seed(&self) -> u64 {
        self.draws.load(Relaxed)
    }

    /// Returns that seed, and makes another.
    pub fn take_draw_seed(&self) -> u64 {
        self.draws.fetch_add(1, Relaxed)
    }

    /// Runs `look`, and returns the pages that it has missed. It gets those that have `arrived`, and the others of them are dropped.
    /// A page that it finds may lead it to more, so the caller repeats this until none is missed.
    pub fn plan(&self, arrived: Vec<LoadedPage>, look: impl FnOnce()) -> Vec<WantedPage> {
        let outer = self.begin_plan(arrived);
        look();
        self.end_plan(outer)
    }

    /// Returns the plan that was running. It stands apart from `plan`, so that it is not compiled for each caller.
    fn begin_plan(&self, arrived: Vec<LoadedPage>) -> Option<Plan> {
        let own = arrived.into_iter().filter(|loaded| loaded.value == self.pager.id);
        let arrived = own.map(|loaded| (loaded.number, loaded.page)).collect();
        lock(&self.pager.plan).replace(Plan { arrived, ..Plan::default() })
    }

    fn end_plan(&self, outer: Option<Plan>) -> Vec<WantedPage> {
        let plan = std::mem::replace(&mut *lock(&self.pager.plan), outer);
        plan.map(|plan| plan.wanted.into_values().collect()).unwrap_or_default()
    }

    /// Whether the running plan has missed a page, so that a rank which it has found may be wrong.
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        lock(&self.pager.plan).as_ref().is_some_and(|plan| !plan.wanted.is_empty())
    }

    /// Reads the pages that `look` needs, while the shard is held. Returns false if one cannot be read.
    #[must_use]
    pub(crate) fn load(&self, look: impl Fn()) -> bool {
        self.load_with(&look, &|page| self.pager.read(page).ok_or(())).is_ok()
    }

    /// Brings the pages that `look` needs into memory, each by `read`.
    pub fn load_with<E>(&self, look: &dyn Fn(), read: &dyn Fn(&WantedPage) -> Result<LoadedPage, E>) -> Result<(), E> {
        let mut wanted = self.plan(Vec::new(), look);
        while !wanted.is_empty() {
            wanted = self.plan(wanted.iter().map(read).collect::<Result<_, _>>()?, look);
        }
        Ok(())
    }

    /// For a tree that no key has: its missing pages come from this reader.
    pub fn read_with(&mut self, reader: PinnedReader) {
        self.pager.reader = Some(reader);
    }

    /// Uses the leaves with these ranks.
    pub fn touch(&self, ranks: Range<usize>) {
        self.pager.touch(&self.root, self.height, ranks);
    }

    pub fn touch_last(&self) {
        self.touch(self.len().saturating_sub(1)..self.len());
    }

    pub fn touch_all(&self) {
        self.touch(0..usize::MAX);
    }

    /// The child of a leaf, and the rank of its first element. The leaf itself need not be in memory.
    #[inline]
    fn child_at(&self, mut place: Place<'_>) -> Option<(&Child, usize)> {
        let (mut children, mut first_rank) = (Some(&self.root).filter(|root| !root.is_empty())?, 0);
        for height in (0..=self.height).rev() {
            let (index, before) = place.among(children);
            (first_rank, place) = (first_rank + before, place.below(before));
            if height == 0 {
                return Some((&children[index], first_rank));
            }
            let Page::Branch(below) = self.pager.open(&children[index], height)? else { break };
            children = below;
        }
        unreachable!("all leaves have the same depth")
    }

    /// The ranks of a leaf's elements.
    pub(crate) fn ranks_at(&self, place: Place<'_>) -> Option<Range<usize>> {
        self.child_at(place).map(|(child, first_rank)| first_rank..first_rank + child.summary.count)
    }

    /// Returns `None` for an empty tree, and within a plan for a missing page.
    #[inline]
    pub(crate) fn leaf(&self, place: Place<'_>) -> Option<FoundLeaf<'_>> {
        let (child, first_rank) = self.child_at(place)?;
        let Page::Leaf(leaf) = self.pager.open(child, 0)? else { unreachable!("all leaves have the same depth") };
        Some(FoundLeaf { first_rank, count: child.summary.count, key: &child.key, leaf })
    }

    /// The same for a key, without the leaf's rank. Adding up the counts before it would take longer than the search.
    #[inline]
    pub(super) fn leaf_of_key(&self, key: &[u8]) -> Option<&Leaf> {
        let mut children = Some(&self.root).filter(|root| !root.is_empty())?;
        for height in (0..=self.height).rev() {
            match self.pager.open(&children[index_of_key(children, key)], height)? {
                Page::Leaf(leaf) => return Some(leaf),
                Page::Branch(below) => children = below,
            }
        }
        unreachable!("all leaves have the same depth")
    }
}

impl std::fmt::Debug for PageTree {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("PageTree").field("summary", &self.summary).finish_non_exhaustive()
    }
}
