//! What a node without a group may apply for, and why it is still outside.

use super::local::LocalNode;
use super::meeting::Meetings;
use super::membership::Membership;
use super::outbox::Outbox;
use crate::group::message::Applicant;
use crate::group::names::{GroupId, Members, NodeAddress, NodeId};
use crate::group::peers::Peer;

#[derive(Default)]
pub(super) struct Admission {
    /// Why the node is not in a group yet.
    obstacle: Option<String>,
    /// Why the leader of its former cluster does not admit it.
    refusal: Option<String>,
}

impl Admission {
    pub fn obstacle(&self) -> Option<String> {
        self.obstacle.clone()
    }

    pub fn refusal(&self) -> Option<String> {
        self.refusal.clone()
    }

    pub fn note_obstacle(&mut self, local: &LocalNode, outbox: &mut Outbox, obstacle: Option<String>) {
        // At first the peers are merely starting too.
        if obstacle != self.obstacle && local.now_ms - local.started_ms >= local.settings.rules.timeout_ms {
            self.obstacle.clone_from(&obstacle);
            if let Some(obstacle) = obstacle {
                outbox.warn(format!("This node is in no group yet: {obstacle}"));
            }
        }
    }

    pub fn note_declined(&mut self, membership: &Membership, reason: &str) {
        if membership.raft().is_none() {
            self.refusal = Some(reason.to_owned());
        }
    }
}

/// A single node at a listed address has been reset, and is not the cluster that the list means.
pub(super) fn offered_cluster(local: &LocalNode) -> Option<GroupId> {
    // A stranger calls if one of its nodes once had this address.
    let is_meant = |peer: &Peer| {
        local.settings.peers.is_empty()
            || local.addresses.listed_for(peer.run).is_some()
            || local.settings.peers.contains(&peer.beacon.node.address)
            || peer.cluster == local.membership.identity().former_cluster
    };
    let offers = local
        .alive()
        .filter(|(_, peer)| is_meant(peer))
        .filter_map(|(_, peer)| Some((peer.cluster?, peer.beacon.cluster_nodes)));
    offers
        .max_by_key(|(cluster, nodes)| (Some(*cluster) == local.membership.identity().former_cluster, *nodes))
        .map(|(cluster, _)| cluster)
}

/// What the beacon of a node without a group says.
pub(super) fn applicant(local: &LocalNode, meetings: &Meetings) -> Option<Applicant> {
    if local.membership.raft().is_some() {
        return meetings.application(&local.membership);
    }
    Some(match (offered_cluster(local), founders(local)) {
        _ if local.run.is_loading() || local.membership.nodes_file().is_some() => Applicant::Waiting,
        (Some(cluster), _) if may_give_up_data(local, cluster) => {
            Applicant::Joins { cluster, groups_wanted: local.settings.groups_wanted }
        }
        (None, Ok(founders)) => Applicant::Forms { founders, has_keys: local.data.has_keys },
        _ => Applicant::Waiting,
    })
}

pub(super) fn may_give_up_data(local: &LocalNode, cluster: GroupId) -> bool {
    let is_there = |group| {
        group == cluster
            || local.alive().any(|(_, peer)| (peer.cluster, peer.beacon.group) == (Some(cluster), Some(group)))
    };
    !local.data.has_keys
        || local.membership.identity().former_cluster == Some(cluster)
        || local.data.synced.is_some_and(|place| is_there(place.group))
}

pub(super) fn listed_node(local: &LocalNode, address: &NodeAddress) -> Option<NodeId> {
    let run = local.addresses.run_at(address)?;
    let own = (run == local.run.id()).then(|| local.id());
    own.or_else(|| local.alive().find(|(_, peer)| peer.run == run).map(|(node, _)| node))
}

/// The nodes of `group-peers`, if all of them are there.
pub(super) fn founders(local: &LocalNode) -> Result<Vec<NodeId>, String> {
    if local.membership.identity().former_cluster.is_some() {
        return Err("it has been in a group, and hears no node of it. If that group is gone for good, see GROUP \
                    RECOVER"
            .to_owned());
    }
    let node_at = |address| listed_node(local, address);
    let missing = local.settings.peers.iter().filter(|address| node_at(*address).is_none());
    let missing: Vec<String> = missing.map(ToString::to_string).collect();
    if !missing.is_empty() {
        return Err(format!("it waits for {} of group-peers", missing.join(", ")));
    }
    if local.addresses.listed_for(local.run.id()).is_none() {
        return Err("group-peers names neither this node nor a node that is in a group".to_owned());
    }
    Ok(local.settings.peers.iter().filter_map(node_at).collect::<Members>().into_iter().collect())
}
