//! Version 7 of the protocol, with version 6 of the state file. It adds the secret that a group makes, with its entry, and
//! what a beacon tells for `group-durability replicated`.
//!
//! This file has the types that differ from version 6, and the types that contain them.

use super::frozen::{Freeze, Thaw, frozen, retired};
use super::version3::{
    Applicant, Arrival, Expulsion, GroupId, LinkReport, LogEnd, Members, Memory, NodeAddress, NodeEntry, NodeId,
    NodeLoad, Pairs, RaftKind, RequestNumber, RequestOutcome, SharedTexts, VoterChange,
};
use super::version4::{ClusterWeight, Hindrance, Migration};
use super::version5::{Identity, MapChange, SharedCatalog};
use super::version6::GroupRecord;
use super::working;
use crate::group::versions::ProtocolVersion;

frozen! {
    struct Envelope {
        from: NodeId,
        run: u64,
        cluster: Option<GroupId>,
        message: Message,
    } omits {
        newest_version: ProtocolVersion::V7,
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
        unsure_epoch: Option<u64>,
        has_open_grant: bool,
    };

    struct SafetySettings {
        durability: GroupDurability,
        memory_bytes_max: u64,
        may_evict: bool,
        replicas_min: u64,
    };

    enum GroupDurability {
        Async,
        Replicated,
        Quorum,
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
        NoteSecret(secret: MadeSecret),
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
        secret: Option<MadeSecret>,
    };

    struct MadeSecret {
        key: [u8; 32],
        is_required: bool,
    };
}
