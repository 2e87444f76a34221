//! The messages of peers. Only a beacon is taken from a run that has not been found to be up to date.

use super::GroupController;
use super::local::LocalNode;
use super::meeting::{meeting_end_ms, refusal_of};
use super::recovery::is_displaced_by;
use crate::group::condition::Hindrance;
use crate::group::consensus::{RaftKind, RaftMessage};
use crate::group::message::{Beacon, Envelope, Expulsion, Message};
use crate::group::names::{GroupId, NodeAddress, NodeId, is_valid_name};
use crate::group::peers::Peer;

/// The sender looks the name up again when it connects anew.
const MISDIRECTED: &str = "it has dialled another node, whose name still leads here";

impl GroupController {
    pub(super) fn note_connection(&mut self, address: NodeAddress, run: u64, local_host: String) {
        let run = if self.local.addresses.is_first_run(run) { self.local.run.id() } else { run };
        self.local.relocation.note_connection(&address, run == self.local.run.id());
        if self.local.settings.peers.contains(&address) {
            self.local.addresses.note_listed(address.clone(), run, self.local.now_ms);
        }
        if is_valid_name(&local_host) {
            self.local.addresses.offer_local_host(local_host);
        }
        // Earlier messages to that address were dropped.
        self.send_meetings();
        // A beacon would overtake the meeting, and another cluster would refuse it.
        if run != self.local.run.id() && !self.meetings.is_dialling(&address) {
            self.greet(vec![address]);
        }
    }

    pub(super) fn receive(&mut self, Envelope { from, run, cluster, message, newest_version }: Envelope) {
        if self.local.membership.is_removed() {
            return;
        }
        if run == self.local.run.id() {
            if let Message::Meet { dialled, .. } = &message {
                self.meetings.note_answer(self.local.id(), dialled);
            } else if matches!(message, Message::Raft { to, .. } if answers_elsewhere(&self.local, to)) {
                self.outbox.refuse(MISDIRECTED);
            }
            return;
        }
        if from == self.local.id() {
            return self.outbox.refuse("it has the id of this node. Do not start two nodes from copies of one folder");
        }
        let ours = self.local.membership.cluster();
        let is_trusted = self.local.peers.trusts(from, run);
        let is_foreign = ours.is_some() && cluster.is_some() && ours != cluster;
        if is_foreign && !self.local.settings.is_cluster {
            let reason = "it belongs to another group. Start it with an empty folder to add it to this one";
            return self.outbox.refuse(reason);
        }
        if newest_version < self.local.spoken_version() {
            let reason = "the group has moved to a version of its protocol that the peer lacks. Upgrade that node";
            return self.outbox.refuse(reason);
        }
        let heard_ms = self.local.now_ms;
        let sender = |beacon| Peer { run, cluster, beacon, heard_ms, newest_version };
        let is_fellow = is_trusted && self.local.run.is_vetted() && ours.is_some() && ours == cluster;
        match message {
            Message::Beacon(beacon) if is_foreign && !self.meetings.listens_to(&self.local, from, cluster, &beacon) => {
                // It may be the answer to a meeting, which a beacon overtakes.
                if beacon.cluster_nodes > 1 && !self.meetings.is_under_way() {
                    self.outbox.refuse(
                        "it belongs to another cluster. Send it CLUSTER RESET and CLUSTER MEET to add it to this one",
                    );
                }
            }
            Message::Beacon(beacon) => self.receive_beacon(from, sender(*beacon)),
            Message::Meet { .. } if !self.local.settings.is_cluster => {
                self.outbox.refuse("it sent CLUSTER MEET, and this node lacks cluster-enabled yes")
            }
            Message::Meet { beacon, dialled, is_answer } => {
                self.receive_meeting(from, &beacon, dialled, is_answer);
                self.receive_beacon(from, sender(*beacon));
            }
            Message::Declined(reason) => {
                self.admission.note_declined(&self.local.membership, &reason);
                self.meetings.note_declined(&mut self.outbox, cluster, &reason);
            }
            Message::Expelled { node, run, cause }
                if !is_foreign && (node, run) == (self.local.id(), self.local.run.id()) =>
            {
                self.leave(cause)
            }
            Message::Shortfall { run, had } if !is_foreign && run == self.local.run.id() => self.note_shortfall(had),
            Message::Invitation(applied)
                if ours.is_none() || (is_foreign && self.meetings.may_move_to(&self.local, applied.map.id)) =>
            {
                self.accept_invitation(*applied)
            }
            Message::Raft { to, message } if is_fellow && to == self.local.id() => self.receive_raft(from, message),
            Message::Raft { to, .. } if is_fellow && answers_elsewhere(&self.local, to) => {
                self.outbox.refuse(MISDIRECTED)
            }
            Message::Request { number, changes } if is_fellow => {
                self.proposals.gather(&self.local, from, number, changes)
            }
            Message::HandOver { epoch, to } if is_fellow => {
                self.duties.begin_handover(&self.local, &self.fitness, &mut self.outbox, epoch, to)
            }
            Message::FinishUpgrade if is_fellow => self.upgrade.note_request(&self.local),
            Message::Introduction(addresses)
                if is_fellow || (is_trusted && self.local.membership.nodes_file().is_some()) =>
            {
                self.greet(addresses)
            }
            Message::Expelled { .. }
            | Message::FinishUpgrade
            | Message::Introduction(_)
            | Message::Shortfall { .. }
            | Message::Invitation(_)
            | Message::Raft { .. }
            | Message::Request { .. }
            | Message::HandOver { .. } => {}
        }
    }

    fn receive_meeting(&mut self, node: NodeId, beacon: &Beacon, dialled: NodeAddress, is_answer: bool) {
        self.meetings.note_met(node, meeting_end_ms(&self.local));
        if is_answer {
            return self.meetings.note_answer(node, &dialled);
        }
        if self.local.is_single() || self.local.addresses.local_host().is_none() {
            self.local.addresses.set_local_host(dialled.host.clone());
        }
        if let Some(own) = self.as_peer() {
            let answer = Message::Meet { beacon: Box::new(own.beacon), dialled, is_answer: true };
            self.outbox.send_to(&self.local, beacon.node.address.clone(), answer);
        }
    }

    fn receive_raft(&mut self, from: NodeId, message: RaftMessage) {
        let ours = self.local.membership.cluster();
        let is_routine = matches!(message.kind, RaftKind::Heartbeat | RaftKind::HeartbeatReply);
        let is_urgent = !is_routine && (self.local.membership.is_small() || self.local.membership.is_near(from));
        if message
            .snapshot
            .as_ref()
            .is_some_and(|applied| Some(applied.map.id) == ours && is_displaced_by(&self.local, applied))
        {
            return self.leave(Expulsion::Removed);
        }
        let Some(raft) = self.local.membership.raft_mut() else { return };
        if raft.log().has_forked_from(&message) {
            return self.take_new_id("the other nodes have gone on from older copies of their folders");
        }
        let before = (raft.log().applied.index, raft.leader());
        let is_foreign = message.snapshot.as_ref().is_some_and(|snapshot| Some(snapshot.map.id) != ours);
        if is_foreign || raft.step(from, message).is_err() {
            return self.outbox.refuse("its message contradicts this node's log");
        }
        self.has_news = is_urgent || before != (raft.log().applied.index, raft.leader());
    }

    fn receive_beacon(&mut self, node: NodeId, peer: Peer) {
        let Peer { run, cluster, .. } = peer;
        if peer.beacon.service != self.local.settings.service {
            return self.outbox.refuse("its group-name differs");
        }
        // A copy that was told that it is outdated would come back as the running node's successor.
        if self.local.peers.has_rival(node, &peer, self.local.settings.rules.timeout_ms) {
            return self.outbox.refuse("a running node has its id. Do not start two nodes from copies of one folder");
        }
        let is_listed = self.local.relocation.count() > 0 && self.local.addresses.listed_for(run).is_some();
        if !self.local.relocation.admit(node, &peer.beacon.node.address, is_listed) {
            return;
        }
        if let Some(cause) = expulsion_of(&self.local, node, run, cluster, &peer.beacon) {
            return self.outbox.send_to(&self.local, peer.beacon.node.address, Message::Expelled { node, run, cause });
        }
        if let Some(had) =
            self.local.peers.shortfall(node, run, &peer.beacon).filter(|_| self.local.membership.raft().is_some())
        {
            return self.outbox.send_to(&self.local, peer.beacon.node.address, Message::Shortfall { run, had });
        }
        let is_fellow = cluster == self.local.membership.cluster();
        let applied = self.local.membership.applied();
        let map_nodes = applied.map_or(0, |applied| applied.map.nodes.len());
        let own_map = applied.filter(|applied| applied.map.nodes.contains_key(&node));
        let is_in_map = own_map.is_some();
        if let Some(applied) = own_map.filter(|_| !is_fellow && self.local.run.is_vetted()).cloned() {
            self.outbox.send_to(&self.local, peer.beacon.node.address.clone(), Message::Invitation(Box::new(applied)));
        } else if let Some(refusal) = refusal_of(&self.local, node, &peer) {
            self.outbox.send_to(&self.local, peer.beacon.node.address.clone(), Message::Declined(refusal));
        }
        if let Some(old) =
            self.local.peers.heard.get(&node).filter(|old| old.beacon.hindrance() == Some(Hindrance::Loading))
        {
            self.local.addresses.replace_run(old.run, run);
        }
        let is_same = |old: &Peer| {
            (old.run, old.cluster, old.beacon.without_counters()) == (run, cluster, peer.beacon.without_counters())
                && (peer.beacon.has_rested_since(&old.beacon) || !self.local.membership.is_urgent(node))
        };
        self.has_news = self.local.is_down(node) || !self.local.peers.heard.get(&node).is_some_and(is_same);
        // What a node has synced in a cluster of its own says nothing about this one.
        self.local.peers.note(node, peer, is_in_map && (is_fellow || cluster.is_none()), map_nodes);
    }
}

fn expulsion_of(
    local: &LocalNode,
    node: NodeId,
    run: u64,
    cluster: Option<GroupId>,
    beacon: &Beacon,
) -> Option<Expulsion> {
    let applied = local.membership.applied()?;
    let has_lost_writes = !local.keeps_ids() && local.peers.shortfall(node, run, beacon).is_some();
    if has_lost_writes || local.peers.has_old_state(node, run, beacon) {
        return Some(Expulsion::Outdated);
    }
    // Raft may need the node's vote to remove it. And a node with a newer map may have joined since ours.
    let is_known = applied.includes(node) || applied.map.nodes.contains_key(&node);
    if is_known || cluster != Some(applied.map.id) || beacon.map_index >= applied.index {
        return None;
    }
    Some(if applied.map.removed.contains(&node) { Expulsion::Removed } else { Expulsion::Outdated })
}

/// Whether `node` is heard from the address that the map has for it, and that is not this node's.
fn answers_elsewhere(local: &LocalNode, node: NodeId) -> bool {
    let Some(entry) = local.map().and_then(|map| map.nodes.get(&node)) else { return false };
    let is_there = local.alive().any(|(id, peer)| id == node && peer.beacon.node.address == entry.address);
    is_there && local.own_address().as_ref() != Some(&entry.address)
}
