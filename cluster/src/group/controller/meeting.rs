//! CLUSTER MEET and CLUSTER RESET. A node in cluster mode without `group-peers` begins as a cluster of its own.
//!
//! When two clusters meet, the one that is a single node applies to the other, and brings its slots and keys along. Among two
//! single nodes the lower cluster id applies, so that applications form no circle. An applicant admits nobody. An empty cluster
//! joins another node by node, as `merging` describes.

use super::joining::Heritage;
use super::{GroupAction, GroupController};
use crate::group::map::MapChange;
use crate::group::message::{Applicant, Beacon, Message};
use crate::group::names::{GroupId, NodeAddress, NodeId};
use crate::group::peers::Peer;
use crate::group::planner::{arrival_of_guest, has_lost_its_place};
use crate::group::slot_map::cluster_id;
use simurgh_protocol::SlotSet;
use std::collections::BTreeMap;

/// A meeting that has not ended after this many timeouts gets an error.
const MEETING_TIMEOUTS: u64 = 5;
/// A reset waits this many timeouts for the cluster to let the node go.
const LEAVING_TIMEOUTS: u64 = 2;
const MEETINGS_MAX: usize = 64;
const LOST_PLACE: &str = "its place in the cluster is gone, and it may have the only copy of its keys. To add it again with them, \
                          send it GROUP RECOVER FORCE and then CLUSTER MEET. To add it without them, start it with an empty folder";
/// The ticket of a request that no client waits for.
pub(super) const NO_TICKET: u64 = u64::MAX;

#[derive(Debug)]
struct Meeting {
    ticket: u64,
    address: NodeAddress,
    /// The node that has answered at that address.
    peer: Option<NodeId>,
    until_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Meetings {
    ordered: Vec<Meeting>,
    /// The nodes that this one has met, and until when that counts.
    met_until_ms: BTreeMap<NodeId, u64>,
    /// The cluster that this node applies to. It stays the same while that can admit it, so that not two clusters do.
    pub host: Option<GroupId>,
    /// The last cluster that could not admit it.
    pub declined_by: Option<GroupId>,
    /// The primary that this node had in the cluster that it has come from, and until when it waits for that one to follow.
    pub former_primary: Option<(NodeId, u64)>,
    /// The ticket of a CLUSTER RESET, and until when it waits.
    reset: Option<(u64, u64)>,
}

impl Meetings {
    pub fn is_applying(&self) -> bool {
        self.host.is_some()
    }

    pub fn is_under_way(&self) -> bool {
        !self.ordered.is_empty()
    }

    pub fn is_dialling(&self, address: &NodeAddress) -> bool {
        self.ordered.iter().any(|meeting| meeting.address == *address && meeting.peer.is_none())
    }

    pub fn has_met(&self, node: NodeId) -> bool {
        self.met_until_ms.contains_key(&node)
    }

    pub fn note_met(&mut self, node: NodeId, until_ms: u64) {
        if self.met_until_ms.len() < 2 * MEETINGS_MAX {
            self.met_until_ms.insert(node, until_ms);
        }
    }
}

impl GroupController {
    /// Whether this node is in cluster mode, and the only node of its map.
    pub(super) fn is_single(&self) -> bool {
        let is_only = |nodes: &BTreeMap<NodeId, _>| nodes.keys().eq([&self.identity.id]);
        self.settings.is_cluster && !self.identity.is_removed && self.map().is_some_and(|map| is_only(&map.nodes))
    }

    fn deadline_ms(&self, timeouts: u64) -> u64 {
        self.now_ms + timeouts * self.settings.timeout_ms
    }

    pub(super) fn meeting_end_ms(&self) -> u64 {
        self.now_ms + self.order_wait_ms(MEETING_TIMEOUTS)
    }

    pub(super) fn begin_meeting(&mut self, ticket: u64, address: NodeAddress) -> Result<(), String> {
        if self.identity.is_removed {
            return Err(format!("this node has been removed from its cluster. {}", self.way_back()));
        }
        if self.meetings.ordered.len() >= MEETINGS_MAX {
            return Err("too many meetings are under way".to_owned());
        }
        self.meetings.ordered.push(Meeting { ticket, address, peer: None, until_ms: self.meeting_end_ms() });
        self.send_meetings();
        Ok(())
    }

    pub(super) fn send_meetings(&mut self) {
        let addresses: Vec<NodeAddress> = self.meetings.ordered.iter().map(|meeting| meeting.address.clone()).collect();
        let Some(own) = (!addresses.is_empty()).then(|| self.as_peer()).flatten() else {
            // The first connection tells the node its own address.
            return self.actions.extend(addresses.into_iter().map(GroupAction::Connect));
        };
        for dialled in addresses {
            let beacon = Box::new(own.beacon.clone());
            self.send_to(dialled.clone(), Message::Meet { beacon, dialled, is_answer: false });
        }
    }

    /// Notes who has answered at the address of a meeting.
    pub(super) fn note_answer(&mut self, node: NodeId, dialled: &NodeAddress) {
        self.meetings.ordered.iter_mut().filter(|it| it.address == *dialled).for_each(|it| it.peer = Some(node));
    }

    pub(super) fn receive_meeting(&mut self, node: NodeId, beacon: &Beacon, dialled: NodeAddress, is_answer: bool) {
        self.meetings.note_met(node, self.meeting_end_ms());
        if is_answer {
            return self.note_answer(node, &dialled);
        }
        if self.is_single() || self.addresses.local_host.is_none() {
            self.addresses.local_host = Some(dialled.host.clone());
        }
        if let Some(own) = self.as_peer() {
            self.send_to(
                beacon.node.address.clone(),
                Message::Meet { beacon: Box::new(own.beacon), dialled, is_answer: true },
            );
        }
    }

    /// The leader of the cluster that this node applies to cannot admit it.
    pub(super) fn note_declined(&mut self, cluster: Option<GroupId>, reason: &str) {
        if self.raft.is_none() {
            self.refusal = Some(reason.to_owned());
        }
        if self.meetings.host.take_if(|host| Some(*host) == cluster).is_some() {
            self.meetings.declined_by = cluster;
            self.meetings.met_until_ms.clear();
            for meeting in std::mem::take(&mut self.meetings.ordered) {
                self.answer(meeting.ticket, Err(format!("this node cannot join: {reason}")));
            }
        }
    }

    /// Why a node cannot join this cluster.
    pub(super) fn refusal_of(&self, node: NodeId, peer: &Peer) -> Option<String> {
        let map = self.map().filter(|map| !map.nodes.contains_key(&node))?;
        if has_lost_its_place(map, peer) {
            return Some(LOST_PLACE.to_owned());
        }
        let arrival = arrival_of_guest(map, peer)?;
        let version = self.version_in_force();
        if peer.newest_version < version {
            return Some(format!("it lacks version {version} of the protocol of groups. Upgrade it first"));
        }
        let refusal = map.check_arrival(node, &peer.beacon.node, &arrival).err()?;
        let namesake = map.nodes.iter().find(|(_, entry)| entry.name == peer.beacon.node.name);
        Some(match namesake.filter(|(other, _)| self.is_down(**other)) {
            Some((other, _)) => {
                format!("{refusal}. If that is its former id, send CLUSTER FORGET {}", cluster_id(other.0))
            }
            None => refusal,
        })
    }

    /// What the beacon of a single node says once it has met another cluster.
    pub(super) fn application(&self) -> Option<Applicant> {
        let (cluster, group) = self.meetings.host.zip(self.record())?;
        let is_primary = group.shown_primary() == Some(self.identity.id);
        let slots = if is_primary { group.slots.clone() } else { SlotSet::default() };
        Some(Applicant::Brings { cluster, slots, leftovers: group.leftovers.clone() })
    }

    pub(super) fn advance_meetings(&mut self, is_tick: bool) {
        self.meetings.met_until_ms.retain(|_, until_ms| *until_ms > self.now_ms);
        self.meetings.host = if self.is_single() { self.choose_host() } else { self.choose_larger_cluster() };
        self.rejoin_former_primary();
        for meeting in std::mem::take(&mut self.meetings.ordered) {
            match self.outcome_of(&meeting) {
                Some(outcome) => self.answer(meeting.ticket, outcome),
                None => self.meetings.ordered.push(meeting),
            }
        }
        if is_tick {
            self.send_meetings();
        }
        self.advance_reset();
    }

    fn choose_host(&self) -> Option<GroupId> {
        let own = self.cluster()?;
        let met =
            self.peers.alive(self.now_ms, self.settings.timeout_ms).filter(|(node, _)| self.meetings.has_met(*node));
        let ranks = met.filter_map(|(_, peer)| Some((peer.beacon.cluster_nodes > 1, peer.cluster?)));
        let best =
            ranks.filter(|rank| *rank > (false, own)).max_by_key(|rank| (Some(rank.1) == self.meetings.host, *rank));
        best.map(|(_, cluster)| cluster)
    }

    /// `None` while the meeting goes on.
    fn outcome_of(&self, meeting: &Meeting) -> Option<Result<(), String>> {
        let (map, address) = (self.map(), &meeting.address);
        let heard = meeting.peer.and_then(|node| Some((node, self.peers.heard.get(&node)?)));
        if let Some(((node, peer), map)) = heard.zip(map) {
            if peer.cluster == Some(map.id) && map.nodes.contains_key(&node) {
                return Some(Ok(()));
            }
            let is_foreign = peer.cluster.is_some_and(|other| other != map.id) && peer.beacon.cluster_nodes > 1;
            let is_in_vain = || self.cannot_merge_with(peer) || self.now_ms >= meeting.until_ms;
            if is_foreign && !self.is_single() && !map.nodes.contains_key(&node) && is_in_vain() {
                return Some(Err(format!(
                    "{address} belongs to another cluster. Only a single node can join one, or a cluster whose nodes are all up \
                     and have no keys"
                )));
            }
            if let Some(refusal) = self.refusal_of(node, peer) {
                return Some(Err(format!("{address} cannot join: {refusal}")));
            }
        }
        let waited_ms = self.order_wait_ms(MEETING_TIMEOUTS);
        match meeting.peer {
            Some(node) if node == self.identity.id => Some(Ok(())),
            _ if self.now_ms < meeting.until_ms => None,
            Some(_) => Some(Err(format!("no majority of the cluster has admitted the node within {waited_ms} ms"))),
            None => Some(Err(format!(
                "{address} has not answered on port {} within {waited_ms} ms. The logs of both nodes say why",
                address.group_port
            ))),
        }
    }

    /// A node that just vanished could leave the others without a majority, so it first asks to be removed.
    pub(super) fn begin_reset(&mut self, ticket: u64) -> Result<(), String> {
        if self.meetings.reset.is_some() {
            return Err("a reset is under way".to_owned());
        }
        let waits = !self.is_single() && !self.identity.is_removed && self.has_majority();
        self.meetings.reset = Some((ticket, self.deadline_ms(if waits { LEAVING_TIMEOUTS } else { 0 })));
        if waits {
            self.queue(NO_TICKET, vec![MapChange::Remove { node: self.identity.id, is_forced: true }]);
        }
        Ok(())
    }

    fn advance_reset(&mut self) {
        let has_left = self.identity.is_removed || self.raft.is_none();
        let Some((ticket, _)) = self.meetings.reset.take_if(|(_, until_ms)| has_left || self.now_ms >= *until_ms)
        else {
            return;
        };
        // A recent meeting would bring the node back into the cluster that it leaves.
        (self.identity.name, self.meetings.host) = (None, None);
        self.meetings.met_until_ms.clear();
        self.abandon_requests();
        let heritage = Heritage { leftovers: SlotSet::all(), ..Heritage::default() };
        let outcome = self.found_alone(self.settings.bound_host.clone(), heritage);
        self.answer(ticket, outcome);
    }

    pub(super) fn answer(&mut self, ticket: u64, outcome: Result<(), String>) {
        self.actions.push(GroupAction::Answer { ticket, outcome });
    }
}
