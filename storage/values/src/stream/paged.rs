//! The entries of a stream in pages: each leaf is a node, and a rank counts entries. Groups and producers stay in memory.

use super::stored::{LastRead, NodeView, StoredNode};
use super::{Entries, StreamId, radix};
use crate::paged::{Leaf, Leaves, PageSource, PageTree, Place, TreeKind};
use std::collections::{BTreeMap, btree_map};
use std::ops::Range;
use std::sync::Arc;

/// Up to this many nodes, XINFO reads them all to count the nodes of Redis's radix tree. Beyond it estimates two for each.
const COUNTED_NODES_MAX: u64 = 16;

/// The id in the key of a leaf.
#[must_use]
pub fn id_of(key: &[u8]) -> StreamId {
    StreamId::from_bytes(key.try_into().expect("a leaf is checked against its key when it is read"))
}

pub(super) fn radix_nodes(tree: &PageTree) -> u64 {
    if tree.leaf_count() > COUNTED_NODES_MAX || !tree.load(|| tree.touch_all()) {
        return 2 * tree.leaf_count();
    }
    let mut ids = BTreeMap::new();
    let add = |id: StreamId| {
        let added = radix::nodes_added_by(id, &ids);
        ids.insert(id, ());
        added
    };
    tree.leaves(0..tree.len()).map(|found| id_of(found.key)).map(add).sum()
}

fn ranks_of_node(tree: &PageTree, id: StreamId) -> Option<Range<usize>> {
    tree.ranks_at(Place::Key(&id.to_bytes()))
}

impl Entries {
    /// The entries of a tree. The caller sets the other counters.
    #[must_use]
    pub fn of_pages(tree: PageTree, first_id: StreamId) -> Self {
        let mut entries = Self::default();
        (entries.length, entries.first_id, entries.pages) = (tree.len() as u64, first_id, Some(Box::new(tree)));
        entries
    }

    /// Its pages, if that is its form.
    #[must_use]
    #[inline]
    pub fn pages(&self) -> Option<&PageTree> {
        self.pages.as_deref()
    }

    pub(crate) fn pages_mut(&mut self) -> Option<&mut PageTree> {
        self.pages.as_deref_mut()
    }

    /// The same entries and counters, in pages.
    pub(crate) fn to_pages(&self, source: &Arc<dyn PageSource>) -> Self {
        let mut tree = PageTree::new(TreeKind::Nodes, source);
        self.nodes().for_each(|(id, node)| tree.add_leaf(&id.to_bytes(), Leaf::Node((*node.open()).clone())));
        let mut entries = Self::of_pages(tree, self.first_id);
        (entries.last_id, entries.max_deleted_id, entries.added) = (self.last_id, self.max_deleted_id, self.added);
        entries
    }

    /// For pages: the ranks of the entries in the node that would have `id`. Within a plan, `None` if a branch is missing.
    #[must_use]
    pub fn ranks_of_node(&self, id: StreamId) -> Option<Range<usize>> {
        ranks_of_node(self.pages()?, id)
    }

    /// The same for the node that has the entry of this rank, or else the last.
    #[must_use]
    pub fn ranks_of_node_at(&self, rank: usize) -> Option<Range<usize>> {
        self.pages()?.ranks_at(Place::Rank(rank))
    }

    /// For pages: removes the nodes that have the entries of these ranks, and reads none of them.
    pub fn remove_nodes(&mut self, ranks: Range<usize>) {
        if let Some(tree) = self.pages.as_mut().filter(|_| !ranks.is_empty()) {
            self.length -= ranks.len() as u64;
            tree.remove_ranks(ranks);
            self.find_first();
        }
    }
}

/// Nodes with their ids, from either end.
#[derive(Clone)]
pub struct Nodes<'a>(NodeRange<'a>);

#[derive(Clone)]
enum NodeRange<'a> {
    InMemory(btree_map::Range<'a, StreamId, StoredNode>, Option<&'a LastRead>),
    Paged(Leaves<'a>),
}

impl<'a> Nodes<'a> {
    pub(super) fn in_memory(
        range: btree_map::Range<'a, StreamId, StoredNode>,
        last_read: Option<&'a LastRead>,
    ) -> Self {
        Self(NodeRange::InMemory(range, last_read))
    }

    /// For pages: goes on from the node that begins with the entry of this rank.
    pub fn skip_to(&mut self, rank: usize) {
        if let NodeRange::Paged(leaves) = &mut self.0 {
            leaves.skip_to(rank);
        }
    }

    pub(super) fn of_pages(tree: &'a PageTree, from: StreamId, to: StreamId) -> Self {
        let start = if from == StreamId::MIN { Some(0) } else { ranks_of_node(tree, from).map(|ranks| ranks.start) };
        let end = if to == StreamId::MAX { Some(tree.len()) } else { ranks_of_node(tree, to).map(|ranks| ranks.end) };
        Self(NodeRange::Paged(tree.leaves(start.zip(end).map_or(0..0, |(start, end)| start..end))))
    }
}

impl<'a> Iterator for Nodes<'a> {
    type Item = (StreamId, NodeView<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            NodeRange::InMemory(nodes, last_read) => {
                nodes.next().map(|(id, node)| (*id, NodeView::of_stored(*id, node, *last_read)))
            }
            NodeRange::Paged(leaves) => {
                leaves.next().map(|found| (id_of(found.key), NodeView::of_page(found.leaf.node())))
            }
        }
    }
}

impl DoubleEndedIterator for Nodes<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            NodeRange::InMemory(nodes, last_read) => {
                nodes.next_back().map(|(id, node)| (*id, NodeView::of_stored(*id, node, *last_read)))
            }
            NodeRange::Paged(leaves) => {
                leaves.next_back().map(|found| (id_of(found.key), NodeView::of_page(found.leaf.node())))
            }
        }
    }
}
