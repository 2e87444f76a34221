//! Version 6 of the protocol, with version 5 of the state file. It adds the map's durability with its entry, unanimous
//! epochs, and the message `FinishUpgrade`.
//!
//! This file has the types that differ from version 5, and the types that contain them. Their fields and variants never change.

use super::frozen::{Freeze, Thaw, frozen, retired};
use super::version3::{
    Arrival, Election, Expulsion, GroupId, HashSlot, LogEnd, Members, Memory, NodeAddress, NodeEntry, NodeId, OpenSlot,
    Pairs, RaftKind, RequestNumber, RequestOutcome, SharedTexts, SlotSet, VoterChange,
};
use super::version4::{Beacon, Migration};
use super::version5::{Identity, MapChange, SharedCatalog};
use super::working;
use crate::group::versions::ProtocolVersion;

frozen! {
    struct Envelope {
        from: NodeId,
        run: u64,
        cluster: Option<GroupId>,
        message: Message,
    } omits {
        newest_version: ProtocolVersion::V6,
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
        Shortfall { run: u64, had: LogEnd },
        Introduction(addresses: Vec<NodeAddress>),
        FinishUpgrade,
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

    struct LogEntry {
        index: u64,
        term: u64,
        payload: Payload,
    };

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

    struct SavedState {
        identity: Identity,
        memories: Pairs<NodeId, Memory>,
        log: Option<ControlLog>,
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

    enum MapEntry {
        Join { node: NodeId, entry: Box<NodeEntry>, arrival: Arrival },
        Elect { after: u64, preferred: Option<NodeId> },
        Appoint { epoch: u64, primary: NodeId, run: u64, members: Members, is_unanimous: bool },
        Reconfigure { after: u64, members: Members, is_unanimous: bool },
        Activate { epoch: u64 },
        NoteDown(nodes: Members),
        Requested { by: NodeId, number: RequestNumber, changes: Vec<MapChange> },
        NoteDurability { waits_for_quorum: bool },
    } lacks {
        NoteSecret,
    };

    struct ClusterMap {
        id: GroupId,
        nodes: Pairs<NodeId, NodeEntry>,
        homes: Pairs<NodeId, GroupId>,
        groups: Pairs<GroupId, GroupRecord>,
        migrations: Pairs<u64, Migration>,
        down: Members,
        removed: Vec<NodeId>,
        users: SharedTexts,
        users_changed_at: Pairs<Vec<u8>, u64>,
        libraries: SharedTexts,
        requests: Pairs<NodeId, RequestOutcome>,
        catalog: SharedCatalog,
        waits_for_quorum: bool,
    } requires {
        secret: None,
    };

    struct GroupRecord {
        nodes: Members,
        reign: Option<Reign>,
        election: Option<Election>,
        member_sets: Vec<Members>,
        slots: SlotSet,
        leftovers: SlotSet,
        open: Pairs<HashSlot, OpenSlot>,
        arrived: LogEnd,
        are_sets_unanimous: bool,
    };

    struct Reign {
        epoch: u64,
        primary: NodeId,
        run: u64,
        members: Members,
        is_active: bool,
        is_unanimous: bool,
    };
}
