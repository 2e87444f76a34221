//! Beacons, and the addresses to which messages go.
//!
//! A node's *contacts* are its group and the voters, and a voter's are all nodes. So messages grow only with the number of nodes.
//! In a small cluster all nodes are contacts.

use super::{Duty, GroupAction, GroupController};
use crate::group::condition::{Condition, Hindrance};
use crate::group::consensus::RaftMessage;
use crate::group::map::GROUP_NODES_MAX;
use crate::group::message::{Beacon, Envelope, INTRODUCED_MAX, Message, TRUSTED_RUNS_MAX};
use crate::group::names::{NodeAddress, NodeId, is_valid_name};
use crate::group::node_entry::NodeEntry;
use crate::group::peers::Peer;
use crate::group::versions::ProtocolVersion;
use crate::group::wire;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// Contacts that are not near get a beacon once in so many ticks.
const FAR_TICKS: u64 = 2;

/// What connections have shown.
#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// The run that answers at each address of `group-peers`.
    pub listed_runs: BTreeMap<NodeAddress, u64>,
    /// This node's IP address on its first connection.
    pub local_host: Option<String>,
    /// The run that this process had while it loaded its data.
    first_run: Option<u64>,
}

impl Addresses {
    pub fn rename_run(&mut self, old: u64, new: u64) {
        self.first_run = Some(old);
        self.listed_runs.values_mut().filter(|run| **run == old).for_each(|run| *run = new);
    }
}

impl GroupController {
    pub(super) fn note_connection(&mut self, address: NodeAddress, run: u64, local_host: String) {
        let run = if self.addresses.first_run == Some(run) { self.run } else { run };
        if self.settings.peers.contains(&address) {
            self.addresses.listed_runs.insert(address.clone(), run);
        }
        if is_valid_name(&local_host) {
            self.addresses.local_host.get_or_insert(local_host);
        }
        // Earlier messages to that address were dropped.
        self.send_meetings();
        // A beacon would overtake the meeting, and another cluster would refuse it.
        if run != self.run && !self.meetings.is_dialling(&address) {
            self.greet(vec![address]);
        }
    }

    pub(super) fn greet(&mut self, addresses: Vec<NodeAddress>) {
        if let Some(beacon) = self.beacon().filter(|_| !self.identity.is_removed) {
            self.send_beacon(beacon, addresses.into_iter().collect());
        }
    }

    /// Voters that have all moved cannot elect a leader until they find each other, and neither can the nodes of `nodes.conf` choose
    /// a founder. One node that has met them suffices.
    fn introduce_moved_nodes(&mut self) {
        let raft = self.raft.as_ref().filter(|raft| raft.leader().is_none() && self.keeps_ids());
        let listed_at = |node: NodeId| match (raft, &self.nodes_file) {
            (Some(raft), _) => Some(&raft.log().applied.map.nodes.get(&node).filter(|_| self.is_voter(node))?.address),
            (None, file) => Some(&file.as_ref()?.nodes.get(&node)?.entry.address),
        };
        let found = self.alive().filter_map(|(node, peer)| Some((listed_at(node)?, &peer.beacon.node.address)));
        let found: Vec<_> = found.map(|(listed, address)| (address.clone(), listed != address)).collect();
        let moved: Vec<_> = found.iter().filter(|(_, has_moved)| *has_moved).map(|(address, _)| address).collect();
        // A long list is sent piece by piece.
        let Some(piece) = moved.chunks(INTRODUCED_MAX).cycle().nth(self.ticks as usize % moved.len().max(1)) else {
            return;
        };
        for (address, _) in &found {
            let others = piece.iter().filter(|other| **other != address).map(|other| (*other).clone());
            self.send_to(address.clone(), Message::Introduction(others.collect()));
        }
    }

    pub(super) fn is_small(&self) -> bool {
        self.map().is_none_or(|map| map.nodes.len() <= GROUP_NODES_MAX)
    }

    pub(super) fn is_voter(&self, node: NodeId) -> bool {
        self.raft.as_ref().is_some_and(|raft| raft.log().applied.voters.contains(&node))
    }

    /// Whether a message of this node may call for a quick reaction even if it has no news.
    pub(super) fn is_near(&self, node: NodeId) -> bool {
        self.is_small()
            || self.record().is_some_and(|group| group.nodes.contains(&node))
            || (self.is_voter(node) && self.is_voter(self.identity.id))
    }

    pub(super) fn is_contact(&self, node: NodeId) -> bool {
        self.is_near(node) || self.is_voter(node) || self.is_voter(self.identity.id)
    }

    pub(super) fn listed_address(&self) -> Option<&NodeAddress> {
        self.addresses.listed_runs.iter().find(|(_, run)| **run == self.run).map(|(address, _)| address)
    }

    /// The announced address, else the one in `group-peers`, else the IP address, else the one in the map.
    pub(super) fn own_address(&self) -> Option<NodeAddress> {
        let settings = &self.settings;
        let at =
            |host: &String| NodeAddress { host: host.clone(), port: settings.port, group_port: settings.group_port };
        let is_search_over = settings.peers.iter().all(|address| self.addresses.listed_runs.contains_key(address))
            || self.now_ms - self.started_ms >= settings.timeout_ms;
        let stored = self.last_state().and_then(|it| it.map.nodes.get(&self.former_id().unwrap_or(self.identity.id)));
        let stored = stored.map(|entry| &entry.address.host);
        let found = self.addresses.local_host.as_ref().filter(|_| is_search_over);
        settings.announced_host.as_ref().map(at).or(self.listed_address().cloned()).or(found.or(stored).map(at))
    }

    /// `None` until the node knows its address and its name.
    pub(super) fn own_entry(&self) -> Option<NodeEntry> {
        Some(self.entry_at(self.identity.name.clone()?, self.own_address()?))
    }

    pub(super) fn entry_at(&self, name: String, address: NodeAddress) -> NodeEntry {
        let settings = &self.settings;
        NodeEntry {
            name,
            address,
            sentinel_port: settings.sentinel_port,
            is_arbiter: settings.is_arbiter,
            announced: settings.announced.clone(),
        }
    }

    /// This node as the others would see it now.
    pub(super) fn as_peer(&self) -> Option<Peer> {
        Some(Peer {
            run: self.run,
            cluster: self.cluster(),
            beacon: self.beacon()?,
            heard_ms: self.now_ms,
            newest_version: self.settings.versions.newest,
        })
    }

    fn beacon(&self) -> Option<Beacon> {
        let (data, duty) = (&self.data, self.duty());
        let handover = self.handover.filter(|handover| handover.is_ready);
        let stops =
            self.record().map(|group| group.epoch()).filter(|_| self.is_stopping && matches!(duty, Duty::Lead { .. }));
        let unvetted = self.peers.heard.values().filter(|peer| !peer.beacon.is_vetted && peer.cluster.is_some());
        Some(Beacon {
            node: self.own_entry()?,
            service: self.settings.service.clone(),
            group: self.group(),
            cluster_nodes: self.map().map_or(0, |map| map.nodes.len()),
            priority: data.priority,
            life: self.life,
            end_at_start: self.end_at_start,
            version: self.identity.version,
            synced: self.synced_end(),
            is_vetted: self.is_vetted,
            trusted_runs: unvetted.take(TRUSTED_RUNS_MAX).map(|peer| peer.run).collect(),
            map_index: self.map_rank(),
            leader: self.raft.as_ref().and_then(|raft| self.address_of(raft.leader()?)),
            applicant: self.applicant(),
            promise: self.promise.filter(|(epoch, _)| duty == Duty::Promise { epoch: *epoch } && !self.is_stopping),
            link: data.link,
            committed: data.committed,
            resignation: (handover.map(|handover| (handover.epoch, Some(handover.successor))))
                .or(stops.or(self.resigned).map(|epoch| (epoch, None))),
            needs_replica: data.safety.replicas_min > 0,
            may_lead_alone: self.settings.may_lead_alone,
            refuses_failover: self.settings.refuses_failover,
            is_disk_failing: data.hindrance == Some(Hindrance::LogFails),
            is_stopping: self.is_stopping,
            load: data.load,
            condition: Condition {
                hindrance: self.fitness.hindrance,
                is_applying: data.is_applying,
                is_saving: data.is_saving,
                has_slow_saves: self.has_slow_saves(),
                safety: Some(data.safety),
                has_lost_writes: self.has_lost_writes,
                is_cache: data.is_cache,
                is_idle: self.is_idle(),
                former_id: self.former_id(),
                weight: self.weight(),
            },
            unheard: self.unheard(),
        })
    }

    /// Of two nodes that could form a cluster, the one with the higher number knows it better.
    pub(super) fn map_rank(&self) -> u64 {
        let of_file = self.nodes_file.as_ref().map(|file| file.rank);
        self.last_state().map(|applied| applied.index).or(of_file).unwrap_or(0)
    }

    /// Further addresses at which nodes of the cluster may be: those of a map that this node is not part of, and the announced names
    /// of silent nodes.
    fn leads(&self) -> Vec<NodeAddress> {
        let of_file = self.nodes_file.iter().flat_map(|file| &file.nodes).map(|(id, node)| (id, &node.entry));
        let own = self.former_id().unwrap_or(self.identity.id);
        let known = self.last_state().into_iter().flat_map(|applied| &applied.map.nodes).chain(of_file);
        let is_silent = |node: NodeId| self.peers.silent_ms(node, self.now_ms) > self.settings.timeout_ms;
        let mut leads = Vec::new();
        for (node, entry) in known.filter(|(node, _)| **node != own) {
            if self.raft.is_none() {
                leads.push(entry.address.clone());
            }
            let hostname = &entry.announced.hostname;
            if is_valid_name(hostname) && is_silent(*node) && self.is_contact(*node) {
                leads.push(NodeAddress { host: hostname.clone(), ..entry.address.clone() });
            }
        }
        leads
    }

    /// Sends the beacon at each tick, and at once if it has news.
    pub(super) fn send_beacons(&mut self, is_tick: bool) {
        if self.identity.is_removed {
            return;
        }
        if is_tick {
            let dialled =
                self.settings.peers.iter().filter(|address| !self.addresses.listed_runs.contains_key(*address));
            self.actions.extend(dialled.cloned().map(GroupAction::Connect).collect::<Vec<_>>());
            self.introduce_moved_nodes();
        }
        let Some(beacon) = self.beacon() else {
            // The first connection tells the node its own address.
            return self.actions.extend(self.leads().into_iter().map(GroupAction::Connect));
        };
        let news = Some(beacon.without_counters());
        let has_news = news != self.last_beacon;
        if is_tick || has_news {
            self.last_beacon = news;
            let audience = self.audience(has_news || self.ticks.is_multiple_of(FAR_TICKS));
            self.send_beacon(beacon, audience);
        }
    }

    /// Peers remember a beacon's version, so a beacon that overtakes a save names the version before it.
    fn send_beacon(&mut self, mut beacon: Beacon, audience: BTreeSet<NodeAddress>) {
        let saved = self.saved_so_far();
        if let Some(saved) = saved {
            beacon.version = saved.version;
            beacon.map_index = saved.map_index;
        }
        let send = if saved.is_some() { GroupAction::SendAtOnce } else { GroupAction::Send };
        let frame = self.frame(Message::Beacon(Box::new(beacon)));
        self.actions.extend(audience.into_iter().map(|address| send(address, frame.clone())));
    }

    pub(super) fn send_for_raft(&mut self, to: NodeId, message: RaftMessage) {
        let send = if self.may_send_at_once(&message) { GroupAction::SendAtOnce } else { GroupAction::Send };
        if let Some(address) = self.address_of(to) {
            self.actions.push(send(address, self.frame(Message::Raft { to, message })));
        }
    }

    /// The contacts, the nodes that talk to this one and have another map, and the listed addresses that may be none of these.
    fn audience(&self, includes_far: bool) -> BTreeSet<NodeAddress> {
        let alive = || self.peers.alive(self.now_ms, self.settings.timeout_ms).map(|(_, peer)| peer);
        let is_reached = |run: &u64| *run == self.run || alive().any(|peer| peer.run == *run);
        let listed = self.settings.peers.iter().filter(|_| self.is_small());
        let listed = listed.filter(|address| !self.addresses.listed_runs.get(address).is_some_and(is_reached));
        let is_due = |node: &&NodeId| if includes_far { self.is_contact(**node) } else { self.is_near(**node) };
        let others = self.map().into_iter().flat_map(|map| map.nodes.keys()).filter(|node| **node != self.identity.id);
        let own_map = self.raft.as_ref().map(|raft| (Some(raft.log().applied.map.id), raft.log().applied.index));
        let strangers =
            || alive().filter(|peer| self.is_small() || own_map != Some((peer.cluster, peer.beacon.map_index)));
        let leaders = strangers().filter_map(|peer| peer.beacon.leader.clone());
        let mut audience: BTreeSet<_> = others.filter(is_due).filter_map(|node| self.address_of(*node)).collect();
        audience.extend(strangers().map(|peer| peer.beacon.node.address.clone()).chain(listed.cloned()).chain(leaders));
        if includes_far {
            audience.extend(self.leads());
        }
        if let Some(own) = self.own_address() {
            audience.remove(&own);
        }
        audience
    }

    /// A node's own word is newer than the map, which cannot change while a majority has new addresses.
    fn address_of(&self, node: NodeId) -> Option<NodeAddress> {
        if node == self.identity.id {
            return self.own_address();
        }
        let heard = self.peers.heard.get(&node).map(|peer| &peer.beacon.node);
        heard.or_else(|| self.map()?.nodes.get(&node)).map(|entry| entry.address.clone())
    }

    pub(super) fn version_in_force(&self) -> ProtocolVersion {
        self.last_state().map_or(self.settings.versions.oldest, |applied| applied.version)
    }

    /// A single node talks only to other clusters, which may have older nodes.
    pub(super) fn spoken_version(&self) -> ProtocolVersion {
        match () {
            () if self.is_single() => self.settings.versions.oldest,
            // No older node reads that file.
            () if self.nodes_file.is_some() => ProtocolVersion::V4,
            () => self.version_in_force(),
        }
    }

    fn frame(&self, message: Message) -> Bytes {
        let newest_version = self.settings.versions.newest;
        let envelope =
            Envelope { from: self.identity.id, run: self.run, cluster: self.cluster(), message, newest_version };
        wire::encode(&envelope, self.spoken_version())
    }

    pub(super) fn send(&mut self, node: NodeId, message: Message) {
        if let Some(address) = self.address_of(node) {
            self.send_to(address, message);
        }
    }

    pub(super) fn send_to(&mut self, address: NodeAddress, message: Message) {
        self.actions.push(GroupAction::Send(address, self.frame(message)));
    }
}
