//! The file `cluster/state`: a node's id, Raft's log, and what it remembers of its peers. It is small, so it is replaced as a
//! whole.
//!
//! ```text
//! SIMURGH-GROUP, one byte of version, CRC-32C of the rest, bincode
//! ```

use super::consensus::ControlLog;
use super::formats::{FORMATS, encode_from, retired_state_reader};
use super::map::{ClusterMap, UserChanges};
use super::names::{GroupId, LogEnd, NodeId};
use super::peers::Memory;
use super::versions::{ProtocolVersion, VersionRange};
use super::wire::checksum;
use simurgh_protocol::SlotSet;
use std::collections::BTreeMap;

/// Its path in the data folder.
pub const STATE_FILE: &str = "cluster/state";
/// The folder of that file, and of the others that a group keeps.
pub const GROUP_FOLDER: &str = "cluster";
/// An empty file, which a node rewrites each second while it is in step with its group.
pub const CONTACT_FILE: &str = "cluster/contact";
const MAGIC: &[u8] = b"SIMURGH-GROUP";

/// A node's own part of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub id: NodeId,
    /// `None` until the node knows its address.
    pub name: Option<String>,
    /// Grows at each save, so that peers recognise an old copy of the file.
    pub version: u64,
    /// The end of the append-only file at the last save or refresh, and the group that the node was in.
    pub synced: LogEnd,
    pub group: Option<GroupId>,
    /// The cluster that the node belonged to under an earlier id. It joins no other, and forms none.
    pub former_cluster: Option<GroupId>,
    /// Its group in that cluster.
    pub former_group: Option<GroupId>,
    /// That cluster's users, which stay in force until the node has joined again.
    pub former_users: UserChanges,
    pub is_removed: bool,
    pub ended_group: Option<EndedGroup>,
}

/// What a group had when it ended, because its last node was removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EndedGroup {
    pub slots: SlotSet,
    pub leftovers: SlotSet,
}

impl Identity {
    pub fn new(id: NodeId) -> Self {
        Self {
            id,
            name: None,
            version: 0,
            synced: LogEnd::default(),
            group: None,
            former_cluster: None,
            former_group: None,
            former_users: UserChanges::new(),
            is_removed: false,
            ended_group: None,
        }
    }
}

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedState {
    pub(super) identity: Identity,
    pub(super) memories: BTreeMap<NodeId, Memory>,
    /// A node of a cluster that has given up its id keeps its last map here.
    pub(super) log: Option<ControlLog>,
}

impl SavedState {
    /// The file has the format of the version in force, so the previous release can open it until the group raises that.
    pub(super) fn encode(&self) -> Vec<u8> {
        let version = self.named_version().unwrap_or(VersionRange::OFFERED.oldest);
        let (format, body) = encode_from(version, |format| &format.state, self);
        [MAGIC, &[format.state_version], &checksum(&body).to_le_bytes(), &body].concat()
    }

    fn named_version(&self) -> Option<ProtocolVersion> {
        self.log.as_ref()?.named_version()
    }

    /// Reads the file. The error completes the sentence "the file ...".
    pub fn decode(bytes: &[u8]) -> Result<Self, &'static str> {
        Self::decode_up_to(bytes, VersionRange::OFFERED.newest)
    }

    /// Reads the file as a node that knows no version after `newest`.
    pub(super) fn decode_up_to(bytes: &[u8], newest: ProtocolVersion) -> Result<Self, &'static str> {
        const DAMAGED: &str = "is damaged";
        let (version, rest) = bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or(DAMAGED)?;
        let format = FORMATS.iter().find(|format| format.state_version == *version && format.version <= newest);
        let retired = retired_state_reader(*version);
        if format.is_none() && retired.is_none() {
            return Err(
                "was written by a newer release of Simurgh, which this node needs. If it never ran one, the file is damaged",
            );
        }
        let (_, body) = rest
            .split_first_chunk()
            .filter(|(sum, body)| u32::from_le_bytes(**sum) == checksum(body))
            .ok_or(DAMAGED)?;
        let saved = match format {
            Some(format) => format.state.decode(body).filter(|saved| saved.named_version() <= Some(format.version)),
            None => retired.and_then(|decode| decode(body)),
        };
        saved.filter(|saved| saved.log.iter().all(|log| log.applied.is_valid())).ok_or(DAMAGED)
    }

    /// The file for a node whose log is about to lose writes. The node then joins its group again under a new id.
    #[must_use]
    pub fn before_loss(mut self) -> Vec<u8> {
        self.identity.synced = LogEnd::UNKNOWN;
        self.encode()
    }

    /// The map, if the node is in a group.
    #[must_use]
    pub fn map(&self) -> Option<&ClusterMap> {
        self.own_log().map(|log| &log.applied.map)
    }

    /// The log, unless it is only the last map of a former id.
    fn own_log(&self) -> Option<&ControlLog> {
        let Identity { id, group, former_cluster, .. } = self.identity;
        let is_former = |log: &&ControlLog| {
            group.is_none() && former_cluster == Some(log.applied.map.id) && !log.applied.includes(id)
        };
        self.log.as_ref().filter(|log| !is_former(log))
    }

    /// Whether the node has ever been part of a group.
    #[must_use]
    pub fn has_been_in_group(&self) -> bool {
        self.log.is_some() || self.identity.former_cluster.is_some()
    }

    /// Whether the node has peers, which it can tell that it is loading.
    #[must_use]
    pub fn may_vote_while_loading(&self) -> bool {
        self.own_log().is_some_and(|log| log.applied.map.nodes.len() > 1)
    }

    /// Whether the node has joined a group.
    #[must_use]
    pub fn is_in_group(&self) -> bool {
        self.own_log().is_some()
    }

    /// Whether the node's log has yet to reach its group's epoch. It may then be empty, or end with writes that the group has
    /// dropped. An arbiter's never does.
    #[must_use]
    pub fn lacks_epoch(&self) -> bool {
        let reign = self.map().and_then(|map| map.group_of(self.identity.id)?.1.reign.as_ref());
        reign.is_some_and(|reign| reign.primary != self.identity.id && self.identity.synced.epoch < reign.epoch)
    }

    /// The last map and its version, also if the node has given up its id.
    #[must_use]
    pub fn last_map(&self) -> Option<(&ClusterMap, ProtocolVersion)> {
        self.log.as_ref().map(|log| (&log.applied.map, log.applied.version))
    }

    /// The users that replace those of the configuration.
    #[must_use]
    pub fn users(&self) -> &UserChanges {
        self.map().map_or(&self.identity.former_users, |map| &map.users)
    }
}
