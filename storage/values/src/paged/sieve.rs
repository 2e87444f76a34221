//! Lets LREM, LPOS and LINSERT search a list that does not fit into memory.
//!
//! A [`Sifting`] reads stored pages on any thread, and keeps only the numbers of those that lack the element. A stored page never changes,
//! so its [`Sieve`] stays right whatever happens to the list. The search then reads only the other pages.

use super::child::{Child, LoadedPage, Page, WantedPage};
use super::tree::PageTree;
use crate::list::ListEnd;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// What a search looks for.
#[derive(Clone, Copy, Debug)]
pub struct SearchGoal<'a> {
    pub value: &'a [u8],
    pub from: ListEnd,
    /// It ends after so many matches, or after looking at so many records.
    pub matches: usize,
    pub reach: usize,
}

/// Knows which of a tree's pages lack a value.
#[derive(Debug)]
pub struct Sieve {
    tree_id: u64,
    value: Box<[u8]>,
    /// Their numbers. Leaves are left out where their branch stands for them, which costs a few reads if that branch changes.
    ruled_out: BTreeSet<u64>,
    /// The branches that lead to the value.
    hits: BTreeSet<u64>,
}

/// A sieve in the making, with its tree as it was when it began.
#[derive(Debug)]
pub struct Sifting {
    tree: PageTree,
    progress: SiftingProgress,
}

#[derive(Debug)]
struct SiftingProgress {
    sieve: Sieve,
    from: ListEnd,
    matches_left: usize,
    reach_left: usize,
}

type PageReader<'a, E> = dyn Fn(&WantedPage) -> Result<LoadedPage, E> + 'a;

impl Sifting {
    /// `read` must use the engine's view from when the sifting began.
    pub fn run<E>(self, read: &PageReader<'_, E>) -> Result<Sieve, E> {
        let Self { tree, mut progress } = self;
        progress.sift(&tree, (&tree.root, tree.height), read)?;
        Ok(progress.sieve)
    }
}

fn number_of(child: &Child) -> Option<u64> {
    child.stored.get().map(|page| page.number)
}

impl SiftingProgress {
    /// Returns whether all children are known to lack the value.
    fn sift<E>(
        &mut self,
        tree: &PageTree,
        (children, height): (&[Child], u8),
        read: &PageReader<'_, E>,
    ) -> Result<bool, E> {
        let mut all_lack = true;
        for index in 0..children.len() {
            if self.matches_left == 0 || self.reach_left == 0 {
                return Ok(false);
            }
            let child = &children[if self.from == ListEnd::Front { index } else { children.len() - 1 - index }];
            let loaded = child.page.get().is_none().then(|| read(&tree.pager.wanted(child, height))).transpose()?;
            let lacks = match loaded.as_ref().map(|loaded| &loaded.page).or(child.page.get()) {
                Some(Page::Leaf(leaf)) => {
                    let matches = leaf.records().iter().filter(|record| *record.value == *self.sieve.value).count();
                    self.matches_left = self.matches_left.saturating_sub(matches);
                    self.reach_left = self.reach_left.saturating_sub(child.summary.count);
                    matches == 0
                }
                Some(Page::Branch(below)) => {
                    let lacks = self.sift(tree, (below, height - 1), read)?;
                    if lacks && height == 1 && number_of(child).is_some() {
                        below.iter().filter_map(number_of).for_each(|leaf| _ = self.sieve.ruled_out.remove(&leaf));
                    }
                    self.sieve.hits.extend(number_of(child).filter(|_| !lacks));
                    lacks
                }
                None => unreachable!("a missing page was read"),
            };
            self.sieve.ruled_out.extend(number_of(child).filter(|_| lacks));
            all_lack &= lacks;
        }
        Ok(all_lack)
    }
}

impl PageTree {
    /// The tree is no stream's.
    #[must_use]
    pub fn begin_sifting(&self, SearchGoal { value, from, matches, reach }: SearchGoal<'_>) -> Sifting {
        let sieve =
            Sieve { tree_id: self.pager.id, value: value.into(), ruled_out: BTreeSet::new(), hits: BTreeSet::new() };
        Sifting {
            tree: self.freeze(),
            progress: SiftingProgress { sieve, from, matches_left: matches, reach_left: reach },
        }
    }

    /// Searches use the sieve at least until the next is added, and for as long as the caller holds it.
    pub fn add_sieve(&mut self, sieve: &Arc<Sieve>) {
        self.sieves.retain(|other| Arc::strong_count(other) > 1);
        self.sieves.extend((sieve.tree_id == self.pager.id).then(|| sieve.clone()));
    }

    /// Calls `with` for runs of ranks that may have the value, from one end on, until it returns false. It ignores `goal.matches`.
    pub fn each_run_to_search(&self, goal: SearchGoal<'_>, with: &mut dyn FnMut(Range<usize>) -> bool) {
        let sieves = Vec::from_iter(self.sieves.iter().filter(|sieve| *sieve.value == *goal.value));
        let within = match goal.from {
            ListEnd::Front => 0..goal.reach.min(self.len()),
            ListEnd::Back => self.len().saturating_sub(goal.reach)..self.len(),
        };
        if sieves.is_empty() {
            with(within);
        } else {
            SievedWalk { tree: self, sieves, from: goal.from, within, with }.visit(&self.root, self.height, 0);
        }
    }
}

struct SievedWalk<'a> {
    tree: &'a PageTree,
    sieves: Vec<&'a Arc<Sieve>>,
    from: ListEnd,
    within: Range<usize>,
    with: &'a mut dyn FnMut(Range<usize>) -> bool,
}

impl SievedWalk<'_> {
    /// Returns whether the search goes on.
    fn visit(&mut self, children: &[Child], height: u8, mut rank: usize) -> bool {
        let mut left = Vec::new();
        for child in children {
            let own = rank..rank + child.summary.count;
            rank = own.end;
            let wanted = own.start.max(self.within.start)..own.end.min(self.within.end);
            let is_ruled_out = |number| self.sieves.iter().any(|sieve| sieve.ruled_out.contains(&number));
            if !wanted.is_empty() && !number_of(child).is_some_and(is_ruled_out) {
                left.push((child, own.start, wanted));
            }
        }
        if self.from == ListEnd::Back {
            left.reverse();
        }
        left.into_iter().all(|(child, first_rank, wanted)| {
            if height == 0 {
                return (self.with)(wanted);
            }
            // A page that the plan has missed may end the search. So it asks only for the further pages that the sifting has found.
            let is_hit = |number| self.sieves.iter().any(|sieve| sieve.hits.contains(&number));
            let is_wanted = number_of(child).is_some_and(is_hit) || !self.tree.is_blocked();
            match is_wanted.then(|| self.tree.pager.open(child, height)) {
                Some(Some(Page::Branch(below))) => self.visit(below, height - 1, first_rank),
                Some(_) | None => true,
            }
        })
    }
}
