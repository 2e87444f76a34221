//! The map: what the nodes of a group agree on by Raft.
//!
//! ```text
//!           Elect              Appoint             Activate
//! reign ───────────> election ─────────> reign ────────────> active reign
//!                                          ^  Reconfigure        │
//!                                          └─────────────────────┘
//! ```
//!
//! An epoch is the index of the entry that began it. An entry names the epoch that it rests on, and does nothing if that epoch
//! is over when the entry is applied.

use super::mistake::GroupMistake;
use super::names::{GroupId, Members, NodeAddress, NodeId, is_valid_name};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most nodes of a group.
pub(super) const NODES_MAX: usize = 16;
/// The most bytes of all users' names and rules.
pub(super) const USERS_BYTES_MAX: usize = 256 << 10;
/// How many removed nodes are remembered, so that they do not join again by themselves.
const REMOVED_MAX: usize = 64;

/// The copies that a write needs, and the votes that a leader needs.
#[must_use]
pub fn majority_of(count: usize) -> usize {
    count / 2 + 1
}

/// A node as the others know it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEntry {
    /// Unique in the group.
    pub name: String,
    /// Where it is reached.
    pub address: NodeAddress,
    /// `group-sentinel-port`, or 0.
    pub sentinel_port: u16,
    /// It votes and holds no data.
    pub is_arbiter: bool,
}

impl NodeEntry {
    pub(super) fn is_valid(&self) -> bool {
        is_valid_name(&self.name) && is_valid_name(&self.address.host)
    }
}

/// One epoch with a primary.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reign {
    /// Its number.
    pub epoch: u64,
    /// The node that takes writes.
    pub primary: NodeId,
    /// The run of that node's process. After a crash, members may hold bytes that the primary's own file has lost.
    pub run: u64,
    /// The nodes whose copies count, with the primary.
    pub members: Members,
    /// The epoch has committed its first record, and with it everything before.
    pub is_active: bool,
}

/// The search for a new primary. A node that has applied it obeys no earlier primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Election {
    /// The epoch that the winner will lead.
    pub epoch: u64,
    /// The target of a switchover, which wins among equal logs.
    pub preferred: Option<NodeId>,
}

/// For each user, its rules, or `None` if it is deleted.
pub type UserChanges = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// Orders the requests of one node across its runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestNumber {
    /// The version of the node's saved state at its start.
    pub life: u64,
    /// Counts the requests since then.
    pub count: u64,
}

/// A change that an operator has asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Request {
    Remove(NodeId),
    /// `seen` is the index of the map on which the new rules rest.
    SetUsers {
        changes: UserChanges,
        seen: u64,
    },
}

/// An entry of Raft's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum MapEntry {
    /// Adds a node, or changes its address.
    Join {
        node: NodeId,
        entry: NodeEntry,
        replaces: Option<NodeId>,
    },
    Elect {
        after: u64,
        preferred: Option<NodeId>,
    },
    Appoint {
        epoch: u64,
        primary: NodeId,
        run: u64,
        members: Members,
    },
    /// The same primary goes on with other members.
    Reconfigure {
        after: u64,
        members: Members,
    },
    Activate {
        epoch: u64,
    },
    Requested {
        by: NodeId,
        number: RequestNumber,
        request: Request,
    },
}

impl MapEntry {
    pub(super) fn is_valid(&self) -> bool {
        match self {
            Self::Join { node, entry, .. } => node.0 != 0 && entry.is_valid(),
            Self::Appoint { members, .. } | Self::Reconfigure { members, .. } => are_valid(members),
            Self::Requested { request: Request::SetUsers { changes, .. }, .. } => users_fit(changes),
            Self::Elect { .. } | Self::Activate { .. } | Self::Requested { .. } => true,
        }
    }
}

fn are_valid(members: &Members) -> bool {
    (1..=2 * NODES_MAX).contains(&members.len())
}

/// Whether a map has room for these users.
#[must_use]
pub fn users_fit(users: &UserChanges) -> bool {
    users.iter().map(|(name, rules)| name.len() + rules.as_ref().map_or(0, Vec::len) + 16).sum::<usize>()
        <= USERS_BYTES_MAX
}

/// The agreed state of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupMap {
    /// The group.
    pub id: GroupId,
    /// Its nodes.
    pub nodes: BTreeMap<NodeId, NodeEntry>,
    /// The newest reign. It is over if there is an election.
    pub reign: Option<Reign>,
    /// The open election.
    pub election: Option<Election>,
    /// Each set of members since the last active reign, oldest first. A write may be committed under any of them.
    pub member_sets: Vec<Members>,
    /// Nodes that an operator has removed.
    pub removed: Vec<NodeId>,
    /// The users that commands have changed. They replace those of a node's configuration.
    pub users: UserChanges,
    /// The index at which each user has last changed.
    pub users_changed_at: BTreeMap<Vec<u8>, u64>,
    /// The nodes whose last request rested on users that had changed since.
    pub overtaken: Members,
    /// Each node's last request that was applied.
    pub requests: BTreeMap<NodeId, RequestNumber>,
}

impl GroupMap {
    /// The index and the epoch of a new group's map.
    pub(super) const FIRST_INDEX: u64 = 1;

    /// A group whose first primary is elected among `holders`.
    pub(super) fn new(id: GroupId, nodes: BTreeMap<NodeId, NodeEntry>, holders: Members) -> Self {
        Self {
            id,
            nodes,
            reign: None,
            election: Some(Election { epoch: Self::FIRST_INDEX, preferred: None }),
            member_sets: vec![holders],
            removed: Vec::new(),
            users: UserChanges::new(),
            users_changed_at: BTreeMap::new(),
            overtaken: Members::new(),
            requests: BTreeMap::new(),
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        self.nodes.len() <= NODES_MAX
            && self.nodes.iter().all(|(node, entry)| node.0 != 0 && entry.is_valid())
            && !self.member_sets.is_empty()
            && self.member_sets.iter().chain(self.reign.iter().map(|reign| &reign.members)).all(are_valid)
    }

    /// The newest epoch.
    #[must_use]
    pub fn epoch(&self) -> u64 {
        self.election.map(|election| election.epoch).or(self.reign.as_ref().map(|reign| reign.epoch)).unwrap_or(0)
    }

    /// The reign, unless an election has ended it.
    #[must_use]
    pub fn current_reign(&self) -> Option<&Reign> {
        self.reign.as_ref().filter(|_| self.election.is_none())
    }

    pub(super) fn data_nodes(&self) -> Members {
        self.nodes.iter().filter(|(_, entry)| !entry.is_arbiter).map(|(node, _)| *node).collect()
    }

    pub(super) fn name_of(&self, node: NodeId) -> String {
        self.nodes.get(&node).map_or_else(|| node.to_string(), |entry| entry.name.clone())
    }

    /// Applies the committed entry at `index`.
    pub(super) fn apply(&mut self, index: u64, entry: &MapEntry) {
        let is_reigning = |epoch: u64| self.current_reign().is_some_and(|reign| reign.epoch == epoch);
        match entry {
            MapEntry::Join { node, entry, replaces } => self.join(*node, entry, *replaces),
            MapEntry::Elect { after, preferred } if is_reigning(*after) => {
                self.election = Some(Election { epoch: index, preferred: *preferred });
            }
            MapEntry::Appoint { epoch, primary, run, members }
                if self.election.is_some_and(|election| election.epoch == *epoch) =>
            {
                let members = members.clone();
                self.begin_reign(Reign { epoch: *epoch, primary: *primary, run: *run, members, is_active: false });
            }
            MapEntry::Reconfigure { after, members } if is_reigning(*after) => {
                if let Some(reign) = self.reign.clone() {
                    self.begin_reign(Reign { epoch: index, members: members.clone(), is_active: false, ..reign });
                }
            }
            MapEntry::Activate { epoch } if is_reigning(*epoch) => {
                if let Some(reign) = &mut self.reign {
                    reign.is_active = true;
                    self.member_sets = vec![reign.members.clone()];
                }
            }
            MapEntry::Requested { by, number, request } => self.fulfil(index, *by, *number, request),
            MapEntry::Elect { .. }
            | MapEntry::Appoint { .. }
            | MapEntry::Reconfigure { .. }
            | MapEntry::Activate { .. } => {}
        }
    }

    fn begin_reign(&mut self, reign: Reign) {
        self.member_sets.retain(|members| *members != reign.members);
        self.member_sets.push(reign.members.clone());
        self.election = None;
        self.reign = Some(reign);
    }

    fn join(&mut self, node: NodeId, entry: &NodeEntry, replaces: Option<NodeId>) {
        if let Some(old) = replaces {
            self.nodes.remove(&old);
            self.requests.remove(&old);
            self.overtaken.remove(&old);
        }
        let is_name_taken = self.nodes.iter().any(|(other, known)| *other != node && known.name == entry.name);
        let has_room = self.nodes.len() < NODES_MAX || self.nodes.contains_key(&node);
        if has_room && !is_name_taken && !self.removed.contains(&node) {
            self.nodes.insert(node, entry.clone());
        }
    }

    fn fulfil(&mut self, index: u64, by: NodeId, number: RequestNumber, request: &Request) {
        if self.has_applied(by, number) && !GroupMistake::RepeatedRequest.is_planted() {
            return;
        }
        let last = self.requests.entry(by).or_default();
        *last = number.max(*last);
        self.overtaken.remove(&by);
        match request {
            // An election may need the node's promise.
            Request::Remove(node) if self.current_reign().is_some_and(|reign| reign.primary != *node) => {
                if self.nodes.remove(node).is_some() {
                    self.removed.push(*node);
                    self.removed.drain(..self.removed.len().saturating_sub(REMOVED_MAX));
                }
            }
            Request::SetUsers { changes, seen } if self.has_changed_since(changes, *seen) => {
                self.overtaken.insert(by);
            }
            Request::SetUsers { changes, .. } if self.has_room_for(changes) => {
                self.users.extend(changes.clone());
                self.users_changed_at.extend(changes.keys().map(|name| (name.clone(), index)));
            }
            Request::Remove(_) | Request::SetUsers { .. } => {}
        }
    }

    /// A request holds a user's whole rules, so it would undo a change that it has not seen.
    fn has_changed_since(&self, changes: &UserChanges, seen: u64) -> bool {
        changes.keys().any(|name| self.users_changed_at.get(name).is_some_and(|index| *index > seen))
            && !GroupMistake::RepeatedRequest.is_planted()
    }

    pub(super) fn has_applied(&self, by: NodeId, number: RequestNumber) -> bool {
        self.requests.get(&by).is_some_and(|last| *last >= number)
    }

    pub(super) fn has_room_for(&self, changes: &UserChanges) -> bool {
        let mut users = self.users.clone();
        users.extend(changes.clone());
        users_fit(&users)
    }
}
