//! What goes into a controller, and what comes out.

use crate::group::condition::{Hindrance, SafetySettings};
use crate::group::map::{ClusterMap, MapChange, SecretKey, UserChanges};
use crate::group::message::{Envelope, LinkReport, NodeLoad};
use crate::group::names::{GroupId, LogEnd, LogPlace, Members, NodeAddress, NodeId};
use crate::group::node_entry::Announced;
use crate::group::nodes_file::NodesFile;
use crate::group::rules::FailoverRules;
use crate::group::versions::VersionRange;
use bytes::Bytes;
use simurgh_protocol::config::HostPort;
use std::sync::Arc;

/// The directives of a node.
#[derive(Clone, Debug, Default)]
pub struct GroupSettings {
    /// `group-name`.
    pub service: String,
    /// `group-node-name`.
    pub node_name: Option<String>,
    /// `group-peers`.
    pub peers: Vec<NodeAddress>,
    /// `replica-announce-ip`.
    pub announced_host: Option<String>,
    /// The announced port for clients.
    pub port: u16,
    /// The group's port.
    pub group_port: u16,
    /// `group-sentinel-port`.
    pub sentinel_port: u16,
    /// `group-arbiter`.
    pub is_arbiter: bool,
    /// The timeouts.
    pub rules: FailoverRules,
    /// The node timeout that this node would have with `group-durability async`.
    pub asynchronous_failover_ms: u64,
    /// `cluster-enabled`.
    pub is_cluster: bool,
    /// The node is meant for a cluster of several groups.
    pub is_sharded: bool,
    /// `cluster-groups`.
    pub groups_wanted: usize,
    /// The address of a node that has met no other yet.
    pub bound_host: String,
    /// What the node tells about itself.
    pub announced: Announced,
    /// `cluster-require-full-coverage`.
    pub requires_coverage: bool,
    /// `cluster-replica-no-failover`.
    pub refuses_failover: bool,
    /// The versions of the protocol that the node offers.
    pub versions: VersionRange,
    /// What Redis or Valkey has left in the folder, if the node has never been part of a group.
    pub nodes_file: Option<NodesFile>,
    /// Since the node has last acknowledged without a sync, its machine has restarted or a sync has failed.
    pub may_lack_unsynced: bool,
    /// Drawn at the start. If this node makes its group's secret, it does so from these bytes.
    pub secret_seed: SecretKey,
}

/// The node's data, as it is when an event arrives.
#[derive(Clone, Copy, Debug, Default)]
pub struct DataStatus {
    /// The end of what a restart would find, if the files name a stream.
    pub synced: Option<LogPlace>,
    /// The node had keys or functions when it started.
    pub has_keys: bool,
    /// `appendonly no`. A restart then finds less than `synced`.
    pub is_cache: bool,
    /// On a primary: no change or read waits for a commit.
    pub is_idle: bool,
    /// On a primary: a client or a task waits for a commit, or the epoch for its first.
    pub is_commit_awaited: bool,
    /// A primary may still read by a lease that this node has granted.
    pub has_open_grant: bool,
    /// On a member.
    pub link: Option<LinkReport>,
    /// On a primary: its epoch, and the committed offset.
    pub committed: Option<LogEnd>,
    /// What hinders writes on this node, as far as that shows without the other nodes.
    pub hindrance: Option<Hindrance>,
    /// A script has run for the timeout, though perhaps not for `busy-reply-threshold`.
    pub has_long_script: bool,
    /// A member applies the stream at this moment, or a long command or write holds up a primary's links or its new epoch.
    pub is_applying: bool,
    /// A [`GroupAction::Save`] has not ended.
    pub is_saving: bool,
    /// How long the last write of the state file took, or the present one if that is longer.
    pub save_ms: u64,
    /// `replica-priority`.
    pub priority: u64,
    /// The directives that should be the same on all nodes.
    pub safety: SafetySettings,
    /// How busy it is.
    pub load: NodeLoad,
}

/// What an operator asks of the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Moves the primary's role to the node of this name, or to the best member. It is answered when the primary has resigned.
    Switchover(Option<String>),
    /// Moves the primary's role to this node. The change, if any, opens an election in case the primary falls silent instead.
    TakeOver(Option<MapChange>),
    /// Removes the node of this name.
    Remove(String),
    /// Changes users on all nodes, unless one of them has changed meanwhile.
    SetUsers {
        /// Their new rules.
        changes: UserChanges,
        /// The index of the map on which those rest.
        seen: u64,
    },
    /// Makes all of these changes of the map, or none.
    Change(Vec<MapChange>),
    /// Brings this node and the one at this address into one cluster. One of the two must be alone.
    Meet(NodeAddress),
    /// Leaves the cluster, and goes on as an empty one under a new id.
    Reset,
    /// Puts the newest version of the protocol in force, which ends the way back to an older release.
    FinishUpgrade,
    /// Goes on with the nodes of the cluster that answer, although they are no majority.
    Recover,
    /// Makes this node the only member of a new group, with the data that it has.
    Found {
        /// The node's address, if it knows no better one.
        host: String,
        /// Users that the group gets, besides those of an earlier group.
        users: UserChanges,
        /// Whether this node has confirmed the last step of a migration that its map shows as running.
        expects_slots: bool,
    },
}

/// Something that has happened to a node.
#[derive(Debug)]
pub enum GroupEvent {
    /// About a tenth of the timeout has passed.
    Ticked,
    /// A peer's message has arrived.
    Received(Envelope),
    /// A connection to `address` has been made.
    Connected {
        /// What was dialled.
        address: NodeAddress,
        /// The run of the process that has answered, which may be this one.
        run: u64,
        /// This end's IP address.
        local_host: String,
    },
    /// The [`DataStatus`] has changed in a way that others wait for.
    DataChanged,
    /// After [`Duty::Promise`]: the log stands still and is synced.
    LogSettled {
        /// The election.
        epoch: u64,
        /// The log's end, if the files name a stream.
        end: Option<LogPlace>,
    },
    /// After [`Duty::Lead`] with a successor: writes wait, and the successor has them all.
    SuccessorCaughtUp {
        /// The reign.
        epoch: u64,
    },
    /// An operator's order. [`GroupAction::Answer`] follows with the same ticket.
    Ordered {
        /// Chosen by the caller.
        ticket: u64,
        /// The order.
        order: Order,
    },
    /// CONFIG SET has changed directives. The list of peers stays.
    Configured(Box<GroupSettings>),
    /// After a start with [`Hindrance::Loading`]: the data is loaded.
    Loaded,
    /// The node is about to stop.
    Stopping,
}

/// What the node's data must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Duty {
    /// Take no write from anyone.
    Idle,
    /// The same, and report [`GroupEvent::LogSettled`].
    Promise {
        /// The election.
        epoch: u64,
    },
    /// Follow the primary of an epoch.
    Follow {
        /// The reign.
        epoch: u64,
        /// Its primary.
        primary: HostPort,
    },
    /// Be the primary.
    Lead {
        /// The reign.
        epoch: u64,
        /// Its members.
        members: Members,
        /// A commit needs every member.
        is_unanimous: bool,
        /// Writes wait until this member has caught up, and afterwards.
        successor: Option<NodeId>,
    },
}

/// A duty, with the names under which it is done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// The group. Without one the duty is idle.
    pub group: Option<GroupId>,
    /// This node.
    pub node: NodeId,
    /// The duty.
    pub duty: Duty,
}

/// What a node in cluster mode routes requests by.
#[derive(Clone, Debug)]
pub struct SlotAssignment {
    /// The map.
    pub map: Arc<ClusterMap>,
    /// The node's group.
    pub group: GroupId,
    /// Some slot has no primary, and the cluster requires that all have.
    pub is_cluster_down: bool,
    /// The node's copy may lack keys of slots that have arrived.
    pub is_behind: bool,
}

/// Something for the actor to do. Unless [`GroupAction::may_overtake`], it waits for each save before it.
#[derive(Debug)]
pub enum GroupAction {
    /// Replace the state file, and sync it.
    Save(Vec<u8>),
    /// The same, but only how far the logs go has changed. Later actions need not wait for it.
    Refresh(Vec<u8>),
    /// Keep a connection to the address.
    Connect(NodeAddress),
    /// Send a frame, or drop it if the connection is down.
    Send(NodeAddress, Bytes),
    /// The same for a frame that rests on nothing unsaved. A slow disk then does not make the node look dead.
    SendAtOnce(NodeAddress, Bytes),
    /// Route requests by this from now on, or refuse all. A duty that follows rests on it.
    Route(Option<SlotAssignment>),
    /// Change the node's role.
    Assign(Assignment),
    /// Put these users in force.
    SetUsers(UserChanges),
    /// Answer an order.
    Answer {
        /// Its ticket.
        ticket: u64,
        /// The error is a sentence for the operator.
        outcome: Result<(), String>,
    },
    /// End the connection that has brought the message, for this reason.
    Disconnect(&'static str),
    /// Log a line.
    Inform(String),
    /// Log a warning.
    Warn(String),
}

impl GroupAction {
    /// Whether the action may begin while an earlier save is under way.
    #[must_use]
    pub fn may_overtake(&self) -> bool {
        matches!(self, Self::Save(_) | Self::Refresh(_) | Self::Connect(_) | Self::SendAtOnce(..) | Self::Disconnect(_))
    }
}
