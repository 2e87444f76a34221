//! Lets LREM, LPOS and LINSERT search a list that does not fit into memory.
//!
//! A [`Sifting`] reads all stored pages on any thread, and keeps only the numbers of those that lead to the element. A stored page never
//! changes, so its [`Sieve`] stays right whatever happens to the list. The search then reads only those pages, and newer ones.

use super::child::{Child, LoadedPage, Page, WantedPage};
use super::tree::{PageTree, lock};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// Knows which of a tree's pages lack a value.
#[derive(Debug)]
pub struct Sieve {
    tree_id: u64,
    value: Box<[u8]>,
    /// It says nothing of the pages from this number on.
    sifted_below: u64,
    /// The leaves that have the value, and the branches above them.
    hits: BTreeSet<u64>,
}

impl Sieve {
    fn rules_out(&self, child: &Child) -> bool {
        child.stored.get().is_some_and(|page| page.number < self.sifted_below && !self.hits.contains(&page.number))
    }
}

/// A sieve in the making, with its tree as it was when it began.
#[derive(Debug)]
pub struct Sifting {
    tree: PageTree,
    sieve: Sieve,
}

type PageReader<'a, E> = dyn Fn(&WantedPage) -> Result<LoadedPage, E> + 'a;

impl Sifting {
    /// `read` must use the engine's view from when the sifting began.
    pub fn run<E>(self, read: &PageReader<'_, E>) -> Result<Sieve, E> {
        let mut hits = BTreeSet::new();
        self.sift(&self.tree.root, self.tree.height, read, &mut hits)?;
        Ok(Sieve { hits, ..self.sieve })
    }

    /// Returns whether any of the children has the value.
    fn sift<E>(
        &self,
        children: &[Child],
        height: u8,
        read: &PageReader<'_, E>,
        hits: &mut BTreeSet<u64>,
    ) -> Result<bool, E> {
        let mut has_any = false;
        for child in children {
            let loaded =
                child.page.get().is_none().then(|| read(&self.tree.pager.wanted(child, height))).transpose()?;
            let has_value = match loaded.as_ref().map(|loaded| &loaded.page).or(child.page.get()) {
                Some(Page::Leaf(leaf)) => leaf.records().iter().any(|record| *record.value == *self.sieve.value),
                Some(Page::Branch(below)) => self.sift(below, height - 1, read, hits)?,
                None => unreachable!("a missing page was read"),
            };
            hits.extend(child.stored.get().filter(|_| has_value).map(|page| page.number));
            has_any |= has_value;
        }
        Ok(has_any)
    }
}

impl PageTree {
    /// Begins to look for the records with this value. The tree is no stream's.
    #[must_use]
    pub fn begin_sifting(&self, value: &[u8]) -> Sifting {
        let (tree_id, sifted_below) = (self.pager.id, lock(&self.pager.ledger).known_durable_below);
        Sifting {
            tree: self.freeze(),
            sieve: Sieve { tree_id, value: value.into(), sifted_below, hits: BTreeSet::new() },
        }
    }

    /// Searches use the sieve at least until the next is added, and for as long as the caller holds it.
    pub fn add_sieve(&mut self, sieve: &Arc<Sieve>) {
        self.sieves.retain(|other| Arc::strong_count(other) > 1);
        self.sieves.extend((sieve.tree_id == self.pager.id).then(|| sieve.clone()));
    }

    /// The ascending ranks of the records that may have this value. Within a plan, those below a missing branch are left out.
    #[must_use]
    pub fn ranks_to_search(&self, value: &[u8]) -> Vec<Range<usize>> {
        let mut ranks = Vec::new();
        match self.sieves.iter().rfind(|sieve| *sieve.value == *value) {
            Some(sieve) => self.add_ranks(sieve, (&self.root, self.height), 0, &mut ranks),
            None => ranks.push(0..self.len()),
        }
        ranks
    }

    fn add_ranks(
        &self,
        sieve: &Sieve,
        (children, height): (&[Child], u8),
        mut rank: usize,
        out: &mut Vec<Range<usize>>,
    ) {
        for child in children {
            let own = rank..rank + child.summary.count;
            rank = own.end;
            if sieve.rules_out(child) {
                continue;
            }
            if height > 0 {
                if let Some(Page::Branch(below)) = self.pager.open(child, height) {
                    self.add_ranks(sieve, (below, height - 1), own.start, out);
                }
            } else if let Some(last) = out.last_mut().filter(|last| last.end == own.start) {
                last.end = own.end;
            } else {
                out.push(own);
            }
        }
    }
}
