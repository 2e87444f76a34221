//! The file `cluster/state`: a node's id, Raft's log, and what it remembers of its peers. It is small, so it is replaced as a
//! whole.
//!
//! ```text
//! SIMURGH-GROUP, one byte of version, CRC-32C of the rest, bincode
//! ```

mod version1;

use super::consensus::ControlLog;
use super::map::{ClusterMap, UserChanges};
use super::names::{GroupId, LogEnd, NodeId};
use super::peers::Memory;
use super::wire::{checksum, from_bytes, to_bytes};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Its path in the data folder.
pub const STATE_FILE: &str = "cluster/state";
const MAGIC: &[u8] = b"SIMURGH-GROUP";
const VERSION: u8 = 2;

/// A node's own part of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
        }
    }
}

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedState {
    pub(super) identity: Identity,
    pub(super) memories: BTreeMap<NodeId, Memory>,
    pub(super) log: Option<ControlLog>,
}

impl SavedState {
    pub(super) fn encode(&self) -> Vec<u8> {
        Self::encode_parts(&self.identity, &self.memories, self.log.as_ref())
    }

    /// The same without a copy of the map, which is large in a large cluster.
    pub(super) fn encode_parts(
        identity: &Identity,
        memories: &BTreeMap<NodeId, Memory>,
        log: Option<&ControlLog>,
    ) -> Vec<u8> {
        let body = to_bytes(&(identity, memories, log));
        [MAGIC, &[VERSION], &checksum(&body).to_le_bytes(), &body].concat()
    }

    /// Reads the file. The error completes the sentence "the file ...".
    pub fn decode(bytes: &[u8]) -> Result<Self, &'static str> {
        const DAMAGED: &str = "is damaged";
        let (version, rest) = bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or(DAMAGED)?;
        if !(1..=VERSION).contains(version) {
            return Err("was written by another version of Simurgh, or is damaged");
        }
        let (_, body) = rest
            .split_first_chunk()
            .filter(|(sum, body)| u32::from_le_bytes(**sum) == checksum(body))
            .ok_or(DAMAGED)?;
        let saved =
            if *version == 1 { from_bytes::<version1::OldState>(body).map(Self::from) } else { from_bytes(body) };
        saved.filter(|saved| saved.log.iter().all(|log| log.applied.is_valid())).ok_or(DAMAGED)
    }

    /// The file for a node whose log is about to lose writes. The node then joins its group again under a new id.
    #[must_use]
    pub fn before_loss(mut self) -> Vec<u8> {
        self.identity.synced = LogEnd { epoch: u64::MAX, offset: u64::MAX };
        self.encode()
    }

    /// The map, if the node is in a group.
    #[must_use]
    pub fn map(&self) -> Option<&ClusterMap> {
        self.log.as_ref().map(|log| &log.applied.map)
    }

    /// Whether the node has joined a group.
    #[must_use]
    pub fn is_in_group(&self) -> bool {
        self.log.is_some()
    }

    /// The users that replace those of the configuration.
    #[must_use]
    pub fn users(&self) -> &UserChanges {
        self.map().map_or(&self.identity.former_users, |map| &map.users)
    }
}
