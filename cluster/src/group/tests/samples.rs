//! A value of each message, entry and state. Fields of one type have different values, so that two of them cannot change
//! places unnoticed.

use crate::group::consensus::{AppliedState, ControlLog, LogEntry, Payload, RaftKind, RaftMessage, VoterChange};
use crate::group::map::{Arrival, Election, MapEntry, Reign, RequestNumber, RequestOutcome};
use crate::group::message::{Applicant, Beacon, Expulsion, Message};
use crate::group::peers::Memory;
use crate::group::saved::Identity;
use crate::group::*;
use crate::ownership::OpenSlot;
use simurgh_protocol::{HashSlot, SlotSet};

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(300);
const C: NodeId = NodeId(70_000);
const D: NodeId = NodeId(u64::MAX);
const NEWCOMER: NodeId = NodeId(5);
const FIRST: GroupId = GroupId(0xabcd_ef01_2345);
const SECOND: GroupId = GroupId(6);
const THIRD: GroupId = GroupId(7);

fn slot(number: usize) -> HashSlot {
    HashSlot::wrapping(number)
}

fn slots(first: usize, last: usize) -> SlotSet {
    SlotSet::range(slot(first), slot(last))
}

fn end(epoch: u64) -> LogEnd {
    LogEnd { epoch, offset: epoch * 1000 }
}

fn texts(name: &str) -> SharedTexts {
    [(name.into(), Some(b"\xfftext".to_vec())), (b"gone".to_vec(), None)].into()
}

fn address(port: u16) -> NodeAddress {
    NodeAddress { host: "host".into(), port, group_port: port + 10_000 }
}

fn node(number: u16) -> NodeEntry {
    let announced = Announced {
        zone: "z".into(),
        hostname: "h".into(),
        human_name: "m".into(),
        client_ipv4: "192.0.2.1".into(),
        client_ipv6: "::1".into(),
        port: 8,
        tls_port: 9,
        is_address_tls: number == 0,
        follows_last_slot: number == 1,
        refuses_failover: number == 2,
    };
    NodeEntry {
        name: format!("n{number}"),
        address: address(7000 + number),
        sentinel_port: 10,
        is_arbiter: number == 5,
        announced,
    }
}

fn groups() -> [(GroupId, GroupRecord); 3] {
    let first = GroupRecord {
        nodes: [A, B].into(),
        reign: Some(Reign {
            epoch: 11,
            primary: A,
            run: 12,
            members: [A, B].into(),
            is_active: false,
            is_unanimous: false,
        }),
        election: None,
        member_sets: vec![[A].into(), [A, B].into()],
        are_sets_unanimous: false,
        slots: slots(0, 99).union(&slots(16_000, 16_383)),
        leftovers: slots(500, 599),
        open: [(slot(13), OpenSlot::Migrating(SECOND)), (slot(114), OpenSlot::Importing(SECOND))].into(),
        arrived: end(10),
    };
    let second = GroupRecord {
        nodes: [C].into(),
        reign: Some(Reign {
            epoch: 15,
            primary: C,
            run: 16,
            members: [C].into(),
            is_active: true,
            is_unanimous: false,
        }),
        member_sets: vec![[C].into()],
        slots: slots(100, 199),
        ..GroupRecord::default()
    };
    let election = Election { epoch: 17, preferred: Some(D) };
    let third = GroupRecord::electing([D].into(), [D].into(), election, SlotSet::default());
    [(FIRST, first), (SECOND, second), (THIRD, third)]
}

fn map() -> ClusterMap {
    let states = [
        MigrationState::Running,
        MigrationState::Succeeded,
        MigrationState::Cancelled,
        MigrationState::Failed("why".into()),
    ];
    let migration = |state| Migration {
        slots: slots(20, 29),
        from: FIRST,
        to: SECOND,
        primaries: (A, C),
        state,
        is_accepted: true,
    };
    let outcome = RequestOutcome { number: RequestNumber { life: 18, count: 19 }, refusal: Some("no".into()) };
    let nodes = [A, B, C, D].into_iter().zip((0..).map(node)).collect();
    ClusterMap {
        migrations: (1..).zip(states.map(migration)).collect(),
        down: [D].into(),
        removed: vec![NodeId(20)],
        users: texts("user"),
        users_changed_at: [(b"user".to_vec(), 21)].into(),
        libraries: texts("library"),
        requests: [(A, outcome)].into(),
        ..ClusterMap::of_groups(FIRST, nodes, groups().into())
    }
}

pub fn applied() -> AppliedState {
    AppliedState {
        index: 40,
        term: 22,
        voters: [A, B, C].into(),
        learners: [D].into(),
        map: map(),
        version: ProtocolVersion::V3,
    }
}

fn changes() -> Vec<(&'static str, MapChange)> {
    vec![
        ("add-slots", MapChange::AddSlots(slots(300, 399))),
        ("delete-slots", MapChange::DeleteSlots(slots(90, 99))),
        ("mark-migrating", MapChange::MarkMigrating { slot: slot(50), to: C }),
        ("mark-importing", MapChange::MarkImporting { slot: slot(150), from: C }),
        ("mark-stable", MapChange::MarkStable(slot(13))),
        ("assign-slot", MapChange::AssignSlot { slot: slot(13), to: C, empty_in_epoch: Some(11) }),
        ("begin-migration", MapChange::BeginMigration { slots: slots(60, 69), to: C }),
        ("cancel-migration", MapChange::CancelMigration(1)),
        ("finish-migration", MapChange::FinishMigration { number: 1, offset: 23 }),
        ("fail-migration", MapChange::FailMigration { number: 1, reason: "why".into(), is_untouched: false }),
        ("note-purged", MapChange::NotePurged { epoch: 11, slots: slots(500, 549) }),
        ("replicate", MapChange::Replicate(C)),
        ("detach", MapChange::Detach { run: 24 }),
        ("remove", MapChange::Remove { node: D, is_forced: true }),
        ("ask-for-election", MapChange::Elect { accepts_loss: true }),
        ("set-users", MapChange::SetUsers { changes: texts("other"), seen: 25 }),
        ("set-libraries", MapChange::SetLibraries(texts("more"))),
        ("require-epoch", MapChange::RequireEpoch(9)),
        ("require-no-slots", MapChange::RequireNoSlots(C)),
    ]
}

pub fn map_entries() -> Vec<(&'static str, MapEntry)> {
    let join = |id, arrival| MapEntry::Join { node: id, entry: Box::new(node(4)), arrival };
    let mut entries = vec![
        ("join-known", join(B, Arrival::Known)),
        ("join-replaces", join(NEWCOMER, Arrival::Replaces(B))),
        ("join-listed", join(NEWCOMER, Arrival::Listed { groups_wanted: 3, run: 26 })),
        ("join-brings", join(NEWCOMER, Arrival::Brings { slots: slots(700, 799), leftovers: slots(1, 2), run: 27 })),
        ("elect", MapEntry::Elect { after: 11, preferred: Some(B) }),
        ("appoint", MapEntry::Appoint { epoch: 17, primary: D, run: 28, members: [D].into(), is_unanimous: false }),
        ("reconfigure", MapEntry::Reconfigure { after: 11, members: [A].into(), is_unanimous: false }),
        ("activate", MapEntry::Activate { epoch: 11 }),
        ("note-down", MapEntry::NoteDown([B, C].into())),
    ];
    let number = RequestNumber { life: 29, count: 30 };
    for (name, change) in changes() {
        entries.push((name, MapEntry::Requested { by: B, number, changes: vec![change] }));
    }
    entries
}

fn payloads() -> Vec<(&'static str, Payload)> {
    let mut payloads = vec![
        ("empty", Payload::Empty),
        ("add-learners", Payload::Voters(VoterChange::AddLearners([A, B].into()))),
        ("demote", Payload::Voters(VoterChange::Demote(A))),
        ("add-voter", Payload::Voters(VoterChange::AddVoter(B))),
        ("remove-voter", Payload::Voters(VoterChange::Remove(C))),
    ];
    payloads.extend(map_entries().into_iter().map(|(name, entry)| (name, Payload::Map(entry))));
    payloads
}

fn applicant(number: u16) -> Option<Applicant> {
    match number {
        0 => Some(Applicant::Waiting),
        1 => Some(Applicant::Forms { founders: vec![B, A], has_keys: true }),
        2 => Some(Applicant::Joins { cluster: FIRST, groups_wanted: 3 }),
        3 => Some(Applicant::Brings { cluster: FIRST, slots: slots(1, 2), leftovers: slots(3, 4) }),
        _ => None,
    }
}

pub fn beacon(number: u16) -> Box<Beacon> {
    Box::new(Beacon {
        node: node(number),
        service: "mymaster".into(),
        group: Some(SECOND),
        cluster_nodes: 1000,
        priority: 50,
        life: 51,
        end_at_start: end(52),
        version: 53,
        synced: end(54),
        is_vetted: number == 0,
        trusted_runs: vec![55, 56],
        map_index: 57,
        leader: Some(address(58)),
        applicant: applicant(number),
        promise: Some((59, end(60))),
        link: Some(LinkReport { epoch: 61, silent_ms: 62, stalled_ms: 63, is_up: true }),
        committed: Some(end(64)),
        resignation: Some((65, Some(B))),
        needs_replica: number == 1,
        may_lead_alone: number == 2,
        refuses_failover: number == 3,
        is_disk_failing: number == 4,
        is_stopping: number == 5,
        load: NodeLoad { keys: 66, memory_bytes: 67, commands_per_second: 68 },
        condition: Default::default(),
        unheard: None,
    })
}

fn raft(kind: RaftKind, entries: Vec<LogEntry>) -> Message {
    let message = RaftMessage {
        kind,
        term: 70,
        log_term: 69,
        index: 71,
        commit: 68,
        commit_term: 67,
        is_rejection: kind == RaftKind::AppendReply,
        rejection_hint: 66,
        is_transfer: kind == RaftKind::Vote,
        entries,
        snapshot: (kind == RaftKind::Snapshot).then(|| Box::new(applied())),
    };
    Message::Raft { to: C, message }
}

pub fn messages() -> Vec<(String, Message)> {
    let number = RequestNumber { life: 80, count: 81 };
    let plain = [
        ("meet", Message::Meet { beacon: beacon(0), dialled: address(82), is_answer: true }),
        ("declined", Message::Declined("why".into())),
        ("invitation", Message::Invitation(Box::new(applied()))),
        ("outdated", Message::Expelled { node: A, run: 83, cause: Expulsion::Outdated }),
        ("removed", Message::Expelled { node: A, run: 84, cause: Expulsion::Removed }),
        ("request", Message::Request { number, changes: vec![MapChange::RequireEpoch(85), MapChange::Replicate(A)] }),
        ("hand-over", Message::HandOver { epoch: 86, to: A }),
    ];
    let kinds = [
        ("append-reply", RaftKind::AppendReply),
        ("vote", RaftKind::Vote),
        ("vote-reply", RaftKind::VoteReply),
        ("pre-vote", RaftKind::PreVote),
        ("pre-vote-reply", RaftKind::PreVoteReply),
        ("snapshot", RaftKind::Snapshot),
        ("heartbeat", RaftKind::Heartbeat),
        ("heartbeat-reply", RaftKind::HeartbeatReply),
        ("timeout-now", RaftKind::TimeoutNow),
    ];
    let mut messages = plain.map(|(name, message)| (name.to_owned(), message)).to_vec();
    messages.extend((0..6).map(|number| (format!("beacon-{number}"), Message::Beacon(beacon(number)))));
    messages.extend(kinds.map(|(name, kind)| (name.to_owned(), raft(kind, Vec::new()))));
    for (name, payload) in payloads() {
        let entry = LogEntry { index: 72, term: 70, payload };
        messages.push((format!("append-{name}"), raft(RaftKind::Append, vec![entry])));
    }
    messages
}

pub fn envelope(message: Message) -> Envelope {
    Envelope { from: B, run: 1 << 60, cluster: Some(FIRST), message, newest_version: ProtocolVersion::V6 }
}

pub fn states() -> [(&'static str, SavedState); 2] {
    let identity = Identity {
        id: A,
        name: Some("n0".into()),
        version: 90,
        synced: end(91),
        group: Some(FIRST),
        former_cluster: Some(SECOND),
        former_group: Some(THIRD),
        former_users: texts("former"),
        is_removed: true,
        ended_group: None,
    };
    let memory = Memory { run: 92, version: 93, group: Some(FIRST), synced: end(94) };
    let entries = (39..).zip(payloads()).map(|(index, (_, payload))| LogEntry { index, term: 22, payload }).collect();
    let log =
        ControlLog { term: 23, vote: 300, commit: 41, base_index: 38, base_term: 21, entries, applied: applied() };
    [
        ("new", SavedState { identity: Identity::new(A), memories: [].into(), log: None }),
        ("full", SavedState { identity, memories: [(B, memory)].into(), log: Some(log) }),
    ]
}
