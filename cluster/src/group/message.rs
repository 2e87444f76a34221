//! What the nodes of a group tell each other. Any message may be lost, late or repeated.

use super::consensus::{AppliedState, RaftMessage};
use super::map::{MapEntry, NODES_MAX, NodeEntry, Request, RequestNumber};
use super::names::{GroupId, LogEnd, NodeAddress, NodeId, is_valid_name};
use serde::{Deserialize, Serialize};

/// A member's link to the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkReport {
    /// The epoch that it follows.
    pub epoch: u64,
    /// For how long the primary has sent nothing.
    pub silent_ms: u64,
    /// For how long the member has been unable to acknowledge, as during a full sync.
    pub stalled_ms: u64,
    /// The stream flows.
    pub is_up: bool,
}

/// A node's state. Each node sends it to every other at each tick, and when it changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Beacon {
    pub node: NodeEntry,
    /// `group-name`.
    pub service: String,
    /// `replica-priority`.
    pub priority: u64,
    /// The version of its saved state, and the end of its log, when this run began. Peers compare them with what they remember.
    pub life: u64,
    pub end_at_start: LogEnd,
    /// The same now. Both are on the disk.
    pub version: u64,
    pub synced: LogEnd,
    /// The runs of other nodes that it has found to be no old copies.
    pub trusted_runs: Vec<u64>,
    /// The index of the last entry that its map has.
    pub map_index: u64,
    pub leader: Option<NodeAddress>,
    pub applicant: Option<Applicant>,
    /// The election that it has promised to, with its log's end. The log stands still until that election is over.
    pub promise: Option<(u64, LogEnd)>,
    pub link: Option<LinkReport>,
    /// On a primary: its epoch, and the committed offset.
    pub committed: Option<LogEnd>,
    /// It asks for an election after this epoch of its own, perhaps in favour of a node.
    pub resignation: Option<(u64, Option<NodeId>)>,
    /// `min-replicas-to-write` forbids a primary to go on alone.
    pub needs_replica: bool,
    /// Its append-only file refuses writes.
    pub is_disk_failing: bool,
    /// This is the last beacon of an orderly stop.
    pub is_stopping: bool,
}

/// What a node without a group says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Applicant {
    /// It has heard of no group that it can join.
    Waiting,
    /// It would form a group with exactly these nodes.
    Forms {
        roster: Vec<NodeId>,
        has_keys: bool,
    },
    Joins(GroupId),
}

/// Why a node may not go on under its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Expulsion {
    /// It has less than it once had, or another node has taken its place. It may join again under a new id.
    Outdated,
    /// An operator has removed it.
    Removed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Message {
    Beacon(Box<Beacon>),
    Raft(RaftMessage),
    /// To a node that is in the map and does not know it yet.
    Invitation(Box<AppliedState>),
    Expelled {
        node: NodeId,
        run: u64,
        cause: Expulsion,
    },
    /// To the leader, until the map shows it.
    Request {
        number: RequestNumber,
        request: Request,
    },
    /// To the primary of `epoch`.
    HandOver {
        epoch: u64,
        to: NodeId,
    },
}

/// A message with its sender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    pub(super) from: NodeId,
    /// Drawn at each start of the sender.
    pub(super) run: u64,
    pub(super) group: Option<GroupId>,
    pub(super) message: Message,
}

impl Envelope {
    pub(super) fn is_valid(&self) -> bool {
        let is_sound = match &self.message {
            Message::Beacon(beacon) => {
                beacon.node.is_valid()
                    && is_valid_name(&beacon.service)
                    && beacon.leader.iter().all(|leader| is_valid_name(&leader.host))
                    && beacon.trusted_runs.len() <= 4 * NODES_MAX
            }
            Message::Raft(message) => message.is_valid(),
            Message::Invitation(applied) => applied.is_valid(),
            Message::Request { number, request } => {
                MapEntry::Requested { by: self.from, number: *number, request: request.clone() }.is_valid()
            }
            Message::Expelled { .. } | Message::HandOver { .. } => true,
        };
        is_sound && self.from.0 != 0
    }
}
