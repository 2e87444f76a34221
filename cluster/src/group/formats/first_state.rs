//! Version 1 of the file, from format 4. It knows one group and no slots, so that group gets all.

use super::frozen::Thaw;
use super::version3::{
    Announced, AppliedState, Arrival, ClusterMap, ControlLog, Election, GroupId, GroupRecord, Identity, LogEnd,
    LogEntry, MapChange, MapEntry, Members, Memory, NodeAddress, NodeEntry, NodeId, Pairs, Payload, Reign,
    RequestNumber, RequestOutcome, SavedState, SharedTexts, VoterChange,
};
use super::{from_bytes, working};
use serde::Deserialize;
use simurgh_protocol::HashSlot;

/// Reads the body of the file.
pub(super) fn decode_first_state(body: &[u8]) -> Option<working::SavedState> {
    SavedState::from(from_bytes::<OldState>(body)?).thaw()
}

#[derive(Deserialize)]
struct OldState {
    id: NodeId,
    name: Option<String>,
    version: u64,
    synced: LogEnd,
    former_group: Option<GroupId>,
    former_users: SharedTexts,
    is_removed: bool,
    /// The run, version and synced end of each peer.
    memories: Pairs<NodeId, (u64, u64, LogEnd)>,
    log: Option<OldLog>,
}

#[derive(Deserialize)]
struct OldLog {
    term: u64,
    vote: u64,
    commit: u64,
    base_index: u64,
    base_term: u64,
    /// Each with its index and term.
    entries: Vec<(u64, u64, OldPayload)>,
    applied_index: u64,
    applied_term: u64,
    voters: Members,
    learners: Members,
    map: OldMap,
}

#[derive(Deserialize)]
struct OldMap {
    id: GroupId,
    nodes: Pairs<NodeId, OldNode>,
    reign: Option<Reign>,
    election: Option<Election>,
    member_sets: Vec<Members>,
    removed: Vec<NodeId>,
    users: SharedTexts,
    users_changed_at: Pairs<Vec<u8>, u64>,
    /// It has only mattered to requests of an earlier run.
    _overtaken: Members,
    requests: Pairs<NodeId, RequestNumber>,
}

#[derive(Deserialize)]
struct OldNode {
    name: String,
    address: NodeAddress,
    sentinel_port: u16,
    is_arbiter: bool,
}

#[derive(Deserialize)]
enum OldPayload {
    Empty,
    Map(OldEntry),
    Voters(OldVoterChange),
}

#[derive(Deserialize)]
enum OldVoterChange {
    AddLearner(NodeId),
    AddVoter(NodeId),
    Remove(NodeId),
}

#[derive(Deserialize)]
enum OldEntry {
    Join { node: NodeId, entry: OldNode, replaces: Option<NodeId> },
    Elect { after: u64, preferred: Option<NodeId> },
    Appoint { epoch: u64, primary: NodeId, run: u64, members: Members },
    Reconfigure { after: u64, members: Members },
    Activate { epoch: u64 },
    Requested { by: NodeId, number: RequestNumber, request: OldRequest },
}

#[derive(Deserialize)]
enum OldRequest {
    Remove(NodeId),
    SetUsers { changes: SharedTexts, seen: u64 },
}

impl From<OldState> for SavedState {
    fn from(old: OldState) -> Self {
        let OldState { id, name, version, synced, former_group, former_users, is_removed, memories, log } = old;
        let (group, former_cluster) = (log.as_ref().map(|log| log.map.id), former_group);
        let memory = |(node, (run, version, synced))| (node, Memory { run, version, group, synced });
        Self {
            identity: Identity {
                id,
                name,
                version,
                synced,
                group,
                former_cluster,
                former_group,
                former_users,
                is_removed,
            },
            memories: memories.into_iter().map(memory).collect(),
            log: log.map(OldLog::convert),
        }
    }
}

impl OldLog {
    fn convert(self) -> ControlLog {
        let Self { term, vote, commit, base_index, base_term, voters, learners, .. } = self;
        let entry =
            |(index, term, payload): (u64, u64, OldPayload)| LogEntry { index, term, payload: payload.convert() };
        let entries = self.entries.into_iter().map(entry).collect();
        let applied = AppliedState {
            index: self.applied_index,
            term: self.applied_term,
            voters,
            learners,
            map: self.map.convert(),
        };
        ControlLog { term, vote, commit, base_index, base_term, entries, applied }
    }
}

impl OldMap {
    fn convert(self) -> ClusterMap {
        let Self { id, reign, election, member_sets, removed, users, users_changed_at, .. } = self;
        let group = GroupRecord {
            nodes: self.nodes.iter().map(|(node, _)| *node).collect(),
            reign,
            election,
            member_sets,
            slots: vec![0, HashSlot::COUNT],
            leftovers: Vec::new(),
            open: Vec::new(),
            arrived: LogEnd { epoch: 0, offset: 0 },
        };
        let outcome = |(node, number)| (node, RequestOutcome { number, refusal: None });
        let requests = self.requests.into_iter().map(outcome).collect();
        ClusterMap {
            id,
            nodes: self.nodes.into_iter().map(|(node, entry)| (node, entry.convert())).collect(),
            homes: group.nodes.iter().map(|node| (*node, id)).collect(),
            groups: vec![(id, group)],
            migrations: Vec::new(),
            down: Vec::new(),
            libraries: Vec::new(),
            removed,
            users,
            users_changed_at,
            requests,
        }
    }
}

impl OldNode {
    fn convert(self) -> NodeEntry {
        let Self { name, address, sentinel_port, is_arbiter } = self;
        let announced = Announced {
            zone: String::new(),
            hostname: String::new(),
            human_name: String::new(),
            client_ipv4: String::new(),
            client_ipv6: String::new(),
            port: 0,
            tls_port: 0,
            is_address_tls: false,
            follows_last_slot: false,
            refuses_failover: false,
        };
        NodeEntry { name, address, sentinel_port, is_arbiter, announced }
    }
}

impl OldPayload {
    fn convert(self) -> Payload {
        match self {
            Self::Empty => Payload::Empty,
            Self::Map(entry) => Payload::Map(entry.convert()),
            Self::Voters(OldVoterChange::AddLearner(node)) => Payload::Voters(VoterChange::AddLearners([node].into())),
            Self::Voters(OldVoterChange::AddVoter(node)) => Payload::Voters(VoterChange::AddVoter(node)),
            Self::Voters(OldVoterChange::Remove(node)) => Payload::Voters(VoterChange::Remove(node)),
        }
    }
}

impl OldEntry {
    fn convert(self) -> MapEntry {
        match self {
            Self::Join { node, entry, replaces } => {
                let arrival = replaces.map_or(Arrival::Listed { groups_wanted: 1, run: 0 }, Arrival::Replaces);
                MapEntry::Join { node, entry: Box::new(entry.convert()), arrival }
            }
            Self::Elect { after, preferred } => MapEntry::Elect { after, preferred },
            Self::Appoint { epoch, primary, run, members } => MapEntry::Appoint { epoch, primary, run, members },
            Self::Reconfigure { after, members } => MapEntry::Reconfigure { after, members },
            Self::Activate { epoch } => MapEntry::Activate { epoch },
            Self::Requested { by, number, request } => {
                let change = match request {
                    OldRequest::Remove(node) => MapChange::Remove { node, is_forced: false },
                    OldRequest::SetUsers { changes, seen } => MapChange::SetUsers { changes, seen },
                };
                MapEntry::Requested { by, number, changes: vec![change] }
            }
        }
    }
}
