//! Version 4 of the protocol, with version 3 of the state file. It adds the version in force, and the entry that raises it.
//!
//! This file has the types that differ from version 3, and the types that contain them. They may change until a release has
//! this version in `VersionRange::OFFERED`.

use super::frozen::{Frozen, frozen};
use super::version3::{
    Beacon, ClusterMap, Expulsion, GroupId, Identity, MapChange, MapEntry, Members, Memory, NodeAddress, NodeId, Pairs,
    RaftKind, RequestNumber, VoterChange,
};
use super::working;
use crate::group::versions::ProtocolVersion;

frozen! {
    enum Payload {
        Empty,
        Map(entry: MapEntry),
        Voters(change: VoterChange),
        RaiseVersion(version: u8),
    };

    struct AppliedState {
        index: u64,
        term: u64,
        voters: Members,
        learners: Members,
        map: ClusterMap,
        version: u8,
    };

    struct LogEntry {
        index: u64,
        term: u64,
        payload: Payload,
    };

    struct RaftMessage {
        kind: RaftKind,
        term: u64,
        log_term: u64,
        index: u64,
        commit: u64,
        commit_term: u64,
        is_rejection: bool,
        rejection_hint: u64,
        is_transfer: bool,
        entries: Vec<LogEntry>,
        snapshot: Option<Box<AppliedState>>,
    };

    enum Message {
        Beacon(beacon: Box<Beacon>),
        Raft { to: NodeId, message: RaftMessage },
        Meet { beacon: Box<Beacon>, dialled: NodeAddress, is_answer: bool },
        Declined(reason: String),
        Invitation(applied: Box<AppliedState>),
        Expelled { node: NodeId, run: u64, cause: Expulsion },
        Request { number: RequestNumber, changes: Vec<MapChange> },
        HandOver { epoch: u64, to: NodeId },
    };

    struct Envelope {
        from: NodeId,
        run: u64,
        cluster: Option<GroupId>,
        message: Message,
    } omits {
        newest_version: ProtocolVersion::V4,
    };

    struct ControlLog {
        term: u64,
        vote: u64,
        commit: u64,
        base_index: u64,
        base_term: u64,
        entries: Vec<LogEntry>,
        applied: AppliedState,
    };

    struct SavedState {
        identity: Identity,
        memories: Pairs<NodeId, Memory>,
        log: Option<ControlLog>,
    };
}
