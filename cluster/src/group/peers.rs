//! What a node has heard of the others, and how it recognises one that has lost data.

use super::message::Beacon;
use super::names::{GroupId, LogEnd, NodeId};
use super::versions::ProtocolVersion;
use std::collections::BTreeMap;

/// Room for nodes outside the map, such as those that want to join.
const STRANGERS_MAX: usize = 128;

/// The most that a peer is known to have had on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Memory {
    pub run: u64,
    pub version: u64,
    pub group: Option<GroupId>,
    pub synced: LogEnd,
}

/// A peer's last beacon.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub run: u64,
    pub cluster: Option<GroupId>,
    pub beacon: Beacon,
    pub heard_ms: u64,
    /// The newest version of the protocol that it knows.
    pub newest_version: ProtocolVersion,
}

#[derive(Debug)]
pub(super) struct PeerTable {
    pub heard: BTreeMap<NodeId, Peer>,
    pub memories: BTreeMap<NodeId, Memory>,
    /// Since when this node has run without a break. Silence before that says nothing about the others.
    pub watching_since_ms: u64,
}

impl PeerTable {
    fn memory_before(&self, node: NodeId, run: u64) -> Option<&Memory> {
        self.memories.get(&node).filter(|memory| memory.run != run)
    }

    /// Whether the peer has started with an older state file than it once had. It may then have forgotten votes.
    pub fn has_old_state(&self, node: NodeId, run: u64, beacon: &Beacon) -> bool {
        self.memory_before(node, run).is_some_and(|memory| beacon.life <= memory.version)
    }

    /// The end that the peer's log once had, if it has started with less.
    pub fn shortfall(&self, node: NodeId, run: u64, beacon: &Beacon) -> Option<LogEnd> {
        let memory = self.memory_before(node, run).filter(|memory| beacon.group == memory.group)?;
        beacon.end_at_start.lacks(memory.synced).then_some(memory.synced)
    }

    /// Whether another process with the newcomer's id still runs at another address. The one that came first keeps the id.
    pub fn has_rival(&self, node: NodeId, newcomer: &Peer, timeout_ms: u64) -> bool {
        self.heard.get(&node).is_some_and(|known| {
            let is_running =
                !known.beacon.is_stopping && newcomer.heard_ms.saturating_sub(known.heard_ms) <= timeout_ms;
            is_running && known.run != newcomer.run && known.beacon.node.address != newcomer.beacon.node.address
        })
    }

    /// `map_nodes` is the size of this node's map.
    pub fn note(&mut self, node: NodeId, peer: Peer, is_in_map: bool, map_nodes: usize) {
        if is_in_map {
            let Beacon { version, synced, group, .. } = peer.beacon;
            let memory = self.memories.entry(node).or_insert(Memory { run: peer.run, version, group, synced });
            // A node that goes to another group gives up its log.
            if group != memory.group && version >= memory.version {
                (memory.group, memory.synced) = (group, synced);
            } else if group == memory.group {
                memory.synced = synced.max(memory.synced);
            }
            (memory.run, memory.version) = (peer.run, version.max(memory.version));
        }
        if is_in_map || self.heard.contains_key(&node) || self.heard.len() < map_nodes + STRANGERS_MAX {
            self.heard.insert(node, peer);
        }
    }

    /// Whether a beacon of this run has been accepted.
    pub fn trusts(&self, node: NodeId, run: u64) -> bool {
        self.heard.get(&node).is_some_and(|peer| peer.run == run)
    }

    /// The peers that were heard within `timeout_ms`.
    pub fn alive(&self, now_ms: u64, timeout_ms: u64) -> impl Iterator<Item = (NodeId, &Peer)> {
        let is_alive = move |peer: &Peer| now_ms.saturating_sub(peer.heard_ms) <= timeout_ms;
        self.heard.iter().filter(move |(_, peer)| is_alive(peer)).map(|(node, peer)| (*node, peer))
    }

    /// For how long this node has listened for the peer in vain.
    pub fn silent_ms(&self, node: NodeId, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.heard.get(&node).map_or(0, |peer| peer.heard_ms).max(self.watching_since_ms))
    }

    /// Forgets the nodes outside the group that have been silent since `before_ms`.
    pub fn forget_strangers(&mut self, is_known: impl Fn(NodeId) -> bool, before_ms: u64) {
        self.heard.retain(|node, peer| is_known(*node) || peer.heard_ms >= before_ms);
        self.memories.retain(|node, _| is_known(*node));
    }
}
