//! A large list: a sequence of packed nodes, each of about 8 KiB, in a ring of their pointers and counts.
//!
//! ```text
//! [ listpack, 120 ][ listpack, 90 ][ one large element ][ listpack, 3 ]
//! ```
//!
//! The ends are reached in constant time, an index is found by adding up counts that lie side by side, from the nearer
//! end, and a change in the middle moves one node's bytes and perhaps some pointers. Nodes are created, split and
//! merged as in Redis, since `OBJECT ENCODING` shows whether there is one node or more.

use super::ListEnd;
use super::compression::ExpandedNodes;
use super::handover::ListHandover;
use super::limit::ListLimit;
use super::node::{ListNode, NodeIter, NodeRef, position};
use crate::handover::HandoverSlot;
use crate::packed::listpack::{Item, Listpack};
use simurgh_extension::size_class;
use std::collections::VecDeque;

/// Before or behind an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InsertSide {
    /// Before.
    Before,
    /// Behind.
    After,
}

/// A sequence of nodes, none of them empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Quicklist {
    pub nodes: VecDeque<ListNode>,
    /// Elements.
    count: usize,
    /// Bytes of the nodes' own allocations.
    pub bytes: usize,
    /// No packed node has, or has had, more bytes than this.
    pub packed_max: usize,
    /// The nodes that pushes have added at each end since the keyspace last shrank the ones behind them.
    pub pushed_front: u32,
    pub pushed_back: u32,
    /// The inner nodes that changes have expanded since then.
    pub expanded: Option<Box<ExpandedNodes>>,
    /// The state of a snapshot that has not finished this structure.
    pub unsaved: HandoverSlot<ListHandover>,
}

/// Where an element is: the number of its node, and its number in the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ListPosition {
    pub node: usize,
    pub offset: usize,
}

impl Quicklist {
    pub fn len(&self) -> usize {
        self.count
    }

    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        let ring = self.nodes.capacity() * size_of::<ListNode>();
        self.bytes + size_class(size_of::<Self>()) + if ring == 0 { 0 } else { size_class(ring) }
    }

    /// The only node, if it is a packed one.
    pub fn only_node(&self) -> Option<&ListNode> {
        if self.nodes.len() == 1 { self.nodes.front().filter(|node| !node.is_plain()) } else { None }
    }

    pub fn into_only_list(mut self) -> Option<Listpack> {
        self.hand_over(0);
        self.nodes.pop_front().and_then(ListNode::into_list)
    }

    /// Where the element with this number is.
    pub fn locate(&self, index: usize) -> Option<ListPosition> {
        (index < self.count).then_some(())?;
        if index < self.count / 2 {
            let mut offset = index;
            for (node, body) in self.nodes.iter().enumerate() {
                if offset < body.len() {
                    return Some(ListPosition { node, offset });
                }
                offset -= body.len();
            }
        } else {
            let mut from_back = self.count - index;
            for (node, body) in self.nodes.iter().enumerate().rev() {
                if from_back <= body.len() {
                    return Some(ListPosition { node, offset: body.len() - from_back });
                }
                from_back -= body.len();
            }
        }
        unreachable!("the count is the sum of the nodes' counts")
    }

    /// Calls `with` for the elements from the one with the number `index` on, towards one end, until it returns false.
    #[inline]
    pub fn visit(&self, index: usize, is_forward: bool, mut with: impl FnMut(Item<'_>) -> bool) {
        let Some(ListPosition { node: mut index, offset }) = self.locate(index) else { return };
        let mut offset = Some(offset);
        while let Some(node) = self.nodes.get(index) {
            let goes_on = node.read(|node| match offset.take() {
                Some(offset) => NodeIter::from(node, offset, is_forward).all(&mut with),
                None if is_forward => NodeIter::forward(node).all(&mut with),
                None => NodeIter::backward(node).all(&mut with),
            });
            if !goes_on {
                return;
            }
            index = if is_forward { index + 1 } else { index.wrapping_sub(1) };
        }
    }

    fn insert_node(&mut self, index: usize, node: ListNode) {
        self.count += node.len();
        self.bytes += node.bytes();
        self.packed_max = self.packed_max.max(node.packed_bytes());
        self.nodes.insert(index, node);
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.inserted(index);
        }
    }

    fn remove_node(&mut self, index: usize) -> Option<ListNode> {
        self.hand_over(index);
        self.take_node(index)
    }

    /// Removes a node, keeping it only if a snapshot needs it.
    fn drop_node(&mut self, index: usize) {
        let node = self.take_node(index);
        if let (Some(unsaved), Some(node)) = (&mut *self.unsaved, node) {
            unsaved.keep(node);
        }
    }

    fn take_node(&mut self, index: usize) -> Option<ListNode> {
        let node = self.nodes.remove(index)?;
        self.count -= node.len();
        self.bytes -= node.bytes();
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.removed(index..index + 1);
        }
        self.give_back();
        Some(node)
    }

    /// Gives memory back that a longer list needed.
    fn give_back(&mut self) {
        if self.nodes.capacity() > 16 && self.nodes.len() < self.nodes.capacity() / 4 {
            self.nodes.shrink_to(self.nodes.len() * 2);
        }
    }

    /// Changes a node and brings counts up to date; an emptied one goes.
    fn change<R>(&mut self, index: usize, with: impl FnOnce(&mut ListNode) -> R) -> R {
        self.hand_over(index);
        let shrinks_again = self.nodes[index].is_compressed() && self.note_expansion(index);
        let node = &mut self.nodes[index];
        self.count -= node.len();
        self.bytes -= node.bytes();
        let result = with(node);
        self.packed_max = self.packed_max.max(node.packed_bytes());
        if shrinks_again && let Some(nodes) = &self.expanded {
            node.shrink(&mut |bytes| nodes.expansion.shrink_again(bytes));
        }
        self.count += node.len();
        self.bytes += node.bytes();
        if node.len() == 0 {
            self.drop_node(index);
        }
        result
    }

    /// Puts a packed list behind the last node.
    pub fn append(&mut self, list: Listpack, limit: ListLimit) {
        if !list.is_empty() {
            self.insert_node(self.nodes.len(), ListNode::packed(list));
            self.compress_behind(ListEnd::Back, limit);
        }
    }

    /// Puts an element behind the last node, as a node of its own.
    pub fn append_plain(&mut self, text: Vec<u8>, limit: ListLimit) {
        self.insert_node(self.nodes.len(), ListNode::plain(text));
        self.compress_behind(ListEnd::Back, limit);
    }

    fn end_node(&self, end: ListEnd) -> Option<usize> {
        let last = self.nodes.len().checked_sub(1)?;
        Some(if end == ListEnd::Front { 0 } else { last })
    }

    pub fn push(&mut self, end: ListEnd, item: Item<'_>, limit: ListLimit) {
        match self.end_node(end).filter(|index| self.nodes[*index].has_room(item.text_length(), limit)) {
            Some(index) => self.change(index, |node| node.change(1, |list| push(list, end, item))),
            None => {
                let index = if end == ListEnd::Front { 0 } else { self.nodes.len() };
                self.insert_node(index, ListNode::of(item, limit));
                let pushed = if end == ListEnd::Front { &mut self.pushed_front } else { &mut self.pushed_back };
                *pushed = pushed.saturating_add(1);
                self.compress_behind(end, limit);
            }
        }
    }

    /// Removes the element at one end, after `with` has looked at it.
    pub fn pop<R>(&mut self, end: ListEnd, with: impl FnOnce(Item<'_>) -> R) -> Option<R> {
        let index = self.end_node(end)?;
        let node = &self.nodes[index];
        if node.is_plain() {
            let result = node.read(|node| with(node.get(0)));
            self.drop_node(index);
            return Some(result);
        }
        self.change(index, |node| node.change(-1, |list| pop(list, end, with)))
    }

    /// Puts an element beside the one at `place`.
    pub fn insert(&mut self, place: ListPosition, side: InsertSide, item: Item<'_>, limit: ListLimit) {
        self.insert_uncompressed(place, side, item, limit);
        self.compress_around(place.node, limit);
    }

    fn insert_uncompressed(&mut self, place: ListPosition, side: InsertSide, item: Item<'_>, limit: ListLimit) {
        let length = item.text_length();
        let (index, node) = (place.node, &self.nodes[place.node]);
        let (is_at_edge, beside) = match side {
            InsertSide::After => (place.offset + 1 == node.len(), Some(index + 1)),
            InsertSide::Before => (place.offset == 0, index.checked_sub(1)),
        };
        if node.has_room(length, limit) {
            let offset = place.offset + usize::from(side == InsertSide::After);
            self.change(index, |node| node.change(1, |list| insert(list, offset, item)));
            return;
        }
        let neighbour =
            beside.filter(|beside| self.nodes.get(*beside).is_some_and(|node| node.has_room(length, limit)));
        match neighbour {
            Some(neighbour) if is_at_edge => {
                let end = if side == InsertSide::After { ListEnd::Front } else { ListEnd::Back };
                self.change(neighbour, |node| node.change(1, |list| push(list, end, item)));
            }
            Some(_) | None if is_at_edge => {
                self.insert_node(index + usize::from(side == InsertSide::After), ListNode::of(item, limit));
            }
            Some(_) | None => self.insert_by_split(place, side, item, limit),
        }
    }

    /// Puts an element into a full node, which is split for it.
    fn insert_by_split(&mut self, place: ListPosition, side: InsertSide, item: Item<'_>, limit: ListLimit) {
        let at = place.offset + usize::from(side == InsertSide::After);
        let tail = self.change(place.node, |node| node.split_off(at));
        self.insert_node(place.node + 1, tail);
        if limit.is_large(item.text_length()) {
            self.insert_node(place.node + 1, ListNode::of(item, limit));
            return;
        }
        // The element joins the half that the pivot is not in.
        let (half, end) =
            if side == InsertSide::After { (place.node + 1, ListEnd::Front) } else { (place.node, ListEnd::Back) };
        self.change(half, |node| node.change(1, |list| push(list, end, item)));
        let pivot = if side == InsertSide::After { place.node } else { place.node + 1 };
        self.merge_around(pivot, limit);
    }

    /// Puts an element in the place of the one at `place`.
    pub fn replace(&mut self, place: ListPosition, item: Item<'_>, limit: ListLimit) {
        let is_large = limit.is_large(item.text_length());
        let index = place.node;
        let has_room = |node: NodeRef<'_>| matches!(node, NodeRef::Packed(list) if list.fits(item.packed_length()));
        if self.nodes[index].is_plain() {
            if !is_large {
                self.insert_uncompressed(place, InsertSide::After, item, limit);
            }
            self.drop_node(index);
            if is_large {
                self.insert_node(index, ListNode::of(item, limit));
            }
        } else if !is_large && self.expanded(index).read(has_room) {
            self.change(index, |node| node.change(0, |list| list.replace(position(list, place.offset), item)));
        } else {
            self.replace_by_split(place, item, limit);
        }
        self.compress_around(index, limit);
    }

    /// Puts an element that its node cannot take in the place of another one: a node of its own, between the parts of that node.
    fn replace_by_split(&mut self, place: ListPosition, item: Item<'_>, limit: ListLimit) {
        let ListPosition { node: index, offset } = place;
        let tail = self.change(index, |node| node.split_off(offset + 1));
        if tail.len() > 0 {
            self.insert_node(index + 1, tail);
        }
        self.insert_node(index + 1, ListNode::of(item, limit));
        let is_alone = self.nodes[index].len() == 1;
        self.change(index, |node| node.remove_run(offset, 1));
        if !is_alone {
            self.merge_around(index + 1, limit);
        }
    }

    /// Removes the node behind `index` after it was appended to the one at `index`, if both together are small enough.
    fn merge_with_next(&mut self, index: usize, limit: ListLimit) -> bool {
        let size = |index: usize| self.nodes.get(index).and_then(ListNode::size);
        let (Some(one), Some(other)) = (size(index), size(index + 1)) else { return false };
        if !limit.may_merge(one, other) {
            return false;
        }
        if self.nodes[index + 1].is_compressed() {
            self.note_expansion(index + 1);
        }
        let next = self.remove_node(index + 1).and_then(ListNode::into_list).unwrap_or_default();
        self.change(index, |node| node.change(other.1 as isize, |list| list.append(&next)));
        true
    }

    /// Merges the node at `centre` and its neighbours where they have become small: those two before it, those two behind it, and then
    /// it with each side.
    fn merge_around(&mut self, centre: usize, limit: ListLimit) {
        let mut centre = centre;
        if centre >= 2 && self.merge_with_next(centre - 2, limit) {
            centre -= 1;
        }
        self.merge_with_next(centre + 1, limit);
        if centre >= 1 && self.merge_with_next(centre - 1, limit) {
            centre -= 1;
        }
        self.merge_with_next(centre, limit);
    }

    /// Removes `count` elements from the one with the number `start` on (fewer if the list ends).
    pub fn remove_run(&mut self, start: usize, count: usize) {
        let Some(ListPosition { node: mut index, offset }) = self.locate(start) else { return };
        let mut left = count.min(self.count - start);
        if offset > 0 {
            left -= self.change(index, |node| node.remove_run(offset, left));
            index += 1;
        }
        let mut end = index;
        while let Some(node) = self.nodes.get(end).filter(|node| node.len() <= left) {
            left -= node.len();
            end += 1;
        }
        for node in self.nodes.drain(index..end) {
            self.count -= node.len();
            self.bytes -= node.bytes();
            if let Some(unsaved) = &mut *self.unsaved {
                unsaved.keep(node);
            }
        }
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.removed(index..end);
        }
        if left > 0 {
            self.change(index, |node| node.remove_run(0, left));
        }
        self.give_back();
    }

    /// Removes elements equal to `wanted`, up to `count`, from one end on; how many.
    pub fn remove_equal(&mut self, wanted: Item<'_>, end: ListEnd, count: usize, limit: ListLimit) -> usize {
        let (mut removed, mut seen, nodes) = (0, 0, self.nodes.len());
        while seen < nodes && removed < count {
            // Nodes that go lie before the index from the front, behind it from the back.
            let index = if end == ListEnd::Front { seen - (nodes - self.nodes.len()) } else { nodes - 1 - seen };
            let removed_here = self.remove_equal_in(index, wanted, end, count - removed);
            if removed_here > 0 {
                self.compress_if_inner(index, limit);
            }
            removed += removed_here;
            seen += 1;
        }
        removed
    }

    fn remove_equal_in(&mut self, index: usize, wanted: Item<'_>, end: ListEnd, count: usize) -> usize {
        let node = &self.nodes[index];
        // A compressed node stays as it is unless it changes.
        let has_wanted = || node.read(|node| NodeIter::forward(node).any(|item| item.same(&wanted)));
        if (node.is_plain() || node.is_compressed()) && !has_wanted() {
            return 0;
        }
        if node.is_plain() {
            self.drop_node(index);
            return 1;
        }
        self.change(index, |node| {
            let removed = node.change(0, |list| remove_equal(list, wanted, end, count));
            node.change(-(removed as isize), |_| removed)
        })
    }
}

/// Puts an element at one end of a packed list.
pub(super) fn push(list: &mut Listpack, end: ListEnd, item: Item<'_>) {
    match end {
        ListEnd::Front => list.push_front(item),
        ListEnd::Back => list.push_back(item),
    }
}

/// Removes the element at one end of a packed list, after `with` has looked at it.
pub(super) fn pop<R>(list: &mut Listpack, end: ListEnd, with: impl FnOnce(Item<'_>) -> R) -> Option<R> {
    let at = if end == ListEnd::Front { list.first()? } else { list.last()? };
    let result = with(list.get(at));
    list.remove(at);
    Some(result)
}

/// Puts an element before the one with the number `offset`, or behind the last.
pub(super) fn insert(list: &mut Listpack, offset: usize, item: Item<'_>) {
    let at = isize::try_from(offset).ok().and_then(|offset| list.seek(offset)).unwrap_or(list.end());
    list.insert_before(at, item);
}

/// Removes elements equal to `wanted` from a packed list, up to `count`, from one end on; how many.
pub(super) fn remove_equal(list: &mut Listpack, wanted: Item<'_>, end: ListEnd, count: usize) -> usize {
    let mut removed = 0;
    let mut next = if end == ListEnd::Front { list.first() } else { list.last() };
    while let Some(at) = next.filter(|_| removed < count) {
        let is_wanted = list.get(at).same(&wanted);
        let before = if end == ListEnd::Back { list.prev(at) } else { None };
        let after = if is_wanted { list.remove(at) } else { list.next(at) };
        next = if end == ListEnd::Front { after } else { before };
        removed += usize::from(is_wanted);
    }
    removed
}
