//! When the state file is written, and what a node may say and do meanwhile.
//!
//! A node goes on with its beacons and Raft's heartbeats during a save. Where a majority cannot do without slow disks, Raft's
//! clock waits for them. Otherwise each vote would come too late.

use super::GroupAction;
use super::local::LocalNode;
use super::membership::Membership;
use super::outbox::Outbox;
use crate::group::condition::Condition;
use crate::group::consensus::{ControlLog, RaftKind, RaftMessage};
use crate::group::map::majority_of;
use crate::group::names::{GroupId, LogEnd, NodeId};
use crate::group::saved::SavedState;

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

pub(super) struct StateFile {
    on_disk: Option<OnDisk>,
    /// When the state file was last written, and the ends of all logs that it has.
    saved_ends: (u64, Vec<LogEnd>),
    saved_map_index: u64,
}

impl StateFile {
    pub fn new(now_ms: u64) -> Self {
        Self { on_disk: None, saved_ends: (now_ms, Vec::new()), saved_map_index: 0 }
    }

    /// Runs before an event changes anything.
    pub fn note_saved(&mut self, local: &LocalNode) {
        if local.data.is_saving || local.membership.must_save() {
            return;
        }
        self.on_disk = local.membership.raft().map(|raft| OnDisk {
            home: (local.id(), local.membership.cluster(), local.membership.group()),
            term: raft.log().term,
            version: local.membership.identity().version,
            map_index: raft.log().applied.index,
        });
    }

    /// Makes all messages wait for the next save.
    pub fn note_outdated(&mut self) {
        self.on_disk = None;
    }

    /// `None` while the file has another id, cluster or group. All messages wait then.
    pub fn saved_so_far(&self, membership: &Membership) -> Option<OnDisk> {
        self.on_disk.filter(|saved| saved.home == (membership.id(), membership.cluster(), membership.group()))
    }

    /// A heartbeat rests on the term alone. A slow leader lets it wait, so that a quick node takes its place.
    pub fn may_send_at_once(&self, local: &LocalNode, message: &RaftMessage) -> bool {
        let gives_way = || has_slow_saves(local) && has_quick_majority(local);
        let is_sign_of_life =
            message.kind == RaftKind::HeartbeatReply || (message.kind == RaftKind::Heartbeat && !gives_way());
        is_sign_of_life && self.saved_so_far(&local.membership).is_some_and(|saved| saved.term == message.term)
    }

    pub fn save(&mut self, local: &mut LocalNode) -> GroupAction {
        local.membership.count_save();
        GroupAction::Save(self.encode_state(local))
    }

    /// Keeps the saved ends of the logs about one timeout old, so that a log that was cut is noticed even after all nodes have
    /// restarted. The same goes for the steps of a reshard.
    pub fn refresh(&mut self, local: &mut LocalNode, outbox: &mut Outbox) {
        let age_ms = local.now_ms - self.saved_ends.0;
        let has_new_epoch = local.synced_end().epoch > local.membership.identity().synced.epoch;
        let is_due = age_ms >= local.settings.rules.timeout_ms || (has_new_epoch && age_ms >= NEW_EPOCH_DELAY_MS);
        if is_due && (known_ends(local) != self.saved_ends.1 || local.membership.map_rank() != self.saved_map_index) {
            let bytes = self.encode_state(local);
            outbox.push(GroupAction::Refresh(bytes));
        }
    }

    fn encode_state(&mut self, local: &mut LocalNode) -> Vec<u8> {
        self.saved_ends = (local.now_ms, known_ends(local));
        self.saved_map_index = local.membership.map_rank();
        local.membership.follow_group();
        local.membership.raise_synced(local.synced_end());
        let log = local.membership.raft().map(|raft| raft.log().clone());
        let log = log.or_else(|| local.membership.former().cloned().map(ControlLog::at));
        let identity = local.membership.identity().clone();
        SavedState { identity, memories: local.peers.memories.clone(), log }.encode()
    }
}

fn known_ends(local: &LocalNode) -> Vec<LogEnd> {
    local.peers.memories.values().map(|memory| memory.synced).chain([local.synced_end()]).collect()
}

pub(super) fn has_slow_saves(local: &LocalNode) -> bool {
    local.data.save_ms > local.settings.rules.timeout_ms / 2
}

/// Whether Raft's clock stands still.
pub(super) fn awaits_saves(local: &LocalNode) -> bool {
    match local.membership.raft().and_then(|raft| raft.leader()) {
        Some(leader) => leader != local.id() && local.data.is_saving,
        None if local.data.is_saving => true,
        None => !has_quick_majority(local) && other_voters(local).any(|voter| voter.is_saving),
    }
}

fn other_voters(local: &LocalNode) -> impl Iterator<Item = Condition> {
    let alive = local.alive();
    alive.filter(|(node, _)| local.membership.is_voter(*node)).map(|(_, peer)| peer.beacon.condition)
}

/// How many quick voters a majority needs besides the other nodes.
fn quick_voters_missing(local: &LocalNode) -> usize {
    let voters = local.membership.raft().map_or(0, |raft| raft.log().applied.voters.len());
    majority_of(voters).saturating_sub(other_voters(local).filter(|voter| !voter.has_slow_saves).count())
}

fn has_quick_majority(local: &LocalNode) -> bool {
    quick_voters_missing(local) <= usize::from(!has_slow_saves(local))
}

/// For how long the node keeps its duty while it cannot write its state file. Giving up for a slow disk helps only if the others
/// can go on without this node.
pub(super) fn patience_ms(local: &LocalNode, is_failing: bool) -> u64 {
    let rules = local.settings.rules;
    if is_failing || quick_voters_missing(local) == 0 { rules.save_ms(is_failing) } else { rules.slow_save_ms() }
}
