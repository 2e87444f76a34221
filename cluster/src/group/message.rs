//! What the nodes of a group tell each other. Any message may be lost, late or repeated. `formats` has their bytes.

use super::condition::{Condition, Hindrance};
use super::consensus::{AppliedState, RaftMessage};
use super::map::{ClusterMap, MapChange, MapEntry, RequestNumber};
use super::names::{GroupId, LogEnd, Members, NodeAddress, NodeId, is_valid_name};
use super::node_entry::NodeEntry;
use super::versions::ProtocolVersion;
use simurgh_protocol::SlotSet;
use simurgh_protocol::config::GroupDurability;

/// The most runs that a beacon vouches for.
pub(super) const TRUSTED_RUNS_MAX: usize = 64;
/// The addresses in one [`Message::Introduction`].
pub(super) const INTRODUCED_MAX: usize = 16;

/// A member's link to the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// How busy a node is. Operators see it, and no decision rests on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeLoad {
    /// Its keys.
    pub keys: u64,
    /// The memory that it uses.
    pub memory_bytes: u64,
    /// The commands that it runs.
    pub commands_per_second: u64,
}

/// A node's state. Each node sends it to its contacts at each tick, and when it changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Beacon {
    pub node: NodeEntry,
    /// `group-name`.
    pub service: String,
    /// Its group, and the number of nodes in its map.
    pub group: Option<GroupId>,
    pub cluster_nodes: usize,
    /// `replica-priority`.
    pub priority: u64,
    /// The version of its saved state, and the end of its log, when this run began. Peers compare them with what they remember.
    pub life: u64,
    pub end_at_start: LogEnd,
    /// The same now. Both are on the disk.
    pub version: u64,
    pub synced: LogEnd,
    /// Its own peers have had their chance to recognise an old copy.
    pub is_vetted: bool,
    /// The runs that wait for that, and that it has found to be no old copies.
    pub trusted_runs: Vec<u64>,
    /// The index of the last entry that its map has. Outside any cluster, it ranks the last map that the node knows.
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
    /// As a primary it goes on without a majority of its group, because it is part of an asynchronous cluster.
    pub may_lead_alone: bool,
    /// It does not replace a primary by itself, for example because of `cluster-replica-no-failover`.
    pub refuses_failover: bool,
    /// Its append-only file refuses writes.
    pub is_disk_failing: bool,
    /// This is the last beacon of an orderly stop.
    pub is_stopping: bool,
    pub load: NodeLoad,
    pub condition: Condition,
    /// On a voter: the nodes of its map that it has not heard lately. It bears witness to all others.
    pub unheard: Option<Members>,
}

/// What a node says that looks for a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Applicant {
    /// It has heard of no group that it can join.
    Waiting,
    /// It would form a group with exactly these nodes.
    Forms {
        founders: Vec<NodeId>,
        has_keys: bool,
    },
    Joins {
        cluster: GroupId,
        groups_wanted: usize,
    },
    /// It is a cluster of its own, and has met a node of another.
    Brings {
        cluster: GroupId,
        slots: SlotSet,
        leftovers: SlotSet,
    },
}

/// Why a node may not go on under its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expulsion {
    /// It has less than it once had, or another node has taken its place. It may join again under a new id.
    Outdated,
    /// An operator has removed it.
    Removed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Message {
    Beacon(Box<Beacon>),
    /// A new node may have taken the address of `to`.
    Raft {
        to: NodeId,
        message: RaftMessage,
    },
    /// CLUSTER MEET, or the answer to it. `dialled` is the address in the command.
    Meet {
        beacon: Box<Beacon>,
        dialled: NodeAddress,
        is_answer: bool,
    },
    /// The leader's answer to a node that it cannot admit.
    Declined(String),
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
        changes: Vec<MapChange>,
    },
    /// To the primary of `epoch`.
    HandOver {
        epoch: u64,
        to: NodeId,
    },
    /// To a node of a cluster whose log has begun this run with less than it once `had`.
    Shortfall {
        run: u64,
        had: LogEnd,
    },
    /// To nodes that must find each other and have no leader: the addresses of those that have moved.
    Introduction(Vec<NodeAddress>),
    /// To the leader: an operator wants the newest version in force. It is sent in that version, whichever is in force now.
    FinishUpgrade,
}

/// A message with its sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    pub(super) from: NodeId,
    /// Drawn at each start of the sender.
    pub(super) run: u64,
    pub(super) cluster: Option<GroupId>,
    pub(super) message: Message,
    /// The newest version that the sender knows. It travels in the connection's greeting.
    pub(super) newest_version: ProtocolVersion,
}

impl Beacon {
    fn is_valid(&self) -> bool {
        self.node.is_valid()
            && is_valid_name(&self.service)
            && self.leader.iter().all(|leader| is_valid_name(&leader.host))
            && self.trusted_runs.len() <= TRUSTED_RUNS_MAX
    }

    /// In version 3 of the protocol, a beacon can tell only two of the hindrances.
    pub fn hindrance(&self) -> Option<Hindrance> {
        let stopping = self.is_stopping.then_some(Hindrance::Stopping);
        stopping.or(self.condition.hindrance).or(self.is_disk_failing.then_some(Hindrance::LogFails))
    }

    /// `None` in version 3 of the protocol.
    pub fn durability(&self) -> Option<GroupDurability> {
        self.condition.safety.map(|safety| safety.durability)
    }

    /// Whether the sender says that it hears `node`.
    pub fn hears(&self, node: NodeId) -> bool {
        self.unheard.as_ref().is_some_and(|unheard| !unheard.contains(&node))
    }

    /// Whether the node could acknowledge a primary's stream.
    pub fn can_copy(&self) -> bool {
        !self.hindrance().is_some_and(Hindrance::stops_copy)
    }

    /// Whether the node may replace a primary without an operator's order.
    pub fn can_take_over(&self) -> bool {
        self.is_vetted && self.hindrance().is_none() && !self.refuses_failover && !self.condition.has_lost_writes
    }

    /// The beacon without the figures that move all the time.
    pub fn without_counters(&self) -> Self {
        let epoch_only = |end: LogEnd| LogEnd { offset: 0, ..end };
        Self {
            version: 0,
            map_index: 0,
            load: NodeLoad::default(),
            cluster_nodes: self.cluster_nodes.min(2),
            synced: epoch_only(self.synced),
            committed: self.committed.map(epoch_only),
            link: self.link.map(|link| LinkReport { silent_ms: 0, stalled_ms: 0, ..link }),
            condition: Condition { is_applying: false, is_saving: false, ..self.condition },
            ..self.clone()
        }
    }

    /// Whether the node has written or saved nothing between the two beacons.
    pub fn has_rested_since(&self, earlier: &Self) -> bool {
        let progress = |it: &Self| (it.synced, it.committed, it.version, it.map_index, it.condition);
        progress(self) == progress(earlier)
    }
}

impl Envelope {
    /// Whether the sender has named the random ids of this map and of one of its nodes. A removed node must still be told so.
    #[must_use]
    pub fn is_from_node_of(&self, map: &ClusterMap) -> bool {
        self.cluster == Some(map.id) && (map.nodes.contains_key(&self.from) || map.removed.contains(&self.from))
    }

    /// The version that the message would put in force at its receiver.
    pub(super) fn named_version(&self) -> Option<ProtocolVersion> {
        match &self.message {
            Message::Raft { message, .. } => message.named_version(),
            Message::Invitation(applied) => Some(applied.version),
            Message::Beacon(_)
            | Message::Meet { .. }
            | Message::Declined(_)
            | Message::Expelled { .. }
            | Message::Request { .. }
            | Message::HandOver { .. }
            | Message::Shortfall { .. }
            | Message::Introduction(_)
            | Message::FinishUpgrade => None,
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        let is_sound = match &self.message {
            Message::Beacon(beacon) => beacon.is_valid(),
            Message::Meet { beacon, dialled, .. } => beacon.is_valid() && is_valid_name(&dialled.host),
            Message::Declined(reason) => reason.len() <= 1024 && !reason.chars().any(char::is_control),
            Message::Raft { message, .. } => message.is_valid(),
            Message::Invitation(applied) => applied.is_valid(),
            Message::Request { number, changes } => {
                MapEntry::Requested { by: self.from, number: *number, changes: changes.clone() }.is_valid()
            }
            Message::Introduction(addresses) => {
                addresses.len() <= INTRODUCED_MAX && addresses.iter().all(|address| is_valid_name(&address.host))
            }
            Message::Expelled { .. }
            | Message::HandOver { .. }
            | Message::Shortfall { .. }
            | Message::FinishUpgrade => true,
        };
        is_sound && self.from.0 != 0
    }
}
