//! A group as one node sees it, for INFO, GROUP STATUS, Sentinel's commands and the health checks.

use super::condition::{Hindrance, SafetySettings};
use super::map::{ClusterMap, copies_needed};
use super::message::NodeLoad;
use super::names::{GroupId, LogEnd, Members, NodeId};
use super::node_entry::NodeEntry;
use super::versions::{ProtocolVersion, VersionRange};
use simurgh_protocol::SlotSet;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The health of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupState {
    /// Every node is online and counts.
    Ok,
    /// Writes work, but a node is down, hindered or catching up.
    Degraded,
    /// No primary can commit.
    NoPrimary,
    /// This node hears no majority of the voters.
    NoMajority,
    /// This node is in no group yet.
    Joining,
    /// An operator has removed this node.
    Removed,
}

impl GroupState {
    /// Its word in INFO.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Degraded => "degraded",
            Self::NoPrimary => "no-primary",
            Self::NoMajority => "no-majority",
            Self::Joining => "joining",
            Self::Removed => "removed",
        }
    }
}

/// A node's part in the group's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRole {
    /// It takes the writes.
    Primary,
    /// Its copy counts.
    Member,
    /// Its copy counts once it has caught up.
    Joining,
    /// It has no copy.
    Arbiter,
}

impl NodeRole {
    /// Its word in INFO.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Primary => "primary",
            Self::Member => "member",
            Self::Joining => "joining",
            Self::Arbiter => "arbiter",
        }
    }

    /// Whether the node's copy counts.
    #[must_use]
    pub fn is_member(self) -> bool {
        matches!(self, Self::Primary | Self::Member)
    }
}

/// Whether a node does its part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeHealth {
    /// It does.
    Online,
    /// It answers, and does not follow the primary's stream yet.
    Syncing,
    /// It has been silent for the timeout.
    Down,
}

impl NodeHealth {
    /// Its word in INFO.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::Syncing => "syncing",
            Self::Down => "down",
        }
    }
}

/// One node of the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeView {
    /// Its id.
    pub id: NodeId,
    /// Its name and address.
    pub entry: NodeEntry,
    /// Its part in the data.
    pub role: NodeRole,
    /// It has a vote in Raft.
    pub is_voter: bool,
    /// Whether it does its part.
    pub health: NodeHealth,
    /// The end of its log when it was last heard.
    pub synced: LogEnd,
    /// The committed bytes that it has not synced.
    pub lag_bytes: u64,
    /// Why a write would not commit on it.
    pub hindrance: Option<Hindrance>,
    /// Its copy may lack writes that it has acknowledged, so it does not count in an election.
    pub has_lost_writes: bool,
    /// Its copy may lack writes that it has acknowledged without a sync, so an election waits for the other members.
    pub is_unsure: bool,
    /// `None` until it has told them.
    pub safety: Option<SafetySettings>,
    /// The run that this node has accepted for it.
    pub run: Option<u64>,
    /// The newest version of the protocol that it knows. `None` until it is heard.
    pub newest_version: Option<ProtocolVersion>,
    /// `replica-priority`.
    pub priority: u64,
    /// `None` while it is down.
    pub load: Option<NodeLoad>,
}

/// A node of another group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OtherNode {
    /// It has been silent for the timeout.
    pub is_down: bool,
    /// It has a vote in Raft.
    pub is_voter: bool,
    /// The offset that it has synced, or 0 if this node does not hear it.
    pub offset: u64,
    /// `None` if this node does not hear it.
    pub load: Option<NodeLoad>,
}

/// Where a node stands in a map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastPlace {
    /// The cluster.
    pub cluster: GroupId,
    /// The last entry that the map has.
    pub map_index: u64,
    /// The node's group.
    pub group: GroupId,
    /// The slots of that group.
    pub slots: SlotSet,
}

/// The whole group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// `group-name`.
    pub service: String,
    /// The group; 0 until the node has joined.
    pub id: GroupId,
    /// The node that sees this.
    pub own_id: NodeId,
    /// Its name.
    pub own_name: String,
    /// The end of its log.
    pub own_end: LogEnd,
    /// The same, or while the node is in no group, the end of what it has from its former one.
    pub data_end: LogEnd,
    /// The verdict.
    pub state: GroupState,
    /// The node knows of no primary that has its keys.
    pub may_have_last_copy: bool,
    /// Its copy may lack writes that it has acknowledged.
    pub has_lost_writes: bool,
    /// The same for writes that it had not synced.
    pub is_unsure: bool,
    /// The node is meant for a cluster of several groups.
    pub is_sharded: bool,
    /// The primary answers, and has committed its epoch or needs no commit.
    pub takes_writes: bool,
    /// Its place in the last map that it knows, also if it has given up its id.
    pub last_place: Option<LastPlace>,
    /// Why the node is in no group yet, or takes no part in it. On a removed node, how to add it again.
    pub obstacle: Option<String>,
    /// The node has no `group-peers`, so only its folder ties it to the group.
    pub lacks_peers: bool,
    /// `cluster-enabled`.
    pub is_cluster: bool,
    /// `group-timeout-ms`.
    pub timeout_ms: u64,
    /// The version of the protocol that is in force.
    pub version: ProtocolVersion,
    /// The newest epoch.
    pub epoch: u64,
    /// Raft's term.
    pub term: u64,
    /// The last entry that the map has.
    pub map_index: u64,
    /// Raft's leader.
    pub leader: Option<NodeId>,
    /// The primary of the newest reign, also during an election.
    pub last_primary: Option<NodeId>,
    /// An election is open.
    pub is_electing: bool,
    /// The number of nodes whose copies count.
    pub members: usize,
    /// A commit needs all of them.
    pub is_unanimous: bool,
    /// 0 without a primary.
    pub committed_offset: u64,
    /// By name.
    pub nodes: Vec<NodeView>,
    /// What this node tells about itself, once it knows its address.
    pub own_entry: Option<NodeEntry>,
    /// The map of the whole cluster, while this node is part of it.
    pub map: Option<Arc<ClusterMap>>,
    /// The nodes of the other groups.
    pub others: BTreeMap<NodeId, OtherNode>,
    /// The nodes that this one does not hear, although most voters do.
    pub overheard: Members,
    /// Some slot has no primary, and the cluster requires that all have.
    pub is_cluster_down: bool,
}

impl GroupView {
    /// The view of a node that is still loading its data.
    #[must_use]
    pub fn empty() -> Self {
        Self {
            service: String::new(),
            id: GroupId(0),
            own_id: NodeId(0),
            own_name: String::new(),
            own_end: LogEnd::default(),
            data_end: LogEnd::default(),
            state: GroupState::Joining,
            may_have_last_copy: true,
            has_lost_writes: false,
            is_unsure: false,
            is_sharded: false,
            takes_writes: false,
            last_place: None,
            obstacle: None,
            lacks_peers: false,
            is_cluster: false,
            timeout_ms: 0,
            version: VersionRange::OFFERED.oldest,
            epoch: 0,
            term: 0,
            map_index: 0,
            leader: None,
            last_primary: None,
            is_electing: false,
            members: 0,
            is_unanimous: false,
            committed_offset: 0,
            nodes: Vec::new(),
            own_entry: None,
            map: None,
            others: BTreeMap::new(),
            overheard: Members::new(),
            is_cluster_down: true,
        }
    }

    /// This view once `obstacle` keeps the node from hearing anyone.
    #[must_use]
    pub fn cut_off_by(&self, obstacle: String) -> Self {
        let mut view = Self { obstacle: Some(obstacle), leader: None, committed_offset: 0, ..self.clone() };
        view.takes_writes = false;
        if !matches!(view.state, GroupState::Joining | GroupState::Removed) {
            view.state = GroupState::NoMajority;
        }
        for node in &mut view.nodes {
            node.health = NodeHealth::Down;
            node.role = if node.role == NodeRole::Primary { NodeRole::Member } else { node.role };
        }
        view
    }

    /// The node with this id.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&NodeView> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// The primary, unless an election is open.
    #[must_use]
    pub fn primary(&self) -> Option<&NodeView> {
        self.nodes.iter().find(|node| node.role == NodeRole::Primary)
    }

    /// Why the primary commits no writes.
    #[must_use]
    pub fn hindrance(&self) -> Option<Hindrance> {
        self.primary()?.hindrance
    }

    /// The node with this name or client address.
    pub fn named(&self, name: &str) -> Result<&NodeView, String> {
        let by_name = self.nodes.iter().find(|node| node.entry.name == name);
        by_name.or_else(|| self.nodes.iter().find(|node| node.entry.address.to_string() == name)).ok_or_else(|| {
            let names: Vec<&str> = self.nodes.iter().map(|node| node.entry.name.as_str()).collect();
            format!("the group has no such node. Its nodes are: {}", names.join(", "))
        })
    }

    /// The shortest log that another node with data has synced. It is empty for a node that has not been heard.
    #[must_use]
    pub fn shortest_log(&self) -> Option<LogEnd> {
        let others = self.nodes.iter().filter(|node| node.id != self.own_id && node.role != NodeRole::Arbiter);
        others.map(|node| node.synced).min()
    }

    /// Whether this node is not yet a member that can take over alone, and the voters can make it one.
    #[must_use]
    pub fn awaits_membership(&self) -> bool {
        let group =
            self.map.as_ref().and_then(|map| map.groups.get(&self.id)).filter(|_| self.state != GroupState::NoMajority);
        group.is_some_and(|group| group.member_sets.iter().any(|members| !members.contains(&self.own_id)))
    }

    /// The copies that a write needs.
    #[must_use]
    pub fn acks(&self) -> usize {
        copies_needed(self.members, self.is_unanimous).min(self.members)
    }
}
