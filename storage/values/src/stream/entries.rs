//! The entries of a stream: nodes in the order of their ids, and the counters that Redis keeps beside them.
//!
//! A node's key is the id of its original first entry. Entries are only appended, so only the last node grows. A node
//! is removed when XDEL or XTRIM deletes its last entry. With a storage engine, the nodes of a long stream are pages.

use super::handover::EntriesHandover;
use super::id::StreamId;
use super::node::{self, EntryCounts, NodeEntries, StreamEntry};
use super::paged::Nodes;
use super::radix;
use super::stored::{LastRead, StoredNode};
use crate::handover::HandoverSlot;
use crate::packed::block::Malformed;
use crate::packed::listpack::{Item, Listpack};
use crate::paged::{Leaf, PageTree, Place};
use crate::relocation::Relocation;
use crate::shrinking::{Expansion, NodeCursor, NodeReviser, NodeShrinker};
use simurgh_protocol::config::Packing;
use std::collections::BTreeMap;

/// The most bytes that an entry or a node may have, whatever the settings say.
const NODE_BYTES_MAX: usize = 1 << 30;
/// A node's bytes beside its listpack: a place in a B-tree that is filled in ascending order.
const NODE_OVERHEAD: usize = (size_of::<StreamId>() + size_of::<StoredNode>()) * 2;
/// So many of the last nodes stay plain. Consumers mostly read them.
const PLAIN_LAST_NODES: usize = 2;
/// A shorter stream keeps no copies of shrunk nodes, which would cost much of what it saves.
const CACHING_NODES_MIN: usize = 16;

/// The most bytes that an entry takes beside its names and values, and the node's counts more than before.
const HEADS_MAX: usize = 64;

/// The size limits of a node; 0 means unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeLimits {
    /// `stream-node-max-bytes`.
    pub bytes: u64,
    /// `stream-node-max-entries`.
    pub entries: u64,
}

impl NodeLimits {
    /// The limits of the settings.
    #[must_use]
    pub fn of(packing: &Packing) -> Self {
        Self { bytes: packing.stream_node_bytes, entries: packing.stream_node_entries }
    }

    /// Whether a node has room for another entry with `text` bytes of fields and values.
    fn has_room(self, node: &Listpack, text: usize) -> bool {
        let bytes_max = match usize::try_from(self.bytes) {
            Ok(bytes) if (1..=NODE_BYTES_MAX).contains(&bytes) => bytes,
            _ => NODE_BYTES_MAX,
        };
        let EntryCounts { valid, deleted } = node::counts(node);
        let is_short = self.entries == 0 || valid + deleted < self.entries;
        is_short && node.as_bytes().len().saturating_add(text) < bytes_max
    }
}

/// The bytes that texts take in a node.
fn packed_length<'a>(texts: impl Iterator<Item = &'a [u8]>) -> usize {
    texts.map(|text| Item::from(text).packed_length()).fold(0, usize::saturating_add)
}

fn id_at(cursor: u128) -> StreamId {
    StreamId::new((cursor >> 64) as u64, cursor as u64)
}

fn cursor_behind(id: StreamId) -> Option<u128> {
    (u128::from(id.ms) << 64 | u128::from(id.seq)).checked_add(1)
}

/// Inner nodes that were shrunk before a change.
#[derive(Clone, Debug)]
struct ExpandedNodes {
    ids: Vec<StreamId>,
    expansion: Expansion,
}

/// A stream's entries, and the counters that outlive deleted ones.
#[derive(Clone, Debug, Default)]
pub struct Entries {
    /// Empty if there are `pages`.
    pub(super) nodes: BTreeMap<StreamId, StoredNode>,
    last_read: LastRead,
    /// The nodes that appends have added since the keyspace last shrank the ones before them.
    appended_nodes: u32,
    /// The inner nodes that changes have expanded since then.
    expanded: Option<Box<ExpandedNodes>>,
    pub(super) pages: Option<Box<PageTree>>,
    pub(super) length: u64,
    pub(super) first_id: StreamId,
    /// The greatest id that was ever given.
    pub last_id: StreamId,
    /// The greatest id that was deleted by name.
    pub max_deleted_id: StreamId,
    /// How many entries there ever were.
    pub added: u64,
    /// Nodes of Redis's radix tree, without the one that an empty tree has.
    radix_nodes: u64,
    /// Allocated bytes of the nodes.
    bytes: usize,
    /// The state of a snapshot that has not finished this structure.
    pub(super) unsaved: HandoverSlot<EntriesHandover>,
}

impl Entries {
    /// A step of a defragmentation: moves the first node from the id `cursor` on. Returns where to go on.
    pub(crate) fn relocate(&mut self, cursor: u128, relocation: &mut Relocation) -> Option<u128> {
        let (id, node) = self.nodes.range_mut(id_at(cursor)..).next()?;
        relocation.renew(node, StoredNode::stored_bytes);
        cursor_behind(*id)
    }

    #[inline]
    pub(crate) fn has_closed_nodes(&self) -> bool {
        self.appended_nodes > 0 || self.expanded.is_some()
    }

    pub(crate) fn leave_expanded(&mut self, may_stay: impl FnOnce(usize) -> bool) {
        self.expanded.take_if(|nodes| may_stay(nodes.expansion.bytes));
    }

    /// Offers to `shrink` the nodes that appends have moved inwards, and those that changes have expanded. The first one stays plain
    /// for trims.
    pub(crate) fn shrink_closed_nodes(&mut self, shrink: &mut NodeShrinker<'_>) {
        let count = std::mem::take(&mut self.appended_nodes) as usize;
        for node in self.nodes.values_mut().skip(1).rev().skip(PLAIN_LAST_NODES).take(count) {
            self.bytes -= node.bytes();
            node.shrink(shrink);
            self.bytes += node.bytes();
        }
        let Some(nodes) = self.expanded.take() else { return };
        for id in &nodes.ids {
            if let Some(node) = self.nodes.get_mut(id) {
                self.bytes -= node.bytes();
                node.shrink(&mut |bytes| shrink(bytes).or_else(|| nodes.expansion.shrink_again(bytes)));
                self.bytes += node.bytes();
            }
        }
    }

    /// Offers the first inner node from the id `cursor` on to `shrink`. Returns where to go on, unless there is no such node.
    pub(crate) fn shrink_node(&mut self, cursor: NodeCursor, shrink: &mut NodeShrinker<'_>) -> Option<NodeCursor> {
        self.last_read.forget();
        // This walk reaches them too, and in short steps.
        self.appended_nodes = 0;
        let from = id_at(cursor).max(*self.nodes.keys().nth(1)?);
        let last = *self.nodes.keys().nth_back(PLAIN_LAST_NODES)?;
        let (id, node) = self.nodes.range_mut(from..).next().filter(|(id, _)| **id <= last)?;
        self.bytes -= node.bytes();
        node.shrink(shrink);
        self.bytes += node.bytes();
        cursor_behind(*id)
    }

    /// Offers all inner nodes to `revise`.
    pub(crate) fn revise_nodes(&mut self, revise: &mut NodeReviser<'_>) {
        self.last_read.forget();
        for node in self.nodes.values_mut().skip(1).rev().skip(PLAIN_LAST_NODES) {
            self.bytes -= node.bytes();
            node.revise(revise);
            self.bytes += node.bytes();
        }
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.length
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// The first entry's id; 0-0 without one.
    #[must_use]
    pub fn first_id(&self) -> StreamId {
        self.first_id
    }

    /// Approximate allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes + self.nodes.len() * NODE_OVERHEAD + self.pages().map_or(0, PageTree::bytes)
    }

    /// `radix-tree-nodes` of XINFO STREAM.
    #[must_use]
    pub fn radix_nodes(&self) -> u64 {
        1 + self.pages().map_or(self.radix_nodes, super::paged::radix_nodes)
    }

    fn insert_node(&mut self, id: StreamId, node: Listpack) {
        if let Some(tree) = &mut self.pages {
            return tree.add_leaf(&id.to_bytes(), Leaf::Node(node));
        }
        self.bytes += node.bytes();
        if !self.nodes.contains_key(&id) {
            self.radix_nodes += radix::nodes_added_by(id, &self.nodes);
        }
        self.nodes.insert(id, StoredNode::Plain(node));
    }

    /// The nodes, as DUMP and RDB have them: each under its id.
    #[must_use]
    pub fn nodes(&self) -> Nodes<'_> {
        self.nodes_between(StreamId::MIN, StreamId::MAX)
    }

    /// The nodes that may have entries between two ids.
    #[must_use]
    pub fn nodes_between(&self, from: StreamId, to: StreamId) -> Nodes<'_> {
        let last_read = (self.nodes.len() >= CACHING_NODES_MIN).then_some(&self.last_read);
        match self.pages() {
            _ if from > to => Nodes::in_memory(self.nodes.range(StreamId::MAX..StreamId::MAX), None),
            Some(tree) => Nodes::of_pages(tree, from, to),
            None => {
                let first = self.nodes.range(..=from).next_back().map_or(from, |(id, _)| *id);
                Nodes::in_memory(self.nodes.range(first..=to), last_read)
            }
        }
    }

    #[must_use]
    pub fn node_count(&self) -> u64 {
        self.pages().map_or(self.nodes.len() as u64, PageTree::leaf_count)
    }

    /// Changes a node. One that has no entry left goes.
    fn change_node(&mut self, master: StreamId, edit: impl FnOnce(&mut Listpack)) {
        if let Some(tree) = &mut self.pages {
            return tree.change_leaf(Place::Key(&master.to_bytes()), |leaf, _| edit(leaf.node_mut()));
        }
        self.hand_over(master);
        let is_first = self.nodes.first_key_value().is_some_and(|(first, _)| *first == master);
        let node = self.nodes.get_mut(&master).expect("it was just found");
        let before = node.bytes();
        let earlier = self.expanded.as_ref().map(|nodes| &nodes.expansion);
        let expansion = node.shrunk().filter(|_| !is_first).map(|shrunk| shrunk.expansion(earlier));
        self.last_read.forget();
        let list = node.expanded();
        edit(list);
        let is_empty = node::counts(list).valid == 0;
        if let Some(expansion) = expansion.filter(|_| !is_empty) {
            if expansion.is_large() {
                node.shrink(&mut |bytes| expansion.shrink_again(bytes));
            } else {
                let mut ids = self.expanded.take().map(|nodes| nodes.ids).unwrap_or_default();
                ids.push(master);
                self.expanded = Some(Box::new(ExpandedNodes { ids, expansion }));
            }
        }
        self.bytes = self.bytes - before + node.bytes();
        if is_empty {
            self.drop_node(master);
        }
    }

    /// Takes a node from elsewhere, of which every byte is checked; it must lie behind those that are there.
    pub fn push_node(&mut self, id: StreamId, node: Listpack) -> Result<(), Malformed> {
        let EntryCounts { valid, .. } = node::check(id, &node)?;
        let last = self.nodes().next_back().and_then(|(id, node)| NodeEntries::new(id, node).last_ever());
        if last.is_some_and(|last| id <= last) {
            return Err(Malformed);
        }
        // Redis may keep nodes all of whose entries are deleted.
        if valid == 0 {
            return Ok(());
        }
        self.length += valid;
        self.appended_nodes = self.appended_nodes.saturating_add(1);
        self.insert_node(id, node);
        if self.first_id.is_zero() {
            self.find_first();
        }
        Ok(())
    }

    /// Whether there is a node that could take an entry of these names and values.
    #[must_use]
    pub fn may_hold<'a>(pairs: impl Iterator<Item = &'a [u8]>) -> bool {
        packed_length(pairs) < NODE_BYTES_MAX / 2
    }

    /// Puts an entry behind the last. `pairs` are names and values in turn, which [`Entries::may_hold`]; `id` must be greater than
    /// any before.
    pub fn append<'a>(
        &mut self,
        id: StreamId,
        pairs: impl ExactSizeIterator<Item = &'a [u8]> + Clone,
        limits: NodeLimits,
    ) {
        let text = pairs.clone().map(<[u8]>::len).fold(0_usize, usize::saturating_add);
        let packed = packed_length(pairs.clone());
        self.hand_over_last();
        let has_room = |node: &Listpack| limits.has_room(node, text) && node.fits(packed + HEADS_MAX);
        let last_page =
            self.pages.as_ref().and_then(|_| self.nodes().next_back()).filter(|(_, node)| has_room(&node.open()));
        match (last_page.map(|(master, _)| master), self.nodes.last_entry()) {
            (Some(master), _) => self.change_node(master, |node| node::append(node, master, id, pairs)),
            (None, Some(mut last)) if has_room(&last.get().open()) => {
                let master = *last.key();
                let before = last.get().bytes();
                if matches!(last.get(), StoredNode::Shrunk(_)) {
                    self.last_read.forget();
                }
                let node = last.get_mut().expanded();
                node::append(node, master, id, pairs);
                self.bytes = self.bytes - before + node.bytes();
            }
            (None, _) => {
                let mut node = node::new(pairs.clone());
                node::append(&mut node, id, id, pairs);
                self.appended_nodes = self.appended_nodes.saturating_add(1);
                self.insert_node(id, node);
            }
        }
        self.length += 1;
        self.added = self.added.wrapping_add(1);
        self.last_id = id;
        if self.length == 1 {
            self.first_id = id;
        }
    }

    /// The entries between two ids, both of them included.
    #[must_use]
    pub fn range(&self, from: StreamId, to: StreamId) -> EntryRange<'_> {
        EntryRange { nodes: self.nodes_between(from, to), front: None, back: None, from, to }
    }

    /// All entries.
    #[must_use]
    pub fn iter(&self) -> EntryRange<'_> {
        self.range(StreamId::MIN, StreamId::MAX)
    }

    /// The entry with this id.
    #[must_use]
    pub fn get(&self, id: StreamId) -> Option<StreamEntry<'_>> {
        self.range(id, id).next()
    }

    /// The greatest id of an entry that is there; 0-0 without one.
    #[must_use]
    pub fn greatest_id(&self) -> StreamId {
        self.iter().next_back().map_or(StreamId::MIN, |entry| entry.id)
    }

    /// Removes an entry. Whether it was there.
    pub fn remove(&mut self, id: StreamId) -> bool {
        let Some(at) = self.get(id).map(|entry| entry.at) else { return false };
        let (master, _) = self.nodes_between(id, id).next().expect("the entry was found in this node");
        self.remove_from_node(master, &[at]);
        true
    }

    /// Removes the entries with these ascending ids, all of which are there, in one pass over each node.
    pub fn remove_all(&mut self, mut ids: &[StreamId]) {
        while let Some((master, node)) = ids.first().and_then(|first| self.nodes_between(*first, *first).next()) {
            let mut entries = NodeEntries::new(master, node);
            let places: Vec<usize> =
                ids.iter().map_while(|id| Some(entries.find(|entry| entry.id == *id)?.at)).collect();
            assert!(!places.is_empty(), "the ids are those of entries");
            ids = &ids[places.len()..];
            self.remove_from_node(master, &places);
        }
    }

    /// Removes entries of one node.
    fn remove_from_node(&mut self, master: StreamId, places: &[usize]) {
        self.change_node(master, |node| _ = node::delete(node, places));
        self.length -= places.len() as u64;
        if master <= self.first_id {
            self.find_first();
        }
    }

    /// Removes entries of the first node from the front on for as long as `wanted` says so. How many those were.
    pub fn remove_from_first_node(&mut self, mut wanted: impl FnMut(StreamId) -> bool) -> u64 {
        let Some((master, node)) = self.nodes().next() else { return 0 };
        let entries = NodeEntries::new(master, node);
        let places: Vec<usize> = entries.take_while(|entry| wanted(entry.id)).map(|entry| entry.at).collect();
        if !places.is_empty() {
            self.remove_from_node(master, &places);
        }
        places.len() as u64
    }

    /// Removes an entry by name: later ids are told from those that never were. Whether it was there.
    pub fn delete(&mut self, id: StreamId) -> bool {
        let was_there = self.remove(id);
        if was_there {
            self.max_deleted_id = self.max_deleted_id.max(id);
        }
        was_there
    }

    /// The first node: how many entries it has, and the last id that ever was in it.
    pub fn first_node(&self) -> Option<(u64, StreamId)> {
        let (master, node) = self.nodes().next()?;
        let last = NodeEntries::new(master, node).last_ever().unwrap_or(master);
        Some((node.valid(), last))
    }

    /// Removes the first node with all its entries. How many those were.
    pub fn remove_first_node(&mut self) -> u64 {
        let Some((master, node)) = self.nodes().next() else { return 0 };
        let valid = node.valid();
        self.length -= valid;
        match &mut self.pages {
            Some(tree) => tree.remove_ranks(0..valid as usize),
            None => self.drop_node(master),
        }
        self.find_first();
        valid
    }

    fn drop_node(&mut self, master: StreamId) {
        if let Some(node) = self.nodes.remove(&master) {
            self.radix_nodes -= radix::nodes_added_by(master, &self.nodes);
            self.bytes -= node.bytes();
            self.last_read.forget();
            if let Some(unsaved) = &mut *self.unsaved {
                unsaved.keep(master, || node);
            }
        }
    }

    pub(super) fn find_first(&mut self) {
        self.first_id = self.iter().next().map_or(StreamId::MIN, |entry| entry.id);
    }
}

/// The entries between two ids, from either end.
#[derive(Clone)]
pub struct EntryRange<'a> {
    nodes: Nodes<'a>,
    front: Option<NodeEntries<'a>>,
    back: Option<NodeEntries<'a>>,
    from: StreamId,
    to: StreamId,
}

impl<'a> Iterator for EntryRange<'a> {
    type Item = StreamEntry<'a>;

    fn next(&mut self) -> Option<StreamEntry<'a>> {
        loop {
            if self.front.is_none() {
                self.front = self.nodes.next().map(|(master, node)| NodeEntries::new(master, node));
            }
            // Once the nodes are used up, the walker from the other end has the rest.
            let node = self.front.as_mut().or(self.back.as_mut())?;
            match node.find(|entry| entry.id >= self.from) {
                Some(entry) if entry.id <= self.to => return Some(entry),
                Some(_) => return None,
                None if self.front.take().is_some() => {}
                None => return None,
            }
        }
    }
}

impl<'a> DoubleEndedIterator for EntryRange<'a> {
    fn next_back(&mut self) -> Option<StreamEntry<'a>> {
        loop {
            if self.back.is_none() {
                self.back = self.nodes.next_back().map(|(master, node)| NodeEntries::new(master, node).up_to(self.to));
            }
            let node = self.back.as_mut().or(self.front.as_mut())?;
            match node.rfind(|entry| entry.id <= self.to) {
                Some(entry) if entry.id >= self.from => return Some(entry),
                Some(_) => return None,
                None if self.back.take().is_some() => {}
                None => return None,
            }
        }
    }
}
