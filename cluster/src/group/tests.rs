//! Controllers on a network without delay, with logs that are only their ends. The simulator tests whole nodes.

mod asynchronous;
mod catalog;
mod cluster;
mod copies;
mod forgetting;
mod frames;
mod meetings;
mod mishaps;
mod mixed;
mod progress;
mod recorded;
mod recovery;
mod replicated;
mod samples;

use super::consensus::{RaftKind, RaftMessage};
use super::message::Message;
use super::wire::Agreement;
use super::*;
use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use simurgh_protocol::config::GroupDurability;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const TICK_MS: u64 = 100;
/// The versions of the previous release, of this release, and of a later one.
const OLD: VersionRange = VersionRange { oldest: ProtocolVersion::V6, newest: ProtocolVersion::V6 };
const NEW: VersionRange = VersionRange { oldest: ProtocolVersion::V6, newest: ProtocolVersion::V7 };
const LATER: VersionRange = VersionRange { oldest: ProtocolVersion::V7, newest: ProtocolVersion::V7 };

#[derive(Default)]
struct TestNode {
    controller: Option<GroupController>,
    file: Option<Vec<u8>>,
    data: DataStatus,
    /// The end of its log in memory.
    head: Option<LogPlace>,
    assignment: Option<Assignment>,
    is_arbiter: bool,
    /// Its log does not settle, so it promises nothing.
    is_stalled: bool,
    /// A new duty waits so long for its save.
    duty_delay_ms: u64,
    /// Those duties, each with the end of its wait.
    delayed: VecDeque<(u64, Assignment)>,
    /// Its machine has restarted since it last ran.
    has_rebooted: bool,
    versions: VersionRange,
    nodes_file: Option<String>,
    /// `group-peers`, if that is not all nodes or none.
    peers: Option<std::ops::Range<usize>>,
    /// The node whose folder and name it has.
    original: Option<usize>,
}

#[derive(Default)]
struct TestGroup {
    nodes: Vec<TestNode>,
    queue: VecDeque<(usize, GroupEvent)>,
    answers: Vec<Result<(), String>>,
    now_ms: u64,
    /// The nodes are in cluster mode, and have no `group-peers`.
    is_cluster: bool,
    /// `cluster-replica-no-failover`, `group-durability` and `cluster-node-timeout` of all nodes.
    refuses_failover: bool,
    durability: GroupDurability,
    node_timeout_ms: u64,
    /// The pairs of nodes between which no frame passes.
    cuts: Vec<[usize; 2]>,
    /// Who has sent a frame to whom.
    talks: BTreeSet<(usize, usize)>,
    frames_sent: usize,
    bytes_sent: usize,
    versions_sent: BTreeSet<ProtocolVersion>,
    /// Why frames were not sent, or connections were closed.
    complaints: BTreeSet<String>,
}

fn address_of(node: usize) -> NodeAddress {
    NodeAddress { host: "host".into(), port: node as u16, group_port: 1 }
}

impl TestGroup {
    fn new(count: usize) -> Self {
        let nodes = (0..count).map(|_| TestNode::default()).collect();
        Self { nodes, ..Self::default() }
    }

    fn formed(count: usize) -> Self {
        let mut group = Self::new(count);
        group.start_all();
        assert_eq!(group.state(0), GroupState::Ok);
        group
    }

    fn start_all(&mut self) {
        (0..self.nodes.len()).for_each(|node| self.start(node));
        self.run(5000);
    }

    fn start(&mut self, index: usize) {
        let usual_peers = 0..if self.is_cluster { 0 } else { self.nodes.len() };
        let peers = self.nodes[index].peers.clone().unwrap_or(usual_peers).map(address_of).collect();
        let node = &mut self.nodes[index];
        let settings = GroupSettings {
            service: "mymaster".into(),
            node_name: Some(format!("n{}", node.original.unwrap_or(index))),
            peers,
            announced_host: self.is_cluster.then(|| "host".into()),
            port: index as u16,
            group_port: 1,
            sentinel_port: 0,
            is_arbiter: node.is_arbiter,
            rules: FailoverRules {
                is_asynchronous: self.is_cluster && self.durability == GroupDurability::Async,
                is_replicated: self.durability == GroupDurability::Replicated,
                timeout_ms: 1000,
                failover_ms: self.node_timeout_ms.max(1000),
                validity_factor: 10,
            },
            groups_wanted: 1,
            is_cluster: self.is_cluster,
            is_sharded: self.is_cluster,
            requires_coverage: true,
            refuses_failover: self.refuses_failover,
            nodes_file: node.nodes_file.as_ref().and_then(|text| NodesFile::parse(text.as_bytes()).unwrap()),
            announced: Announced { follows_last_slot: true, ..Announced::default() },
            versions: node.versions,
            may_lack_unsynced: node.has_rebooted,
            ..GroupSettings::default()
        };
        let saved = node.file.as_ref().map(|file| SavedState::decode_up_to(file, node.versions.newest).unwrap());
        node.data = DataStatus { link: None, committed: None, priority: 100, ..node.data };
        node.data.safety.durability = node.data.safety.durability.max(self.durability);
        (node.assignment, node.head) = (None, None);
        node.controller =
            Some(GroupController::new(settings, saved, node.data, self.now_ms * 1024 + index as u64, self.now_ms));
    }

    fn kill(&mut self, node: usize) {
        (self.nodes[node].controller, self.nodes[node].assignment) = (None, None);
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms / TICK_MS {
            self.now_ms += TICK_MS;
            self.move_data();
            self.tick();
        }
    }

    fn tick(&mut self) {
        for node in 0..self.nodes.len() {
            while let Some((_, duty)) = self.nodes[node].delayed.pop_front_if(|(due_ms, _)| *due_ms <= self.now_ms) {
                self.assign(node, duty);
            }
            self.queue.push_back((node, GroupEvent::Ticked));
            while let Some((node, event)) = self.queue.pop_front() {
                self.deliver(node, event);
            }
        }
    }

    /// Each primary writes a byte. Its followers sync it, unless a link is cut or a disk fails.
    fn move_data(&mut self) {
        let leads = self.nodes.iter().enumerate().filter_map(|(index, node)| {
            let Assignment { group: Some(group), duty: Duty::Lead { epoch, .. }, .. } = node.assignment.clone()? else {
                return None;
            };
            Some((epoch, (index, LogPlace { group, end: LogEnd { epoch, offset: self.now_ms } })))
        });
        let leads: BTreeMap<u64, (usize, LogPlace)> = leads.collect();
        for index in 0..self.nodes.len() {
            let duty = self.nodes[index].assignment.as_ref().map(|assignment| assignment.duty.clone());
            let (Some(Duty::Lead { epoch, .. }) | Some(Duty::Follow { epoch, .. })) = duty else {
                (self.nodes[index].data.link, self.nodes[index].data.committed) = (None, None);
                continue;
            };
            let fed =
                leads.get(&epoch).filter(|(primary, _)| self.are_linked(index, *primary)).map(|(_, place)| *place);
            let synced = fed.filter(|_| self.has_sound_disk(index));
            self.nodes[index].head = fed.or(self.nodes[index].head);
            let data = &mut self.nodes[index].data;
            data.synced = synced.or(data.synced);
            data.committed = data.committed.filter(|end| end.epoch == epoch);
            let before = data.link.filter(|link| link.epoch == epoch);
            let silent_ms = before.filter(|_| fed.is_none()).map_or(0, |link| link.silent_ms + TICK_MS);
            let stalled_ms = before.filter(|_| synced.is_none()).map_or(0, |link| link.stalled_ms + TICK_MS);
            let link = LinkReport { epoch, silent_ms, stalled_ms, is_up: fed.is_some() };
            data.link = matches!(duty, Some(Duty::Follow { .. })).then_some(link);
        }
        for (primary, place) in leads.into_values() {
            if self.commits(primary) {
                self.nodes[primary].data.committed = Some(place.end);
            }
        }
    }

    fn are_linked(&self, one: usize, other: usize) -> bool {
        !self.cuts.contains(&[one, other]) && !self.cuts.contains(&[other, one])
    }

    fn has_sound_disk(&self, node: usize) -> bool {
        !self.nodes[node].data.hindrance.is_some_and(Hindrance::stops_disk)
    }

    /// Whether this node leads, and enough of its members have its last byte.
    fn commits(&self, primary: usize) -> bool {
        let Some(Assignment { duty: Duty::Lead { epoch, members, is_unanimous, .. }, .. }) =
            &self.nodes[primary].assignment
        else {
            return false;
        };
        let has_byte = |node: &&TestNode| {
            node.assignment.as_ref().is_some_and(|assignment| members.contains(&assignment.node))
                && node.data.synced.is_some_and(|place| place.end == LogEnd { epoch: *epoch, offset: self.now_ms })
        };
        self.nodes.iter().filter(has_byte).count() >= copies_needed(members.len(), *is_unanimous)
    }

    fn deliver(&mut self, index: usize, event: GroupEvent) {
        let node = &mut self.nodes[index];
        let Some(controller) = &mut node.controller else { return };
        for action in controller.on(event, node.data, self.now_ms) {
            match action {
                GroupAction::Save(file) | GroupAction::Refresh(file) => self.nodes[index].file = Some(file),
                GroupAction::Connect(address) => {
                    if let Some(run) = self.nodes[address.port as usize].controller.as_ref().map(GroupController::run) {
                        self.queue
                            .push_back((index, GroupEvent::Connected { address, run, local_host: "host".into() }));
                    }
                }
                GroupAction::Send(address, frame) | GroupAction::SendAtOnce(address, frame) => {
                    self.transmit(index, address.port.into(), frame)
                }
                GroupAction::Disconnect(reason) => _ = self.complaints.insert(reason.to_owned()),
                GroupAction::Assign(assignment) if self.nodes[index].duty_delay_ms > 0 => {
                    let node = &mut self.nodes[index];
                    node.delayed.push_back((self.now_ms + node.duty_delay_ms, assignment));
                }
                GroupAction::Assign(assignment) => self.assign(index, assignment),
                GroupAction::Answer { outcome, .. } => self.answers.push(outcome),
                GroupAction::SetUsers(_) | GroupAction::Route(_) | GroupAction::Inform(_) | GroupAction::Warn(_) => {}
            }
        }
    }

    fn transmit(&mut self, from: usize, to: usize, frame: Bytes) {
        if !self.are_linked(from, to) {
            return;
        }
        self.talks.insert((from, to));
        self.frames_sent += 1;
        self.bytes_sent += frame.len();
        self.versions_sent.insert(wire::split_version(&frame[wire::HEADER_BYTES..]).unwrap().0);
        let dialer = self.nodes[from].versions;
        let acceptor = self.nodes[to].versions;
        match Agreement::new(dialer, acceptor).and_then(|agreement| agreement.adapt(frame)) {
            Ok(frame) => {
                let envelope = Agreement::new(acceptor, dialer).unwrap().decode(&mut BytesMut::from(frame));
                self.queue.push_back((to, GroupEvent::Received(envelope.unwrap().unwrap())));
            }
            Err(error) => _ = self.complaints.insert(error.to_string()),
        }
    }

    fn assign(&mut self, index: usize, assignment: Assignment) {
        let TestNode { head, data, .. } = &self.nodes[index];
        let end = head.filter(|_| data.hindrance == Some(Hindrance::LogFails)).or(data.synced);
        match assignment.duty {
            Duty::Promise { .. } if self.nodes[index].is_stalled => {}
            Duty::Promise { .. } if self.nodes[index].data.hindrance == Some(Hindrance::LogHangs) => {}
            Duty::Promise { epoch } => self.queue.push_back((index, GroupEvent::LogSettled { epoch, end })),
            Duty::Lead { epoch, successor: Some(_), .. } if self.commits(index) || self.has_sound_disk(index) => {
                self.queue.push_back((index, GroupEvent::SuccessorCaughtUp { epoch }));
            }
            Duty::Idle | Duty::Follow { .. } | Duty::Lead { .. } => {}
        }
        self.nodes[index].assignment = Some(assignment);
    }

    fn order(&mut self, node: usize, order: Order) -> Result<(), String> {
        self.queue.push_back((node, GroupEvent::Ordered { ticket: 0, order }));
        self.run(6000);
        self.answers.pop().expect("every order is answered")
    }

    fn primary(&self) -> Option<usize> {
        (0..self.nodes.len()).find(|node| self.leads(*node))
    }

    fn leads(&self, node: usize) -> bool {
        matches!(self.nodes[node].assignment, Some(Assignment { duty: Duty::Lead { .. }, .. }))
    }

    fn view(&self, node: usize) -> GroupView {
        self.nodes[node].controller.as_ref().unwrap().view()
    }

    fn state(&self, node: usize) -> GroupState {
        self.view(node).state
    }
}

#[test]
fn a_group_forms_only_when_all_its_nodes_are_there() {
    let mut group = TestGroup::new(3);
    group.start(0);
    group.start(1);
    group.run(5000);
    assert_eq!(group.view(0).obstacle.as_deref(), Some("it waits for host:2 of group-peers"));
    group.start(2);
    group.run(5000);
    let view = group.view(2);
    assert_eq!((view.state, view.members, view.acks()), (GroupState::Ok, 3, 2));
    assert_ne!(view.leader, view.last_primary);
}

#[test]
fn the_only_node_with_keys_becomes_the_primary() {
    let mut group = TestGroup::new(3);
    group.nodes[2].data.has_keys = true;
    group.start_all();
    assert_eq!(group.primary(), Some(2));

    let mut group = TestGroup::new(3);
    (group.nodes[0].data.has_keys, group.nodes[2].data.has_keys) = (true, true);
    group.start_all();
    assert!(group.view(1).describe().contains("Only one node may bring data"));
}

#[test]
fn a_group_goes_on_from_the_files_of_format_4() {
    let files: [&[u8]; 3] = [
        include_bytes!("tests/format-4/state-0"),
        include_bytes!("tests/format-4/state-1"),
        include_bytes!("tests/format-4/state-2"),
    ];
    let mut group = TestGroup { now_ms: 100_000, ..TestGroup::new(3) };
    let ids = files.map(|file| SavedState::decode(file).unwrap().identity.id);
    let map = SavedState::decode(files[0]).unwrap().map().unwrap().clone();
    let end = LogEnd { epoch: map.groups[&map.id].epoch(), offset: group.now_ms };
    for (node, file) in group.nodes.iter_mut().zip(files) {
        (node.file, node.data.synced) = (Some(file.to_vec()), Some(LogPlace { group: map.id, end }));
    }
    group.start_all();
    for (node, id) in ids.into_iter().enumerate() {
        let view = group.view(node);
        assert_eq!((view.state, view.own_id, view.id), (GroupState::Ok, id, map.id));
        let map = view.map.unwrap();
        assert_eq!((map.assigned_slots().len(), map.users.len()), (16_384, 1));
    }
}

#[test]
fn a_dead_primary_is_replaced_soon_after_the_timeout() {
    let mut group = TestGroup::formed(3);
    let former = group.primary().unwrap();
    group.kill(former);
    group.run(1300);
    assert!(group.primary().is_some());
    group.start(former);
    group.run(2000);
    assert_eq!(group.state(former), GroupState::Ok);
}

#[test]
fn the_leader_of_raft_passes_that_role_on_when_it_stops() {
    let mut group = TestGroup::formed(3);
    let leads = |group: &TestGroup, node| group.view(node).leader == Some(group.view(node).own_id);
    let former = (0..3).find(|node| leads(&group, *node)).unwrap();
    group.deliver(former, GroupEvent::Stopping);
    group.kill(former);
    group.run(100);
    assert!((0..3).any(|node| node != former && leads(&group, node)));
}

#[test]
fn disks_that_all_fail_now_and_then_do_not_pass_the_role_round() {
    for hindrance in [Hindrance::SnapshotFails, Hindrance::LogFails] {
        let mut group = TestGroup::formed(3);
        // Returns whether the role has moved.
        let mut fail_primary = |lasts_ms| {
            let primary = group.primary().unwrap();
            group.nodes[primary].data.hindrance = Some(hindrance);
            group.run(lasts_ms);
            group.nodes[primary].data.hindrance = None;
            group.run(1000);
            group.primary().unwrap() != primary
        };
        let moves = [300, 300, 300, 300, 2500].map(&mut fail_primary);
        assert_eq!(moves, [true, true, false, false, true], "{hindrance:?}");
    }
}

#[test]
fn a_node_that_returns_empty_or_old_joins_under_a_new_id() {
    for is_empty in [true, false] {
        let mut group = TestGroup::formed(3);
        let node = group.primary().unwrap();
        let (id, file, data) = (group.view(node).own_id, group.nodes[node].file.clone(), group.nodes[node].data);
        group.run(1000);
        group.kill(node);
        (group.nodes[node].file, group.nodes[node].data) = if is_empty { Default::default() } else { (file, data) };
        group.start(node);
        group.run(6000);
        assert_eq!((group.state(node), group.view(node).nodes.len()), (GroupState::Ok, 3));
        assert_ne!(group.view(node).own_id, id);
        assert_ne!(group.primary(), Some(node));
    }
}

#[test]
fn two_empty_nodes_outvote_nobody_until_an_operator_recovers() {
    let mut group = TestGroup::formed(3);
    for node in [0, 1] {
        group.nodes[node] = TestNode::default();
        group.start(node);
    }
    group.run(10_000);
    assert_eq!((group.primary(), group.state(2)), (None, GroupState::NoMajority));
    assert!(group.view(2).describe_recovery().unwrap().contains("may have later writes"));
    assert_eq!(
        group.order(2, Order::Found { host: "host".into(), users: Default::default(), expects_slots: false }),
        Ok(())
    );
    assert_eq!((group.primary(), group.state(0), group.view(0).members), (Some(2), GroupState::Ok, 3));
}

#[test]
fn two_nodes_and_an_arbiter_go_on_alone_but_never_from_the_older_copy() {
    let mut group = TestGroup::new(3);
    group.nodes[2].is_arbiter = true;
    group.start_all();
    let first = group.primary().unwrap();
    group.kill(first);
    group.run(4000);
    assert_eq!((group.primary(), group.view(2).members), (Some(1 - first), 1));
    group.kill(1 - first);
    group.start(first);
    group.run(10_000);
    assert_eq!(group.primary(), None);
}

#[test]
fn operators_switch_over_and_remove_nodes() {
    let mut group = TestGroup::formed(4);
    let former = group.primary().unwrap();
    let next = (former + 1) % 4;
    assert!(group.order(next, Order::Remove(format!("n{former}"))).unwrap_err().contains("is the primary"));
    assert_eq!(group.order((former + 2) % 4, Order::Switchover(Some(format!("n{next}")))), Ok(()));
    assert_eq!(group.primary(), Some(next));
    assert_eq!(group.order(next, Order::Remove(format!("n{former}"))), Ok(()));
    assert_eq!(
        (group.state(former), group.state(next), group.view(next).members),
        (GroupState::Removed, GroupState::Ok, 3)
    );
}

#[test]
fn at_most_five_nodes_vote_and_a_lost_voter_is_replaced() {
    let mut group = TestGroup::formed(7);
    let voters = |group: &TestGroup, node| -> Vec<usize> {
        group.view(node).nodes.iter().filter(|it| it.is_voter).map(|it| it.entry.address.port.into()).collect()
    };
    let before = voters(&group, 0);
    group.kill(before[0]);
    group.run(6000);
    let after = voters(&group, before[1]);
    assert_eq!((before.len(), after.len(), after.contains(&before[0])), (5, 5, false));
}

#[test]
fn a_damaged_state_file_is_refused() {
    let mut file = TestGroup::formed(1).nodes[0].file.clone().unwrap();
    *file.last_mut().unwrap() ^= 1;
    assert_eq!(SavedState::decode(&file), Err("is damaged"));
}

/// Gives node 0 messages in the name of node 1. Each has a kind, and its term, log term, index, commit and hint of a rejection.
fn forge(group: &mut TestGroup, messages: Vec<(RaftKind, [u64; 5])>) {
    let sender = group.nodes[1].controller.as_ref().unwrap();
    let (from, run, cluster) = (sender.view().own_id, sender.run(), sender.map().map(|map| map.id));
    for (kind, [term, log_term, index, commit, rejection_hint]) in messages {
        let message = RaftMessage {
            kind,
            term: term + 1,
            log_term,
            index,
            commit,
            commit_term: log_term,
            is_rejection: rejection_hint % 2 == 0,
            rejection_hint,
            is_transfer: false,
            entries: Vec::new(),
            snapshot: None,
        };
        let message = Message::Raft { to: group.view(0).own_id, message };
        let newest_version = VersionRange::OFFERED.newest;
        group.deliver(0, GroupEvent::Received(Envelope { from, run, cluster, message, newest_version }));
        group.run(TICK_MS);
    }
}

#[test]
fn a_node_whose_applied_log_a_leader_contradicts_joins_again_under_a_new_id() {
    let mut group = TestGroup::formed(3);
    let before = group.view(0);
    forge(&mut group, vec![(RaftKind::Append, [1, 0, before.map_index, 0, 0])]);
    group.run(10_000);
    let after = group.view(0);
    assert_ne!(after.own_id, before.own_id);
    assert_eq!((after.state, after.nodes.len()), (GroupState::Ok, 3));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn no_raft_message_of_a_peer_ends_the_node(messages in prop::collection::vec((
        prop::sample::select(vec![RaftKind::Heartbeat, RaftKind::Append, RaftKind::AppendReply, RaftKind::Vote]),
        prop::array::uniform5(0..40u64),
    ), 1..12)) {
        let mut group = TestGroup::formed(3);
        let own_id = group.view(0).own_id;
        forge(&mut group, messages);
        // A message that contradicts the applied log makes the node join anew.
        if group.view(0).own_id != own_id {
            group.run(10_000);
        }
        prop_assert_eq!(group.view(0).nodes.len(), 3);
    }
}
