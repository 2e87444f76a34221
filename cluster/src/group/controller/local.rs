//! What a node knows about itself and its peers, and what follows directly from that.

use super::addresses::Addresses;
use super::membership::Membership;
use super::relocation::Relocation;
use super::run::Run;
use super::{DataStatus, GroupSettings};
use crate::group::condition::Hindrance;
use crate::group::map::{ClusterMap, copies_needed, majority_of};
use crate::group::names::{LogEnd, LogPlace, Members, NodeAddress, NodeId};
use crate::group::node_entry::{NodeEntry, UNKNOWN_HOST};
use crate::group::peers::{Peer, PeerTable};
use crate::group::rules::GroupShape;
use crate::group::versions::ProtocolVersion;
use std::collections::BTreeMap;

/// What the other parts decide by. Most of them borrow it only to read.
pub(super) struct LocalNode {
    pub settings: GroupSettings,
    pub data: DataStatus,
    pub started_ms: u64,
    pub now_ms: u64,
    pub ticks: u64,
    pub membership: Membership,
    pub run: Run,
    pub addresses: Addresses,
    pub relocation: Relocation,
    pub peers: PeerTable,
}

impl LocalNode {
    pub fn new(settings: GroupSettings, data: DataStatus, membership: Membership, run: Run, now_ms: u64) -> Self {
        let addresses = Addresses::default();
        let peers = PeerTable { heard: BTreeMap::new(), memories: BTreeMap::new(), watching_since_ms: now_ms };
        Self {
            settings,
            data,
            started_ms: now_ms,
            now_ms,
            ticks: 0,
            membership,
            run,
            addresses,
            relocation: Relocation::default(),
            peers,
        }
    }

    pub fn begin_event(&mut self, data: DataStatus, now_ms: u64) {
        if now_ms.saturating_sub(self.now_ms) > self.settings.rules.timeout_ms / 2 {
            self.peers.watching_since_ms = now_ms;
        }
        self.now_ms = now_ms;
        self.data = data;
        if data.committed.is_some() || data.link.is_some_and(|link| link.is_up) {
            self.run.note_in_step();
        }
    }

    pub fn configure(&mut self, settings: GroupSettings) {
        let peers = std::mem::take(&mut self.settings.peers);
        self.settings = GroupSettings { peers, secret_seed: self.settings.secret_seed, ..settings };
    }

    pub fn id(&self) -> NodeId {
        self.membership.id()
    }

    pub fn map(&self) -> Option<&ClusterMap> {
        self.membership.map()
    }

    /// For how long a node keeps its duty while it can take no part in the group.
    pub fn patience_ms(&self) -> u64 {
        self.settings.rules.alone_ms()
    }

    /// Whether its directives forbid this node to take over without an operator's order.
    pub fn is_barred(&self) -> bool {
        self.settings.refuses_failover
            || (self.settings.rules.is_patient() && self.keeps_ids() && self.data.priority == 0)
    }

    pub fn refuses_failover(&self) -> bool {
        self.is_barred() || (self.settings.rules.doubts_restarted_replica() && !self.run.has_been_in_step())
    }

    /// How many of the `members` a commit of the present reign needs.
    pub fn copies_needed(&self, members: usize) -> usize {
        copies_needed(members, self.membership.reign().is_ok_and(|reign| reign.is_unanimous))
    }

    /// Its group, if this node were the primary.
    pub fn shape(&self) -> GroupShape {
        GroupShape {
            data_nodes: self.data_nodes().len(),
            cluster_nodes: self.map().map_or(0, |map| map.nodes.len()),
            is_asynchronous: self.settings.rules.is_asynchronous,
            is_replicated: self.settings.rules.is_replicated,
            needs_replica: self.data.safety.replicas_min > 0,
        }
    }

    fn data_nodes(&self) -> Members {
        self.map().zip(self.membership.record()).map(|(map, group)| map.data_nodes(group)).unwrap_or_default()
    }

    /// Whether this node has heard enough of the `members` for a commit within `lately_ms`. Nodes that are still copying count too.
    /// They become members, and another election would end their copies.
    pub fn hears_enough(&self, members: &Members, lately_ms: u64) -> bool {
        let is_near = |node: &&NodeId| **node == self.id() || self.peers.silent_ms(**node, self.now_ms) <= lately_ms;
        let count = |nodes: &Members| nodes.iter().filter(is_near).count();
        let is_most = |nodes: Members| count(&nodes) >= majority_of(nodes.len());
        count(members) >= self.copies_needed(members.len()) || (self.has_majority() && is_most(self.data_nodes()))
    }

    /// What this node's data reports, or what another node has last said about itself.
    pub fn hindrance_of(&self, node: NodeId) -> Option<Hindrance> {
        if node == self.id() { self.data.hindrance } else { self.peers.heard.get(&node)?.beacon.hindrance() }
    }

    pub fn deadline_ms(&self, timeouts: u64) -> u64 {
        self.now_ms + timeouts * self.settings.rules.timeout_ms
    }

    pub fn alive(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.peers.alive(self.now_ms, self.settings.rules.timeout_ms)
    }

    /// Whether the node is silent, as this node or else the leader hears it.
    pub fn is_down(&self, node: NodeId) -> bool {
        if node == self.id() || !self.membership.is_contact(node) {
            return node != self.id() && self.map().is_some_and(|map| map.down.contains(&node));
        }
        let is_alive = |peer: &&Peer| self.now_ms.saturating_sub(peer.heard_ms) <= self.settings.rules.timeout_ms;
        self.peers.heard.get(&node).filter(is_alive).is_none_or(|peer| peer.beacon.is_stopping)
    }

    /// Whether this node hears a majority of the voters.
    pub fn has_majority(&self) -> bool {
        let Some(voters) = self.membership.voters() else { return false };
        voters.iter().filter(|node| !self.is_down(**node)).count() >= majority_of(voters.len())
    }

    /// Whether this node is in cluster mode, and the only node of its map.
    pub fn is_single(&self) -> bool {
        let is_only = |nodes: &BTreeMap<NodeId, _>| nodes.keys().eq([&self.id()]);
        self.settings.is_cluster && !self.membership.is_removed() && self.map().is_some_and(|map| is_only(&map.nodes))
    }

    pub fn begins_alone(&self) -> bool {
        self.settings.is_cluster && self.settings.peers.is_empty()
    }

    /// Without `cluster-enabled` a node would take keys of slots that its group does not own.
    pub fn lacks_cluster_mode(&self) -> bool {
        !self.settings.is_cluster && self.map().is_some_and(|map| !map.is_unsharded())
    }

    pub fn version_in_force(&self) -> ProtocolVersion {
        self.membership.last_state().map_or(self.settings.versions.oldest, |applied| applied.version)
    }

    /// A single node talks only to other clusters, which may have nodes of the previous release.
    pub fn spoken_version(&self) -> ProtocolVersion {
        let oldest = self.settings.versions.oldest;
        if self.is_single() { oldest } else { self.version_in_force().max(oldest) }
    }

    /// Whether a node keeps its id when it has lost writes.
    pub fn keeps_ids(&self) -> bool {
        self.settings.is_sharded
    }

    /// Whether the group may keep a member that has stopped, because that member lacks nothing and nobody waits for it.
    pub fn is_idle(&self) -> bool {
        self.settings.rules.is_patient() && self.keeps_ids() && self.data.is_idle
    }

    /// Data from before the group ranks above no data, and below every epoch.
    pub fn end_of(&self, place: Option<LogPlace>) -> LogEnd {
        let own = place.filter(|place| Some(place.group) == self.membership.group());
        own.map_or(LogEnd { epoch: 0, offset: self.data.has_keys.into() }, |place| place.end)
    }

    pub fn synced_end(&self) -> LogEnd {
        if self.run.is_loading() && self.membership.group() == self.membership.identity().group {
            return self.membership.identity().synced;
        }
        self.end_of(self.data.synced)
    }

    /// What an operator does to add a removed node again.
    pub fn way_back(&self) -> &'static str {
        match self.settings.is_cluster {
            false => "To add it again, start it with an empty folder",
            true if self.membership.may_have_last_copy(false) => {
                "It may have the only copy of its keys. To add it again with them, send it GROUP RECOVER FORCE and then \
                 CLUSTER MEET. To add it without them, start it with an empty folder"
            }
            true => "To add it again, send it CLUSTER RESET and then CLUSTER MEET",
        }
    }

    pub fn own_address(&self) -> Option<NodeAddress> {
        self.own_address_with(self.addresses.local_host())
    }

    /// The announced address, else the one in `group-peers`, else the IP address, else the one in the map.
    pub fn own_address_with(&self, local_host: Option<&String>) -> Option<NodeAddress> {
        let settings = &self.settings;
        let at =
            |host: &String| NodeAddress { host: host.clone(), port: settings.port, group_port: settings.group_port };
        let is_search_over = settings.peers.iter().all(|address| self.addresses.run_at(address).is_some())
            || self.now_ms - self.started_ms >= settings.rules.timeout_ms;
        let id = self.membership.former_id().unwrap_or(self.id());
        let stored = self.membership.last_state().and_then(|it| it.map.nodes.get(&id));
        let stored = stored.filter(|entry| !self.relocation.shuns(&entry.address)).map(|entry| &entry.address.host);
        let found = local_host.filter(|_| is_search_over);
        // A stale name of another node may lead here too.
        let listed = self.addresses.all_listed_for(self.run.id()).min_by_key(|it| Some(&it.host) != stored).cloned();
        settings.announced_host.as_ref().map(at).or(listed).or(found.or(stored).map(at))
    }

    /// A node's own word is newer than the map, which cannot change while a majority has new addresses.
    pub fn address_of(&self, node: NodeId) -> Option<NodeAddress> {
        if node == self.id() {
            return self.own_address();
        }
        let heard = self.peers.heard.get(&node).map(|peer| &peer.beacon.node);
        heard.or_else(|| self.map()?.nodes.get(&node)).map(|entry| entry.address.clone())
    }

    /// `None` until the node knows its address and its name.
    pub fn own_entry(&self) -> Option<NodeEntry> {
        Some(self.entry_at(self.membership.identity().name.clone()?, self.own_address()?))
    }

    pub fn entry_at(&self, name: String, address: NodeAddress) -> NodeEntry {
        let settings = &self.settings;
        NodeEntry {
            name,
            address,
            sentinel_port: settings.sentinel_port,
            is_arbiter: settings.is_arbiter,
            announced: settings.announced.clone(),
        }
    }

    pub fn check_relocation(&mut self) {
        let Some(applied) = self.membership.last_state().filter(|applied| applied.map.nodes.len() > 1) else { return };
        let id = self.membership.former_id().unwrap_or(self.id());
        self.relocation = Relocation::new(&applied.map, id, &self.settings.peers);
        if let Some(announced) = self.own_address().filter(|_| self.settings.announced_host.is_some()) {
            self.relocation.admit(id, &announced, true);
        }
    }

    pub fn note_unconfirmed_addresses(&mut self) {
        let is_told = |node: NodeId, address: &NodeAddress| match self.peers.heard.get(&node) {
            _ if node == self.id() => self.own_address().as_ref() == Some(address),
            Some(peer) => peer.beacon.node.address == *address,
            None => !self.membership.is_contact(node),
        };
        let nodes = self.map().into_iter().filter(|_| self.relocation.needs_confirmation()).flat_map(|map| &map.nodes);
        let unlisted = nodes
            .filter(|(_, entry)| entry.address.host != UNKNOWN_HOST && !self.settings.peers.contains(&entry.address));
        let untold = unlisted.filter(|(node, entry)| !is_told(**node, &entry.address));
        let addresses = untold.map(|(_, entry)| entry.address.clone()).collect();
        self.relocation.set_unconfirmed(addresses);
    }

    pub fn choose_name(&mut self) {
        if self.membership.identity().name.is_none() {
            // The address of a node that begins alone may be the same on all machines.
            let usual = if self.begins_alone() {
                Some(self.id().to_string())
            } else {
                self.own_address().map(|own| own.to_string())
            };
            self.membership.set_name(self.settings.node_name.clone().or(usual));
        }
    }

    pub fn begin_life(&mut self) {
        let end = if self.data.is_cache { LogEnd::UNKNOWN } else { self.synced_end() };
        self.run.begin_life(self.membership.identity().version + 1, end);
    }

    pub fn check_vetting(&mut self) {
        let Some(map) = self.map().filter(|_| !self.run.is_vetted()) else { return };
        let has_accepted = |node: &NodeId| {
            *node == self.id()
                || !self.membership.is_contact(*node)
                || self.peers.heard.get(node).is_some_and(|peer| peer.beacon.trusted_runs.contains(&self.run.id()))
        };
        if self.now_ms - self.run.began_ms() >= self.settings.rules.timeout_ms || map.nodes.keys().all(has_accepted) {
            self.run.note_vetted();
        }
    }

    /// An operator has chosen this node's copy, whatever it lacks.
    pub fn accept_own_copy(&mut self) {
        if self.run.has_lost_writes() {
            self.run.trust_copy();
            self.membership.set_synced(self.synced_end());
            self.membership.ask_for_save();
        }
    }
}
