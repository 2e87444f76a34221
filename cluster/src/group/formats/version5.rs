//! Version 4 of the state file, which belongs to version 5 of the protocol and is only read, and the types that have not changed
//! since. That version added the map's catalog with its two changes, and the slots that a removed node remembers.
//!
//! Their fields and variants never change.

use super::frozen::{Freeze, Thaw, frozen, retired};
use super::version3::{
    Arrival, GroupId, GroupRecord, HashSlot, LogEnd, Members, Memory, NodeEntry, NodeId, Pairs, RequestNumber,
    RequestOutcome, SharedTexts, SlotSet, VoterChange,
};
use super::version4::Migration;
use super::working;

// Only state files of this version have these.
retired! {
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
        Appoint { epoch: u64, primary: NodeId, run: u64, members: Members } requires { is_unanimous: false },
        Reconfigure { after: u64, members: Members } requires { is_unanimous: false },
        Activate { epoch: u64 },
        NoteDown(nodes: Members),
        Requested { by: NodeId, number: RequestNumber, changes: Vec<MapChange> },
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
    } omits {
        waits_for_quorum: false,
        secret: None,
    };
}

// Later versions have these too.
frozen! {
    struct Identity {
        id: NodeId,
        name: Option<String>,
        version: u64,
        synced: LogEnd,
        group: Option<GroupId>,
        former_cluster: Option<GroupId>,
        former_group: Option<GroupId>,
        former_users: SharedTexts,
        is_removed: bool,
        ended_group: Option<EndedGroup>,
    };

    struct EndedGroup {
        slots: SlotSet,
        leftovers: SlotSet,
    };

    enum MapChange {
        AddSlots(slots: SlotSet),
        DeleteSlots(slots: SlotSet),
        MarkMigrating { slot: HashSlot, to: NodeId },
        MarkImporting { slot: HashSlot, from: NodeId },
        MarkStable(slot: HashSlot),
        AssignSlot { slot: HashSlot, to: NodeId, empty_in_epoch: Option<u64> },
        BeginMigration { slots: SlotSet, to: NodeId },
        CancelMigration(number: u64),
        FinishMigration { number: u64, offset: u64 },
        FailMigration { number: u64, reason: String, is_untouched: bool },
        NotePurged { epoch: u64, slots: SlotSet },
        Replicate(node: NodeId),
        Detach { run: u64 },
        Remove { node: NodeId, is_forced: bool },
        Elect { accepts_loss: bool },
        SetUsers { changes: SharedTexts, seen: u64 },
        SetLibraries(texts: SharedTexts),
        RequireEpoch(number: u64),
        RequireNoSlots(node: NodeId),
        AcceptMigration(number: u64),
        SetCatalog { bytes: Vec<u8>, seen: u64 },
        NoteFlushed { seen: u64 },
    };

    struct SharedCatalog {
        bytes: Vec<u8>,
        id: u64,
        flushed: Vec<GroupId>,
    };
}
