//! Changes leaves, and keeps the tree in shape. Only pages that are in memory are merged, so a change reads no page but its own.

use super::TreeKind;
use super::child::{Child, Page, Summary, Weight};
use super::leaf::{Leaf, RecordPage};
use super::tree::{PageTree, Pager, Place, index_of_key};
use std::ops::Range;
use std::sync::Arc;

/// How the sums above a leaf must follow its change.
#[derive(Clone, Copy)]
enum Sums {
    /// Only the numbers of elements and bytes differ.
    Shifted {
        before: Summary,
        after: Summary,
    },
    Outdated,
}

impl Sums {
    fn apply(self, summary: &mut Summary, children: &[Child]) {
        match self {
            Self::Shifted { before, after } => {
                summary.count = summary.count + after.count - before.count;
                summary.bytes = summary.bytes + after.bytes - before.bytes;
            }
            Self::Outdated => *summary = Summary::of(children),
        }
    }
}

fn own_weights(children: &[Child]) -> Weight {
    children.iter().map(Child::weight).sum()
}

fn leaf_of(child: &Child) -> Option<&Leaf> {
    if let Page::Leaf(leaf) = child.page.get()? { Some(leaf) } else { None }
}

impl Pager {
    /// Notes that the page of a child is about to change. Returns it with the child's summary.
    fn open_to_change<'a>(&self, child: &'a mut Child, height: u8) -> (&'a mut Page, &'a mut Summary) {
        self.open(child, height);
        if child.stored.take().is_some() && height == 0 {
            self.source.note_changed(child.summary.bytes);
        }
        (child.page.get_mut().expect("nothing changes within a plan"), &mut child.summary)
    }

    fn change<R>(
        &self,
        children: &mut Vec<Child>,
        (height, place): (u8, Place<'_>),
        edit: impl FnOnce(&mut Leaf, usize) -> R,
    ) -> (R, Sums) {
        let (index, elements_before) =
            if let Place::Key(key) = place { (index_of_key(children, key), 0) } else { place.among(children) };
        let place = place.below(elements_before);
        let (result, sums) = match self.open_to_change(&mut children[index], height) {
            (Page::Branch(below), summary) => {
                let (result, sums) = self.change(below, (height - 1, place), edit);
                sums.apply(summary, below);
                (result, sums)
            }
            (Page::Leaf(leaf), summary) => {
                let (before, bytes) = (*summary, leaf.memory());
                let result = edit(Arc::make_mut(leaf), if let Place::Rank(rank) = place { rank } else { 0 });
                self.reweigh(Weight { bytes, missing: 0 }, Weight { bytes: leaf.memory(), missing: 0 });
                *summary = leaf.summary();
                let is_shifted = (before.leaves, before.soonest) == (summary.leaves, summary.soonest);
                (result, if is_shifted { Sums::Shifted { before, after: *summary } } else { Sums::Outdated })
            }
        };
        let may_have_shrunk = !matches!(sums, Sums::Shifted { before, after } if after.bytes >= before.bytes);
        let is_reshaped = self.split(children, index) || (may_have_shrunk && self.shrink(children, index, height));
        (result, if is_reshaped { Sums::Outdated } else { sums })
    }

    /// Splits a changed page that is too large. Returns whether it did.
    fn split(&self, children: &mut Vec<Child>, index: usize) -> bool {
        let (child, before) = (&children[index], children[index].weight());
        let is_too_large = match child.page.get() {
            Some(Page::Branch(below)) => below.len() > self.sizes.children,
            Some(Page::Leaf(leaf)) => matches!(&**leaf, Leaf::Records(page) if page.is_too_large(self.sizes)),
            None => false,
        };
        let Some(page) = children[index].page.get_mut().filter(|_| is_too_large) else { return false };
        let later = match page {
            Page::Branch(below) => {
                let later = below.split_off(below.len() / 2);
                below.shrink_to_fit();
                Child::new(later[0].key.clone(), Page::Branch(later))
            }
            Page::Leaf(leaf) => {
                let page = Arc::make_mut(leaf).records_mut();
                let later = page.split();
                Child::new(page.separator(&later), Page::Leaf(Arc::new(Leaf::Records(later))))
            }
        };
        children[index].summary = page.summary();
        children.insert(index + 1, later);
        self.reweigh(before, own_weights(&children[index..index + 2]));
        self.split(children, index + 1);
        self.split(children, index);
        true
    }

    /// Removes a changed page that is empty, or merges a small one with a neighbour. Returns whether it did.
    fn shrink(&self, children: &mut Vec<Child>, index: usize, height: u8) -> bool {
        // A later key of the same command may belong in the empty page. The neighbour that gets its keys must then be in memory.
        let heir = children.get(index.checked_sub(1).unwrap_or(1));
        if children[index].summary.count == 0 && (!self.kind.is_map() || heir.and_then(leaf_of).is_some()) {
            self.remove_children(children, index..index + 1);
            return true;
        }
        let firsts = [index.checked_sub(1), Some(index)].into_iter().flatten();
        firsts.into_iter().any(|first| self.merge(children, first, height))
    }

    fn merge(&self, children: &mut Vec<Child>, first: usize, height: u8) -> bool {
        let Some(pair @ [one, other]) = children.get(first..first + 2) else { return false };
        let may_merge = match (one.page.get(), other.page.get()) {
            (Some(Page::Branch(one)), Some(Page::Branch(other))) => {
                one.len() + other.len() <= self.sizes.children.div_ceil(2)
            }
            (Some(Page::Leaf(one)), Some(Page::Leaf(other))) if self.kind != TreeKind::Nodes => {
                one.records().may_merge(other.records(), self.sizes)
            }
            _ => false,
        };
        if !may_merge {
            return false;
        }
        let (before, later) = (own_weights(pair), children.remove(first + 1));
        let (page, summary) = self.open_to_change(&mut children[first], height);
        match (&mut *page, later.page.into_inner()) {
            (Page::Branch(below), Some(Page::Branch(mut more))) => {
                // A first child may have keys below its own. Behind another child it may not. A node's key is its id, and stays.
                if self.kind.is_map() {
                    let before = more[0].weight();
                    more[0].key = later.key;
                    self.reweigh(before, more[0].weight());
                }
                below.append(&mut more);
            }
            (Page::Leaf(leaf), Some(Page::Leaf(more))) => Arc::make_mut(leaf).records_mut().append(more.records()),
            _ => unreachable!("the two are of one kind"),
        }
        *summary = page.summary();
        self.reweigh(before, children[first].weight());
        true
    }

    pub fn remove_children(&self, children: &mut Vec<Child>, indexes: Range<usize>) {
        self.reweigh(Child::weight_of_all(&children[indexes.clone()]), Weight::default());
        children.drain(indexes);
    }

    fn remove_ranks(&self, children: &mut Vec<Child>, height: u8, ranks: Range<usize>) {
        let (mut before, mut whole) = (0, None::<Range<usize>>);
        for (index, child) in children.iter_mut().enumerate() {
            let own = before..before + child.summary.count;
            before = own.end;
            if ranks.start <= own.start && own.end <= ranks.end {
                whole.get_or_insert(index..index).end = index + 1;
            } else if ranks.start < own.end && own.start < ranks.end {
                let part = ranks.start.saturating_sub(own.start)..ranks.end.min(own.end) - own.start;
                let (page, summary) = self.open_to_change(child, height);
                match page {
                    Page::Branch(below) => self.remove_ranks(below, height - 1, part),
                    Page::Leaf(leaf) => {
                        let bytes = leaf.memory();
                        Arc::make_mut(leaf).records_mut().remove(part);
                        self.reweigh(Weight { bytes, missing: 0 }, Weight { bytes: leaf.memory(), missing: 0 });
                    }
                }
                *summary = page.summary();
            }
        }
        self.remove_children(children, whole.unwrap_or_default());
    }

    fn add_leaf(&self, children: &mut Vec<Child>, height: u8, leaf: Child) {
        let is_last = self.kind == TreeKind::Nodes;
        if height == 0 {
            let index = if is_last { children.len() } else { children.partition_point(|child| child.key < leaf.key) };
            self.reweigh(Weight::default(), leaf.weight());
            return children.insert(index, leaf);
        }
        let index = if is_last { children.len() - 1 } else { index_of_key(children, &leaf.key) };
        let (Page::Branch(below), summary) = self.open_to_change(&mut children[index], height) else {
            unreachable!("all leaves have the same depth")
        };
        self.add_leaf(below, height - 1, leaf);
        *summary = Summary::of(below);
        self.split(children, index);
    }
}

impl PageTree {
    /// Changes a leaf. For a place by rank, `edit` gets the rank within that leaf.
    pub(crate) fn change_leaf<R>(&mut self, place: Place<'_>, edit: impl FnOnce(&mut Leaf, usize) -> R) -> R {
        if self.root.is_empty() {
            self.root.push(Child::new([].into(), Page::Leaf(Arc::new(Leaf::Records(RecordPage::default())))));
            self.pager.reweigh(Weight::default(), self.root[0].weight());
        }
        let (result, sums) = self.pager.change(&mut self.root, (self.height, place), edit);
        self.follow(sums);
        result
    }

    /// Removes elements. It reads only the leaves that keep some. Nodes and chunks are removed only whole.
    pub(crate) fn remove_ranks(&mut self, ranks: Range<usize>) {
        if !ranks.is_empty() {
            self.pager.remove_ranks(&mut self.root, self.height, ranks);
            self.follow(Sums::Outdated);
        }
    }

    /// Uses the leaves that removing these ranks reads.
    pub fn touch_edges(&self, ranks: Range<usize>) {
        let edges =
            [ranks.start, ranks.end].into_iter().filter(|rank| !ranks.is_empty() && (1..self.len()).contains(rank));
        edges.for_each(|rank| self.touch(rank..rank + 1));
    }

    /// Puts a node behind the last of a stream, or a chunk in the place of its key.
    pub(crate) fn add_leaf(&mut self, key: &[u8], leaf: Leaf) {
        self.pager.add_leaf(&mut self.root, self.height, Child::new(key.into(), Page::Leaf(Arc::new(leaf))));
        self.follow(Sums::Outdated);
    }

    /// Brings the root's sums and its height up to date.
    fn follow(&mut self, sums: Sums) {
        sums.apply(&mut self.summary, &self.root);
        if self.root.len() > self.pager.sizes.children {
            let all = Child::new(self.root[0].key.clone(), Page::Branch(std::mem::take(&mut self.root)));
            self.pager.reweigh(Weight::default(), all.weight());
            (self.root, self.height) = (vec![all], self.height + 1);
            self.pager.split(&mut self.root, 0);
        }
        while let [only] = &mut self.root[..]
            && let before = only.weight()
            && let Some(Page::Branch(below)) = only.page.get_mut()
        {
            self.pager.reweigh(before, Weight::default());
            (self.root, self.height) = (std::mem::take(below), self.height - 1);
        }
        if self.root.is_empty() {
            self.height = 0;
        }
        self.settle();
    }
}
