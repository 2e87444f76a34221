//! A group as one node sees it, for INFO, GROUP STATUS, Sentinel's commands and the health checks.

use super::map::{ClusterMap, majority_of};
use super::message::NodeLoad;
use super::names::{GroupId, LogEnd, NodeId};
use super::node_entry::NodeEntry;
use super::versions::{ProtocolVersion, VersionRange};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The health of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupState {
    /// Every node is online and counts.
    Ok,
    /// Writes work, but a node is down or catching up.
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
    /// Its append-only file refuses writes.
    pub is_disk_failing: bool,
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
    /// Why the node is in no group yet, or takes no part in it.
    pub obstacle: Option<String>,
    /// The node has no `group-peers`, so only its folder ties it to the group.
    pub lacks_peers: bool,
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
            obstacle: None,
            lacks_peers: false,
            timeout_ms: 0,
            version: VersionRange::OFFERED.oldest,
            epoch: 0,
            term: 0,
            map_index: 0,
            leader: None,
            last_primary: None,
            is_electing: false,
            members: 0,
            committed_offset: 0,
            nodes: Vec::new(),
            own_entry: None,
            map: None,
            others: BTreeMap::new(),
            is_cluster_down: true,
        }
    }

    /// This view once `obstacle` keeps the node from hearing anyone.
    #[must_use]
    pub fn cut_off_by(&self, obstacle: String) -> Self {
        let mut view = Self { obstacle: Some(obstacle), leader: None, committed_offset: 0, ..self.clone() };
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

    /// The node with this name or client address.
    pub fn named(&self, name: &str) -> Result<&NodeView, String> {
        let by_name = self.nodes.iter().find(|node| node.entry.name == name);
        by_name.or_else(|| self.nodes.iter().find(|node| node.entry.address.to_string() == name)).ok_or_else(|| {
            let names: Vec<&str> = self.nodes.iter().map(|node| node.entry.name.as_str()).collect();
            format!("the group has no such node. Its nodes are: {}", names.join(", "))
        })
    }

    /// The copies that a write needs.
    #[must_use]
    pub fn acks(&self) -> usize {
        if self.members == 0 { 0 } else { majority_of(self.members) }
    }

    /// GROUP STATUS: a verdict, a line for each node, and advice.
    #[must_use]
    pub fn describe(&self) -> String {
        let mut lines = vec![self.verdict()];
        let width = self.nodes.iter().map(|node| node.entry.name.len()).max().unwrap_or(0);
        lines.extend(self.nodes.iter().map(|node| self.describe_node(node, width)));
        lines.extend(self.advice());
        lines.join("\n") + "\n"
    }

    fn verdict(&self) -> String {
        let (service, primary) = (&self.service, self.primary().map_or("", |node| node.entry.name.as_str()));
        let copies = format!("a quorum is {} of {} copies", self.acks(), self.members);
        match self.state {
            GroupState::Ok => format!("The group {service} is healthy: {primary} is the primary, and {copies}."),
            GroupState::Degraded => {
                format!("The group {service} takes writes, but is not whole: {primary} is the primary, and {copies}.")
            }
            GroupState::NoPrimary => format!("The group {service} has no primary that can commit writes."),
            GroupState::NoMajority => format!("This node hears no majority of the group {service}."),
            GroupState::Joining => {
                format!("This node is in no group yet: {}.", self.obstacle.as_deref().unwrap_or("it is starting"))
            }
            GroupState::Removed => "This node has been removed from its group.".to_owned(),
        }
    }

    fn describe_node(&self, node: &NodeView, width: usize) -> String {
        let mut facts = vec![node.role.name().to_owned(), node.health.name().to_owned()];
        facts.extend((node.lag_bytes > 0).then(|| format!("{} bytes behind", node.lag_bytes)));
        facts.extend(node.is_disk_failing.then(|| "cannot write its append-only file".to_owned()));
        let newer = node.newest_version.filter(|newest| *newest > self.version);
        facts.extend(newer.map(|newest| format!("ready for protocol {newest}")));
        facts.extend((!node.is_voter).then(|| "no vote".to_owned()));
        facts.extend((Some(node.id) == self.leader).then(|| "leads elections".to_owned()));
        facts.extend((node.id == self.own_id).then(|| "this node".to_owned()));
        let address = Some(node.entry.address.to_string()).filter(|address| *address != node.entry.name);
        format!("  {:width$}  {}", node.entry.name, address.into_iter().chain(facts).collect::<Vec<_>>().join(", "))
    }

    fn advice(&self) -> Option<String> {
        let down = self.nodes.iter().filter(|node| node.health == NodeHealth::Down);
        let down = down.map(|node| node.entry.name.as_str()).collect::<Vec<_>>().join(", ");
        if let Some(obstacle) = self.obstacle.as_ref().filter(|_| self.state == GroupState::NoMajority) {
            return Some(format!(
                "{obstacle}, so it hears nobody. Mend its disk, and ask another node about the group."
            ));
        }
        Some(match self.state {
            GroupState::Ok if self.nodes.len() < 2 && !self.others.is_empty() => {
"This group has no replica, so its slots are not served while this node is down. See CLUSTER REPLICATE.".into()
}
GroupState::Ok if self.nodes.len() + self.others.len() < 3 => {
                "With fewer than three nodes, the group cannot replace a primary that fails. Add a node or an arbiter."
                    .into()
            }
            GroupState::Ok if self.lacks_peers => {
                "List all nodes in this node's group-peers. Otherwise it starts as a single node if it loses its folder.".into()
            }
            GroupState::Degraded if !down.is_empty() => {
                format!(
                    "Start {down} again. A node that is gone for good is replaced by an empty one of the same name."
                )
            }
            GroupState::NoPrimary | GroupState::NoMajority if !down.is_empty() => {
                format!("Start {down} again, or mend the network. If they are gone for good, see GROUP RECOVER.")
            }
            GroupState::NoPrimary => {
                "If this lasts, the nodes' logs say why. If disks were lost, see GROUP RECOVER.".into()
            }
            GroupState::Removed => "To add it again, start it with an empty folder.".into(),
            GroupState::Ok | GroupState::Degraded | GroupState::NoMajority | GroupState::Joining => return None,
        })
    }

    /// GROUP RECOVER: what a new group on this node's data would lose. The error says why none is needed.
    pub fn describe_recovery(&self) -> Result<String, &'static str> {
        if matches!(self.state, GroupState::Ok | GroupState::Degraded) {
            return Err("the group has a primary and a majority, so there is nothing to recover. See GROUP REMOVE");
        }
        let place = |end: LogEnd| format!("epoch {}, offset {}", end.epoch, end.offset);
        let mut lines = vec![
            format!("Recovery makes {} the only member of a new group, with the data that it has.", self.own_name),
            format!(
                "Its data ends at {}. Every later write is lost, even if it was acknowledged.",
                place(self.data_end)
            ),
        ];
        for node in self.nodes.iter().filter(|node| node.id != self.own_id && node.role != NodeRole::Arbiter) {
            let (name, end) = (&node.entry.name, place(node.synced));
            lines.push(match node.health {
                NodeHealth::Down if node.synced.epoch == 0 => format!("  {name} is down, and may have later writes."),
                NodeHealth::Down => format!("  {name} is down, and may have later writes. It was last seen at {end}."),
                _ if node.synced > self.own_end => {
                    format!("  {name} is up and has more, to {end}. Recover there instead.")
                }
                NodeHealth::Online | NodeHealth::Syncing => format!("  {name} is up and has no more."),
            });
        }
        lines.push(
            "Start the other nodes only with empty folders: with their old ones they could go on as a second group."
                .into(),
        );
        Ok(lines.join("\n") + "\n")
    }
}
