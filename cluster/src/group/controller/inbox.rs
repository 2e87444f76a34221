//! The messages of peers. Only a beacon is taken from a run that has not been found to be up to date.

use super::{GroupAction, GroupController};
use crate::group::consensus::RaftMessage;
use crate::group::message::{Beacon, Envelope, Expulsion, Message};
use crate::group::names::{GroupId, NodeId};
use crate::group::peers::Peer;

impl GroupController {
    pub(super) fn receive(&mut self, Envelope { from, run, cluster, message, newest_version }: Envelope) {
        if self.identity.is_removed {
            return;
        }
        if run == self.run {
            if let Message::Meet { dialled, .. } = &message {
                self.note_answer(self.identity.id, dialled);
            }
            return;
        }
        if from == self.identity.id {
            return self.refuse("it has the id of this node. Do not start two nodes from copies of one folder");
        }
        let (ours, is_trusted) = (self.cluster(), self.peers.trusts(from, run));
        let is_foreign = ours.is_some() && cluster.is_some() && ours != cluster;
        if is_foreign && !self.settings.is_cluster {
            return self.refuse("it belongs to another group. Start it with an empty folder to add it to this one");
        }
        if newest_version < self.spoken_version() {
            return self
                .refuse("the group has moved to a version of its protocol that the peer lacks. Upgrade that node");
        }
        let heard_ms = self.now_ms;
        let sender = |beacon| Peer { run, cluster, beacon, heard_ms, newest_version };
        let is_fellow = is_trusted && self.is_vetted && ours.is_some() && ours == cluster;
        match message {
            Message::Beacon(beacon) if is_foreign && !self.listens_to(from, cluster, &beacon) => {
                // It may be the answer to a meeting, which a beacon overtakes.
                if beacon.cluster_nodes > 1 && !self.meetings.is_under_way() {
                    self.refuse(
                        "it belongs to another cluster. Send it CLUSTER RESET and CLUSTER MEET to add it to this one",
                    );
                }
            }
            Message::Beacon(beacon) => self.receive_beacon(from, sender(*beacon)),
            Message::Meet { .. } if !self.settings.is_cluster => {
                self.refuse("it sent CLUSTER MEET, and this node lacks cluster-enabled yes")
            }
            Message::Meet { beacon, dialled, is_answer } => {
                self.receive_meeting(from, &beacon, dialled, is_answer);
                self.receive_beacon(from, sender(*beacon));
            }
            Message::Declined(reason) => self.note_declined(cluster, &reason),
            Message::Expelled { node, run, cause } if !is_foreign && (node, run) == (self.identity.id, self.run) => {
                self.leave(cause)
            }
            Message::Shortfall { run, had } if !is_foreign && run == self.run => self.note_shortfall(had),
            Message::Invitation(applied) if ours.is_none() || (is_foreign && self.may_move_to(applied.map.id)) => {
                self.accept_invitation(*applied)
            }
            Message::Raft { to, message } if is_fellow && to == self.identity.id => self.receive_raft(from, message),
            Message::Request { number, changes } if is_fellow => self.gather_request(from, number, changes),
            Message::HandOver { epoch, to } if is_fellow => self.begin_handover(epoch, to),
            Message::Introduction(addresses) if is_fellow || (is_trusted && self.nodes_file.is_some()) => {
                self.greet(addresses)
            }
            Message::Expelled { .. }
            | Message::Introduction(_)
            | Message::Shortfall { .. }
            | Message::Invitation(_)
            | Message::Raft { .. }
            | Message::Request { .. }
            | Message::HandOver { .. } => {}
        }
    }

    fn refuse(&mut self, reason: &'static str) {
        self.actions.push(GroupAction::Disconnect(reason));
    }

    /// Whether a node of another cluster is coming to this one, or this one to it. A single node answers any cluster, which may
    /// have admitted it already.
    fn listens_to(&self, node: NodeId, cluster: Option<GroupId>, beacon: &Beacon) -> bool {
        self.meetings.has_met(node)
            || self.meetings.host == cluster
            || beacon.applicant.is_some()
            || self.map().is_some_and(|map| map.nodes.contains_key(&node))
            || (self.is_single() && beacon.cluster_nodes > 1)
    }

    fn receive_raft(&mut self, from: NodeId, message: RaftMessage) {
        let (ours, is_near) = (self.cluster(), self.is_near(from));
        if message
            .snapshot
            .as_ref()
            .is_some_and(|applied| Some(applied.map.id) == ours && self.is_displaced_by(applied))
        {
            return self.leave(Expulsion::Removed);
        }
        let Some(raft) = &mut self.raft else { return };
        if raft.log().has_forked_from(&message) {
            return self.take_new_id("the other nodes have gone on from older copies of their folders");
        }
        let before = (raft.log().applied.index, raft.leader());
        let is_foreign = message.snapshot.as_ref().is_some_and(|snapshot| Some(snapshot.map.id) != ours);
        if is_foreign || raft.step(from, message).is_err() {
            return self.refuse("its message contradicts this node's log");
        }
        self.has_news = is_near || before != (raft.log().applied.index, raft.leader());
    }

    fn receive_beacon(&mut self, node: NodeId, peer: Peer) {
        let Peer { run, cluster, .. } = peer;
        if peer.beacon.service != self.settings.service {
            return self.refuse("its group-name differs");
        }
        if let Some(cause) = self.expulsion_of(node, run, cluster, &peer.beacon) {
            return self.send_to(peer.beacon.node.address, Message::Expelled { node, run, cause });
        }
        if let Some(had) = self.peers.shortfall(node, run, &peer.beacon).filter(|_| self.raft.is_some()) {
            return self.send_to(peer.beacon.node.address, Message::Shortfall { run, had });
        }
        if self.peers.has_rival(node, &peer, self.settings.timeout_ms) {
            return self.refuse("a running node has its id. Do not start two nodes from copies of one folder");
        }
        let is_fellow = cluster == self.cluster();
        let applied = self.raft.as_ref().map(|raft| &raft.log().applied);
        let map_nodes = applied.map_or(0, |applied| applied.map.nodes.len());
        let own_map = applied.filter(|applied| applied.map.nodes.contains_key(&node));
        let is_in_map = own_map.is_some();
        if let Some(applied) = own_map.filter(|_| !is_fellow && self.is_vetted).cloned() {
            self.send_to(peer.beacon.node.address.clone(), Message::Invitation(Box::new(applied)));
        } else if let Some(refusal) = self.refusal_of(node, &peer) {
            self.send_to(peer.beacon.node.address.clone(), Message::Declined(refusal));
        }
        let is_same = |old: &Peer| old.run == run && old.beacon.without_counters() == peer.beacon.without_counters();
        self.has_news = self.is_near(node) || !self.peers.heard.get(&node).is_some_and(is_same);
        // What a node has synced in a cluster of its own says nothing about this one.
        self.peers.note(node, peer, is_in_map && (is_fellow || cluster.is_none()), map_nodes);
    }

    fn expulsion_of(&self, node: NodeId, run: u64, cluster: Option<GroupId>, beacon: &Beacon) -> Option<Expulsion> {
        let applied = &self.raft.as_ref()?.log().applied;
        let has_lost_writes = !self.keeps_ids() && self.peers.shortfall(node, run, beacon).is_some();
        if has_lost_writes || self.peers.has_old_state(node, run, beacon) {
            return Some(Expulsion::Outdated);
        }
        // Raft may need the node's vote to remove it. And a node with a newer map may have joined since ours.
        let is_known = applied.includes(node) || applied.map.nodes.contains_key(&node);
        if is_known || cluster != Some(applied.map.id) || beacon.map_index >= applied.index {
            return None;
        }
        Some(if applied.map.removed.contains(&node) { Expulsion::Removed } else { Expulsion::Outdated })
    }
}
