//! CLUSTER MEET and CLUSTER RESET. A node in cluster mode without `group-peers` begins as a cluster of its own.
//!
//! When two clusters meet, the one that is a single node applies to the other, and brings its slots and keys along. Among two
//! single nodes the lower cluster id applies, so that applications form no circle. An applicant admits nobody. An empty cluster
//! joins another node by node, as `merging` describes.

use super::local::LocalNode;
use super::membership::Membership;
use super::merging::{cannot_merge_with, choose_larger_cluster};
use super::outbox::Outbox;
use super::requests::{NO_TICKET, Requests, order_wait_ms};
use super::routes::Routes;
use crate::group::map::MapChange;
use crate::group::message::{Applicant, Beacon};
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
    host: Option<GroupId>,
    /// The last cluster that could not admit it.
    declined_by: Option<GroupId>,
    /// The primary that this node had in the cluster that it has come from, and until when it waits for that one to follow.
    former_primary: Option<(NodeId, u64)>,
    /// The ticket of a CLUSTER RESET, and until when it waits.
    reset: Option<(u64, u64)>,
}

impl Meetings {
    pub fn host(&self) -> Option<GroupId> {
        self.host
    }

    pub fn declined_by(&self) -> Option<GroupId> {
        self.declined_by
    }

    pub fn addresses(&self) -> Vec<NodeAddress> {
        self.ordered.iter().map(|meeting| meeting.address.clone()).collect()
    }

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

    /// Whether a node of another cluster is coming to this one, or this one to it. A single node answers any cluster, which may
    /// have admitted it already.
    pub fn listens_to(&self, local: &LocalNode, node: NodeId, cluster: Option<GroupId>, beacon: &Beacon) -> bool {
        self.has_met(node)
            || self.host == cluster
            || beacon.applicant.is_some()
            || local.map().is_some_and(|map| map.nodes.contains_key(&node))
            || (local.is_single() && beacon.cluster_nodes > 1)
    }

    /// Whether an invitation of this other cluster is welcome.
    pub fn may_move_to(&self, local: &LocalNode, cluster: GroupId) -> bool {
        local.is_single() || self.host == Some(cluster)
    }

    pub fn begin(&mut self, local: &LocalNode, ticket: u64, address: NodeAddress) -> Result<(), String> {
        if local.membership.is_removed() {
            return Err(format!("this node has been removed from its cluster. {}", local.way_back()));
        }
        if self.ordered.len() >= MEETINGS_MAX {
            return Err("too many meetings are under way".to_owned());
        }
        self.ordered.push(Meeting { ticket, address, peer: None, until_ms: meeting_end_ms(local) });
        Ok(())
    }

    /// Notes who has answered at the address of a meeting.
    pub fn note_answer(&mut self, node: NodeId, dialled: &NodeAddress) {
        self.ordered.iter_mut().filter(|it| it.address == *dialled).for_each(|it| it.peer = Some(node));
    }

    /// The leader of the cluster that this node applies to cannot admit it.
    pub fn note_declined(&mut self, outbox: &mut Outbox, cluster: Option<GroupId>, reason: &str) {
        if self.host.take_if(|host| Some(*host) == cluster).is_some() {
            self.declined_by = cluster;
            self.met_until_ms.clear();
            for meeting in std::mem::take(&mut self.ordered) {
                outbox.answer(meeting.ticket, Err(format!("this node cannot join: {reason}")));
            }
        }
    }

    /// What the beacon of a single node says once it has met another cluster.
    pub fn application(&self, membership: &Membership) -> Option<Applicant> {
        let (cluster, group) = self.host.zip(membership.record())?;
        let is_primary = group.shown_primary() == Some(membership.id());
        let slots = if is_primary { group.slots.clone() } else { SlotSet::default() };
        Some(Applicant::Brings { cluster, slots, leftovers: group.leftovers.clone() })
    }

    pub fn advance(&mut self, local: &LocalNode, routes: &Routes, requests: &mut Requests, outbox: &mut Outbox) {
        self.met_until_ms.retain(|_, until_ms| *until_ms > local.now_ms);
        self.host =
            if local.is_single() { self.choose_host(local) } else { choose_larger_cluster(local, routes, self) };
        self.rejoin_former_primary(local, requests, outbox);
        for meeting in std::mem::take(&mut self.ordered) {
            match self.outcome_of(local, routes, &meeting) {
                Some(outcome) => outbox.answer(meeting.ticket, outcome),
                None => self.ordered.push(meeting),
            }
        }
    }

    fn choose_host(&self, local: &LocalNode) -> Option<GroupId> {
        let own = local.membership.cluster()?;
        let met = local.alive().filter(|(node, _)| self.has_met(*node));
        let ranks = met.filter_map(|(_, peer)| Some((peer.beacon.cluster_nodes > 1, peer.cluster?)));
        let best = ranks.filter(|rank| *rank > (false, own)).max_by_key(|rank| (Some(rank.1) == self.host, *rank));
        best.map(|(_, cluster)| cluster)
    }

    /// `None` while the meeting goes on.
    fn outcome_of(&self, local: &LocalNode, routes: &Routes, meeting: &Meeting) -> Option<Result<(), String>> {
        let map = local.map();
        let address = &meeting.address;
        let heard = meeting.peer.and_then(|node| Some((node, local.peers.heard.get(&node)?)));
        if let Some(((node, peer), map)) = heard.zip(map) {
            if peer.cluster == Some(map.id) && map.nodes.contains_key(&node) {
                return Some(Ok(()));
            }
            let is_foreign = peer.cluster.is_some_and(|other| other != map.id) && peer.beacon.cluster_nodes > 1;
            let is_in_vain = || cannot_merge_with(local, routes, self, peer) || local.now_ms >= meeting.until_ms;
            if is_foreign && !local.is_single() && !map.nodes.contains_key(&node) && is_in_vain() {
                return Some(Err(format!(
                    "{address} belongs to another cluster. Only a single node can join one, or a cluster whose nodes are all up \
                     and have no keys"
                )));
            }
            if let Some(refusal) = refusal_of(local, node, peer) {
                return Some(Err(format!("{address} cannot join: {refusal}")));
            }
        }
        let waited_ms = order_wait_ms(local, MEETING_TIMEOUTS);
        match meeting.peer {
            Some(node) if node == local.id() => Some(Ok(())),
            _ if local.now_ms < meeting.until_ms => None,
            Some(_) => Some(Err(format!("no majority of the cluster has admitted the node within {waited_ms} ms"))),
            None => Some(Err(format!(
                "{address} has not answered on port {} within {waited_ms} ms. The logs of both nodes say why",
                address.group_port
            ))),
        }
    }

    /// The node is about to enter another cluster. It goes on answering the nodes that it leaves behind, so that they follow.
    pub fn note_departure(&mut self, local: &LocalNode) {
        let until_ms = meeting_end_ms(local);
        let others = local.map().into_iter().flat_map(|map| map.nodes.keys()).filter(|node| **node != local.id());
        for node in others.copied().collect::<Vec<_>>() {
            self.note_met(node, until_ms);
        }
        let primary =
            local.membership.record().and_then(|group| group.shown_primary()).filter(|node| *node != local.id());
        self.former_primary = primary.map(|primary| (primary, until_ms)).or(self.former_primary);
    }

    fn rejoin_former_primary(&mut self, local: &LocalNode, requests: &mut Requests, outbox: &mut Outbox) {
        let Some((primary, until_ms)) = self.former_primary else { return };
        if local.map().is_some_and(|map| map.nodes.contains_key(&primary)) {
            requests.queue(local, outbox, NO_TICKET, vec![MapChange::Replicate(primary)]);
        } else if local.now_ms < until_ms {
            return;
        }
        self.former_primary = None;
    }

    /// A node that just vanished could leave the others without a majority, so it first asks to be removed.
    pub fn begin_reset(
        &mut self,
        local: &LocalNode,
        requests: &mut Requests,
        outbox: &mut Outbox,
        ticket: u64,
    ) -> Result<(), String> {
        if self.reset.is_some() {
            return Err("a reset is under way".to_owned());
        }
        let waits = !local.is_single() && !local.membership.is_removed() && local.has_majority();
        self.reset = Some((ticket, local.deadline_ms(if waits { LEAVING_TIMEOUTS } else { 0 })));
        if waits {
            requests.queue(local, outbox, NO_TICKET, vec![MapChange::Remove { node: local.id(), is_forced: true }]);
        }
        Ok(())
    }

    /// Returns the ticket of a reset that need wait no longer.
    pub fn take_due_reset(&mut self, local: &LocalNode) -> Option<u64> {
        let has_left = local.membership.is_removed() || local.membership.raft().is_none();
        let (ticket, _) = self.reset.take_if(|(_, until_ms)| has_left || local.now_ms >= *until_ms)?;
        // A recent meeting would bring the node back into the cluster that it leaves.
        self.host = None;
        self.met_until_ms.clear();
        Some(ticket)
    }
}

pub(super) fn meeting_end_ms(local: &LocalNode) -> u64 {
    local.now_ms + order_wait_ms(local, MEETING_TIMEOUTS)
}

/// Why a node cannot join this cluster.
pub(super) fn refusal_of(local: &LocalNode, node: NodeId, peer: &Peer) -> Option<String> {
    let map = local.map().filter(|map| !map.nodes.contains_key(&node))?;
    if has_lost_its_place(map, peer) {
        return Some(LOST_PLACE.to_owned());
    }
    let arrival = arrival_of_guest(map, peer)?;
    let version = local.version_in_force();
    if peer.newest_version < version {
        return Some(format!("it lacks version {version} of the protocol of groups. Upgrade it first"));
    }
    let refusal = map.check_arrival(node, &peer.beacon.node, &arrival).err()?;
    let namesake = map.nodes.iter().find(|(_, entry)| entry.name == peer.beacon.node.name);
    Some(match namesake.filter(|(other, _)| local.is_down(**other)) {
        Some((other, _)) => {
            format!("{refusal}. If that is its former id, send CLUSTER FORGET {}", cluster_id(other.0))
        }
        None => refusal,
    })
}
