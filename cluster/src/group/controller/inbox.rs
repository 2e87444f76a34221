//! The messages of peers. Only a beacon is taken from a run that has not been found to be up to date.

use super::{GroupAction, GroupController};
use crate::group::map::MapEntry;
use crate::group::message::{Beacon, Envelope, Expulsion, Message};
use crate::group::names::{GroupId, NodeId};
use crate::group::peers::Peer;

impl GroupController {
    pub(super) fn receive(&mut self, Envelope { from, run, group, message }: Envelope) {
        if self.identity.is_removed || run == self.run {
            return;
        }
        if from == self.identity.id {
            return self.refuse("it has the id of this node. Do not start two nodes from copies of one folder");
        }
        let (ours, is_trusted) = (self.group(), self.peers.trusts(from, run));
        if ours.is_some() && group.is_some() && ours != group {
            return self.refuse("it belongs to another group. Start it with an empty folder to add it to this one");
        }
        let is_fellow = is_trusted && self.is_vetted && ours.is_some() && ours == group;
        match message {
            Message::Beacon(beacon) => self.receive_beacon(from, run, group, *beacon),
            Message::Expelled { node, run, cause } if node == self.identity.id && run == self.run => self.leave(cause),
            Message::Invitation(applied) if ours.is_none() => self.accept_invitation(*applied),
            Message::Raft(message) if is_fellow => {
                let is_foreign = message.snapshot.as_ref().is_some_and(|snapshot| Some(snapshot.map.id) != ours);
                if is_foreign || self.raft.as_mut().is_some_and(|raft| raft.step(from, message).is_err()) {
                    self.refuse("its message contradicts this node's log");
                }
            }
            Message::Request { number, request } if is_fellow => {
                // The request comes again if it is dropped here.
                if let Some(raft) = self.raft.as_mut().filter(|raft| raft.may_decide()) {
                    raft.propose(MapEntry::Requested { by: from, number, request });
                }
            }
            Message::HandOver { epoch, to } if is_fellow => self.begin_handover(epoch, to),
            Message::Expelled { .. }
            | Message::Invitation(_)
            | Message::Raft(_)
            | Message::Request { .. }
            | Message::HandOver { .. } => {}
        }
    }

    fn refuse(&mut self, reason: &'static str) {
        self.actions.push(GroupAction::Disconnect(reason));
    }

    fn receive_beacon(&mut self, node: NodeId, run: u64, group: Option<GroupId>, beacon: Beacon) {
        if beacon.service != self.settings.service {
            return self.refuse("its group-name differs");
        }
        if let Some(cause) = self.expulsion_of(node, run, group, &beacon) {
            return self.send_to(beacon.node.address, Message::Expelled { node, run, cause });
        }
        let applied = self.raft.as_ref().map(|raft| &raft.log().applied);
        let own_map = applied.filter(|applied| applied.map.nodes.contains_key(&node));
        let is_in_map = own_map.is_some();
        if let Some(applied) = own_map.filter(|_| group.is_none() && self.is_vetted).cloned() {
            self.send_to(beacon.node.address.clone(), Message::Invitation(Box::new(applied)));
        }
        self.peers.note(node, Peer { run, group, beacon, heard_ms: self.now_ms }, is_in_map);
    }

    fn expulsion_of(&self, node: NodeId, run: u64, group: Option<GroupId>, beacon: &Beacon) -> Option<Expulsion> {
        let applied = &self.raft.as_ref()?.log().applied;
        if self.peers.is_outdated(node, run, beacon) {
            return Some(Expulsion::Outdated);
        }
        // Raft may need the node's vote to remove it. And a node with a newer map may have joined since ours.
        let is_known = applied.includes(node) || applied.map.nodes.contains_key(&node);
        if is_known || group.is_none() || beacon.map_index >= applied.index {
            return None;
        }
        Some(if applied.map.removed.contains(&node) { Expulsion::Removed } else { Expulsion::Outdated })
    }
}
