//! Version 2 of the state file, which belongs to version 3 of the protocol and is only read, and the types that have not changed
//! since. Their fields and variants never change. Only the clauses after a type's body follow the working types.

use super::frozen::{Freeze, Thaw, frozen, retired};
use super::working;
use crate::group::versions::ProtocolVersion;

pub(super) type NodeId = u64;
pub(super) type GroupId = u64;
pub(super) type Members = Vec<NodeId>;
pub(super) type HashSlot = u16;
/// In ascending order: the first slot of each range, and the slot after its last.
pub(super) type SlotSet = Vec<u16>;
/// A map, in the order of its keys.
pub(super) type Pairs<K, V> = Vec<(K, V)>;
pub(super) type SharedTexts = Pairs<Vec<u8>, Option<Vec<u8>>>;

// Only state files of this version have these.
retired! {
    struct SavedState {
        identity: Identity,
        memories: Pairs<NodeId, Memory>,
        log: Option<ControlLog>,
    };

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
    } omits {
        ended_group: None,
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

    struct AppliedState {
        index: u64,
        term: u64,
        voters: Members,
        learners: Members,
        map: ClusterMap,
    } omits {
        version: ProtocolVersion::V3,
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

    struct GroupRecord {
        nodes: Members,
        reign: Option<Reign>,
        election: Option<Election>,
        member_sets: Vec<Members>,
        slots: SlotSet,
        leftovers: SlotSet,
        open: Pairs<HashSlot, OpenSlot>,
        arrived: LogEnd,
    } omits {
        are_sets_unanimous: false,
    };

    struct Reign {
        epoch: u64,
        primary: NodeId,
        run: u64,
        members: Members,
        is_active: bool,
    } omits {
        is_unanimous: false,
    };

    struct Migration {
        slots: SlotSet,
        from: GroupId,
        to: GroupId,
        primaries: (NodeId, NodeId),
        state: MigrationState,
    } omits {
        is_accepted: true,
    };
}

// Later versions have these too.
frozen! {
    enum Applicant {
        Waiting,
        Forms { founders: Vec<NodeId>, has_keys: bool },
        Joins { cluster: GroupId, groups_wanted: u64 },
        Brings { cluster: GroupId, slots: SlotSet, leftovers: SlotSet },
    };

    enum Expulsion {
        Outdated,
        Removed,
    };

    struct LinkReport {
        epoch: u64,
        silent_ms: u64,
        stalled_ms: u64,
        is_up: bool,
    };

    struct NodeLoad {
        keys: u64,
        memory_bytes: u64,
        commands_per_second: u64,
    };

    struct Memory {
        run: u64,
        version: u64,
        group: Option<GroupId>,
        synced: LogEnd,
    };

    enum RaftKind {
        Append,
        AppendReply,
        Vote,
        VoteReply,
        PreVote,
        PreVoteReply,
        Snapshot,
        Heartbeat,
        HeartbeatReply,
        TimeoutNow,
    };

    enum VoterChange {
        AddLearners(nodes: Members),
        Demote(node: NodeId),
        AddVoter(node: NodeId),
        Remove(node: NodeId),
    };

    enum Arrival {
        Known,
        Replaces(node: NodeId),
        Listed { groups_wanted: u64, run: u64 },
        Brings { slots: SlotSet, leftovers: SlotSet, run: u64 },
    };

    struct Election {
        epoch: u64,
        preferred: Option<NodeId>,
    };

    enum OpenSlot {
        Migrating(group: GroupId),
        Importing(group: GroupId),
    };

    enum MigrationState {
        Running,
        Succeeded,
        Cancelled,
        Failed(reason: String),
    };

    struct RequestNumber {
        life: u64,
        count: u64,
    };

    struct RequestOutcome {
        number: RequestNumber,
        refusal: Option<String>,
    };

    struct NodeEntry {
        name: String,
        address: NodeAddress,
        sentinel_port: u16,
        is_arbiter: bool,
        announced: Announced,
    };

    struct NodeAddress {
        host: String,
        port: u16,
        group_port: u16,
    };

    struct Announced {
        zone: String,
        hostname: String,
        human_name: String,
        client_ipv4: String,
        client_ipv6: String,
        port: u16,
        tls_port: u16,
        is_address_tls: bool,
        follows_last_slot: bool,
        refuses_failover: bool,
    };

    struct LogEnd {
        epoch: u64,
        offset: u64,
    };
}
