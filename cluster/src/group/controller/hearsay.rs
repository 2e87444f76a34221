//! Tells a node that has failed from one that only this node cannot hear.
//!
//! Each voter says in its beacon whom it does not hear. A silent node that a majority of the voters hears is *overheard*: it serves
//! on, and clients are sent to it.

use super::local::LocalNode;
use crate::group::map::majority_of;
use crate::group::names::{Members, NodeId};

/// Half the timeout for a witness's silence, and half for the age of its beacon. So hearsay never delays a failover.
fn witness_ms(local: &LocalNode) -> u64 {
    local.settings.rules.timeout_ms / 2
}

/// What this node tells the others. `None` unless it is a voter.
pub(super) fn unheard(local: &LocalNode) -> Option<Members> {
    let nodes = local.map().filter(|_| local.membership.is_voter(local.id()))?.nodes.keys().copied();
    Some(nodes.filter(|node| *node != local.id() && !has_just_heard(local, *node)).collect())
}

fn has_just_heard(local: &LocalNode, node: NodeId) -> bool {
    let peer = local.peers.heard.get(&node).filter(|peer| !peer.beacon.is_stopping);
    peer.is_some_and(|peer| local.now_ms.saturating_sub(peer.heard_ms) <= witness_ms(local))
}

/// Whether a majority of the voters hears a node that is silent here. The node counts among them, but cannot be the only one.
pub(super) fn is_overheard(local: &LocalNode, node: NodeId) -> bool {
    let Some(applied) = local.membership.applied() else { return false };
    let has_stopped = local.peers.heard.get(&node).is_some_and(|peer| peer.beacon.is_stopping);
    if has_stopped || !local.membership.is_contact(node) || !local.is_down(node) {
        return false;
    }
    let is_witness = |voter: &&NodeId| {
        let peer = local.peers.heard.get(voter).filter(|_| has_just_heard(local, **voter));
        // A witness with an older map may not know the node.
        peer.is_some_and(|peer| peer.beacon.hears(node) && peer.beacon.cluster_nodes == applied.map.nodes.len())
    };
    let witnesses = applied.voters.iter().filter(is_witness).count();
    witnesses > 0 && witnesses + usize::from(applied.voters.contains(&node)) >= majority_of(applied.voters.len())
}

/// Whether a node is silent for longer than `ms`, and a majority of the voters has been heard well after it. A leader that goes deaf
/// misses one node first, and the others would still obey its call for an election.
pub(super) fn is_silent_alone(local: &LocalNode, node: NodeId, ms: u64) -> bool {
    let silent_ms = |node: NodeId| local.peers.silent_ms(node, local.now_ms);
    let is_later = |voter: &&NodeId| **voter == local.id() || silent_ms(**voter) + witness_ms(local) <= silent_ms(node);
    let voters = local.membership.voters();
    silent_ms(node) > ms
        && voters.is_some_and(|voters| voters.iter().filter(is_later).count() >= majority_of(voters.len()))
}

pub(super) fn overheard(local: &LocalNode) -> Members {
    local
        .map()
        .into_iter()
        .flat_map(|map| map.nodes.keys().copied())
        .filter(|node| is_overheard(local, *node))
        .collect()
}
