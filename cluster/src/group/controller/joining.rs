//! Forming a group, joining one, and leaving it.
//!
//! A group forms only when every node of `group-peers` is there, has never been in a group, and names the same nodes. So a node
//! that returns empty cannot form a second one. A node never gives up keys that the group has not written.

use super::GroupController;
use crate::group::consensus::{self, AppliedState, ControlLog};
use crate::group::map::{ClusterMap, GroupRecord, SharedCatalog, UserChanges};
use crate::group::message::{Applicant, Expulsion};
use crate::group::names::{GroupId, Members, NodeAddress, NodeId, is_valid_name};
use crate::group::node_entry::NodeEntry;
use crate::group::peers::Peer;
use crate::group::planner::first_voters;
use crate::group::saved::EndedGroup;
use crate::group::versions::ProtocolVersion;
use bytes::Bytes;
use simurgh_protocol::SlotSet;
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
}

impl GroupController {
    fn choose_name(&mut self) {
        if self.identity.name.is_none() {
            // The address of a node that begins alone may be the same on all machines.
            let usual = if self.begins_alone() {
                Some(self.identity.id.to_string())
            } else {
                self.own_address().map(|own| own.to_string())
            };
            self.identity.name = self.settings.node_name.clone().or(usual);
            self.must_save |= self.identity.name.is_some();
        }
    }

    fn begins_alone(&self) -> bool {
        self.settings.is_cluster && self.settings.peers.is_empty()
    }

    /// Takes the next step of a node without a group.
    pub(super) fn seek_group(&mut self) {
        self.choose_name();
        if self.raft.is_some() || self.identity.is_removed || self.is_loading {
            return;
        }
        let obstacle = match self.offered_cluster() {
            _ if self.nodes_file.is_some() => self.try_to_adopt(false).err(),
            _ if self.begins_alone() && self.identity.former_cluster.is_none() => {
                self.found_alone(self.settings.bound_host.clone(), Heritage::default()).err()
            }
            Some(group) => self.check_joining(group).err(),
            None if self.former.is_some() && self.settings.is_sharded => Some(self.awaited_for_recovery()),
            None => self.try_to_form().err(),
        };
        // At first the peers are merely starting too.
        if obstacle != self.obstacle && self.now_ms - self.started_ms >= self.settings.timeout_ms {
            self.obstacle.clone_from(&obstacle);
            if let Some(obstacle) = obstacle {
                self.warn(format!("This node is in no group yet: {obstacle}"));
            }
        }
    }

    pub(super) fn alive(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.peers.alive(self.now_ms, self.settings.timeout_ms)
    }

    /// A single node at a listed address has been reset, and is not the cluster that the list means.
    fn offered_cluster(&self) -> Option<GroupId> {
        let offers = self.alive().filter_map(|(_, peer)| Some((peer.cluster?, peer.beacon.cluster_nodes)));
        offers
            .max_by_key(|(cluster, nodes)| (Some(*cluster) == self.identity.former_cluster, *nodes))
            .map(|(cluster, _)| cluster)
    }

    /// What the beacon of a node without a group says.
    pub(super) fn applicant(&self) -> Option<Applicant> {
        if self.raft.is_some() {
            return self.application();
        }
        Some(match (self.offered_cluster(), self.roster()) {
            _ if self.is_loading || self.nodes_file.is_some() => Applicant::Waiting,
            (Some(cluster), _) if self.may_give_up_data(cluster) => {
                Applicant::Joins { cluster, groups_wanted: self.settings.groups_wanted }
            }
            (None, Ok(roster)) => Applicant::Forms { roster, has_keys: self.data.has_keys },
            _ => Applicant::Waiting,
        })
    }

    fn may_give_up_data(&self, cluster: GroupId) -> bool {
        let is_there = |group| {
            group == cluster
                || self.alive().any(|(_, peer)| (peer.cluster, peer.beacon.group) == (Some(cluster), Some(group)))
        };
        !self.data.has_keys
            || self.identity.former_cluster == Some(cluster)
            || self.data.synced.is_some_and(|place| is_there(place.group))
    }

    fn check_joining(&self, group: GroupId) -> Result<(), String> {
        if !self.may_give_up_data(group) && self.settings.is_sharded {
            return Err("it has keys that the cluster has not written, and joining would erase them. To add it with \
                        them, send it GROUP RECOVER FORCE and then CLUSTER MEET. To add it without them, start it with \
                        an empty folder"
                .to_owned());
        }
        if !self.may_give_up_data(group) {
            return Err("it has keys that the group has not written, and joining would erase them. Start it with an \
                        empty folder"
                .to_owned());
        }
        match self.alive().find(|(_, peer)| Some(&peer.beacon.node.name) == self.identity.name.as_ref()) {
            Some((_, peer)) => Err(format!("the node at {} has the same group-node-name", peer.beacon.node.address)),
            None if self.alive().any(|(_, peer)| peer.beacon.leader.is_some()) => {
                self.refusal.clone().map_or(Ok(()), Err)
            }
            None if self.settings.is_sharded => Err(self.awaited_for_recovery()),
            None => {
                Err("the group has no leader that could admit it, because a majority of the voters is away".to_owned())
            }
        }
    }

    fn listed_node(&self, address: &NodeAddress) -> Option<NodeId> {
        let run = *self.addresses.listed_runs.get(address)?;
        let own = Some(self.identity.id).filter(|_| run == self.run);
        own.or_else(|| self.alive().find(|(_, peer)| peer.run == run).map(|(node, _)| node))
    }

    /// The nodes of `group-peers`, if all of them are there.
    fn roster(&self) -> Result<Vec<NodeId>, String> {
        if self.identity.former_cluster.is_some() {
            return Err("it has been in a group, and hears no node of it. If that group is gone for good, see GROUP \
                        RECOVER"
                .to_owned());
        }
        let node_at = |address| self.listed_node(address);
        let missing = self.settings.peers.iter().filter(|address| node_at(*address).is_none());
        let missing: Vec<String> = missing.map(ToString::to_string).collect();
        if !missing.is_empty() {
            return Err(format!("it waits for {} of group-peers", missing.join(", ")));
        }
        if self.listed_address().is_none() {
            return Err("group-peers names neither this node nor a node that is in a group".to_owned());
        }
        Ok(self.settings.peers.iter().filter_map(node_at).collect::<Members>().into_iter().collect())
    }

    /// Forms the group if this node is the one to do so: the one with keys, or else the one with the first name.
    fn try_to_form(&mut self) -> Result<(), String> {
        let roster = self.roster()?;
        let Some(own) = self.as_peer() else { return Ok(()) };
        let peer_of = |node: &NodeId| self.peers.heard.get(node).unwrap_or(&own);
        let mut holders = Members::new();
        for node in &roster {
            match &peer_of(node).beacon.applicant {
                Some(Applicant::Forms { roster: theirs, has_keys }) if *theirs == roster => {
                    holders.extend(has_keys.then_some(*node));
                }
                _ => {
                    let name = &peer_of(node).beacon.node.name;
                    return Err(format!("{name} lists other nodes, cannot reach them all, or has been in a group"));
                }
            }
        }
        let nodes: BTreeMap<NodeId, NodeEntry> =
            roster.iter().map(|node| (*node, peer_of(node).beacon.node.clone())).collect();
        check_founders(&nodes, &holders)?;
        let version = first_version(roster.iter().map(peer_of), holders.first().map(peer_of))?;
        let founder = holders.first().or(roster.iter().min_by_key(|node| &nodes[*node].name));
        if founder == Some(&self.identity.id) {
            let (mut nodes, id) = (nodes, GroupId::from_random(self.draw()));
            let listed = self.settings.peers.iter().filter_map(|address| self.listed_node(address));
            let listed: Vec<_> = listed.filter_map(|node| nodes.remove_entry(&node)).collect();
            let map = ClusterMap::of_roster(id, &listed, holders.first().copied(), self.settings.groups_wanted)?;
            let what = if map.groups.len() > 1 { "cluster" } else { "group" };
            self.inform(format!("A new {what} of {} nodes is formed", roster.len()));
            self.found(map, version);
        }
        Ok(())
    }

    /// GROUP CREATE and GROUP RECOVER. The node keeps the slots of its group, and the catalog.
    pub(super) fn found_anew(&mut self, host: String, users: UserChanges, expects_slots: bool) -> Result<(), String> {
        let own = self.last_slots(expects_slots);
        let own = own.or_else(|| Some((self.nodes_file.as_ref()?.own_slots(), SlotSet::default())));
        let unknown = if self.settings.is_sharded { SlotSet::default() } else { SlotSet::all() };
        let (slots, leftovers) = own.unwrap_or((unknown, SlotSet::default()));
        let catalog = self.last_state().map(|applied| applied.map.catalog.bytes.clone()).unwrap_or_default();
        self.found_alone(host, Heritage { users, catalog, slots, leftovers })
    }

    /// In cluster mode: the slots and the leftovers of this node's group, as it has last known them.
    fn last_slots(&self, expects_slots: bool) -> Option<(SlotSet, SlotSet)> {
        let map = &self.last_state().filter(|_| self.settings.is_cluster)?.map;
        let id = self.group().or(self.identity.former_group)?;
        let Some(group) = map.groups.get(&id) else {
            let ended = self.identity.ended_group.as_ref()?;
            return Some((ended.slots.without(&map.assigned_slots()), ended.leftovers.clone()));
        };
        // Keys that were arriving are leftovers only if their migration cannot have finished since. Only its target can tell.
        let is_target = self.record().and_then(GroupRecord::current_reign).is_some_and(|reign| reign.run == self.run);
        let leftovers = if is_target && !expects_slots { map.copied_slots(id) } else { group.leftovers.clone() };
        Some((group.slots.clone(), leftovers))
    }

    /// A node may still apply the entry that removes it. If its group ends with it, the map no longer says whose keys it has.
    pub(super) fn note_end_of_group(&mut self) {
        let Some((map, id)) = self.map().zip(self.group()) else { return };
        let before = self.routes.map.as_ref().and_then(|(_, earlier)| earlier.groups.get(&id));
        if let Some(group) = before.filter(|_| !map.groups.contains_key(&id)) {
            let ended = EndedGroup { slots: group.slots.clone(), leftovers: group.leftovers.clone() };
            self.identity.ended_group = Some(ended);
            self.must_save = true;
        }
    }

    /// Becomes the primary and the only node of a new cluster.
    pub(super) fn found_alone(&mut self, host: String, heritage: Heritage) -> Result<(), String> {
        let Heritage { users, catalog, slots, leftovers } = heritage;
        if self.settings.is_arbiter {
            return Err("an arbiter has no data. Use a node that has".to_owned());
        }
        // The operator may have come by loopback, so the first connection to a peer still decides the address.
        let found = self.addresses.local_host.clone();
        self.addresses.local_host.get_or_insert(host);
        let address = self.own_address();
        self.addresses.local_host = found;
        let address = address.filter(|address| is_valid_name(&address.host));
        let address = address.ok_or("this node does not know its own address. Set replica-announce-ip")?;
        self.forget_group();
        self.choose_name();
        let name = self.identity.name.get_or_insert_with(|| address.to_string()).clone();
        let (id, entry) = (GroupId::from_random(self.draw()), self.entry_at(name, address));
        let mut map = ClusterMap::of_one(id, self.identity.id, entry, self.run, slots, leftovers);
        map.users = users.into_iter().chain(self.users.clone()).collect();
        if !catalog.is_empty() {
            map.catalog = SharedCatalog::at(map.first_index(), catalog);
        }
        self.inform(format!(
            "This node is now the only member of a new {}",
            if self.settings.is_cluster { "cluster" } else { "group" }
        ));
        self.found(map, self.settings.versions.newest);
        Ok(())
    }

    fn found(&mut self, map: ClusterMap, version: ProtocolVersion) {
        let voters = first_voters(&map, self.identity.id);
        let learners = map.nodes.keys().copied().filter(|node| !voters.contains(node)).collect();
        self.enter(AppliedState { index: map.first_index(), term: 1, voters, learners, map, version });
    }

    /// A node that comes from another cluster or from `nodes.conf` was admitted with its own group, so it gives up nothing.
    pub(super) fn accept_invitation(&mut self, applied: AppliedState) {
        let is_expected = self.raft.is_some() || self.nodes_file.is_some();
        if applied.map.nodes.contains_key(&self.identity.id) && (is_expected || self.may_give_up_data(applied.map.id)) {
            let what = if applied.map.is_unsharded() { "group" } else { "cluster" };
            self.inform(format!("This node has joined a {what} of {} nodes", applied.map.nodes.len()));
            self.note_departure();
            self.enter(applied);
        }
    }

    /// This id has never voted or acknowledged in that cluster, so it needs no vetting.
    pub(super) fn enter(&mut self, applied: AppliedState) {
        self.raft = consensus::start(self.identity.id, ControlLog::at(applied));
        self.is_vetted = true;
        self.obstacle = None;
        self.refusal = None;
        self.former = None;
        self.identity.ended_group = None;
        self.must_save = true;
        (self.promise, self.resigned, self.handover) = (None, None, None);
        if let Some(file) = self.nodes_file.take() {
            self.follow_own_file(file);
        }
    }

    /// Leaves once neither the map nor Raft knows this node.
    pub(super) fn notice_own_departure(&mut self) {
        let id = self.identity.id;
        let Some(applied) = self.raft.as_ref().map(|raft| &raft.log().applied) else { return };
        if !applied.includes(id) && !applied.map.nodes.contains_key(&id) && !self.identity.is_removed {
            self.leave(if applied.map.removed.contains(&id) { Expulsion::Removed } else { Expulsion::Outdated });
        }
    }

    pub(super) fn leave(&mut self, cause: Expulsion) {
        match cause {
            Expulsion::Outdated => self.take_new_id("the group knows that it once had more, or has replaced it"),
            Expulsion::Removed => {
                self.identity.is_removed = true;
                self.must_save = true;
                self.warn(format!("This node has been removed from its group. {}", self.way_back()));
            }
        }
    }

    /// What an operator does to add a removed node again.
    pub(super) fn way_back(&self) -> &'static str {
        match self.settings.is_cluster {
            false => "To add it again, start it with an empty folder",
            true if self.may_have_last_copy(false) => {
                "It may have the only copy of its keys. To add it again with them, send it GROUP RECOVER FORCE and then \
                 CLUSTER MEET. To add it without them, start it with an empty folder"
            }
            true => "To add it again, send it CLUSTER RESET and then CLUSTER MEET",
        }
    }

    /// Gives up the votes and promises of the old id. The data stays until the primary replaces it.
    pub(super) fn take_new_id(&mut self, reason: &str) {
        if self.is_single() && self.found_anew(self.settings.bound_host.clone(), UserChanges::new(), false).is_ok() {
            return self.warn(format!("This node has a new id, because {reason}"));
        }
        self.warn(format!("This node joins its group again as a new node, because {reason}"));
        self.forget_group();
    }

    fn forget_group(&mut self) {
        let former_cluster = self.cluster().or(self.identity.former_cluster);
        self.former = self.last_state().filter(|_| self.settings.is_cluster).cloned();
        self.nodes_file = None;
        self.has_lost_writes = false;
        // Without `group-peers` and a last map, these are the only addresses that the node has.
        let known = self.map().into_iter().flat_map(|map| map.nodes.values()).map(|entry| entry.address.clone());
        let known: Vec<_> = known.take(KNOWN_ADDRESSES_MAX).collect();
        if self.settings.peers.is_empty() && self.former.is_none() {
            self.settings.peers = known;
        }
        let id = NodeId::from_random(self.draw());
        let identity = &mut self.identity;
        identity.id = id;
        identity.former_cluster = former_cluster;
        identity.former_group = identity.group.take().or(identity.former_group);
        identity.former_users = self.users.clone();
        identity.synced = Default::default();
        identity.is_removed = false;
        identity.name = self.settings.node_name.clone().or(identity.name.take());
        self.raft = None;
        self.begin_life();
        self.peers.memories.clear();
        (self.promise, self.resigned, self.handover) = (None, None, None);
        self.must_save = true;
    }
}

/// The newest version that all founders know. A group that began with an older one would refuse the new types for a moment.
fn first_version<'a>(
    founders: impl Iterator<Item = &'a Peer>,
    holder: Option<&Peer>,
) -> Result<ProtocolVersion, String> {
    let oldest = founders.min_by_key(|peer| peer.newest_version).expect("this node is among them");
    // No write would commit if the others could not load the first copy.
    if let Some(holder) =
        holder.filter(|it| it.newest_version.has_new_types() && !oldest.newest_version.has_new_types())
    {
        let (holder, oldest) = (&holder.beacon.node.name, &oldest.beacon.node.name);
        return Err(format!(
            "{holder} has keys, and {oldest} runs an older release that may lack their types. Upgrade that node"
        ));
    }
    Ok(oldest.newest_version)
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
