//! Keeps a copy of an installation away from the original.
//!
//! A copy has the original's ids, secret and map, so only `group-peers` tells the two apart. If that list has no address of the
//! saved map, the node sends nothing to those addresses, and as the leader it takes them out of the map. The original does not
//! know the copy's addresses, so the two never meet.
//!
//! The list may also just use other names for the same places. That shows once any node turns out to be where the map has it.

use crate::group::map::ClusterMap;
use crate::group::names::{NodeAddress, NodeId};
use crate::group::node_entry::{NodeEntry, UNKNOWN_HOST};
use simurgh_protocol::planted;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct Relocation {
    /// The addresses of the saved map, and whose they were.
    left_behind: BTreeMap<NodeAddress, NodeId>,
    /// This node's own among them.
    own: Option<NodeAddress>,
}

impl Relocation {
    pub fn new(map: &ClusterMap, own: NodeId, peers: &[NodeAddress]) -> Self {
        planted!(CopyDialsOriginal, let peers = &peers[..0]);
        if peers.is_empty() || map.nodes.values().any(|entry| peers.contains(&entry.address)) {
            return Self::default();
        }
        let known = map.nodes.iter().filter(|(_, entry)| entry.address.host != UNKNOWN_HOST);
        let left_behind = known.map(|(node, entry)| (entry.address.clone(), *node)).collect();
        Self { left_behind, own: map.nodes.get(&own).map(|entry| entry.address.clone()) }
    }

    pub fn is_left_behind(&self, address: &NodeAddress) -> bool {
        self.left_behind.contains_key(address)
    }

    /// How many addresses are left behind. That number only falls.
    pub fn count(&self) -> usize {
        self.left_behind.len()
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

    /// A node of this installation says that it has this address.
    pub fn note_address(&mut self, node: NodeId, address: &NodeAddress) {
        if self.left_behind.remove(address) == Some(node) {
            *self = Self::default();
        }
    }
}
