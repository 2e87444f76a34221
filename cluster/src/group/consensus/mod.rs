//! Raft, behind one trait. Only `raft_rs.rs` names the library, and its types never leave that file.

mod raft_rs;

use super::map::{ClusterMap, MapEntry, NODES_MAX};
use super::names::{Members, NUMBER_END, NodeId};
use super::versions::ProtocolVersion;

pub(super) use raft_rs::start;

/// A leader that is silent for this many ticks is replaced.
pub(super) const ELECTION_TICKS: u64 = 10;

/// A change of Raft's own nodes. One is under way at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum VoterChange {
    /// These nodes are new. They get the log, and have no vote.
    AddLearners(Members),
    /// A voter becomes a learner.
    Demote(NodeId),
    AddVoter(NodeId),
    Remove(NodeId),
}

/// What an entry of the log holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Payload {
    /// A new leader's first entry.
    Empty,
    Map(MapEntry),
    Voters(VoterChange),
    /// All nodes know this version, and speak it from here on.
    RaiseVersion(ProtocolVersion),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LogEntry {
    pub index: u64,
    pub term: u64,
    pub payload: Payload,
}

/// The newest version of the protocol that the entries or the state put in force.
fn named_version(entries: &[LogEntry], applied: Option<&AppliedState>) -> Option<ProtocolVersion> {
    let raised = entries.iter().filter_map(|entry| match entry.payload {
        Payload::RaiseVersion(version) => Some(version),
        Payload::Empty | Payload::Map(_) | Payload::Voters(_) => None,
    });
    raised.chain(applied.map(|applied| applied.version)).max()
}

/// The result of all entries up to an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AppliedState {
    pub index: u64,
    pub term: u64,
    pub voters: Members,
    pub learners: Members,
    pub map: ClusterMap,
    /// The version of the protocol that is in force. It never falls.
    pub version: ProtocolVersion,
}

impl AppliedState {
    pub fn is_valid(&self) -> bool {
        (1..NUMBER_END).contains(&self.index)
            && self.term < NUMBER_END
            && !self.voters.is_empty()
            && self.voters.is_disjoint(&self.learners)
            && !self.includes(NodeId(0))
            && self.map.is_valid()
    }

    /// Whether Raft knows the node.
    pub fn includes(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }
}

/// All that Raft keeps on the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ControlLog {
    pub term: u64,
    pub vote: u64,
    pub commit: u64,
    /// The index of the entry before `entries`.
    pub base_index: u64,
    pub base_term: u64,
    pub entries: Vec<LogEntry>,
    pub applied: AppliedState,
}

impl ControlLog {
    /// The log of a node that has never voted.
    pub fn at(applied: AppliedState) -> Self {
        let AppliedState { index, term, .. } = applied;
        Self { term, vote: 0, commit: index, base_index: index, base_term: term, entries: Vec::new(), applied }
    }

    pub fn named_version(&self) -> Option<ProtocolVersion> {
        named_version(&self.entries, Some(&self.applied))
    }

    pub fn last_index(&self) -> u64 {
        self.base_index + self.entries.len() as u64
    }

    /// Whether the leader that sends `message` lacks an entry which this log has applied. Raft rules that out, unless the voters have
    /// gone back to older copies of their files. It would not mend it either.
    pub fn has_forked_from(&self, message: &RaftMessage) -> bool {
        let differs = |theirs: &LogEntry| match self.entries.iter().find(|own| own.index == theirs.index) {
            Some(own) => own != theirs,
            None => theirs.term > self.base_term,
        };
        let is_applied = |entry: &&LogEntry| entry.index <= self.applied.index;
        let previous_differs = message.index == self.applied.index && message.log_term != self.applied.term;
        (message.kind == RaftKind::Append && message.term >= self.term)
            && (previous_differs || message.entries.iter().filter(is_applied).any(differs))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RaftKind {
    Append,
    AppendReply,
    Vote,
    VoteReply,
    PreVote,
    PreVoteReply,
    Snapshot,
    Heartbeat,
    HeartbeatReply,
    /// The leader hands over to the receiver.
    TimeoutNow,
}

/// A message of Raft.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RaftMessage {
    pub kind: RaftKind,
    pub term: u64,
    pub log_term: u64,
    pub index: u64,
    pub commit: u64,
    pub commit_term: u64,
    pub is_rejection: bool,
    pub rejection_hint: u64,
    /// A vote is asked for because the leader hands over.
    pub is_transfer: bool,
    pub entries: Vec<LogEntry>,
    pub snapshot: Option<Box<AppliedState>>,
}

impl RaftMessage {
    pub fn named_version(&self) -> Option<ProtocolVersion> {
        named_version(&self.entries, self.snapshot.as_deref())
    }

    pub fn is_valid(&self) -> bool {
        let numbers = [self.term, self.log_term, self.index, self.commit, self.commit_term, self.rejection_hint];
        let is_valid = |(entry, index): (&LogEntry, u64)| {
            let is_sound = match &entry.payload {
                Payload::Map(entry) => entry.is_valid(),
                Payload::Voters(VoterChange::AddLearners(nodes)) => nodes.len() <= NODES_MAX,
                Payload::Empty | Payload::Voters(_) | Payload::RaiseVersion(_) => true,
            };
            is_sound && entry.index == index && entry.term <= self.term
        };
        numbers.iter().all(|number| *number < NUMBER_END)
            && self.term > 0
            && self.entries.iter().zip(self.index + 1..).all(is_valid)
            && self.snapshot.as_ref().map_or(self.kind != RaftKind::Snapshot, |snapshot| snapshot.is_valid())
    }
}

/// What follows from the calls since the last one.
#[derive(Debug, Default)]
pub(super) struct RaftOutput {
    /// The log has changed, and must be on the disk before any message leaves.
    pub must_save: bool,
    pub messages: Vec<(NodeId, RaftMessage)>,
}

/// A message contradicts the node's log. The node goes on from its last good state.
#[derive(Debug)]
pub(super) struct Contradiction;

/// One node of a Raft group. Committed entries are applied to the map in [`Consensus::log`].
pub(super) trait Consensus: Send {
    fn tick(&mut self);
    fn step(&mut self, from: NodeId, message: RaftMessage) -> Result<(), Contradiction>;
    /// Does nothing unless this node leads.
    fn propose(&mut self, entries: Vec<MapEntry>);
    fn change_voters(&mut self, change: VoterChange);
    fn raise_version(&mut self, version: ProtocolVersion);
    fn transfer(&mut self, to: NodeId);
    fn take_ready(&mut self) -> RaftOutput;

    fn log(&self) -> &ControlLog;
    fn leader(&self) -> Option<NodeId>;
    /// Whether this node leads and has applied its whole log, so that a decision rests on the newest map.
    fn may_decide(&self) -> bool;
    /// Whether the leader knows that the node has the whole log.
    fn has_caught_up(&self, node: NodeId) -> bool;
}
