//! [`Consensus`] by the `raft` crate.
//!
//! * Its election timeout can take one value only, because it would draw from the system's entropy. Ticks vary instead.
//! * Our payloads travel in an entry's context, and proposals of peers are not passed on. So no byte of a peer reaches its
//!   protobuf parser.
//! * It panics at a message that contradicts its log. Such a panic is caught, and it starts again from the last good log.

use super::{
    AppliedState, Consensus, Contradiction, ControlLog, ELECTION_TICKS, LogEntry, Payload, RaftKind, RaftMessage,
    RaftOutput, VoterChange,
};
use crate::group::formats::{PAYLOAD_IN_MEMORY, SNAPSHOT_IN_MEMORY};
use crate::group::map::{MapChange, MapEntry};
use crate::group::names::NodeId;
use crate::group::versions::ProtocolVersion;
use raft::eraftpb::{
    ConfChange, ConfChangeType, ConfState, Entry, EntryType, HardState, Message, MessageType, Snapshot,
};
use raft::{
    CAMPAIGN_TRANSFER, GetEntriesContext, RaftState, RawNode, SnapshotStatus, StateRole, Storage, StorageError,
};
use simurgh_protocol::sometimes;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A candidate repeats its requests after so many ticks. Earlier ones would meet the first requests of its peers, and split the vote.
const REPEAT_TICKS: usize = 3;
/// Applied entries that stay in the log. A node that is further behind gets the whole map.
const ENTRIES_KEPT: u64 = 8;
const APPEND_BYTES_MAX: u64 = 256 << 10;

const KINDS: [(RaftKind, MessageType); 10] = [
    (RaftKind::Append, MessageType::MsgAppend),
    (RaftKind::AppendReply, MessageType::MsgAppendResponse),
    (RaftKind::Vote, MessageType::MsgRequestVote),
    (RaftKind::VoteReply, MessageType::MsgRequestVoteResponse),
    (RaftKind::PreVote, MessageType::MsgRequestPreVote),
    (RaftKind::PreVoteReply, MessageType::MsgRequestPreVoteResponse),
    (RaftKind::Snapshot, MessageType::MsgSnapshot),
    (RaftKind::Heartbeat, MessageType::MsgHeartbeat),
    (RaftKind::HeartbeatReply, MessageType::MsgHeartbeatResponse),
    (RaftKind::TimeoutNow, MessageType::MsgTimeoutNow),
];

/// Starts Raft on a log. `None` if the library refuses the log.
pub(in crate::group) fn start(id: NodeId, log: ControlLog) -> Option<Box<dyn Consensus>> {
    let is_alone = log.applied.voters.iter().eq([&id]);
    let mut raft =
        RaftRs { node: open(id, log.clone())?, last_good: log, output: RaftOutput::default(), asked: Vec::new() };
    if is_alone {
        raft.run(|node| drop(node.campaign())).ok()?;
    }
    Some(Box::new(raft))
}

fn open(id: NodeId, log: ControlLog) -> Option<RawNode<ControlLog>> {
    let ticks = ELECTION_TICKS as usize;
    let config = raft::Config {
        id: id.0,
        election_tick: ticks,
        min_election_tick: ticks,
        max_election_tick: ticks + 1,
        heartbeat_tick: 2,
        applied: log.applied.index,
        max_size_per_msg: APPEND_BYTES_MAX,
        check_quorum: true,
        pre_vote: true,
        ..raft::Config::default()
    };
    catch_unwind(|| RawNode::new(&config, log, &slog::Logger::root(slog::Discard, slog::o!())).ok()).ok()?
}

struct RaftRs {
    node: RawNode<ControlLog>,
    last_good: ControlLog,
    output: RaftOutput,
    /// The last requests for votes.
    asked: Vec<Message>,
}

impl RaftRs {
    /// Makes a call, and handles all that follows from it.
    fn run(&mut self, call: impl FnOnce(&mut RawNode<ControlLog>)) -> Result<(), Contradiction> {
        let node = &mut self.node;
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            // Of the nodes, only the one that has asked needs to hear of such a commit at once.
            let open = self.last_good.unapplied();
            let askers: Option<Vec<NodeId>> = open.iter().map(LogEntry::opener_of_slot).collect();
            let askers = askers.filter(|askers| !askers.is_empty());
            node.skip_bcast_commit(askers.is_some());
            call(node);
            let is_committed = node.raft.raft_log.committed > self.last_good.commit;
            for asker in askers.into_iter().flatten().filter(|_| is_committed) {
                if node.raft.state == StateRole::Leader && asker.0 != node.raft.id {
                    node.raft.send_append(asker.0);
                }
            }
            drain(node)
        }));
        let Ok(messages) = outcome else {
            let reopened = open(NodeId(self.node.raft.id), self.last_good.clone());
            self.node = reopened.expect("this log has been in use before");
            return Err(Contradiction);
        };
        if self.node.store().fingerprint() != self.last_good.fingerprint() {
            self.output.must_save |= !self.node.store().may_be_saved_later(&self.last_good);
            self.last_good = self.node.store().clone();
        }
        self.output.messages.extend(messages.iter().filter_map(export));
        let asks = |it: &Message| matches!(it.msg_type, MessageType::MsgRequestVote | MessageType::MsgRequestPreVote);
        if messages.iter().any(asks) {
            self.asked = messages.into_iter().filter(asks).collect();
        }
        Ok(())
    }

    /// A call of our own. If it fails, the next tick decides again.
    fn attempt(&mut self, call: impl FnOnce(&mut RawNode<ControlLog>)) {
        let _ = self.run(call);
    }

    fn propose_payloads(&mut self, payloads: Vec<Payload>) {
        let proposed = |payload| Entry { context: context_of(&payload).into(), ..Entry::default() };
        if self.leads() && !payloads.is_empty() {
            let from = self.node.raft.id;
            let entries = payloads.into_iter().map(proposed).collect();
            let message = Message { msg_type: MessageType::MsgPropose, from, entries, ..Message::default() };
            self.attempt(|node| drop(node.raft.step(message)));
        }
    }

    fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }
}

impl Consensus for RaftRs {
    fn tick(&mut self) {
        self.attempt(|node| _ = node.tick());
        // A request that was lost, or has met a node that is starting, would cost a whole timeout.
        let raft = &self.node.raft;
        if matches!(raft.state, StateRole::PreCandidate | StateRole::Candidate) && raft.election_elapsed >= REPEAT_TICKS
        {
            self.output.messages.extend(self.asked.iter().filter_map(export));
        }
    }

    fn step(&mut self, from: NodeId, message: RaftMessage) -> Result<(), Contradiction> {
        let message = import(from, self.node.raft.id, message);
        // An error means a reply from a node that has been removed.
        self.run(|node| drop(node.step(message)))
    }

    fn propose(&mut self, entries: Vec<MapEntry>) {
        self.propose_payloads(entries.into_iter().map(Payload::Map).collect());
    }

    fn raise_version(&mut self, version: ProtocolVersion) {
        self.propose_payloads(vec![Payload::RaiseVersion(version)]);
    }

    fn change_voters(&mut self, change: VoterChange) {
        if self.leads() {
            // The library needs a change of its own kind. What is applied comes from the payload.
            let Some(first) = conf_changes(&change).into_iter().next() else { return };
            self.attempt(|node| drop(node.propose_conf_change(context_of(&Payload::Voters(change)), first)));
        }
    }

    fn transfer(&mut self, to: NodeId) {
        if self.leads() {
            self.attempt(|node| node.transfer_leader(to.0));
        }
    }

    fn take_ready(&mut self) -> RaftOutput {
        std::mem::take(&mut self.output)
    }

    fn log(&self) -> &ControlLog {
        &self.last_good
    }

    fn leader(&self) -> Option<NodeId> {
        Some(NodeId(self.node.raft.leader_id)).filter(|leader| leader.0 != raft::INVALID_ID)
    }

    fn may_decide(&self) -> bool {
        self.leads()
            && self.node.raft.lead_transferee.is_none()
            && self.last_good.applied.index == self.last_good.last_index()
    }

    fn has_caught_up(&self, node: NodeId) -> bool {
        self.node.raft.prs().get(node.0).is_some_and(|progress| progress.matched == self.last_good.last_index())
    }
}

/// Stores and applies all that is ready, and returns the messages. They wait until the whole log is saved, so the library may
/// take its entries for durable at once.
fn drain(node: &mut RawNode<ControlLog>) -> Vec<Message> {
    let mut messages = Vec::new();
    while node.has_ready() {
        let mut ready = node.ready();
        messages.extend(ready.take_messages());
        if !ready.snapshot().is_empty() {
            sometimes!(RaftSnapshot);
            let applied = SNAPSHOT_IN_MEMORY.decode(&ready.snapshot().data).expect("`import` has encoded it");
            let log = node.mut_store();
            *log = ControlLog { term: log.term, vote: log.vote, ..ControlLog::at(applied) };
        }
        apply(node, &ready.take_committed_entries());
        node.mut_store().append(ready.entries());
        if let Some(state) = ready.hs() {
            let log = node.mut_store();
            (log.term, log.vote, log.commit) = (state.term, state.vote, state.commit);
        }
        messages.extend(ready.take_persisted_messages());
        let mut rest = node.advance(ready);
        if let Some(commit) = rest.commit_index() {
            node.mut_store().commit = commit;
        }
        messages.extend(rest.take_messages());
        apply(node, &rest.take_committed_entries());
        node.advance_apply();
    }
    // A snapshot is one message like any other: if it is lost, the follower's next rejection brings another.
    for message in messages.iter().filter(|message| message.msg_type == MessageType::MsgSnapshot) {
        node.report_snapshot(message.to, SnapshotStatus::Finish);
    }
    node.mut_store().compact();
    messages
}

fn apply(node: &mut RawNode<ControlLog>, entries: &[Entry]) {
    for LogEntry { index, term, payload } in entries.iter().map(export_entry) {
        match payload {
            Payload::Empty => {}
            Payload::Map(entry) => {
                let applied = &mut node.mut_store().applied;
                applied.map.apply(index, applied.version, &entry);
            }
            Payload::RaiseVersion(version) => {
                let applied = &mut node.mut_store().applied;
                applied.version = applied.version.max(version);
            }
            // Every node refuses the same changes, such as the removal of the last voter.
            Payload::Voters(change) => {
                let states =
                    conf_changes(&change).into_iter().filter_map(|change| node.apply_conf_change(&change).ok());
                if let Some(state) = states.fold(None, |_, state| Some(state)) {
                    let applied = &mut node.mut_store().applied;
                    applied.voters = state.voters.into_iter().map(NodeId).collect();
                    applied.learners = state.learners.into_iter().map(NodeId).collect();
                }
            }
        }
        let applied = &mut node.mut_store().applied;
        (applied.index, applied.term) = (index, term);
    }
}

fn conf_changes(change: &VoterChange) -> Vec<ConfChange> {
    let of = |change_type, node: &NodeId| ConfChange { change_type, node_id: node.0, ..ConfChange::default() };
    match change {
        VoterChange::AddLearners(nodes) => nodes.iter().map(|node| of(ConfChangeType::AddLearnerNode, node)).collect(),
        VoterChange::Demote(node) => vec![of(ConfChangeType::AddLearnerNode, node)],
        VoterChange::AddVoter(node) => vec![of(ConfChangeType::AddNode, node)],
        VoterChange::Remove(node) => vec![of(ConfChangeType::RemoveNode, node)],
    }
}

fn context_of(payload: &Payload) -> Vec<u8> {
    PAYLOAD_IN_MEMORY.encode(payload).expect("the newest version expresses every entry")
}

fn export_entry(entry: &Entry) -> LogEntry {
    LogEntry {
        index: entry.index,
        term: entry.term,
        payload: PAYLOAD_IN_MEMORY.decode(&entry.context).unwrap_or(Payload::Empty),
    }
}

fn import_entry(entry: &LogEntry) -> Entry {
    let is_about_voters = matches!(entry.payload, Payload::Voters(_));
    let entry_type = if is_about_voters { EntryType::EntryConfChange } else { EntryType::EntryNormal };
    let context = context_of(&entry.payload).into();
    Entry { entry_type, term: entry.term, index: entry.index, context, ..Entry::default() }
}

fn conf_state(applied: &AppliedState) -> ConfState {
    (applied.voters.iter().map(|node| node.0), applied.learners.iter().map(|node| node.0)).into()
}

fn import_snapshot(applied: &AppliedState) -> Snapshot {
    let data = SNAPSHOT_IN_MEMORY.encode(applied).expect("the newest version expresses every map");
    let mut snapshot = Snapshot { data: data.into(), ..Snapshot::default() };
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (applied.index, applied.term);
    metadata.set_conf_state(conf_state(applied));
    snapshot
}

fn export(message: &Message) -> Option<(NodeId, RaftMessage)> {
    let (kind, _) = KINDS.into_iter().find(|(_, theirs)| *theirs == message.msg_type)?;
    let exported = RaftMessage {
        kind,
        term: message.term,
        log_term: message.log_term,
        index: message.index,
        commit: message.commit,
        commit_term: message.commit_term,
        is_rejection: message.reject,
        rejection_hint: message.reject_hint,
        is_transfer: message.context == CAMPAIGN_TRANSFER,
        entries: message.entries.iter().map(export_entry).collect(),
        snapshot: SNAPSHOT_IN_MEMORY.decode(&message.get_snapshot().data).map(Box::new),
    };
    Some((NodeId(message.to), exported))
}

fn import(from: NodeId, to: u64, message: RaftMessage) -> Message {
    let (_, msg_type) = KINDS.into_iter().find(|(ours, _)| *ours == message.kind).expect("each kind has a row");
    Message {
        msg_type,
        from: from.0,
        to,
        term: message.term,
        log_term: message.log_term,
        index: message.index,
        commit: message.commit,
        commit_term: message.commit_term,
        reject: message.is_rejection,
        reject_hint: message.rejection_hint,
        context: if message.is_transfer { CAMPAIGN_TRANSFER } else { b"" }.into(),
        entries: message.entries.iter().map(import_entry).collect(),
        snapshot: message.snapshot.as_deref().map(import_snapshot).into(),
        ..Message::default()
    }
}

impl LogEntry {
    /// The node that has asked for the entry, if that only begins to move a slot key by key.
    fn opener_of_slot(&self) -> Option<NodeId> {
        let Payload::Map(MapEntry::Requested { by, changes, .. }) = &self.payload else { return None };
        matches!(changes[..], [MapChange::MarkImporting { .. } | MapChange::MarkMigrating { .. }]).then_some(*by)
    }

    /// Whether the entry is a step in moving a slot key by key. None of these deletes keys.
    fn is_step_of_reshard(&self) -> bool {
        let Payload::Map(MapEntry::Requested { changes, .. }) = &self.payload else { return false };
        self.opener_of_slot().is_some()
            || matches!(changes[..], [MapChange::DeleteSlots(_), MapChange::AssignSlot { .. }])
    }
}

impl ControlLog {
    fn unapplied(&self) -> &[LogEntry] {
        self.entries.get((self.applied.index - self.base_index) as usize..).unwrap_or_default()
    }

    /// Whether this log differs from an `earlier` one only in having applied steps of a reshard, which has thousands of them. The
    /// entries are on the disk already, and after a crash the leader tells of their commit again.
    fn may_be_saved_later(&self, earlier: &Self) -> bool {
        let count = self.applied.index.saturating_sub(earlier.applied.index) as usize;
        (self.term, self.vote, self.entries.last()) == (earlier.term, earlier.vote, earlier.entries.last())
            && self.applied.map.homes == earlier.applied.map.homes
            && earlier.unapplied().get(..count).is_some_and(|new| new.iter().all(LogEntry::is_step_of_reshard))
    }

    /// Differs after every change, because two entries with the same index and term are the same.
    fn fingerprint(&self) -> [u64; 7] {
        let last_term = self.entries.last().map_or(self.base_term, |entry| entry.term);
        [self.term, self.vote, self.commit, self.base_index, self.last_index(), last_term, self.applied.index]
    }

    fn append(&mut self, entries: &[Entry]) {
        if let Some(first) = entries.first() {
            self.entries.truncate((first.index - self.base_index - 1) as usize);
            self.entries.extend(entries.iter().map(export_entry));
        }
    }

    fn compact(&mut self) {
        let count = (self.applied.index - self.base_index).saturating_sub(ENTRIES_KEPT);
        if let Some(last) = self.entries.drain(..count as usize).next_back() {
            (self.base_index, self.base_term) = (last.index, last.term);
        }
    }
}

impl Storage for ControlLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let state = HardState { term: self.term, vote: self.vote, commit: self.commit, ..HardState::default() };
        Ok(RaftState::new(state, conf_state(&self.applied)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        bytes_max: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let first = low.checked_sub(self.base_index + 1).ok_or(StorageError::Compacted)? as usize;
        let found = self.entries.get(first..first + (high - low) as usize).ok_or(StorageError::Unavailable)?;
        let mut entries = found.iter().map(import_entry).collect();
        raft::util::limit_size(&mut entries, bytes_max.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match index.checked_sub(self.base_index).ok_or(StorageError::Compacted)? {
            0 => Ok(self.base_term),
            count => Ok(self.entries.get(count as usize - 1).ok_or(StorageError::Unavailable)?.term),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.base_index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(Self::last_index(self))
    }

    fn snapshot(&self, _request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        Ok(import_snapshot(&self.applied))
    }
}
