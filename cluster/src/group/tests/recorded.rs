//! The bytes of each released version. A node of that release reads and writes exactly these, so the files in `recorded/`
//! never change. Each line has the name of a sample and its bytes.

use super::{NEW, OLD, samples};
use crate::group::condition::{ClusterWeight, Condition};
use crate::group::consensus::{AppliedState, LogEntry, Payload};
use crate::group::map::{MapEntry, RequestNumber};
use crate::group::message::Message;
use crate::group::saved::EndedGroup;
use crate::group::wire::{Agreement, Greeting, Handshake, Side};
use crate::group::*;
use simurgh_protocol::SlotSet;
use simurgh_protocol::config::GroupDurability;

const FRAMES: &str = include_str!("recorded/frames.txt");
const EFFECTS: &str = include_str!("recorded/effects.txt");
const RETIRED_STATES: &str = include_str!("recorded/retired-states.txt");
const VERSION_6: &str = include_str!("recorded/version-6.txt");
const VERSION_7: &str = include_str!("recorded/version-7.txt");

fn line(name: &str, bytes: &[u8]) -> String {
    let digits: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{name} {}", digits.concat())
}

fn read_retired_state(name: &str) -> SavedState {
    let digits = RETIRED_STATES.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).expect(name);
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
    SavedState::decode(&(0..digits.len()).step_by(2).map(byte).collect::<Vec<u8>>()).unwrap()
}

/// Each node applies the entries itself, so a changed effect would give the nodes of a mixed group different maps.
#[test]
fn entries_have_their_recorded_effects() {
    let mut written = String::new();
    for version in [ProtocolVersion::V3, ProtocolVersion::V6] {
        for (name, entry) in samples::map_entries() {
            let mut applied = samples::applied();
            applied.map.apply(applied.index + 1, version, &entry);
            assert_ne!(applied, samples::applied(), "{name} has no effect");
            let frame = wire::encode(&samples::envelope(Message::Invitation(Box::new(applied))), ProtocolVersion::V6);
            written += &(line(&format!("version-{version}/{name}"), &frame[..wire::HEADER_BYTES]) + "\n");
        }
    }
    assert!(written == EFFECTS, "the effects are now:\n{written}");
}

/// The bytes between nodes that bincode does not write.
fn other_frames() -> Vec<String> {
    let dialer = Greeting::parse(*b"SIMURGH\x03the challenge of a node.").unwrap();
    let acceptor = Greeting::parse(*b"SIMURGH\x03the challenge of a peer.").unwrap();
    let handshake = Handshake { secret: b"secret", dialer, acceptor };
    let mut link = Vec::new();
    LinkFrame { visible_offset: 1, round: 2, ..LinkFrame::default() }.encode(b"stream", &mut link);
    vec![
        line("proof/dialer", &handshake.proof(Side::Dialer)),
        line("proof/acceptor", &handshake.proof(Side::Acceptor)),
        line("relay/message", &relay::encode(GroupId(7), true, b"channel", b"text")),
        line("relay/keep-alive", &relay::KEEP_ALIVE),
        line("link", &link),
    ]
}

#[test]
fn the_frames_without_a_version_are_written_as_recorded() {
    assert_eq!(other_frames(), FRAMES.lines().collect::<Vec<_>>());
}

#[test]
fn the_states_of_retired_versions_are_read_whole() {
    let [(_, new), (_, full)] = samples::states();
    assert_eq!(read_retired_state("version-3/new"), new);
    assert_eq!(read_retired_state("version-3/full"), full);

    let mut raised = full.clone();
    let log = raised.log.as_mut().unwrap();
    let payload = Payload::RaiseVersion(ProtocolVersion::V4);
    log.entries.push(LogEntry { index: log.last_index() + 1, term: log.term, payload });
    assert_eq!(read_retired_state("version-4/full"), raised);

    let mut with_catalog = full;
    with_catalog.log.as_mut().unwrap().applied = applied_with_catalog();
    let ended = EndedGroup { slots: SlotSet::share(0, 3), leftovers: SlotSet::share(1, 3) };
    with_catalog.identity.ended_group = Some(ended);
    assert_eq!(read_retired_state("version-5/full"), with_catalog);

    // The previous release must be able to open what this one makes of them.
    for state in [new, raised, with_catalog] {
        assert_eq!(SavedState::decode_up_to(&state.encode(), OLD.newest), Ok(state));
    }
}

/// The common samples, a beacon for each hindrance, and the messages that came with version 4.
fn messages_of_version_4() -> Vec<(String, Message)> {
    use Hindrance::*;
    let mut messages: Vec<_> = samples::messages().into_iter().collect();
    let hindrances = [Loading, Stopping, LogFails, LogHangs, Script, SnapshotFails, Unreachable, NoQuorum];
    for (number, hindrance) in hindrances.into_iter().enumerate() {
        let mut beacon = samples::beacon(0);
        beacon.unheard = (number == 0).then(|| [NodeId(94)].into());
        beacon.condition = Condition {
            hindrance: Some(hindrance),
            is_applying: number == 0,
            is_saving: number == 1,
            has_slow_saves: number == 2,
            safety: Some(SafetySettings {
                durability: if number == 3 { GroupDurability::Quorum } else { GroupDurability::Async },
                memory_bytes_max: 90,
                may_evict: number == 4,
                replicas_min: 91,
            }),
            has_lost_writes: number == 5,
            unsure_epoch: None,
            has_open_grant: false,
            is_cache: number == 6,
            is_idle: number == 7,
            former_id: Some(NodeId(92)),
            weight: Some(ClusterWeight { slots: 93, is_empty: number == 0 }),
        };
        messages.push((format!("hindrance/{}", hindrance.name()), Message::Beacon(beacon)));
    }
    messages.push(("shortfall".to_owned(), Message::Shortfall { run: 94, had: LogEnd { epoch: 95, offset: 96 } }));
    let address = NodeAddress { host: "moved".to_owned(), port: 97, group_port: 98 };
    messages.push(("introduction".to_owned(), Message::Introduction(vec![address])));
    let number = RequestNumber { life: 99, count: 100 };
    messages.push((
        "accept-migration".to_owned(),
        Message::Request { number, changes: vec![MapChange::AcceptMigration(1)] },
    ));
    messages
}

fn applied_with_catalog() -> AppliedState {
    let mut applied = AppliedState { version: ProtocolVersion(5), ..samples::applied() };
    applied.map.catalog = SharedCatalog { bytes: b"\xffindexes"[..].into(), id: 31, flushed: [GroupId(7)].into() };
    applied
}

/// The samples of version 4, the changes of the catalog, and the maps that they make.
fn messages_of_version_5() -> Vec<(String, Message)> {
    let mut messages = messages_of_version_4();
    let number = RequestNumber { life: 101, count: 102 };
    let changes = [
        ("set-catalog", MapChange::SetCatalog { bytes: b"other"[..].into(), seen: 31 }),
        ("note-flushed", MapChange::NoteFlushed { seen: 31 }),
    ];
    for (name, change) in changes {
        let (mut applied, changes) = (applied_with_catalog(), vec![change]);
        let entry = MapEntry::Requested { by: NodeId(300), number, changes: changes.clone() };
        applied.map.apply(applied.index + 1, applied.version, &entry);
        assert_ne!(applied.map.catalog, applied_with_catalog().map.catalog, "{name} has no effect");
        messages.push((name.to_owned(), Message::Request { number, changes }));
        messages.push((format!("after-{name}"), Message::Invitation(Box::new(applied))));
    }
    messages
}

/// A frame's length and checksum stand for it.
#[test]
fn version_6_is_written_as_recorded_and_read_again() {
    let mut applied = AppliedState { version: ProtocolVersion::V6, ..applied_with_catalog() };
    let entry = MapEntry::NoteDurability { waits_for_quorum: true };
    applied.map.apply(applied.index + 1, applied.version, &entry);
    assert!(applied.map.waits_for_quorum);
    let unanimous = MapEntry::Reconfigure { after: 11, members: [NodeId(300)].into(), is_unanimous: true };
    applied.map.apply(applied.index, applied.version, &unanimous);
    applied.map.apply(applied.index, applied.version, &MapEntry::Activate { epoch: applied.index });
    assert!(applied.map.groups.values().any(|group| group.are_sets_unanimous));
    let mut messages = messages_of_version_5();
    messages.push(("finish-upgrade".to_owned(), Message::FinishUpgrade));
    messages.push(("after-note-durability".to_owned(), Message::Invitation(Box::new(applied.clone()))));
    let mut lines = Vec::new();
    for (name, message) in messages {
        let envelope = Envelope { newest_version: ProtocolVersion::V6, ..samples::envelope(message) };
        let frame = wire::encode(&envelope, ProtocolVersion::V6);
        lines.push(line(&format!("message/{name}"), &frame[..wire::HEADER_BYTES]));
        assert_eq!(Agreement::new(NEW, OLD).unwrap().decode(&mut frame.into()), Ok(Some(envelope)));
    }
    for (name, mut state) in samples::states() {
        let Some(log) = &mut state.log else { continue };
        log.applied = applied.clone();
        for payload in [entry.clone(), unanimous.clone()].map(Payload::Map) {
            log.entries.push(LogEntry { index: log.last_index() + 1, term: log.term, payload });
        }
        lines.push(line(&format!("state/{name}"), &state.encode()));
        assert_eq!(SavedState::decode(&state.encode()), Ok(state));
    }
    let written = lines.join("\n") + "\n";
    assert!(written == VERSION_6, "version 6 is now written as:\n{written}");
}

#[test]
fn version_7_is_written_as_recorded_and_read_again() {
    let mut applied = AppliedState { version: ProtocolVersion::V7, ..applied_with_catalog() };
    let secret = MadeSecret { key: SecretKey(*b"thirty-two bytes that are secret"), is_required: true };
    let entry = MapEntry::NoteSecret(secret);
    applied.map.apply(applied.index + 1, applied.version, &entry);
    assert_eq!(applied.map.secret, Some(secret));
    let mut messages = messages_of_version_5();
    messages.push(("finish-upgrade".to_owned(), Message::FinishUpgrade));
    let mut beacon = samples::beacon(0);
    let safety = Some(SafetySettings { durability: GroupDurability::Replicated, ..SafetySettings::default() });
    beacon.condition = Condition { safety, unsure_epoch: Some(103), has_open_grant: true, ..Condition::default() };
    messages.push(("replicated".to_owned(), Message::Beacon(beacon)));
    messages.push(("after-note-secret".to_owned(), Message::Invitation(Box::new(applied.clone()))));
    let mut lines = Vec::new();
    for (name, message) in messages {
        let envelope = Envelope { newest_version: ProtocolVersion::V7, ..samples::envelope(message) };
        let frame = wire::encode(&envelope, ProtocolVersion::V7);
        lines.push(line(&format!("message/{name}"), &frame[..wire::HEADER_BYTES]));
        assert_eq!(Agreement::new(NEW, NEW).unwrap().decode(&mut frame.into()), Ok(Some(envelope)));
    }
    for (name, mut state) in samples::states() {
        let Some(log) = &mut state.log else { continue };
        log.applied = applied.clone();
        for entry in [entry.clone(), MapEntry::NoteDurability { waits_for_quorum: true }] {
            log.entries.push(LogEntry { index: log.last_index() + 1, term: log.term, payload: Payload::Map(entry) });
        }
        lines.push(line(&format!("state/{name}"), &state.encode()));
        assert_eq!(SavedState::decode(&state.encode()), Ok(state));
    }
    let written = lines.join("\n") + "\n";
    assert!(written == VERSION_7, "version 7 is now written as:\n{written}");
}

#[test]
fn only_recorded_versions_are_offered() {
    assert_eq!(VersionRange::OFFERED, NEW, "record the bytes of the new version, and test them in this file");
}
