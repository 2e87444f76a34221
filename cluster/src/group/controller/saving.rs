//! When the state file is written, and what a node may say and do meanwhile.
//!
//! A node goes on with its beacons and Raft's heartbeats during a save. Where a majority cannot do without slow disks, Raft's
//! clock waits for them. Otherwise each vote would come too late.

use super::{GroupAction, GroupController};
use crate::group::condition::Condition;
use crate::group::consensus::{ControlLog, RaftKind, RaftMessage};
use crate::group::map::majority_of;
use crate::group::names::{GroupId, LogEnd, NodeId};
use crate::group::saved::SavedState;
use simurgh_protocol::planted;

/// What the state file is known to have.
#[derive(Clone, Copy, Debug)]
pub(super) struct OnDisk {
    /// The node's id, its cluster and its group.
    home: (NodeId, Option<GroupId>, Option<GroupId>),
    term: u64,
    pub version: u64,
    pub map_index: u64,
}

/// `simurgh backup` reads the epoch from the file, and waits only a few seconds for it.
const NEW_EPOCH_DELAY_MS: u64 = 1000;

impl GroupController {
    /// Runs before an event changes anything.
    pub(super) fn note_saved(&mut self) {
        if self.data.is_saving || self.must_save {
            return;
        }
        self.on_disk = self.raft.as_ref().map(|raft| OnDisk {
            home: (self.identity.id, self.cluster(), self.group()),
            term: raft.log().term,
            version: self.identity.version,
            map_index: raft.log().applied.index,
        });
    }

    /// `None` while the file has another id, cluster or group. All messages wait then.
    pub(super) fn saved_so_far(&self) -> Option<OnDisk> {
        self.on_disk.filter(|saved| saved.home == (self.identity.id, self.cluster(), self.group()))
    }

    pub(super) fn has_slow_saves(&self) -> bool {
        self.data.save_ms > self.settings.timeout_ms / 2
    }

    /// A heartbeat rests on the term alone. A slow leader lets it wait, so that a quick node takes its place.
    pub(super) fn may_send_at_once(&self, message: &RaftMessage) -> bool {
        let gives_way = || self.has_slow_saves() && self.has_quick_majority();
        let is_sign_of_life =
            message.kind == RaftKind::HeartbeatReply || (message.kind == RaftKind::Heartbeat && !gives_way());
        is_sign_of_life && self.saved_so_far().is_some_and(|saved| saved.term == message.term)
    }

    /// Whether Raft's clock stands still.
    pub(super) fn awaits_saves(&self) -> bool {
        match self.raft.as_ref().and_then(|raft| raft.leader()) {
            Some(leader) => leader != self.identity.id && self.data.is_saving,
            None if self.data.is_saving => true,
            None => !self.has_quick_majority() && self.other_voters().any(|voter| voter.is_saving),
        }
    }

    fn other_voters(&self) -> impl Iterator<Item = Condition> {
        let alive = self.peers.alive(self.now_ms, self.settings.timeout_ms);
        alive.filter(|(node, _)| self.is_voter(*node)).map(|(_, peer)| peer.beacon.condition)
    }

    fn has_quick_majority(&self) -> bool {
        let voters = self.raft.as_ref().map_or(0, |raft| raft.log().applied.voters.len());
        let others = self.other_voters().filter(|voter| !voter.has_slow_saves).count();
        others + usize::from(!self.has_slow_saves()) >= majority_of(voters)
    }

    pub(super) fn save(&mut self) -> GroupAction {
        self.identity.version += 1;
        GroupAction::Save(self.encode_state())
    }

    /// Keeps the saved ends of the logs about one timeout old, so that a log that was cut is noticed even after all nodes have
    /// restarted. The same goes for the steps of a reshard.
    pub(super) fn refresh(&mut self) {
        let age_ms = self.now_ms - self.saved_ends.0;
        let has_new_epoch = self.synced_end().epoch > self.identity.synced.epoch;
        let is_due = age_ms >= self.settings.timeout_ms || (has_new_epoch && age_ms >= NEW_EPOCH_DELAY_MS);
        if is_due && (self.known_ends() != self.saved_ends.1 || self.map_rank() != self.saved_map_index) {
            planted!(EndsNeverRefreshed, return);
            let bytes = self.encode_state();
            self.actions.push(GroupAction::Refresh(bytes));
        }
    }

    fn known_ends(&self) -> Vec<LogEnd> {
        self.peers.memories.values().map(|memory| memory.synced).chain([self.synced_end()]).collect()
    }

    fn encode_state(&mut self) -> Vec<u8> {
        self.saved_ends = (self.now_ms, self.known_ends());
        self.saved_map_index = self.map_rank();
        // A node that goes to another group gives up its log.
        if self.group() != self.identity.group {
            (self.identity.group, self.identity.synced) = (self.group(), LogEnd::default());
        }
        self.identity.synced = self.identity.synced.max(self.synced_end());
        let log = self.raft.as_ref().map(|raft| raft.log().clone());
        let log = log.or_else(|| self.former.clone().map(ControlLog::at));
        SavedState { identity: self.identity.clone(), memories: self.peers.memories.clone(), log }.encode()
    }
}
