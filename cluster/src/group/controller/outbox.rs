//! Collects the actions of an event in their order, and turns messages into frames.

use super::GroupAction;
use super::local::LocalNode;
use super::saving::StateFile;
use crate::group::consensus::RaftMessage;
use crate::group::message::{Beacon, Envelope, Message};
use crate::group::names::{NodeAddress, NodeId};
use crate::group::wire;
use bytes::Bytes;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Outbox {
    actions: Vec<GroupAction>,
    /// Without its counters.
    last_beacon: Option<Beacon>,
    /// The beacon of the last tick.
    ticked_beacon: Option<Beacon>,
}

impl Outbox {
    pub fn push(&mut self, action: GroupAction) {
        self.actions.push(action);
    }

    pub fn put_save_first(&mut self, save: GroupAction) {
        self.actions.insert(0, save);
    }

    pub fn take(&mut self, local: &LocalNode) -> Vec<GroupAction> {
        self.actions.retain(|action| {
            !matches!(action, GroupAction::Send(to, _) | GroupAction::SendAtOnce(to, _) if local.relocation.shuns(to))
        });
        std::mem::take(&mut self.actions)
    }

    pub fn inform(&mut self, line: String) {
        self.actions.push(GroupAction::Inform(line));
    }

    pub fn warn(&mut self, line: String) {
        self.actions.push(GroupAction::Warn(line));
    }

    pub fn answer(&mut self, ticket: u64, outcome: Result<(), String>) {
        self.actions.push(GroupAction::Answer { ticket, outcome });
    }

    pub fn refuse(&mut self, reason: &'static str) {
        self.actions.push(GroupAction::Disconnect(reason));
    }

    pub fn connect(&mut self, addresses: impl IntoIterator<Item = NodeAddress>) {
        self.actions.extend(addresses.into_iter().map(GroupAction::Connect));
    }

    pub fn send(&mut self, local: &LocalNode, node: NodeId, message: Message) {
        if let Some(address) = local.address_of(node) {
            self.send_to(local, address, message);
        }
    }

    pub fn send_to(&mut self, local: &LocalNode, address: NodeAddress, message: Message) {
        self.actions.push(GroupAction::Send(address, frame(local, message)));
    }

    pub fn send_for_raft(&mut self, local: &LocalNode, state_file: &StateFile, to: NodeId, message: RaftMessage) {
        let send =
            if state_file.may_send_at_once(local, &message) { GroupAction::SendAtOnce } else { GroupAction::Send };
        if let Some(address) = local.address_of(to) {
            self.actions.push(send(address, frame(local, Message::Raft { to, message })));
        }
    }

    /// Remembers the beacon, and returns whether it has news.
    pub fn note_beacon(&mut self, beacon: &Beacon) -> bool {
        let previous = self.last_beacon.replace(beacon.without_counters());
        previous != self.last_beacon
    }

    /// Remembers the beacon of a tick, and returns whether the node has rested since the tick before.
    pub fn note_tick(&mut self, beacon: &Beacon) -> bool {
        self.ticked_beacon.replace(beacon.clone()).is_some_and(|earlier| beacon.has_rested_since(&earlier))
    }

    /// Peers remember a beacon's version, so a beacon that overtakes a save names the version before it.
    pub fn send_beacon(
        &mut self,
        local: &LocalNode,
        state_file: &StateFile,
        mut beacon: Beacon,
        audience: BTreeSet<NodeAddress>,
    ) {
        let saved = state_file.saved_so_far(&local.membership);
        if let Some(saved) = saved {
            beacon.version = saved.version;
            beacon.map_index = saved.map_index;
        }
        let send = if saved.is_some() { GroupAction::SendAtOnce } else { GroupAction::Send };
        let frame = frame(local, Message::Beacon(Box::new(beacon)));
        self.actions.extend(audience.into_iter().map(|address| send(address, frame.clone())));
    }
}

fn frame(local: &LocalNode, message: Message) -> Bytes {
    let newest_version = local.settings.versions.newest;
    let envelope = Envelope {
        from: local.id(),
        run: local.run.id(),
        cluster: local.membership.cluster(),
        message,
        newest_version,
    };
    wire::encode(&envelope, local.spoken_version())
}
