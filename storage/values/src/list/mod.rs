//! Lists: a packed list while it is small, a sequence of packed nodes (`quicklist.rs`) when it has outgrown one.
//! With a storage engine, a long list is in pages (`paged.rs`).

mod compression;
pub mod encode;
mod handover;
pub(crate) mod limit;
pub mod node;
mod paged;
pub(crate) mod quicklist;
#[cfg(test)]
mod tests;

pub use limit::ListLimit;
pub use node::NodeRef;
pub use quicklist::InsertSide;

use crate::handover::{Handover, Stepwise};
use crate::list::encode::count_in_file;
use crate::packed::listpack::{Item, Listpack};
use crate::packed::packed_or::{PackedForm, PackedOr};
use crate::paged::PageTree;
use crate::relocation::Relocation;
use crate::shrinking::{NodeReviser, NodeShrinker};
use node::{NodeIter, position};
use quicklist::{ListPosition, Quicklist};

/// One end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListEnd {
    /// Where the first element is: LEFT.
    Front,
    /// Where the last one is: RIGHT.
    Back,
}

/// A value that holds lists.
#[derive(Clone, Debug, Default)]
#[repr(transparent)]
pub struct List(PackedOr<Listpack, Quicklist>);

impl List {
    /// A step of a defragmentation. Returns the next position, 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        match self.0.get_mut() {
            PackedForm::Packed(list) => relocation.renew(list, Listpack::as_bytes),
            PackedForm::Large(list) => {
                if let Some(node) = list.nodes.get_mut(position as usize) {
                    relocation.renew(node, node::ListNode::stored_bytes);
                    return position + 1;
                }
            }
            PackedForm::Paged(_) => {}
        }
        0
    }

    /// The listpack of a small list.
    pub(crate) fn listpack(&self) -> Option<&Listpack> {
        if let PackedForm::Packed(list) = self.0.get() { Some(list) } else { None }
    }

    /// A list whose [`List::listpack`] this was.
    pub(crate) fn of_own_listpack(list: Listpack) -> Self {
        Self(PackedOr::packed(list))
    }

    #[inline]
    pub(crate) fn has_closed_nodes(&self) -> bool {
        matches!(self.0.get(), PackedForm::Large(list) if list.pushed_front | list.pushed_back > 0 || list.expanded.is_some())
    }

    pub(crate) fn leave_expanded(&mut self, may_stay: impl FnOnce(usize) -> bool) {
        if let PackedForm::Large(list) = self.0.get_mut() {
            list.expanded.take_if(|nodes| may_stay(nodes.expansion.bytes));
        }
    }

    pub(crate) fn shrink_closed_nodes(&mut self, shrink: &mut NodeShrinker<'_>) {
        if let PackedForm::Large(list) = self.0.get_mut() {
            list.shrink_closed_nodes(shrink);
        }
    }

    pub(crate) fn shrink_node(&mut self, number: usize, shrink: &mut NodeShrinker<'_>) -> Option<usize> {
        let PackedForm::Large(list) = self.0.get_mut() else { return None };
        list.shrink_node(number, shrink)
    }

    pub(crate) fn revise_nodes(&mut self, revise: &mut NodeReviser<'_>) {
        if let PackedForm::Large(list) = self.0.get_mut() {
            list.revise_nodes(revise);
        }
    }

    /// A list of packed nodes and large elements as a file has them, in order; empty nodes are left out.
    pub fn of_nodes(nodes: impl IntoIterator<Item = OwnedNode>, limit: ListLimit) -> Self {
        let mut quick = Quicklist::default();
        for node in nodes {
            match node {
                OwnedNode::Packed(list) => quick.append(list, limit),
                OwnedNode::Plain(text) => quick.append_plain(text, limit),
            }
        }
        let mut list = Self(PackedOr::large(Box::new(quick)));
        list.pack(limit, false);
        list
    }

    /// A list of these elements.
    pub fn of_items<'a>(items: impl IntoIterator<Item = Item<'a>>, limit: ListLimit) -> Self {
        let mut quick = Quicklist::default();
        items.into_iter().for_each(|item| quick.push(ListEnd::Back, item, limit));
        let mut list = Self(PackedOr::large(Box::new(quick)));
        list.pack(limit, false);
        list
    }

    /// A list of a packed list.
    #[must_use]
    pub fn of_listpack(list: Listpack, limit: ListLimit) -> Self {
        let mut list = Self(PackedOr::packed(list));
        list.make_room(0, 0, limit);
        list
    }

    /// Calls `with` for each node, of which a small list is one.
    pub fn for_each_node(&self, mut with: impl FnMut(NodeRef<'_>)) {
        match self.0.get() {
            PackedForm::Packed(list) => with(NodeRef::Packed(list)),
            PackedForm::Large(list) => list.nodes.iter().for_each(|node| node.read(&mut with)),
            PackedForm::Paged(tree) => {
                paged::in_nodes(tree, ListLimit::default()).for_each_node(&mut with as &mut dyn FnMut(NodeRef<'_>))
            }
        }
    }

    /// Number of elements.
    #[must_use]
    pub fn len(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => list.len(),
            PackedForm::Large(list) => list.len(),
            PackedForm::Paged(tree) => tree.len(),
        }
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        match self.0.get() {
            PackedForm::Packed(list) => list.is_empty(),
            PackedForm::Large(list) => list.len() == 0,
            PackedForm::Paged(tree) => tree.is_empty(),
        }
    }

    /// Bytes of its blocks, in the allocator's size classes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => list.bytes(),
            PackedForm::Large(list) => list.bytes(),
            PackedForm::Paged(tree) => tree.bytes(),
        }
    }

    /// The name of the representation.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        match self.0.get() {
            PackedForm::Packed(_) => "listpack",
            PackedForm::Large(_) | PackedForm::Paged(_) => "quicklist",
        }
    }

    /// How many allocations there are, about.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(_) => 1,
            // 2,000 nodes are freed in a quarter of a millisecond. On another thread, their memory would leave this core's cache.
            PackedForm::Large(list) => list.node_count() / 32 + 2,
            PackedForm::Paged(tree) => tree.free_effort() / 32 + 2,
        }
    }

    /// Calls `with` for each element.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        if let Some(tree) = self.pages() {
            return tree.for_each_leaf(|_, leaf| leaf.records().iter().for_each(|record| with(&[record.value])));
        }
        self.for_each_from(0, ListEnd::Back, usize::MAX, |item| item.with_text(|text| with(&[text])));
    }

    /// Calls `with` for at most `count` elements, from the one with the number `index` on towards `end`.
    #[inline]
    pub fn for_each_from(&self, index: usize, end: ListEnd, mut count: usize, mut with: impl FnMut(Item<'_>)) {
        if count > 0 {
            self.visit(index, end, |item| {
                with(item);
                count -= 1;
                count > 0
            });
        }
    }

    /// Calls `with` for the elements from the one with the number `index` on towards `end`, until it returns false. This is no
    /// iterator, because the elements of a compressed node exist only while it is read.
    #[inline]
    pub fn visit(&self, index: usize, end: ListEnd, with: impl FnMut(Item<'_>) -> bool) {
        let is_forward = end == ListEnd::Back;
        match self.0.get() {
            PackedForm::Packed(list) if index < list.len() => {
                NodeIter::from(NodeRef::Packed(list), index, is_forward).all(with);
            }
            PackedForm::Packed(_) => {}
            PackedForm::Large(list) => list.visit(index, is_forward, with),
            PackedForm::Paged(tree) => paged::visit(tree, index, end, with),
        }
    }

    /// The number of the element that an index means, negative ones counting from the back.
    #[must_use]
    pub fn number(&self, index: i64) -> Option<usize> {
        let length = self.len();
        let number = match usize::try_from(index) {
            Ok(number) => number,
            Err(_) => length.checked_sub(usize::try_from(index.unsigned_abs()).ok()?)?,
        };
        (number < length).then_some(number)
    }

    /// Calls `with` for the element at an index, if there is one. Negative indexes count from the back.
    pub fn read<R>(&self, index: i64, with: impl FnOnce(Item<'_>) -> R) -> Option<R> {
        let number = self.number(index)?;
        match self.0.get() {
            PackedForm::Packed(list) => Some(with(list.get(position(list, number)))),
            PackedForm::Large(list) => {
                let place = list.locate(number)?;
                Some(list.nodes[place.node].read(|node| with(node.get(place.offset))))
            }
            PackedForm::Paged(tree) => tree.nth(number).map(|record| with(record.value.into())),
        }
    }

    /// Prepares for `count` more elements of `bytes` in all: a packed list that would grow beyond the limit becomes a large one.
    pub fn make_room(&mut self, bytes: usize, count: usize, limit: ListLimit) {
        let PackedForm::Packed(list) = self.0.get_mut() else { return };
        if limit.is_exceeded(list.as_bytes().len().saturating_add(bytes), list.len() + count) {
            let mut quick = Quicklist::default();
            quick.append(std::mem::take(list), limit);
            self.0 = PackedOr::large(Box::new(quick));
        }
    }

    /// Packs a large list that has become small, after elements went.
    pub fn shrink(&mut self, limit: ListLimit) {
        match self.0.get_mut() {
            PackedForm::Packed(_) => {}
            PackedForm::Large(list) => list.expand_ends(limit),
            PackedForm::Paged(tree) => paged::packed_if_small(tree, limit).into_iter().for_each(|small| *self = small),
        }
        self.pack(limit, true);
    }

    /// Makes the list packed or large, whatever the limit says. A list that is loaded again gets its earlier form so.
    pub fn set_packed(&mut self, is_packed: bool, limit: ListLimit) {
        if !is_packed {
            self.make_room(usize::MAX, 0, limit);
        } else if matches!(self.0.get(), PackedForm::Large(_)) {
            let mut packed = Self::default();
            self.for_each_from(0, ListEnd::Back, self.len(), |item| packed.push(ListEnd::Back, item, limit));
            *self = packed;
        }
    }

    fn pack(&mut self, limit: ListLimit, is_shrinking: bool) {
        let PackedForm::Large(list) = self.0.get() else { return };
        let packs = match list.only_node().and_then(node::ListNode::size) {
            Some(size) => limit.packs(size, is_shrinking),
            None => list.len() == 0,
        };
        if packs && let PackedForm::Large(list) = std::mem::take(&mut self.0).into_form() {
            self.0 = PackedOr::packed(list.into_only_list().unwrap_or_default());
        }
    }

    /// Adds an element at one end. Call [`List::make_room`] before.
    pub fn push(&mut self, end: ListEnd, item: Item<'_>, limit: ListLimit) {
        match self.0.get_mut() {
            PackedForm::Packed(list) => quicklist::push(list, end, item),
            PackedForm::Large(list) => list.push(end, item, limit),
            PackedForm::Paged(tree) => paged::push(tree, end, item),
        }
    }

    /// Removes the element at one end, if there is one, after `with` has looked at it. Call [`List::shrink`] after the last.
    pub fn pop<R>(&mut self, end: ListEnd, with: impl FnOnce(Item<'_>) -> R) -> Option<R> {
        match self.0.get_mut() {
            PackedForm::Packed(list) => quicklist::pop(list, end, with),
            PackedForm::Large(list) => list.pop(end, with),
            PackedForm::Paged(tree) => paged::pop(tree, end, with),
        }
    }

    /// Calls `with` for the number of each element that is `wanted`, until it returns false. It looks at the first `reach` elements
    /// from one end, and `reach` is not 0.
    pub fn search(&self, wanted: Item<'_>, from: ListEnd, reach: usize, mut with: impl FnMut(usize) -> bool) {
        if let PackedForm::Paged(tree) = self.0.get() {
            return paged::search(tree, wanted, from, reach, with);
        }
        let (first, towards) = match from {
            ListEnd::Front => (0, ListEnd::Back),
            ListEnd::Back => (self.len().saturating_sub(1), ListEnd::Front),
        };
        let mut seen = 0;
        self.visit(first, towards, |element| {
            let goes_on = !element.same(&wanted) || with(first.abs_diff(seen));
            seen += 1;
            goes_on && seen < reach
        });
    }

    /// The number of the first element that is `wanted`.
    #[must_use]
    pub fn find(&self, wanted: Item<'_>) -> Option<usize> {
        let mut found = None;
        self.search(wanted, ListEnd::Front, usize::MAX, |number| found.replace(number).is_some());
        found
    }

    /// Puts an element beside the first that is `pivot`, seen from the front; whether there is one. Call [`List::make_room`] before.
    pub fn insert(&mut self, pivot: Item<'_>, side: InsertSide, item: Item<'_>, limit: ListLimit) -> bool {
        let Some(number) = self.find(pivot) else { return false };
        match self.0.get_mut() {
            PackedForm::Packed(list) => quicklist::insert(list, number + usize::from(side == InsertSide::After), item),
            PackedForm::Large(list) => {
                if let Some(place) = list.locate(number) {
                    list.insert(place, side, item, limit);
                }
            }
            PackedForm::Paged(tree) => paged::insert(tree, number, side, item),
        }
        true
    }

    /// Puts an element in the place of the one at an index; whether there is one. Call [`List::make_room`] before.
    pub fn set(&mut self, index: i64, item: Item<'_>, limit: ListLimit) -> bool {
        let Some(number) = self.number(index) else { return false };
        match self.0.get_mut() {
            PackedForm::Packed(list) => {
                let at = position(list, number);
                list.replace(at, item);
            }
            PackedForm::Large(list) => {
                let place: Option<ListPosition> = list.locate(number);
                list.replace(place.expect("there is an element with this number"), item, limit);
            }
            PackedForm::Paged(tree) => paged::replace(tree, number, item),
        }
        true
    }

    /// Removes `count` elements from the one with the number `start` on. Call [`List::shrink`] after.
    pub fn remove_run(&mut self, start: usize, count: usize) {
        match self.0.get_mut() {
            PackedForm::Packed(list) => {
                if let Ok(start) = isize::try_from(start) {
                    list.remove_range(start, count);
                }
            }
            PackedForm::Large(list) => list.remove_run(start, count),
            PackedForm::Paged(tree) => tree.remove_ranks(start..start.saturating_add(count).min(tree.len())),
        }
    }

    /// Whether it is a sequence of nodes.
    pub fn is_large(&self) -> bool {
        matches!(self.0.get(), PackedForm::Large(_))
    }

    /// Its pages, if that is its form.
    #[must_use]
    pub fn pages(&self) -> Option<&PageTree> {
        self.0.pages()
    }

    /// How many nodes it has in a file.
    pub fn nodes_in_file(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => count_in_file(NodeRef::Packed(list)),
            PackedForm::Large(list) => list.nodes_in_file(),
            PackedForm::Paged(tree) => paged::in_nodes(tree, ListLimit::default()).nodes_in_file(),
        }
    }

    /// Starts the stepwise snapshot. The collection must not be packed.
    pub fn begin_handover(&mut self, record: Handover) {
        if let PackedForm::Large(list) = self.0.get_mut() {
            list.begin_handover(record);
        }
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        match self.0.get_mut() {
            PackedForm::Large(list) => list.as_stepwise(),
            PackedForm::Packed(_) | PackedForm::Paged(_) => None,
        }
    }

    /// Removes up to `count` elements equal to `wanted` from one end on; how many. Call [`List::shrink`] after.
    pub fn remove_equal(&mut self, wanted: Item<'_>, end: ListEnd, count: usize, limit: ListLimit) -> usize {
        match self.0.get_mut() {
            PackedForm::Packed(list) => quicklist::remove_equal(list, wanted, end, count),
            PackedForm::Large(list) => list.remove_equal(wanted, end, count, limit),
            PackedForm::Paged(tree) => paged::remove_equal(tree, wanted, end, count),
        }
    }
}

/// A node that a list is made of.
#[derive(Debug)]
pub enum OwnedNode {
    /// Elements, packed.
    Packed(Listpack),
    /// One large element.
    Plain(Vec<u8>),
}
