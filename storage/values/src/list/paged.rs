//! A list in pages: a sequence of records, each with an element for its value.

use super::{InsertSide, List, ListEnd, ListLimit};
use crate::packed::listpack::Item;
use crate::packed::packed_or::PackedOr;
use crate::paged::{PageRecord, PageSource, PageTree, Place, SearchGoal, TreeKind};
use std::ops::Range;
use std::sync::Arc;

/// The bytes of a listpack beside its elements.
const LISTPACK_BYTES: usize = 7;

impl List {
    pub(crate) fn of_pages(tree: PageTree) -> Self {
        Self(PackedOr::paged(tree))
    }

    pub(crate) fn pages_mut(&mut self) -> Option<&mut PageTree> {
        self.0.pages_mut()
    }

    pub(crate) fn to_pages(&self, source: &Arc<dyn PageSource>) -> PageTree {
        let mut tree = PageTree::new(TreeKind::Sequence, source);
        self.for_each_from(0, ListEnd::Back, self.len(), |item| push(&mut tree, ListEnd::Back, item));
        tree
    }
}

/// The same elements in the form of a list without an engine.
pub(super) fn in_nodes(tree: &PageTree, limit: ListLimit) -> List {
    List::of_items(tree.records(0..tree.len()).map(|record| record.value.into()), limit)
}

/// The packed list, if the list has become so small and has one leaf, as Redis asks for one node. It stays if that cannot be read.
pub(super) fn packed_if_small(tree: &PageTree, limit: ListLimit) -> Option<List> {
    let bytes = usize::try_from(tree.stored_bytes()).ok()? + LISTPACK_BYTES;
    let is_small =
        tree.leaf_count() <= 1 && !limit.is_exceeded(bytes, tree.len()) && limit.packs((bytes, tree.len()), true);
    (is_small && tree.load(|| tree.touch_all())).then(|| in_nodes(tree, limit))
}

pub(super) fn visit(tree: &PageTree, first: usize, end: ListEnd, mut with: impl FnMut(Item<'_>) -> bool) {
    let with = |record: PageRecord<'_>| with(record.value.into());
    match end {
        _ if first >= tree.len() => true,
        ListEnd::Back => tree.records(first..tree.len()).all(with),
        ListEnd::Front => tree.records(0..first + 1).rev().all(with),
    };
}

fn rank_at(tree: &PageTree, end: ListEnd) -> usize {
    if end == ListEnd::Front { 0 } else { tree.len().saturating_sub(1) }
}

pub(super) fn push(tree: &mut PageTree, end: ListEnd, item: Item<'_>) {
    match end {
        ListEnd::Front => insert(tree, 0, InsertSide::Before, item),
        ListEnd::Back => item.with_text(|text| tree.push(PageRecord::new(b"", text))),
    }
}

pub(super) fn pop<R>(tree: &mut PageTree, end: ListEnd, with: impl FnOnce(Item<'_>) -> R) -> Option<R> {
    let place = Place::Rank(rank_at(tree, end));
    (!tree.is_empty()).then(|| {
        tree.change_leaf(place, |leaf, index| {
            let result = with(leaf.records().get(index).value.into());
            leaf.records_mut().remove(index..index + 1);
            result
        })
    })
}

pub(super) fn insert(tree: &mut PageTree, beside: usize, side: InsertSide, item: Item<'_>) {
    tree.change_leaf(Place::Rank(beside), |leaf, index| {
        let index = index + usize::from(side == InsertSide::After);
        item.with_text(|text| leaf.records_mut().insert(index, PageRecord::new(b"", text)));
    });
}

pub(super) fn replace(tree: &mut PageTree, rank: usize, item: Item<'_>) {
    tree.change_leaf(Place::Rank(rank), |leaf, index| {
        leaf.records_mut().remove(index..index + 1);
        item.with_text(|text| leaf.records_mut().insert(index, PageRecord::new(b"", text)));
    });
}

pub(super) fn search(
    tree: &PageTree,
    wanted: Item<'_>,
    from: ListEnd,
    reach: usize,
    mut with: impl FnMut(usize) -> bool,
) {
    let mut goes_on = |(rank, record): (usize, PageRecord<'_>)| !wanted.equals(record.value) || with(rank);
    // Within a plan the records end early, which a reversed `zip` does not allow.
    let mut search_run = |ranks: Range<usize>| match from {
        ListEnd::Front => ranks.clone().zip(tree.records(ranks)).all(&mut goes_on),
        ListEnd::Back => ranks.clone().rev().zip(tree.records(ranks).rev()).all(&mut goes_on),
    };
    wanted.with_text(|value| {
        tree.each_run_to_search(SearchGoal { value, from, matches: usize::MAX, reach }, &mut search_run)
    });
}

pub(super) fn remove_equal(tree: &mut PageTree, wanted: Item<'_>, end: ListEnd, count: usize) -> usize {
    let mut ranks = Vec::new();
    search(tree, wanted, end, usize::MAX, |rank| {
        ranks.push(rank);
        ranks.len() < count
    });
    ranks.sort_unstable();
    for rank in ranks.iter().rev() {
        tree.change_leaf(Place::Rank(*rank), |leaf, index| leaf.records_mut().remove(index..index + 1));
    }
    ranks.len()
}
