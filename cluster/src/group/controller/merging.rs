//! An empty cluster joins another node by node, so that new nodes may get CLUSTER MEET in any order.
//!
//! The node of the lighter cluster that takes part in the meeting applies as a single node would, and keeps its id. The others follow
//! once they hear a node of their own map in the other cluster. A replica arrives as a group of its own, and then joins its primary.

use super::local::LocalNode;
use super::meeting::Meetings;
use super::routes::Routes;
use crate::group::condition::ClusterWeight;
use crate::group::names::{GroupId, NodeId};
use crate::group::peers::Peer;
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

/// What this node's beacon says about its cluster.
pub(super) fn weight(local: &LocalNode, routes: &Routes) -> Option<ClusterWeight> {
    let map = local.map()?;
    let has_keys = |node: &NodeId| local.peers.heard.get(node).is_some_and(|peer| peer.beacon.load.keys > 0);
    let may_move = local.settings.is_sharded && local.membership.is_small() && local.data.load.keys == 0;
    let is_empty = may_move && !map.nodes.keys().any(has_keys);
    Some(ClusterWeight { slots: routes.assigned_slots(), is_empty })
}

fn own_rank(local: &LocalNode, routes: &Routes) -> Option<Rank> {
    local.map().map(|map| (routes.assigned_slots(), map.nodes.len(), map.id))
}

/// Whether a meeting with this node of another cluster of several nodes is in vain.
pub(super) fn cannot_merge_with(local: &LocalNode, routes: &Routes, meetings: &Meetings, peer: &Peer) -> bool {
    let Some((own, theirs)) = own_rank(local, routes).zip(rank_of(peer)) else {
        return false;
    };
    let lighter = if own < theirs { weight(local, routes) } else { peer.beacon.condition.weight };
    let is_under_way = meetings.is_applying() || peer.beacon.applicant.is_some();
    let may_begin = have_room(own, theirs) && lighter.is_some_and(|weight| weight.is_empty);
    !is_under_way && !may_begin
}

/// The cluster that this node of a cluster of several nodes applies to.
pub(super) fn choose_larger_cluster(local: &LocalNode, routes: &Routes, meetings: &Meetings) -> Option<GroupId> {
    let (map, own) =
        local.map().zip(own_rank(local, routes)).filter(|_| local.keeps_ids() && !local.membership.is_removed())?;
    let is_drawn_by = |node: NodeId, peer: &Peer, theirs: Rank| {
        let has_moved = map.nodes.contains_key(&node) && peer.beacon.applicant.is_none();
        let may_follow = local.data.load.keys == 0 && meetings.declined_by() != Some(theirs.2);
        let may_begin = || {
            have_room(own, theirs)
                && weight(local, routes).is_some_and(|weight| weight.is_empty)
                && !map.nodes.keys().any(|node| local.is_down(*node))
        };
        meetings.host() == Some(theirs.2) || (has_moved && may_follow) || (meetings.has_met(node) && may_begin())
    };
    let foreign = local.alive().filter(|(_, peer)| peer.cluster != Some(map.id) && peer.beacon.cluster_nodes > 1);
    let ranks = foreign
        .filter_map(|(node, peer)| rank_of(peer).filter(|theirs| *theirs > own && is_drawn_by(node, peer, *theirs)));
    ranks.max_by_key(|rank| (Some(rank.2) == meetings.host(), *rank)).map(|(.., cluster)| cluster)
}
