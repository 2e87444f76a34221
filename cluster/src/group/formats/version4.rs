//! Version 3 of the state file, which belongs to version 4 of the protocol and is only read, and the types that have not changed
//! since. That version added the version in force, the entry that raises it, a node's condition and a migration's acceptance.
//!
//! Their fields and variants never change.

use super::frozen::{Freeze, Thaw, frozen, retired};
use super::version3::{
    Applicant, Arrival, GroupId, GroupRecord, HashSlot, Identity, LinkReport, LogEnd, Members, Memory, MigrationState,
    NodeAddress, NodeEntry, NodeId, NodeLoad, Pairs, RequestNumber, RequestOutcome, SharedTexts, SlotSet, VoterChange,
};
use super::working;

// Only state files of this version have these.
retired! {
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

    enum MapEntry {
        Join { node: NodeId, entry: Box<NodeEntry>, arrival: Arrival },
        Elect { after: u64, preferred: Option<NodeId> },
        Appoint { epoch: u64, primary: NodeId, run: u64, members: Members } requires { is_unanimous: false },
        Reconfigure { after: u64, members: Members } requires { is_unanimous: false },
        Activate { epoch: u64 },
        NoteDown(nodes: Members),
        Requested { by: NodeId, number: RequestNumber, changes: Vec<MapChange> },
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
    } omits {
        catalog: working::SharedCatalog::default(),
        waits_for_quorum: false,
        secret: None,
    };
}

// Later versions have these too.
frozen! {
    struct Beacon {
        node: NodeEntry,
        service: String,
        group: Option<GroupId>,
        cluster_nodes: u64,
        priority: u64,
        life: u64,
        end_at_start: LogEnd,
        version: u64,
        synced: LogEnd,
        is_vetted: bool,
        trusted_runs: Vec<u64>,
        map_index: u64,
        leader: Option<NodeAddress>,
        applicant: Option<Applicant>,
        promise: Option<(u64, LogEnd)>,
        link: Option<LinkReport>,
        committed: Option<LogEnd>,
        resignation: Option<(u64, Option<NodeId>)>,
        needs_replica: bool,
        may_lead_alone: bool,
        refuses_failover: bool,
        is_disk_failing: bool,
        is_stopping: bool,
        load: NodeLoad,
        condition: Condition,
        unheard: Option<Members>,
    };

    struct Condition {
        hindrance: Option<Hindrance>,
        is_applying: bool,
        is_saving: bool,
        has_slow_saves: bool,
        safety: Option<SafetySettings>,
        has_lost_writes: bool,
        is_cache: bool,
        is_idle: bool,
        former_id: Option<NodeId>,
        weight: Option<ClusterWeight>,
    } omits {
        unsure_epoch: None,
        has_open_grant: false,
    };

    struct ClusterWeight {
        slots: u64,
        is_empty: bool,
    };

    enum Hindrance {
        Loading,
        Stopping,
        LogFails,
        LogHangs,
        Script,
        SnapshotFails,
        Unreachable,
        NoQuorum,
    };

    struct SafetySettings {
        durability: bool,
        memory_bytes_max: u64,
        may_evict: bool,
        replicas_min: u64,
    };

    struct Migration {
        slots: SlotSet,
        from: GroupId,
        to: GroupId,
        primaries: (NodeId, NodeId),
        state: MigrationState,
        is_accepted: bool,
    };
}
