//! The decisions of Raft's leader. Each is a function of the map and of the nodes' beacons, so a new leader needs no hand-over.
//!
//! This file admits nodes, notes the durability and the secret, and raises the version. `reigns` chooses each group's primary and members. `asynchronous`
//! has what differs in an asynchronous cluster, and `replicated` what that mode adds. `last_resort` chooses a primary where no complete copy
//! is left. `voters` chooses Raft's own nodes.

mod asynchronous;
mod last_resort;
mod reigns;
mod replicated;
mod voters;

pub(super) use voters::{VOTERS_USUAL, first_voters};

use super::consensus::{AppliedState, VoterChange};
use super::map::{Arrival, ClusterMap, GROUP_NODES_MAX, MadeSecret, MapEntry, SecretKey};
use super::message::{Applicant, Beacon};
use super::names::{GroupId, Members, NodeId};
use super::node_entry::NodeEntry;
use super::peers::Peer;
use super::rules::FailoverRules;
use super::versions::{ProtocolVersion, VersionRange};
use reigns::ReignPlanner;
use simurgh_protocol::config::GroupDurability;
use std::collections::BTreeMap;

/// What the leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// These entries do not depend on each other.
    Propose(Vec<MapEntry>),
    ChangeVoters(VoterChange),
    RaiseVersion(ProtocolVersion),
    Transfer(NodeId),
}

pub(super) struct Planner<'a> {
    pub leader: NodeId,
    pub applied: &'a AppliedState,
    /// The nodes that were heard lately, with the leader itself.
    pub alive: BTreeMap<NodeId, &'a Peer>,
    /// The nodes of the map that have been silent for the timeout. After a start or a pause, some are in neither set.
    pub lost: Members,
    /// Those of them that have been silent for `failover_ms`.
    pub failed: Members,
    /// Those of them that have been silent for longer than a replica may be.
    pub expired: Members,
    /// Those of them that most voters hear.
    pub overheard: Members,
    /// Those of them that have stopped in order.
    pub stopped: Members,
    /// The nodes that have last said that they lead without their members.
    pub asynchronous: Members,
    /// The nodes that have counted as failed within the timeout. Some may be back.
    pub lately_failed: Members,
    /// The nodes whose addresses in the map may lead to the installation of which this one is a copy.
    pub left_behind: Members,
    /// The nodes that have Raft's whole log.
    pub in_step: Members,
    /// The leader is about to join another cluster, so it admits nobody.
    pub is_leaving: bool,
    /// An operator waits for the end of an upgrade.
    pub may_raise_version: bool,
    pub secret_seed: SecretKey,
    pub now_ms: u64,
    pub rules: FailoverRules,
    /// For how long the leader has known of each group's newest epoch.
    pub epoch_ages_ms: BTreeMap<GroupId, u64>,
}

impl Planner<'_> {
    /// The most urgent decision.
    pub fn decide(&self) -> Option<Decision> {
        // Every node that this release talks with knows its oldest version, so this step waits for nobody.
        if self.applied.version.is_retired() {
            return Some(Decision::RaiseVersion(VersionRange::OFFERED.oldest));
        }
        let about_group = |(id, group)| {
            ReignPlanner { planner: self, group, epoch_age_ms: self.epoch_ages_ms.get(id).copied().unwrap_or(0) }
                .decide()
        };
        let mut entries: Vec<MapEntry> = self.map().groups.iter().filter_map(about_group).collect();
        entries.extend(self.left_behind.iter().filter_map(|node| self.forget_address(*node)));
        entries.extend(self.alive.iter().filter_map(|(node, peer)| self.admit(*node, peer)));
        entries.extend(self.note_down());
        entries.extend(self.note_durability());
        entries.extend(self.note_secret());
        let proposal = (!entries.is_empty()).then_some(Decision::Propose(entries));
        proposal
            .or_else(|| self.better_listener().map(Decision::Transfer))
            .or_else(|| self.change_voters())
            .or_else(|| self.raise_version())
            .or_else(|| self.leave_to_replica())
    }

    /// A node has not failed if only this leader cannot hear it. Another leader will judge it, or else it stays if it leads alone,
    /// because its writes would be lost.
    pub fn spare_overheard(&mut self) {
        let has_other_judge = self.better_listener().is_some();
        self.failed
            .retain(|node| !(self.overheard.contains(node) && (has_other_judge || self.asynchronous.contains(node))));
    }

    fn map(&self) -> &ClusterMap {
        &self.applied.map
    }

    fn beacon(&self, node: NodeId) -> Option<&Beacon> {
        self.alive.get(&node).filter(|peer| peer.cluster == Some(self.map().id)).map(|peer| &peer.beacon)
    }

    /// A node that asks to join, or whose entry has changed.
    fn admit(&self, node: NodeId, peer: &Peer) -> Option<MapEntry> {
        if peer.newest_version < self.applied.version {
            return None;
        }
        let (map, entry) = (self.map(), &peer.beacon.node);
        let arrival = match (map.nodes.get(&node), &peer.beacon.applicant) {
            (Some(known), _) => (known != entry && known.is_arbiter == entry.is_arbiter).then_some(Arrival::Known)?,
            (None, Some(Applicant::Joins { cluster, groups_wanted })) if *cluster == map.id => {
                match place_of(map, entry) {
                    Some(old) => self.lost.contains(&old).then_some(Arrival::Replaces(old))?,
                    None if has_lost_its_place(map, peer) => return None,
                    None => Arrival::Listed { groups_wanted: *groups_wanted, run: peer.run },
                }
            }
            (None, _) => arrival_of_guest(map, peer).filter(|_| !self.is_leaving)?,
        };
        map.check_arrival(node, entry, &arrival).ok()?;
        Some(MapEntry::Join { node, entry: Box::new(entry.clone()), arrival })
    }

    /// Neither a later start nor a client may follow such an address. The node tells its new one when it comes.
    fn forget_address(&self, node: NodeId) -> Option<MapEntry> {
        let entry = self.map().nodes.get(&node).filter(|_| !self.alive.contains_key(&node))?;
        Some(MapEntry::Join { node, entry: Box::new(entry.without_address()), arrival: Arrival::Known })
    }

    /// A node that is away holds the version back, because it may return with the previous release.
    fn raise_version(&self) -> Option<Decision> {
        let newest = self.alive.get(&self.leader)?.newest_version;
        let is_ready = |node: &NodeId| {
            !self.lost.contains(node) && self.alive.get(node).is_some_and(|peer| peer.newest_version >= newest)
        };
        let is_due = self.may_raise_version && newest > self.applied.version && self.map().nodes.keys().all(is_ready);
        is_due.then_some(Decision::RaiseVersion(newest))
    }

    /// A node with `group-durability auto` follows the map's quorum. So a quorum ends only once every node asks for less. A single
    /// node may have just left another cluster, and still show the durability of that.
    fn note_durability(&self) -> Option<MapEntry> {
        let map = self.map();
        let waits_for_quorum = !map.waits_for_quorum;
        let agrees = |node: &NodeId| {
            let durability = self.beacon(*node).and_then(Beacon::durability);
            durability.is_some_and(|durability| (durability == GroupDurability::Quorum) == waits_for_quorum)
        };
        let is_due = map.nodes.len() > 1 && map.nodes.keys().all(agrees);
        is_due.then_some(MapEntry::NoteDurability { waits_for_quorum })
    }

    /// A group that was formed before version 7 gets its secret in two steps, so that no node is shut out before it has the key.
    fn note_secret(&self) -> Option<MapEntry> {
        let map = self.map();
        let Some(secret) = map.secret else {
            let offered = || MadeSecret { is_required: false, ..MadeSecret::new(self.secret_seed, map.id) };
            return (self.applied.version >= ProtocolVersion::V7).then(offered).map(MapEntry::NoteSecret);
        };
        let has_key = |node: &NodeId| self.beacon(*node).is_some_and(|beacon| beacon.map_index >= self.applied.index);
        let is_due = !secret.is_required && map.nodes.keys().all(has_key);
        is_due.then_some(MapEntry::NoteSecret(MadeSecret { is_required: true, ..secret }))
    }

    /// In a small cluster each node hears all others, and needs no such entry.
    fn note_down(&self) -> Option<MapEntry> {
        let map = self.map();
        let is_down =
            |node: &NodeId| self.lost.contains(node) || (map.down.contains(node) && !self.alive.contains_key(node));
        let down: Members = map
            .nodes
            .keys()
            .copied()
            .filter(|node| map.nodes.len() > GROUP_NODES_MAX && is_down(node) && !self.overheard.contains(node))
            .collect();
        (down != map.down).then_some(MapEntry::NoteDown(down))
    }
}

/// How a peer would come that is a cluster of its own and asks to join this one.
pub(super) fn arrival_of_guest(map: &ClusterMap, peer: &Peer) -> Option<Arrival> {
    let Some(Applicant::Brings { cluster, slots, leftovers }) = &peer.beacon.applicant else { return None };
    (*cluster == map.id).then(|| Arrival::Brings { slots: slots.clone(), leftovers: leftovers.clone(), run: peer.run })
}

/// The node that a newcomer replaces: the one with its name, or else with its address.
fn place_of(map: &ClusterMap, entry: &NodeEntry) -> Option<NodeId> {
    let namesake = map.nodes.iter().find(|(_, known)| known.name == entry.name);
    namesake.or(map.nodes.iter().find(|(_, known)| known.address == entry.address)).map(|(node, _)| *node)
}

/// Whether a node returns with keys, and would be put into some other group, whose data would replace them.
pub(super) fn has_lost_its_place(map: &ClusterMap, Peer { beacon, .. }: &Peer) -> bool {
    let has_keys = beacon.synced.offset > 0;
    let returns = matches!(beacon.applicant, Some(Applicant::Joins { .. })) && beacon.condition.former_id.is_some();
    returns && has_keys && !map.is_unsharded() && place_of(map, &beacon.node).is_none()
}
