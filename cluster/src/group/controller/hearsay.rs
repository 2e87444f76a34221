//! Tells a node that has failed from one that only this node cannot hear.
//!
//! Each voter says in its beacon whom it does not hear. A silent node that a majority of the voters hears is *overheard*: it serves
//! on, and clients are sent to it.

use super::GroupController;
use crate::group::map::majority_of;
use crate::group::names::{Members, NodeId};

impl GroupController {
    /// Half the timeout for a witness's silence, and half for the age of its beacon. So hearsay never delays a failover.
    fn witness_ms(&self) -> u64 {
        self.settings.timeout_ms / 2
    }

    /// What this node tells the others. `None` unless it is a voter.
    pub(super) fn unheard(&self) -> Option<Members> {
        let nodes = self.map().filter(|_| self.is_voter(self.identity.id))?.nodes.keys().copied();
        Some(nodes.filter(|node| *node != self.identity.id && !self.has_just_heard(*node)).collect())
    }

    fn has_just_heard(&self, node: NodeId) -> bool {
        let peer = self.peers.heard.get(&node).filter(|peer| !peer.beacon.is_stopping);
        peer.is_some_and(|peer| self.now_ms.saturating_sub(peer.heard_ms) <= self.witness_ms())
    }

    /// Whether a majority of the voters hears a node that is silent here. The node counts among them, but cannot be the only one.
    pub(super) fn is_overheard(&self, node: NodeId) -> bool {
        let Some(applied) = self.raft.as_ref().map(|raft| &raft.log().applied) else { return false };
        let has_stopped = self.peers.heard.get(&node).is_some_and(|peer| peer.beacon.is_stopping);
        if has_stopped || !self.is_contact(node) || !self.is_down(node) {
            return false;
        }
        let is_witness = |voter: &&NodeId| {
            let peer = self.peers.heard.get(voter).filter(|_| self.has_just_heard(**voter));
            // A witness with an older map may not know the node.
            peer.is_some_and(|peer| peer.beacon.hears(node) && peer.beacon.cluster_nodes == applied.map.nodes.len())
        };
        let witnesses = applied.voters.iter().filter(is_witness).count();
        witnesses > 0 && witnesses + usize::from(applied.voters.contains(&node)) >= majority_of(applied.voters.len())
    }

    /// Whether a node is silent for longer than `ms`, and a majority of the voters has been heard well after it. A leader that goes deaf
    /// misses one node first, and the others would still obey its call for an election.
    pub(super) fn is_silent_alone(&self, node: NodeId, ms: u64) -> bool {
        let silent_ms = |node: NodeId| self.peers.silent_ms(node, self.now_ms);
        let is_later =
            |voter: &&NodeId| **voter == self.identity.id || silent_ms(**voter) + self.witness_ms() <= silent_ms(node);
        let voters = self.raft.as_ref().map(|raft| &raft.log().applied.voters);
        silent_ms(node) > ms
            && voters.is_some_and(|voters| voters.iter().filter(is_later).count() >= majority_of(voters.len()))
    }

    pub(super) fn overheard(&self) -> Members {
        self.map()
            .into_iter()
            .flat_map(|map| map.nodes.keys().copied())
            .filter(|node| self.is_overheard(*node))
            .collect()
    }
}
