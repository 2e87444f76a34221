//! Drops pages from memory that the engine has. A hand goes round the leaves, and spares those that were used since its last visit.

use super::child::{Child, Page};
use super::pin::PinCounts;
use super::stored::Cuts;
use super::tree::{PageTree, Pager, lock};

/// A step ends after it has dropped or looked at so many pages.
const DROPPED_PER_STEP: usize = 8;
const LOOKED_AT_MAX: usize = 4096;

struct Round<'a> {
    pager: &'a Pager,
    pins: &'a PinCounts,
    /// The engine has the pages with lower numbers.
    durable_below: u64,
    hand: usize,
    dropped: usize,
    looked_at: usize,
}

impl Round<'_> {
    fn is_over(&self) -> bool {
        self.dropped >= DROPPED_PER_STEP || self.looked_at >= LOOKED_AT_MAX
    }

    fn visit(&mut self, children: &mut Vec<Child>, mut first_rank: usize) {
        if children.iter().any(|child| child.summary.count > 0) {
            while let Some(empty) = children.iter().position(|child| child.summary.count == 0) {
                self.pager.remove_children(children, empty..empty + 1);
            }
        }
        for child in children {
            let ranks = first_rank..first_rank + child.summary.count;
            first_rank = ranks.end;
            if ranks.end <= self.hand {
                continue;
            }
            if let Some(Page::Branch(below)) = child.page.get_mut() {
                self.visit(below, ranks.start);
            }
            if self.is_over() {
                return;
            }
            self.hand = ranks.end;
            self.look_at(child);
        }
    }

    fn look_at(&mut self, child: &mut Child) {
        let Some(page) = child.page.get() else { return };
        self.looked_at += 1;
        let is_bare = !matches!(page, Page::Branch(below) if below.iter().any(|child| child.page.get().is_some()));
        let is_pinned = child.stored.get().is_some_and(|page| self.pins.contains_key(&page.number));
        if !std::mem::take(child.is_used.get_mut()) && is_bare && !is_pinned && child.is_below(self.durable_below) {
            self.pager.drop_page(child);
            self.dropped += 1;
        }
    }
}

impl Pager {
    fn drop_page(&self, child: &mut Child) {
        let before = Child::weight_of_all(std::slice::from_ref(child));
        child.page.take();
        self.reweigh(before, child.weight());
    }

    fn drop_all(&self, children: &mut [Child], durable_below: u64) {
        for child in children {
            if child.is_below(durable_below) {
                self.drop_page(child);
            } else if let Some(Page::Branch(below)) = child.page.get_mut() {
                self.drop_all(below, durable_below);
            }
        }
    }
}

impl PageTree {
    /// Drops a few pages that have not been used lately. Returns their number.
    pub fn release_some(&mut self, cuts: Cuts) -> usize {
        let durable_below = lock(&self.pager.ledger).durable_below(cuts);
        let pins = lock(&self.pins);
        let mut round =
            Round { pager: &self.pager, pins: &pins, durable_below, hand: self.hand, dropped: 0, looked_at: 0 };
        // The rest of this turn, one that clears the marks, and one that drops.
        for _ in 0..3 {
            round.visit(&mut self.root, 0);
            if round.is_over() {
                break;
            }
            round.hand = 0;
            if round.dropped > 0 {
                break;
            }
        }
        let dropped = round.dropped;
        self.hand = round.hand;
        drop(pins);
        self.settle();
        dropped
    }

    /// Drops every page that the engine has, unless a request has a pin.
    pub fn release_all(&mut self, cuts: Cuts) {
        let durable_below = lock(&self.pager.ledger).durable_below(cuts);
        if !self.is_pinned() {
            self.pager.drop_all(&mut self.root, durable_below);
        }
        self.settle();
    }
}
