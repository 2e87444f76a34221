//! Keeps a copy of an installation away from the original.
//!
//! A copy has the original's ids, secret and map, so only `group-peers` tells the two apart. If that list has an address that the saved
//! map lacks, the node leaves the unlisted addresses of the map alone: it sends nothing there, listens to nobody there, and as the leader
//! takes them out of the map. So the two never meet, even if a copy has inherited the address of another original node.
//!
//! The list may also just use other names for the same places. That shows once this node, or one that the list leads to, turns out to be
//! where the map has it.

use crate::group::map::ClusterMap;
use crate::group::names::{NodeAddress, NodeId};
use crate::group::node_entry::{NodeEntry, UNKNOWN_HOST};
use simurgh_protocol::planted;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Relocation {
    /// The addresses of the saved map, and whose they were. Of two nodes with one address, only one is here.
    saved: BTreeMap<NodeAddress, NodeId>,
    /// Those of them that `group-peers` lacks.
    left_behind: BTreeSet<NodeAddress>,
    /// This node's own in that map.
    own: Option<NodeAddress>,
    /// `group-peers` is long enough to have every node of that map.
    is_list_whole: bool,
    /// Unlisted addresses that the map has given its nodes since, and that those nodes have not told this one. The copied log may have
    /// had a move or a new node of the original that was not applied yet.
    unconfirmed: BTreeSet<NodeAddress>,
}

impl Relocation {
    pub fn new(map: &ClusterMap, own: NodeId, peers: &[NodeAddress]) -> Self {
        planted!(CopyDialsOriginal, let peers = &peers[..0]);
        let known = map.nodes.iter().filter(|(_, entry)| entry.address.host != UNKNOWN_HOST);
        let saved: BTreeMap<_, _> = known.map(|(node, entry)| (entry.address.clone(), *node)).collect();
        let left_behind: BTreeSet<_> = saved.keys().filter(|address| !peers.contains(address)).cloned().collect();
        if left_behind.is_empty() || peers.iter().all(|address| saved.contains_key(address)) {
            return Self::default();
        }
        let own = map.nodes.get(&own).map(|entry| entry.address.clone());
        let is_list_whole = peers.len() >= map.nodes.len();
        Self { saved, left_behind, own, is_list_whole, unconfirmed: BTreeSet::new() }
    }

    /// Whether an unlisted address of the map counts only once its node has told it. That holds for every node, because the copied log
    /// may give an address to any, whatever the saved map says about it.
    pub fn needs_confirmation(&self) -> bool {
        self.is_list_whole && !self.left_behind.is_empty()
    }

    pub fn set_unconfirmed(&mut self, addresses: BTreeSet<NodeAddress>) {
        self.unconfirmed = addresses;
    }

    pub fn is_left_behind(&self, address: &NodeAddress) -> bool {
        self.left_behind.contains(address) || self.unconfirmed.contains(address)
    }

    /// How many addresses are left behind. That number only falls while the map stays the same.
    pub fn count(&self) -> usize {
        self.left_behind.len() + self.unconfirmed.len()
    }

    /// An entry as clients, Pub/Sub and queries may see it.
    pub fn screen(&self, entry: &NodeEntry) -> NodeEntry {
        if self.is_left_behind(&entry.address) { entry.without_address() } else { entry.clone() }
    }

    pub fn shuns(&self, address: &NodeAddress) -> bool {
        address.host == UNKNOWN_HOST || self.is_left_behind(address)
    }

    /// A connection without messages shows whether the node is still there itself.
    pub fn address_to_probe(&self) -> Option<&NodeAddress> {
        self.own.as_ref()
    }

    pub fn note_connection(&mut self, address: &NodeAddress, is_to_itself: bool) {
        if self.own.take_if(|own| own == address).is_some() && is_to_itself {
            self.left_behind.clear();
        }
    }

    /// A node says that it has this address. Returns false if it may belong to the original. It `is_listed` if an address of
    /// `group-peers` leads to it.
    pub fn admit(&mut self, node: NodeId, address: &NodeAddress, is_listed: bool) -> bool {
        let is_in_place = self.saved.get(address) == Some(&node);
        if !is_listed && self.left_behind.contains(address) {
            return false;
        }
        if is_in_place {
            *self = Self::default();
        }
        self.left_behind.remove(address);
        true
    }
}
