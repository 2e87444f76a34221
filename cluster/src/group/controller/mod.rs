//! One node's machine: events in, actions out.
//!
//! | file | subject |
//! | --- | --- |
//! | `events` | the inputs and outputs |
//! | `starting` | the start of a run, and its vetting |
//! | `saving` | the state file, and slow disks |
//! | `inbox` | messages of peers |
//! | `outbox` | beacons, and where they go |
//! | `joining` | forming a group, joining one, and leaving it |
//! | `meeting`, `merging` | a cluster of one node, and how it joins another; the same for an empty cluster |
//! | `adoption` | forming the cluster that Redis's `nodes.conf` describes |
//! | `recovery` | going on after the majority of the voters is gone |
//! | `routes` | what requests are routed by |
//! | `hearsay` | silent nodes that the other voters hear |
//! | `orders` | what operators ask for |
//! | `fitness` | whether a write would commit on this node |
//! | `succession` | how a primary gives up its role |
//! | `survey` | the [`GroupView`](super::GroupView) |

mod adoption;
mod events;
mod fitness;
mod hearsay;
mod inbox;
mod joining;
mod meeting;
mod merging;
mod orders;
mod outbox;
mod recovery;
mod routes;
mod saving;
mod starting;
mod succession;
mod survey;

pub use events::{Assignment, DataStatus, Duty, GroupAction, GroupEvent, GroupSettings, Order, SlotAssignment};
pub use orders::order_patience_ms;

use super::condition::Hindrance;
use super::consensus::{AppliedState, Consensus, ELECTION_TICKS};
use super::map::{ClusterMap, GroupRecord, MapEntry, RequestNumber, UserChanges};
use super::message::Beacon;
use super::names::{GroupId, LogEnd, LogPlace, Members, NodeId, mix};
use super::nodes_file::NodesFile;
use super::peers::PeerTable;
use super::planner::{Decision, Planner};
use super::saved::{Identity, SavedState};
use fitness::Fitness;
use meeting::Meetings;
use orders::PendingRequest;
use outbox::Addresses;
use routes::RouteState;
use saving::OnDisk;
use simurgh_protocol::planted;
use std::collections::{BTreeMap, VecDeque};
use succession::{Handover, OrderedSwitchover};

/// A primary that hears no majority of its members for this many timeouts steps down, so that its clients look elsewhere.
const ALONE_TIMEOUTS: u64 = 3;
/// A leader that is the only voter decides without waiting for anyone.
const DECISIONS_PER_EVENT_MAX: usize = 8;

/// The machine.
pub struct GroupController {
    settings: GroupSettings,
    identity: Identity,
    /// Drawn at each start.
    run: u64,
    /// The version of the saved state, and the end of the log, when this run or this id began.
    life: u64,
    end_at_start: LogEnd,
    random: u64,
    started_ms: u64,
    run_began_ms: u64,
    now_ms: u64,
    data: DataStatus,
    raft: Option<Box<dyn Consensus>>,
    peers: PeerTable,
    addresses: Addresses,
    /// The peers have had their chance to recognise an old copy. Until then the node neither votes nor follows.
    is_vetted: bool,
    is_loading: bool,
    is_stopping: bool,
    fitness: Fitness,
    /// Each group's newest epoch and whether it is an election, and since when that is known.
    epochs_seen: BTreeMap<GroupId, ((u64, bool), u64)>,
    meetings: Meetings,
    routes: RouteState,
    /// The last event may have changed the view.
    has_news: bool,
    ticks: u64,
    promise: Option<(u64, LogEnd)>,
    /// The epoch that this node has given up.
    resigned: Option<u64>,
    handover: Option<Handover>,
    switchovers: Vec<OrderedSwitchover>,
    requests: VecDeque<PendingRequest>,
    request_count: u64,
    /// The last request of each other node that this one has taken.
    proposed: BTreeMap<NodeId, RequestNumber>,
    /// Those of them that wait for the entries before them.
    gathered: BTreeMap<NodeId, MapEntry>,
    /// What the actor was told last.
    assignment: Option<Assignment>,
    users: UserChanges,
    last_beacon: Option<Beacon>,
    /// Why the node is not in a group yet.
    obstacle: Option<String>,
    /// Why the leader of its former cluster does not admit it.
    refusal: Option<String>,
    /// In cluster mode: its last map, from when it gave up its id until it joins again.
    former: Option<AppliedState>,
    /// Until the node has joined the cluster that this file describes.
    nodes_file: Option<NodesFile>,
    /// Its copy may lack writes that it has acknowledged under its present id.
    has_lost_writes: bool,
    must_save: bool,
    on_disk: Option<OnDisk>,
    /// When the state file was last written, and the ends of all logs that it has.
    saved_ends: (u64, Vec<LogEnd>),
    saved_map_index: u64,
    actions: Vec<GroupAction>,
}

impl std::fmt::Debug for GroupController {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "GroupController({})", self.identity.id)
    }
}

impl GroupController {
    /// A node that has just loaded its data, or that reports [`Hindrance::Loading`]. `random` seeds its ids.
    #[must_use]
    pub fn new(
        mut settings: GroupSettings,
        saved: Option<SavedState>,
        data: DataStatus,
        random: u64,
        now_ms: u64,
    ) -> Self {
        let nodes_file = settings.nodes_file.take();
        let users = saved.as_ref().map(|saved| saved.users().clone()).unwrap_or_default();
        let mut controller = Self {
            settings,
            identity: Identity::new(NodeId(1)),
            run: 0,
            life: 0,
            end_at_start: LogEnd::default(),
            random,
            started_ms: now_ms,
            run_began_ms: now_ms,
            now_ms,
            data,
            raft: None,
            peers: PeerTable { heard: BTreeMap::new(), memories: BTreeMap::new(), watching_since_ms: now_ms },
            addresses: Addresses::default(),
            is_vetted: false,
            is_loading: data.hindrance == Some(Hindrance::Loading),
            is_stopping: false,
            fitness: Fitness::default(),
            epochs_seen: BTreeMap::new(),
            meetings: Meetings::default(),
            routes: RouteState::default(),
            has_news: true,
            ticks: 0,
            promise: None,
            resigned: None,
            handover: None,
            switchovers: Vec::new(),
            requests: VecDeque::new(),
            request_count: 0,
            proposed: BTreeMap::new(),
            gathered: BTreeMap::new(),
            assignment: None,
            users,
            last_beacon: None,
            obstacle: None,
            refusal: None,
            former: None,
            nodes_file,
            has_lost_writes: false,
            must_save: true,
            on_disk: None,
            saved_ends: (now_ms, Vec::new()),
            saved_map_index: 0,
            actions: Vec::new(),
        };
        controller.run = controller.draw();
        controller.identity.id = NodeId::from_random(controller.draw());
        if let Some(saved) = saved {
            controller.resume(saved);
        }
        if let Some(file) = &controller.nodes_file {
            controller.identity.id = file.own_id;
        }
        controller.begin_life();
        controller
    }

    /// What a connection to this node is told, so that the node recognises itself among its peers.
    #[must_use]
    pub fn run(&self) -> u64 {
        self.run
    }

    /// The time between two [`GroupEvent::Ticked`]. It varies, so that two nodes seldom ask for votes at once.
    pub fn next_tick_ms(&mut self) -> u64 {
        let mean_ms = self.settings.timeout_ms / ELECTION_TICKS;
        mean_ms * 3 / 4 + self.draw() % (mean_ms / 2 + 1)
    }

    /// For how long a node keeps its duty while it can take no part in the group.
    #[must_use]
    pub fn patience_ms(&self) -> u64 {
        (ALONE_TIMEOUTS * self.settings.timeout_ms).max(self.settings.failover_ms)
    }

    /// Whether the last event may have changed the view. In a large cluster most events do not.
    #[must_use]
    pub fn has_news(&self) -> bool {
        self.has_news
    }

    /// Whether the peers have had their chance to recognise an old copy.
    #[must_use]
    pub fn is_vetted(&self) -> bool {
        self.is_vetted
    }

    /// Gives up the duty while a save does not end, because the node cannot learn of an election meanwhile. Returns the idle
    /// assignment.
    pub fn stand_aside(&mut self) -> Assignment {
        if let Duty::Lead { epoch, .. } = self.duty() {
            self.resigned = Some(epoch);
        }
        let idle = Assignment { group: self.group(), node: self.identity.id, duty: Duty::Idle };
        self.assignment.insert(idle).clone()
    }

    /// Handles an event.
    pub fn on(&mut self, event: GroupEvent, data: DataStatus, now_ms: u64) -> Vec<GroupAction> {
        if now_ms.saturating_sub(self.now_ms) > self.settings.timeout_ms / 2 {
            self.peers.watching_since_ms = now_ms;
        }
        self.now_ms = now_ms;
        self.data = data;
        self.note_saved();
        let is_tick = matches!(event, GroupEvent::Ticked);
        self.has_news = true;
        match event {
            GroupEvent::Ticked => self.tick(),
            GroupEvent::Configured(settings) => {
                self.settings = GroupSettings { peers: std::mem::take(&mut self.settings.peers), ..*settings };
            }
            GroupEvent::Received(envelope) => self.receive(envelope),
            GroupEvent::Connected { address, run, local_host } => self.note_connection(address, run, local_host),
            GroupEvent::DataChanged => {}
            GroupEvent::LogSettled { epoch, end } => self.note_settled(epoch, end),
            GroupEvent::SuccessorCaughtUp { epoch } => self.note_successor_ready(epoch),
            GroupEvent::Ordered { ticket, order } => self.take_order(ticket, order),
            GroupEvent::Loaded => self.note_loaded(),
            GroupEvent::Stopping => self.take_leave(),
        }
        if !self.has_news {
            return self.finish(false);
        }
        self.seek_group();
        self.advance_meetings(is_tick);
        self.check_vetting();
        self.recover_if_all_are_back();
        self.review_own_copy();
        self.judge_fitness();
        self.review_leading();
        self.advance_requests(is_tick);
        self.decide(is_tick);
        self.propose_gathered();
        self.advance_switchovers(is_tick);
        self.follow_map();
        self.finish(is_tick)
    }

    fn tick(&mut self) {
        self.ticks += 1;
        let counts_time = self.is_vetted && !self.identity.is_removed && !self.awaits_saves();
        if let Some(raft) = self.raft.as_mut().filter(|_| counts_time) {
            raft.tick();
        }
        let applied = self.raft.as_ref().map(|raft| &raft.log().applied);
        let is_known = |node| applied.is_some_and(|state| state.includes(node) || state.map.nodes.contains_key(&node));
        self.peers.forget_strangers(is_known, self.now_ms.saturating_sub(self.patience_ms()));
    }

    /// A member that could not apply the stream has lost its place in it. It promises nothing, because its log would rank below
    /// the writes that it has acknowledged.
    fn note_settled(&mut self, epoch: u64, place: Option<LogPlace>) {
        let end = self.end_of(place);
        if end >= self.synced_end() && self.promise.is_none_or(|(promised, _)| promised < epoch) {
            self.promise = Some((epoch, end));
        }
    }

    /// On Raft's leader: proposes what the planner decides.
    fn decide(&mut self, is_tick: bool) {
        for _ in 0..DECISIONS_PER_EVENT_MAX {
            self.note_epochs();
            let Some(decision) = self.plan() else { return };
            let Some(raft) = &mut self.raft else { return };
            match decision {
                Decision::Propose(entries) => raft.propose(entries),
                Decision::ChangeVoters(change) => raft.change_voters(change),
                Decision::RaiseVersion(version) => raft.raise_version(version),
                Decision::Transfer(node) if is_tick => return raft.transfer(node),
                Decision::Transfer(_) => return,
            }
        }
    }

    fn plan(&self) -> Option<Decision> {
        let raft = self.raft.as_ref().filter(|raft| raft.may_decide() && self.is_vetted)?;
        let (own, applied) = (self.as_peer()?, &raft.log().applied);
        let nodes = || applied.map.nodes.keys().copied();
        let timeout_ms = self.settings.timeout_ms;
        let has_stopped = |node: &NodeId| self.peers.heard.get(node).is_some_and(|peer| peer.beacon.is_stopping);
        let silent_for = |ms: u64| -> Members {
            let is_silent = |node: &NodeId| self.is_silent_alone(*node, ms) || has_stopped(node);
            nodes().filter(|node| *node != self.identity.id && is_silent(node)).collect()
        };
        let age_ms = |since_ms: u64| self.now_ms - since_ms.max(self.peers.watching_since_ms);
        let overheard = self.overheard();
        let mut planner = Planner {
            leader: self.identity.id,
            applied,
            alive: self.peers.alive(self.now_ms, timeout_ms).chain([(self.identity.id, &own)]).collect(),
            lost: silent_for(timeout_ms),
            failed: silent_for(self.settings.failover_ms),
            overheard,
            stopped: nodes().filter(has_stopped).collect(),
            in_step: nodes().filter(|node| raft.has_caught_up(*node)).collect(),
            is_leaving: self.meetings.is_applying(),
            now_ms: self.now_ms,
            timeout_ms,
            failover_ms: self.settings.failover_ms,
            epoch_ages_ms: self.epochs_seen.iter().map(|(id, (_, since_ms))| (*id, age_ms(*since_ms))).collect(),
        };
        planner.spare_overheard(|node| self.peers.heard.get(&node).is_some_and(|peer| peer.beacon.may_lead_alone));
        planner.decide()
    }

    fn note_epochs(&mut self) {
        let seen = |(id, group): (&GroupId, &GroupRecord)| {
            let stage = (group.epoch(), group.election.is_some());
            let known = self.epochs_seen.get(id).copied().filter(|(seen, _)| *seen == stage);
            (*id, known.unwrap_or((stage, self.now_ms)))
        };
        if self.raft.as_ref().is_some_and(|raft| raft.leader() == Some(self.identity.id)) || self.is_small() {
            self.epochs_seen = self.map().into_iter().flat_map(|map| &map.groups).map(seen).collect();
        }
    }

    /// What the map asks of this node's data.
    fn duty(&self) -> Duty {
        let id = self.identity.id;
        let takes_part = self.is_vetted
            && !self.is_loading
            && !self.identity.is_removed
            && !self.settings.is_arbiter
            && !self.lacks_cluster_mode();
        let Some((map, group)) = self.map().zip(self.record()).filter(|_| takes_part) else { return Duty::Idle };
        match (group.election, &group.reign) {
            (Some(election), _) => Duty::Promise { epoch: election.epoch },
            (None, Some(reign)) if reign.primary == id => {
                let is_same_run = reign.run == self.run;
                planted!(LeadsAfterCrash, let is_same_run = true);
                if !is_same_run || self.resigned == Some(reign.epoch) {
                    return Duty::Idle;
                }
                let successor = self.handover.filter(|handover| handover.epoch == reign.epoch).map(|it| it.successor);
                Duty::Lead { epoch: reign.epoch, members: reign.members.clone(), successor }
            }
            (None, Some(reign)) => map
                .nodes
                .get(&reign.primary)
                .filter(|_| group.nodes.contains(&reign.primary))
                .map_or(Duty::Idle, |entry| Duty::Follow { epoch: reign.epoch, primary: entry.address.for_clients() }),
            (None, None) => Duty::Idle,
        }
    }

    /// Without `cluster-enabled` a node would take keys of slots that its group does not own.
    fn lacks_cluster_mode(&self) -> bool {
        !self.settings.is_cluster && self.map().is_some_and(|map| !map.is_unsharded())
    }

    /// Passes on what has changed in the map.
    fn follow_map(&mut self) {
        self.note_end_of_group();
        self.notice_own_departure();
        self.answer_requests();
        self.note_epochs();
        if let Some(map) = self.map().filter(|map| map.users != self.users) {
            let users = map.users.clone();
            let changed = users.iter().filter(|(name, rules)| self.users.get(*name) != Some(rules));
            let changed = changed.map(|(name, rules)| (name.clone(), rules.clone())).collect();
            self.users = users;
            self.actions.push(GroupAction::SetUsers(changed));
        }
        self.leave_former_group();
        self.follow_routes();
        let assignment = Assignment { group: self.group(), node: self.identity.id, duty: self.duty() };
        if self.assignment.as_ref() != Some(&assignment) {
            self.assignment = Some(assignment.clone());
            self.actions.push(GroupAction::Assign(assignment));
        }
    }

    /// Returns the actions, after the save that they rest on.
    fn finish(&mut self, is_tick: bool) -> Vec<GroupAction> {
        let output = self.raft.as_mut().map(|raft| raft.take_ready()).unwrap_or_default();
        let save = (std::mem::take(&mut self.must_save) || output.must_save).then(|| self.save());
        if self.has_news {
            self.send_beacons(is_tick);
        }
        for (node, message) in output.messages {
            self.send_for_raft(node, message);
        }
        if let Some(save) = save {
            self.actions.insert(0, save);
            planted!(SentBeforeSaved, self.actions.rotate_left(1));
        }
        if is_tick {
            self.refresh();
        }
        std::mem::take(&mut self.actions)
    }

    /// The map, if the node is in a group.
    #[must_use]
    pub fn map(&self) -> Option<&ClusterMap> {
        self.raft.as_ref().map(|raft| &raft.log().applied.map)
    }

    /// The newest state of Raft that the node knows, under its present id or its former one.
    fn last_state(&self) -> Option<&AppliedState> {
        self.raft.as_ref().map(|raft| &raft.log().applied).or(self.former.as_ref())
    }

    fn cluster(&self) -> Option<GroupId> {
        self.map().map(|map| map.id)
    }

    /// A node that is leaving the map keeps its last group, so that its log keeps its meaning.
    fn group(&self) -> Option<GroupId> {
        self.map()?.homes.get(&self.identity.id).copied().or(self.identity.group)
    }

    fn record(&self) -> Option<&GroupRecord> {
        Some(self.map()?.group_of(self.identity.id)?.1)
    }

    /// Data from before the group ranks above no data, and below every epoch.
    fn end_of(&self, place: Option<LogPlace>) -> LogEnd {
        let own = place.filter(|place| Some(place.group) == self.group());
        own.map_or(LogEnd { epoch: 0, offset: self.data.has_keys.into() }, |place| place.end)
    }

    fn synced_end(&self) -> LogEnd {
        if self.is_loading && self.group() == self.identity.group {
            return self.identity.synced;
        }
        self.end_of(self.data.synced)
    }

    /// SplitMix64.
    fn draw(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.random)
    }

    fn inform(&mut self, line: String) {
        self.actions.push(GroupAction::Inform(line));
    }

    fn warn(&mut self, line: String) {
        self.actions.push(GroupAction::Warn(line));
    }
}
