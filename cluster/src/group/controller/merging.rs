//! An empty cluster joins another node by node, so that new nodes may get CLUSTER MEET in any order.
//!
//! The node of the lighter cluster that takes part in the meeting applies as a single node would, and keeps its id. The others follow
//! once they hear a node of their own map in the other cluster. A replica arrives as a group of its own, and then joins its primary.

use super::GroupController;
use super::meeting::NO_TICKET;
use crate::group::condition::ClusterWeight;
use crate::group::map::MapChange;
use crate::group::names::{GroupId, NodeId};
use crate::group::peers::Peer;
use crate::group::versions::ProtocolVersion;
use simurgh_protocol::HashSlot;

/// Of two clusters, the one with the lower rank moves.
type Rank = (usize, usize, GroupId);

/// `None` until the peer's cluster speaks version 4.
fn rank_of(peer: &Peer) -> Option<Rank> {
    Some((peer.beacon.condition.weight?.slots, peer.beacon.cluster_nodes, peer.cluster?))
}

fn have_room(one: Rank, other: Rank) -> bool {
    one.0.saturating_add(other.0) <= usize::from(HashSlot::COUNT)
}

impl GroupController {
    /// What this node's beacon says about its cluster.
    pub(super) fn weight(&self) -> Option<ClusterWeight> {
        let map = self.map()?;
        let has_keys = |node: &NodeId| self.peers.heard.get(node).is_some_and(|peer| peer.beacon.load.keys > 0);
        let may_move = self.settings.is_sharded && self.is_small() && self.data.load.keys == 0;
        let is_empty = may_move && !map.nodes.keys().any(has_keys);
        Some(ClusterWeight { slots: self.routes.assigned_slots, is_empty })
    }

    fn own_rank(&self) -> Option<Rank> {
        self.map().map(|map| (self.routes.assigned_slots, map.nodes.len(), map.id))
    }

    /// Whether an invitation of this other cluster is welcome.
    pub(super) fn may_move_to(&self, cluster: GroupId) -> bool {
        self.is_single() || self.meetings.host == Some(cluster)
    }

    /// Whether a meeting with this node of another cluster of several nodes is in vain.
    pub(super) fn cannot_merge_with(&self, peer: &Peer) -> bool {
        let Some((own, theirs)) = self.own_rank().zip(rank_of(peer)) else {
            return peer.newest_version < ProtocolVersion::V4;
        };
        let lighter = if own < theirs { self.weight() } else { peer.beacon.condition.weight };
        let is_under_way = self.meetings.is_applying() || peer.beacon.applicant.is_some();
        let may_begin = have_room(own, theirs) && lighter.is_some_and(|weight| weight.is_empty);
        !is_under_way && !may_begin
    }

    /// The cluster that this node of a cluster of several nodes applies to.
    pub(super) fn choose_larger_cluster(&self) -> Option<GroupId> {
        let (map, own) = self.map().zip(self.own_rank()).filter(|_| self.keeps_ids() && !self.identity.is_removed)?;
        let is_drawn_by = |node: NodeId, peer: &Peer, theirs: Rank| {
            let has_moved = map.nodes.contains_key(&node) && peer.beacon.applicant.is_none();
            let may_follow = self.data.load.keys == 0 && self.meetings.declined_by != Some(theirs.2);
            let may_begin = || {
                have_room(own, theirs)
                    && self.weight().is_some_and(|weight| weight.is_empty)
                    && !map.nodes.keys().any(|node| self.is_down(*node))
            };
            self.meetings.host == Some(theirs.2)
                || (has_moved && may_follow)
                || (self.meetings.has_met(node) && may_begin())
        };
        let foreign = self.alive().filter(|(_, peer)| peer.cluster != Some(map.id) && peer.beacon.cluster_nodes > 1);
        let ranks = foreign.filter_map(|(node, peer)| {
            rank_of(peer).filter(|theirs| *theirs > own && is_drawn_by(node, peer, *theirs))
        });
        ranks.max_by_key(|rank| (Some(rank.2) == self.meetings.host, *rank)).map(|(.., cluster)| cluster)
    }

    /// The node is about to enter another cluster. It goes on answering the nodes that it leaves behind, so that they follow.
    pub(super) fn note_departure(&mut self) {
        let until_ms = self.meeting_end_ms();
        let others = self.map().into_iter().flat_map(|map| map.nodes.keys()).filter(|node| **node != self.identity.id);
        for node in others.copied().collect::<Vec<_>>() {
            self.meetings.note_met(node, until_ms);
        }
        let primary = self.record().and_then(|group| group.shown_primary()).filter(|node| *node != self.identity.id);
        self.meetings.former_primary = primary.map(|primary| (primary, until_ms)).or(self.meetings.former_primary);
    }

    pub(super) fn rejoin_former_primary(&mut self) {
        let Some((primary, until_ms)) = self.meetings.former_primary else { return };
        if self.map().is_some_and(|map| map.nodes.contains_key(&primary)) {
            self.queue(NO_TICKET, vec![MapChange::Replicate(primary)]);
        } else if self.now_ms < until_ms {
            return;
        }
        self.meetings.former_primary = None;
    }
}
