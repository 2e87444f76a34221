//! Beacons, and the addresses to which messages go.

use super::{Duty, GroupAction, GroupController};
use crate::group::map::NodeEntry;
use crate::group::message::{Beacon, Envelope, LinkReport, Message};
use crate::group::names::{LogEnd, NodeAddress, NodeId, is_valid_name};
use crate::group::peers::Peer;
use crate::group::wire;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// What connections have shown.
#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// The run that answers at each address of `group-peers`.
    pub listed_runs: BTreeMap<NodeAddress, u64>,
    /// This node's IP address on its first connection.
    pub local_host: Option<String>,
}

impl GroupController {
    pub(super) fn note_connection(&mut self, address: NodeAddress, run: u64, local_host: String) {
        if self.settings.peers.contains(&address) {
            self.addresses.listed_runs.insert(address, run);
        }
        if is_valid_name(&local_host) {
            self.addresses.local_host.get_or_insert(local_host);
        }
        // Earlier beacons to that address were dropped.
        self.last_beacon = None;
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
        let stored = self.map().and_then(|map| map.nodes.get(&self.identity.id)).map(|entry| &entry.address.host);
        let found = self.addresses.local_host.as_ref().filter(|_| is_search_over);
        settings.announced_host.as_ref().map(at).or(self.listed_address().cloned()).or(found.or(stored).map(at))
    }

    /// `None` until the node knows its address and its name.
    pub(super) fn own_entry(&self) -> Option<NodeEntry> {
        Some(NodeEntry {
            name: self.identity.name.clone()?,
            address: self.own_address()?,
            sentinel_port: self.settings.sentinel_port,
            is_arbiter: self.settings.is_arbiter,
        })
    }

    /// This node as the others would see it now.
    pub(super) fn as_peer(&self) -> Option<Peer> {
        Some(Peer { run: self.run, group: self.group(), beacon: self.beacon()?, heard_ms: self.now_ms })
    }

    fn beacon(&self) -> Option<Beacon> {
        let (data, duty) = (&self.data, self.duty());
        let handover = self.handover.filter(|handover| handover.is_ready);
        let stops = self.map().map(|map| map.epoch()).filter(|_| self.is_stopping && matches!(duty, Duty::Lead { .. }));
        Some(Beacon {
            node: self.own_entry()?,
            service: self.settings.service.clone(),
            priority: data.priority,
            life: self.life,
            end_at_start: self.end_at_start,
            version: self.identity.version,
            synced: self.synced_end(),
            trusted_runs: self.peers.heard.values().map(|peer| peer.run).collect(),
            map_index: self.raft.as_ref().map_or(0, |raft| raft.log().applied.index),
            leader: self.raft.as_ref().and_then(|raft| self.address_of(raft.leader()?)),
            applicant: self.applicant(),
            promise: self.promise.filter(|(epoch, _)| duty == Duty::Promise { epoch: *epoch } && !self.is_stopping),
            link: data.link,
            committed: data.committed,
            resignation: (handover.map(|handover| (handover.epoch, Some(handover.successor))))
                .or(stops.or(self.resigned).map(|epoch| (epoch, None))),
            needs_replica: data.needs_replica,
            is_disk_failing: data.is_disk_failing,
            is_stopping: self.is_stopping,
        })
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
        }
        let Some(beacon) = self.beacon() else { return };
        let news = Some(without_counters(&beacon));
        if is_tick || news != self.last_beacon {
            self.last_beacon = news;
            let frame = self.frame(Message::Beacon(Box::new(beacon)));
            self.actions.extend(self.audience().into_iter().map(|address| GroupAction::Send(address, frame.clone())));
        }
    }

    /// The nodes of the map, all that talk to this node, and the listed addresses that may be none of these.
    fn audience(&self) -> BTreeSet<NodeAddress> {
        let alive = || self.peers.alive(self.now_ms, self.settings.timeout_ms).map(|(_, peer)| peer);
        let is_reached = |run: &u64| *run == self.run || alive().any(|peer| peer.run == *run);
        let listed = self.settings.peers.iter();
        let listed = listed.filter(|address| !self.addresses.listed_runs.get(address).is_some_and(is_reached));
        let others = self.map().into_iter().flat_map(|map| map.nodes.keys()).filter(|node| **node != self.identity.id);
        let leaders = alive().filter_map(|peer| peer.beacon.leader.clone());
        let mut audience: BTreeSet<_> = others.filter_map(|node| self.address_of(*node)).collect();
        audience.extend(alive().map(|peer| peer.beacon.node.address.clone()).chain(listed.cloned()).chain(leaders));
        audience.retain(|address| Some(address) != self.own_address().as_ref());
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

    fn frame(&self, message: Message) -> Bytes {
        wire::encode(&Envelope { from: self.identity.id, run: self.run, group: self.group(), message })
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

/// The beacon without the figures that move all the time.
fn without_counters(beacon: &Beacon) -> Beacon {
    let epoch_only = |end: LogEnd| LogEnd { offset: 0, ..end };
    Beacon {
        version: 0,
        map_index: 0,
        synced: epoch_only(beacon.synced),
        committed: beacon.committed.map(epoch_only),
        link: beacon.link.map(|link| LinkReport { silent_ms: 0, stalled_ms: 0, ..link }),
        ..beacon.clone()
    }
}
