//! `list-compress-depth`: the nodes that are at least that far from both ends are compressed, as in Redis. Without it, the
//! keyspace shrinks the inner nodes.
//!
//! Compression changes no element, so a snapshot need not hear of it.

use super::ListEnd;
use super::limit::ListLimit;
use super::node::ListNode;
use super::quicklist::Quicklist;
use crate::shrinking::{Expansion, NodeReviser, NodeShrinker};

/// A change in the middle splits and merges nodes within this distance.
const CHANGE_REACH: usize = 3;

/// Inner nodes that were shrunk before a change.
#[derive(Clone, Debug)]
pub(super) struct ExpandedNodes {
    /// The lowest and the highest index.
    first: usize,
    last: usize,
    pub expansion: Expansion,
}

impl Quicklist {
    /// A change is about to expand the compressed node at `index`. Returns whether it must shrink again right afterwards.
    #[cold]
    pub fn note_expansion(&mut self, index: usize) -> bool {
        let is_inner = index > 0 && index + 1 < self.nodes.len();
        let Some(node) = self.nodes[index].shrunk().filter(|_| is_inner) else { return false };
        let earlier = self.expanded.take();
        let expansion = node.expansion(earlier.as_ref().map(|nodes| &nodes.expansion));
        let (first, last) = earlier.map_or((index, index), |nodes| (nodes.first.min(index), nodes.last.max(index)));
        self.expanded.insert(Box::new(ExpandedNodes { first, last, expansion })).expansion.is_large()
    }

    /// Compresses the node that a new node at this end has moved inwards.
    #[inline]
    pub fn compress_behind(&mut self, end: ListEnd, limit: ListLimit) {
        let from_back = self.nodes.len().saturating_sub(limit.depth + 1);
        self.compress_if_inner(if end == ListEnd::Front { limit.depth } else { from_back }, limit);
    }

    /// Follows a change of the node at `index`, which may have added or removed nodes beside it.
    pub fn compress_around(&mut self, index: usize, limit: ListLimit) {
        if limit.depth == 0 {
            return;
        }
        for step in 0..=CHANGE_REACH {
            let from_back = self.nodes.len().saturating_sub(limit.depth + 1 + step);
            for near in [index + step, index.saturating_sub(step), limit.depth + step, from_back] {
                self.compress_if_inner(near, limit);
            }
        }
        self.expand_ends(limit);
    }

    #[inline]
    pub fn compress_if_inner(&mut self, index: usize, limit: ListLimit) {
        if limit.depth > 0 && index >= limit.depth && index + limit.depth < self.nodes.len() {
            self.recode(index, ListNode::compress);
        }
    }

    /// Expands the nodes that removals have moved near an end.
    #[inline]
    pub fn expand_ends(&mut self, limit: ListLimit) {
        for distance in 0..limit.depth.min(self.nodes.len().div_ceil(2)) {
            self.recode(distance, ListNode::expand);
            self.recode(self.nodes.len() - 1 - distance, ListNode::expand);
        }
    }

    /// Expands the node at `index`, and returns it.
    pub fn expanded(&mut self, index: usize) -> &ListNode {
        if self.nodes[index].is_compressed() {
            self.note_expansion(index);
            self.recode(index, ListNode::expand);
        }
        &self.nodes[index]
    }

    /// Offers to `shrink` the nodes that pushes have moved inwards, and those that changes have expanded.
    pub fn shrink_closed_nodes(&mut self, shrink: &mut NodeShrinker<'_>) {
        let last = self.nodes.len().saturating_sub(1);
        let front = 1..last.min(1 + std::mem::take(&mut self.pushed_front) as usize);
        let back = last.saturating_sub(std::mem::take(&mut self.pushed_back) as usize).max(front.end).max(1)..last;
        for index in front.chain(back) {
            self.recode(index, |node| node.shrink(shrink));
        }
        let Some(nodes) = self.expanded.take() else { return };
        let mut shrink = |bytes: &[u8]| shrink(bytes).or_else(|| nodes.expansion.shrink_again(bytes));
        for index in nodes.first.saturating_sub(CHANGE_REACH).max(1)..last.min(nodes.last + CHANGE_REACH) {
            self.recode(index, |node| node.shrink(&mut shrink));
        }
    }

    /// Offers the inner node with this number to `shrink`. Returns the next number, unless there is no such node.
    pub fn shrink_node(&mut self, number: usize, shrink: &mut NodeShrinker<'_>) -> Option<usize> {
        // This walk reaches them too, and in short steps.
        self.pushed_front = 0;
        self.pushed_back = 0;
        (number + 2 < self.nodes.len()).then(|| {
            self.recode(number + 1, |node| node.shrink(shrink));
            number + 1
        })
    }

    /// Offers all inner nodes to `revise`.
    pub fn revise_nodes(&mut self, revise: &mut NodeReviser<'_>) {
        for index in 1..self.nodes.len().saturating_sub(1) {
            self.recode(index, |node| node.revise(revise));
        }
    }

    fn recode(&mut self, index: usize, with: impl FnOnce(&mut ListNode)) {
        let node = &mut self.nodes[index];
        self.bytes -= node.bytes();
        with(node);
        self.bytes += node.bytes();
    }
}
