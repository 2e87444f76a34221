//! Forming a group, joining one, and leaving it.
//!
//! A group forms only when every node of `group-peers` is there, has never been in a group, and names the same nodes. So a node
//! that returns empty cannot form a second one. A node never gives up keys that the group has not written.

use super::GroupController;
use super::admission::{Admission, founders, listed_node, may_give_up_data, offered_cluster};
use super::adoption::follow_own_file;
use super::local::LocalNode;
use crate::group::consensus::AppliedState;
use crate::group::map::{ClusterMap, GroupRecord, MadeSecret, SharedCatalog, UserChanges};
use crate::group::message::{Applicant, Expulsion};
use crate::group::names::{GroupId, Members, NodeId, is_valid_name};
use crate::group::node_entry::NodeEntry;
use crate::group::planner::first_voters;
use crate::group::versions::ProtocolVersion;
use bytes::Bytes;
use simurgh_protocol::SlotSet;
use simurgh_protocol::config::GroupDurability;
use std::collections::{BTreeMap, BTreeSet};

/// How many addresses a node without `group-peers` keeps, to find its cluster again.
const KNOWN_ADDRESSES_MAX: usize = 16;

/// What a node takes along into a cluster of its own.
#[derive(Default)]
pub(super) struct Heritage {
    /// Besides those of an earlier group.
    pub users: UserChanges,
    pub catalog: Bytes,
    pub slots: SlotSet,
    pub leftovers: SlotSet,
    pub waits_for_quorum: bool,
    /// An upgrade that was open stays open.
    pub version: Option<ProtocolVersion>,
}

impl GroupController {
    /// Takes the next step of a node without a group.
    pub(super) fn seek_group(&mut self) {
        self.local.choose_name();
        if self.local.membership.raft().is_some() || self.local.membership.is_removed() || self.local.run.is_loading() {
            return;
        }
        let obstacle = match offered_cluster(&self.local) {
            _ if self.local.membership.nodes_file().is_some() => self.try_to_adopt(false).err(),
            _ if self.local.begins_alone() && self.local.membership.identity().former_cluster.is_none() => {
                self.found_alone(self.local.settings.bound_host.clone(), Heritage::default()).err()
            }
            Some(group) => self.check_joining(group).err(),
            None if self.local.membership.former().is_some() && self.local.settings.is_sharded => {
                Some(self.awaited_for_recovery())
            }
            None => self.try_to_form().err(),
        };
        self.admission.note_obstacle(&self.local, &mut self.outbox, obstacle);
    }

    fn check_joining(&self, group: GroupId) -> Result<(), String> {
        if !may_give_up_data(&self.local, group) && self.local.settings.is_sharded {
            return Err("it has keys that the cluster has not written, and joining would erase them. To add it with \
                        them, send it GROUP RECOVER FORCE and then CLUSTER MEET. To add it without them, start it with \
                        an empty folder"
                .to_owned());
        }
        if !may_give_up_data(&self.local, group) {
            return Err("it has keys that the group has not written, and joining would erase them. Start it with an \
                        empty folder"
                .to_owned());
        }
        let name = self.local.membership.identity().name.as_ref();
        match self.local.alive().find(|(_, peer)| Some(&peer.beacon.node.name) == name) {
            Some((_, peer)) => Err(format!("the node at {} has the same group-node-name", peer.beacon.node.address)),
            None if self.local.alive().any(|(_, peer)| peer.beacon.leader.is_some()) => {
                self.admission.refusal().map_or(Ok(()), Err)
            }
            None if self.local.settings.is_sharded => Err(self.awaited_for_recovery()),
            None => {
                Err("the group has no leader that could admit it, because a majority of the voters is away".to_owned())
            }
        }
    }

    /// Forms the group if this node is the one to do so: the one with keys, or else the one with the first name.
    fn try_to_form(&mut self) -> Result<(), String> {
        let founders = founders(&self.local)?;
        let Some(own) = self.as_peer() else { return Ok(()) };
        let peer_of = |node: &NodeId| self.local.peers.heard.get(node).unwrap_or(&own);
        let mut holders = Members::new();
        for node in &founders {
            match &peer_of(node).beacon.applicant {
                Some(Applicant::Forms { founders: theirs, has_keys }) if *theirs == founders => {
                    holders.extend(has_keys.then_some(*node));
                }
                _ => {
                    let name = &peer_of(node).beacon.node.name;
                    return Err(format!("{name} lists other nodes, cannot reach them all, or has been in a group"));
                }
            }
        }
        let nodes: BTreeMap<NodeId, NodeEntry> =
            founders.iter().map(|node| (*node, peer_of(node).beacon.node.clone())).collect();
        check_founders(&nodes, &holders)?;
        let version = founders.iter().map(|node| peer_of(node).newest_version).min().expect("this node is a founder");
        let founder = holders.first().or(founders.iter().min_by_key(|node| &nodes[*node].name));
        if founder == Some(&self.local.id()) {
            let (mut nodes, id) = (nodes, GroupId::from_random(self.random.draw()));
            let listed = self.local.settings.peers.iter().filter_map(|address| listed_node(&self.local, address));
            let listed: Vec<_> = listed.filter_map(|node| nodes.remove_entry(&node)).collect();
            let groups = self.local.settings.groups_wanted;
            let mut map = ClusterMap::of_founders(id, &listed, holders.first().copied(), groups)?;
            let wants_quorum = |node| peer_of(node).beacon.durability() == Some(GroupDurability::Quorum);
            map.waits_for_quorum = founders.iter().all(wants_quorum);
            let what = if map.groups.len() > 1 { "cluster" } else { "group" };
            self.outbox.inform(format!("A new {what} of {} nodes is formed", founders.len()));
            self.found(map, version);
        }
        Ok(())
    }

    /// GROUP CREATE and GROUP RECOVER. The node keeps the slots of its group, the catalog and the durability.
    pub(super) fn found_anew(&mut self, host: String, users: UserChanges, expects_slots: bool) -> Result<(), String> {
        let own = last_slots(&self.local, expects_slots);
        let own = own.or_else(|| Some((self.local.membership.nodes_file()?.own_slots(), SlotSet::default())));
        let unknown = if self.local.settings.is_sharded { SlotSet::default() } else { SlotSet::all() };
        let (slots, leftovers) = own.unwrap_or((unknown, SlotSet::default()));
        let last = self.local.membership.last_state();
        let catalog = last.map(|applied| applied.map.catalog.bytes.clone()).unwrap_or_default();
        let waits_for_quorum = last.is_some_and(|applied| applied.map.waits_for_quorum);
        let version = last.map(|applied| applied.version);
        self.found_alone(host, Heritage { users, catalog, slots, leftovers, waits_for_quorum, version })
    }

    /// Becomes the primary and the only node of a new cluster.
    pub(super) fn found_alone(&mut self, host: String, heritage: Heritage) -> Result<(), String> {
        let Heritage { users, catalog, slots, leftovers, waits_for_quorum, version } = heritage;
        if self.local.settings.is_arbiter {
            return Err("an arbiter has no data. Use a node that has".to_owned());
        }
        // The operator may have come by loopback, so the first connection to a peer still decides the address.
        let address = self.local.own_address_with(self.local.addresses.local_host().or(Some(&host)));
        let address = address.filter(|address| is_valid_name(&address.host));
        let address = address.ok_or("this node does not know its own address. Set replica-announce-ip")?;
        self.forget_group();
        self.local.choose_name();
        let name = self.local.membership.identity().name.clone().unwrap_or_else(|| address.to_string());
        self.local.membership.set_name(Some(name.clone()));
        let id = GroupId::from_random(self.random.draw());
        let entry = self.local.entry_at(name, address);
        let mut map = ClusterMap::of_one(id, self.local.id(), entry, self.local.run.id(), slots, leftovers);
        map.users = users.into_iter().chain(self.local.membership.users().clone()).collect();
        map.waits_for_quorum = waits_for_quorum;
        if !catalog.is_empty() {
            map.catalog = SharedCatalog::at(map.first_index(), catalog);
        }
        self.outbox.inform(format!(
            "This node is now the only member of a new {}",
            if self.local.settings.is_cluster { "cluster" } else { "group" }
        ));
        self.found(map, version.unwrap_or(self.local.settings.versions.newest));
        Ok(())
    }

    fn found(&mut self, map: ClusterMap, version: ProtocolVersion) {
        let voters = first_voters(&map, self.local.id());
        let learners = map.nodes.keys().copied().filter(|node| !voters.contains(node)).collect();
        self.enter_first(AppliedState { index: map.first_index(), term: 1, voters, learners, map, version });
    }

    /// Enters a map that this node has made. The other nodes get its secret with their invitations.
    pub(super) fn enter_first(&mut self, mut applied: AppliedState) {
        if applied.version >= ProtocolVersion::V7 {
            applied.map.secret = Some(MadeSecret::new(self.local.settings.secret_seed, applied.map.id));
        }
        self.enter(applied);
    }

    /// A node that comes from another cluster or from `nodes.conf` was admitted with its own group, so it gives up nothing.
    pub(super) fn accept_invitation(&mut self, applied: AppliedState) {
        let is_expected = self.local.membership.raft().is_some() || self.local.membership.nodes_file().is_some();
        if applied.map.nodes.contains_key(&self.local.id())
            && (is_expected || may_give_up_data(&self.local, applied.map.id))
        {
            let what = if applied.map.is_unsharded() { "group" } else { "cluster" };
            self.outbox.inform(format!("This node has joined a {what} of {} nodes", applied.map.nodes.len()));
            self.meetings.note_departure(&self.local);
            // The map is older than this node's address if both nodes are copies.
            let has_moved = self.local.own_address().as_ref() != Some(&applied.map.nodes[&self.local.id()].address);
            self.enter(applied);
            if has_moved {
                self.local.check_relocation();
            }
        }
    }

    /// This id has never voted or acknowledged in that cluster, so it needs no vetting.
    pub(super) fn enter(&mut self, applied: AppliedState) {
        self.local.run.note_vetted();
        self.local.run.set_unsure_epoch(None);
        self.admission = Admission::default();
        self.duties.forget_epochs();
        if let Some(file) = self.local.membership.enter(applied) {
            follow_own_file(&self.local, &mut self.requests, &mut self.outbox, file);
        }
    }

    /// Leaves once neither the map nor Raft knows this node.
    pub(super) fn notice_own_departure(&mut self) {
        let id = self.local.id();
        let Some(applied) = self.local.membership.applied() else { return };
        if !applied.includes(id) && !applied.map.nodes.contains_key(&id) && !self.local.membership.is_removed() {
            self.leave(if applied.map.removed.contains(&id) { Expulsion::Removed } else { Expulsion::Outdated });
        }
    }

    pub(super) fn leave(&mut self, cause: Expulsion) {
        match cause {
            Expulsion::Outdated => self.take_new_id("the group knows that it once had more, or has replaced it"),
            Expulsion::Removed => {
                self.local.membership.note_removed();
                self.outbox.warn(format!("This node has been removed from its group. {}", self.local.way_back()));
            }
        }
    }

    /// Gives up the votes and promises of the old id. The data stays until the primary replaces it.
    pub(super) fn take_new_id(&mut self, reason: &str) {
        if self.local.is_single()
            && self.found_anew(self.local.settings.bound_host.clone(), UserChanges::new(), false).is_ok()
        {
            return self.outbox.warn(format!("This node has a new id, because {reason}"));
        }
        self.outbox.warn(format!("This node joins its group again as a new node, because {reason}"));
        self.forget_group();
    }

    fn forget_group(&mut self) {
        // Without `group-peers` and a last map, these are the only addresses that the node has.
        let known = self.local.map().into_iter().flat_map(|map| map.nodes.values()).map(|entry| entry.address.clone());
        let known: Vec<_> = known.take(KNOWN_ADDRESSES_MAX).collect();
        self.local.membership.start_over(NodeId::from_random(self.random.draw()), &self.local.settings);
        if self.local.settings.peers.is_empty() && self.local.membership.former().is_none() {
            self.local.settings.peers = known;
        }
        self.local.run.trust_copy();
        self.local.run.set_unsure_epoch(None);
        self.local.begin_life();
        self.local.peers.memories.clear();
        self.duties.forget_epochs();
    }
}

/// In cluster mode: the slots and the leftovers of this node's group, as it has last known them.
fn last_slots(local: &LocalNode, expects_slots: bool) -> Option<(SlotSet, SlotSet)> {
    let map = &local.membership.last_state().filter(|_| local.settings.is_cluster)?.map;
    let id = local.membership.group().or(local.membership.identity().former_group)?;
    let Some(group) = map.groups.get(&id) else {
        let ended = local.membership.identity().ended_group.as_ref()?;
        return Some((ended.slots.without(&map.assigned_slots()), ended.leftovers.clone()));
    };
    // Keys that were arriving are leftovers only if their migration cannot have finished since. Only its target can tell.
    let is_target =
        local.membership.record().and_then(GroupRecord::current_reign).is_some_and(|reign| reign.run == local.run.id());
    let leftovers = if is_target && !expects_slots { map.copied_slots(id) } else { group.leftovers.clone() };
    Some((group.slots.clone(), leftovers))
}

fn check_founders(nodes: &BTreeMap<NodeId, NodeEntry>, holders: &Members) -> Result<(), String> {
    if holders.len() > 1 {
        let names: Vec<&str> = holders.iter().map(|node| nodes[node].name.as_str()).collect();
        return Err(format!("{} all have keys. Only one node may bring data, so empty the others", names.join(", ")));
    }
    if nodes.values().map(|entry| &entry.name).collect::<BTreeSet<_>>().len() < nodes.len() {
        return Err("two nodes have the same group-node-name".to_owned());
    }
    if holders.iter().any(|node| nodes[node].is_arbiter) || nodes.values().all(|entry| entry.is_arbiter) {
        return Err("an arbiter has keys, or all nodes are arbiters".to_owned());
    }
    Ok(())
}
