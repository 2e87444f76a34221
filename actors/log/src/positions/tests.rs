//! Properties of the machine under any order of events, and the cases that its rules are for.

use super::choice::DurabilityChoice;
use super::promise::Promise;
use super::*;
use proptest::prelude::*;
use proptest::sample::select;
use simurgh_cluster::group::{GroupId, NodeId};
use simurgh_cluster::replication::MemberClaim;

const MODES: [FsyncMode; 6] =
    [FsyncMode::Off, FsyncMode::No, FsyncMode::EverySecond, FsyncMode::Write, FsyncMode::Always, FsyncMode::Deferred];
const DURABILITIES: [GroupDurability; 3] =
    [GroupDurability::Async, GroupDurability::Replicated, GroupDurability::Quorum];
const FILE_EVENTS: [AofEvent; 10] = [
    AofEvent::Loaded { has_file: true },
    AofEvent::Loaded { has_file: false },
    AofEvent::Enabled,
    AofEvent::Disabled,
    AofEvent::Cut,
    AofEvent::Opened,
    AofEvent::BaseInstalled,
    AofEvent::RewriteCancelled,
    AofEvent::RewriteFailed,
    AofEvent::FileLost,
];

/// Something that a node does. The stream's offsets equal the file's positions here.
#[derive(Clone, Copy, Debug)]
enum Deed {
    Write(u64),
    Sync,
    File(AofEvent),
    SetMode(FsyncMode),
    SetDurability(GroupDurability, FsyncMode),
    MarkBoot,
    Refuse(bool),
    EndStall,
    Lead { members: u64 },
    Resign,
    Ack { node: u64, behind: u64, is_of_old_epoch: bool, round: u64 },
    Read,
    SendFrame,
    Tick,
}

fn deeds() -> impl Strategy<Value = Vec<Deed>> {
    let ack = (2..=5u64, 0..4u64, prop::bool::weighted(0.1), 0..8u64)
        .prop_map(|(node, behind, is_of_old_epoch, round)| Deed::Ack { node, behind, is_of_old_epoch, round });
    let deed = prop_oneof![
        6 => (0..5u64).prop_map(Deed::Write),
        4 => Just(Deed::Sync),
        3 => select(&FILE_EVENTS[..]).prop_map(Deed::File),
        1 => select(&MODES[..]).prop_map(Deed::SetMode),
        1 => (select(&DURABILITIES[..]), select(&MODES[..])).prop_map(|(chosen, mode)| Deed::SetDurability(chosen, mode)),
        1 => Just(Deed::MarkBoot),
        1 => any::<bool>().prop_map(Deed::Refuse),
        1 => Just(Deed::EndStall),
        2 => (1..=5u64).prop_map(|members| Deed::Lead { members }),
        1 => Just(Deed::Resign),
        8 => ack,
        2 => Just(Deed::Read),
        2 => Just(Deed::SendFrame),
        1 => Just(Deed::Tick),
    ];
    prop::collection::vec(deed, 0..120)
}

/// A machine with a writer and members around it.
#[derive(Default)]
struct World {
    positions: Positions,
    written: u64,
    synced: u64,
    epoch: u64,
    /// What each other member of the epoch has acknowledged.
    acked: Vec<u64>,
}

impl World {
    fn loaded() -> Self {
        let mut world = Self::default();
        world.perform(Deed::File(AofEvent::Loaded { has_file: true }));
        world
    }

    fn tell(&mut self, event: LogEvent) -> Actions {
        self.positions.step(Event::Node(event))
    }

    fn announce(&mut self) -> Actions {
        let event = WriterEvent::Written { appended: self.written, written: self.written, synced: self.synced };
        self.positions.step(Event::Writer(event))
    }

    fn lead(&mut self, members: u64) -> Actions {
        self.epoch += 1;
        let start = EpochStart { group: GroupId(1), epoch: self.epoch, offset: self.written };
        self.written += 1;
        self.acked = vec![0; members as usize - 1];
        let quorum = Quorum::new(NodeId(1), &(1..=members).map(NodeId).collect(), self.written, self.written);
        self.tell(LogEvent::Led { start, quorum: Box::new(quorum) })
    }

    fn ack(&mut self, node: u64, offset: u64, epoch: u64, round: u64) -> Actions {
        if let Some(acked) = self.acked.get_mut(node as usize - 2).filter(|_| epoch == self.epoch) {
            *acked = offset.max(*acked);
        }
        let member = MemberClaim { group: GroupId(1), epoch, node: NodeId(node) };
        self.tell(LogEvent::Acked {
            member,
            ack: MemberAck { synced: offset, written: self.written.max(offset), round },
            core: 0,
        })
    }

    fn perform(&mut self, deed: Deed) -> Actions {
        match deed {
            Deed::Write(bytes) => {
                self.written += bytes;
                self.tell(LogEvent::Sent { epoch: self.epoch, offset: self.written, position: self.written });
                self.announce()
            }
            Deed::Sync => {
                self.synced = self.written;
                self.announce()
            }
            Deed::File(event) => self.tell(LogEvent::File(event)),
            Deed::SetMode(mode) => self.tell(LogEvent::ModeSet(mode)),
            Deed::SetDurability(durability, mode) => self.tell(LogEvent::DurabilitySet { durability, mode }),
            Deed::MarkBoot => self.tell(LogEvent::BootMarked),
            Deed::Refuse(true) => self.positions.step(Event::Writer(WriterEvent::Refused("full".to_owned()))),
            Deed::Refuse(false) => self.positions.step(Event::Writer(WriterEvent::Accepted)),
            Deed::EndStall => self.positions.step(Event::Writer(WriterEvent::StallEnded)),
            Deed::Lead { members } => self.lead(members),
            Deed::Resign => self.tell(LogEvent::Resigned),
            Deed::Ack { node, behind, is_of_old_epoch, round } => {
                let epoch = self.epoch.saturating_sub(is_of_old_epoch.into());
                self.ack(node, self.written.saturating_sub(behind), epoch, round)
            }
            Deed::Read => self.positions.step(Event::RoundAsked(self.positions.reached.sent_round + 1)),
            Deed::SendFrame => self.positions.step(Event::FrameBegun { now_ns: 1 }),
            Deed::Tick => self.tell(LogEvent::Ticked),
        }
    }

    fn perform_all(&mut self, deeds: &[Deed]) -> Reached {
        for deed in deeds {
            self.perform(*deed);
        }
        self.positions.reached
    }
}

fn ack(node: u64, round: u64) -> Deed {
    Deed::Ack { node, behind: 0, is_of_old_epoch: false, round }
}

proptest! {
    #[test]
    fn no_position_falls_and_each_move_is_published_and_wakes_its_waiters(deeds in deeds()) {
        let mut world = World::loaded();
        for deed in deeds {
            let before = world.positions.reached;
            let status = world.positions.status;
            let actions = world.perform(deed);
            let after = world.positions.reached;
            prop_assert!(after.written >= before.written && after.synced >= before.synced);
            prop_assert!(after.committed >= before.committed && after.confirmed_round >= before.confirmed_round);
            if (after.written, after.synced) != (before.written, before.synced) {
                prop_assert!(!status.is_stalled);
                prop_assert!(actions.contains(Actions::PUBLISH_FILE | Actions::WAKE_KEPT));
            }
            let of_group = |it: Reached| (it.committed, it.replicated, it.confirmed_round);
            if of_group(after) != of_group(before) {
                prop_assert!(actions.contains(Actions::PUBLISH_GROUP | Actions::WAKE_KEPT));
            }
            prop_assert!(after.sent_round == before.sent_round || actions.contains(Actions::PUBLISH_GROUP));
            prop_assert!(world.positions.status == status || actions.contains(Actions::PUBLISH_STATUS));
        }
    }

    #[test]
    fn a_commit_is_on_the_disks_of_a_majority(deeds in deeds()) {
        let mut world = World::loaded();
        for deed in deeds {
            let before = world.positions.reached.committed;
            world.perform(deed);
            let committed = world.positions.reached.committed;
            if committed > before {
                let copies = world.acked.iter().chain([&world.synced]).filter(|synced| **synced >= committed).count();
                prop_assert!(world.positions.leads(world.epoch));
                prop_assert!(2 * copies > world.acked.len() + 1);
            }
        }
    }

    #[test]
    fn a_new_read_is_not_confirmed_by_earlier_answers(deeds in deeds()) {
        let mut world = World::loaded();
        world.perform_all(&deeds);
        let is_alone = world.acked.is_empty();
        let reached = world.positions.reached;
        prop_assert!(is_alone || reached.confirmed_round <= reached.sent_round);
    }

    #[test]
    fn the_published_word_says_all_that_the_status_does(deeds in deeds()) {
        let mut world = World::default();
        for deed in deeds {
            world.perform(deed);
            let status = world.positions.status;
            prop_assert_eq!(LogStatus::of_word(status.to_word()), status);
            prop_assert_eq!(status.refuses, world.positions.refusal().is_some());
            let unchosen = Promise::with_choice(status, DurabilityChoice::default());
            prop_assert_eq!(Promise::by_default(status.to_word()), unchosen);
        }
    }
}

#[test]
fn each_flag_has_a_bit_of_its_own() {
    let events = [
        Event::Node(LogEvent::Orphaned("gone".to_owned())),
        Event::Node(LogEvent::ProcessorsShort(true)),
        Event::Node(LogEvent::GroupEntered),
        Event::Node(LogEvent::CopyTrusted),
        Event::Node(LogEvent::CopyReplaced),
        Event::Node(LogEvent::FullSyncNeeded),
        Event::Node(LogEvent::EndDoubted { has_log: true }),
        Event::Writer(WriterEvent::Switching(true)),
        Event::Writer(WriterEvent::Closing),
    ];
    for event in events {
        let mut positions = Positions::default();
        assert!(positions.step(event).contains(Actions::PUBLISH_STATUS));
        assert_eq!(LogStatus::of_word(positions.status.to_word()), positions.status);
    }
}

#[test]
fn nothing_is_announced_between_a_lost_file_and_its_new_base() {
    let mut world = World::loaded();
    let lost = world.perform_all(&[Deed::Write(3), Deed::File(AofEvent::FileLost), Deed::Write(4), Deed::Sync]);
    assert_eq!((lost.written, lost.synced), (3, 0));
    let resumed = world.perform_all(&[Deed::EndStall, Deed::Sync]);
    assert_eq!((resumed.written, resumed.synced), (7, 7));
}

#[test]
fn the_own_disk_counts_only_with_a_base() {
    let mut world = World::default();
    let first_rewrite = [AofEvent::Loaded { has_file: false }, AofEvent::Enabled, AofEvent::Cut, AofEvent::Opened];
    world.perform_all(&first_rewrite.map(Deed::File));
    assert_eq!(world.perform_all(&[Deed::Lead { members: 3 }, Deed::Write(4), Deed::Sync, ack(2, 0)]).committed, 0);
    assert_eq!(world.perform_all(&[Deed::File(AofEvent::BaseInstalled), Deed::Tick]).committed, 5);
}

#[test]
fn a_node_that_has_resigned_commits_nothing() {
    let deeds = [Deed::Lead { members: 3 }, Deed::Sync, ack(2, 0), Deed::Write(4), Deed::Resign, Deed::Sync, ack(2, 0)];
    assert_eq!(World::loaded().perform_all(&deeds).committed, 1);
}

#[test]
fn a_round_counts_only_once_it_was_sent() {
    let mut world = World::loaded();
    let early = world.perform_all(&[Deed::Lead { members: 3 }, Deed::Sync, Deed::Read, ack(2, 1), ack(3, 1)]);
    assert_eq!((early.committed, early.confirmed_round), (1, 0));
    assert_eq!(world.perform_all(&[Deed::SendFrame, ack(2, 1)]).confirmed_round, 1);
}

#[test]
fn an_unsynced_write_counts_only_once_the_boot_is_marked() {
    let mut world = World::loaded();
    let replicated = Deed::SetDurability(GroupDurability::Replicated, FsyncMode::EverySecond);
    world.perform_all(&[Deed::SetMode(FsyncMode::EverySecond), replicated, Deed::Lead { members: 2 }, Deed::Sync]);
    assert_eq!(world.perform_all(&[ack(2, 0), Deed::Write(4), ack(2, 0)]).replicated, 1);
    assert_eq!(world.positions.status.mode, FsyncMode::Always);
    let reached = world.perform_all(&[Deed::MarkBoot, Deed::Tick]);
    assert_eq!((reached.replicated, reached.committed, world.positions.status.mode), (5, 1, FsyncMode::EverySecond));
}

#[test]
fn a_lease_needs_the_answer_to_its_round_and_ends_with_the_epoch() {
    let replicated = Deed::SetDurability(GroupDurability::Replicated, FsyncMode::EverySecond);
    let other_mode = Deed::SetDurability(GroupDurability::Quorum, FsyncMode::EverySecond);
    for ending in [Deed::Resign, Deed::Lead { members: 3 }, other_mode] {
        let mut world = World::loaded();
        world.perform_all(&[
            Deed::MarkBoot,
            replicated,
            Deed::Lead { members: 3 },
            Deed::Sync,
            Deed::SendFrame,
            ack(2, 0),
        ]);
        assert_eq!(world.positions.lease_end_ns(), 0);
        assert!(world.perform(ack(2, 1)).contains(Actions::PUBLISH_GROUP));
        assert!(world.positions.lease_end_ns() > 0);
        assert!(world.perform(ending).contains(Actions::PUBLISH_GROUP));
        assert_eq!(world.positions.lease_end_ns(), 0);
    }
}

#[test]
fn a_log_without_its_engine_refuses_writes_for_good() {
    let mut world = World::loaded();
    world.tell(LogEvent::Orphaned("gone".to_owned()));
    world.perform_all(&[Deed::Refuse(true), Deed::Refuse(false)]);
    assert_eq!(world.positions.refusal(), Some("gone"));
}

#[test]
fn deferred_replies_wait_while_the_writer_changes_its_file() {
    let deferred = LogStatus { mode: FsyncMode::Deferred, ..LogStatus::default() };
    assert_eq!(Promise::by_default(deferred.to_word()), None);
    assert_eq!(Promise::by_default(LogStatus { is_switching: true, ..deferred }.to_word()), Some(Promise::InForce));
}

#[test]
#[should_panic(expected = "only what is written can be synced")]
fn a_sync_ahead_of_the_file_stops_the_node() {
    Positions::default().step(Event::Writer(WriterEvent::Written { appended: 9, written: 4, synced: 5 }));
}

#[test]
#[should_panic(expected = "only what is appended can be written")]
fn a_write_ahead_of_the_buffer_stops_the_node() {
    Positions::default().step(Event::Writer(WriterEvent::Written { appended: 4, written: 5, synced: 0 }));
}
