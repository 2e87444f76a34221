//! One node's machine: events in, actions out. `events` lists both.
//!
//! The state is divided among parts. A part's fields are private to its file, and no part knows the controller.
//!
//! | file | part | owns |
//! | --- | --- | --- |
//! | `membership` | [`Membership`] | the node's identity, Raft, and so the map |
//! | `run` | [`Run`] | whether this run is loaded and vetted, and whether its copy counts |
//! | `addresses` | [`Addresses`](addresses::Addresses) | what connections have shown |
//! | `relocation` | [`Relocation`](relocation::Relocation) | the addresses that a copy of an installation must leave alone |
//! | `admission` | [`Admission`] | why the node is in no group yet |
//! | `meeting` | [`Meetings`] | CLUSTER MEET and CLUSTER RESET that are under way |
//! | `duties` | [`Duties`] | the promise, the resignation, the handover, and the last assignment |
//! | `fitness` | [`Fitness`] | whether a write would commit on this node |
//! | `switchovers` | [`Switchovers`] | the switchovers that clients wait for |
//! | `claim` | [`Claim`](claim::Claim), within [`Switchovers`] | the wish for the role after a forced election |
//! | `requests` | [`Requests`], [`Proposals`] | the changes of the map that this node asks for; those of others |
//! | `upgrade` | [`Upgrade`] | the orders to finish an upgrade |
//! | `planning` | [`Planning`] | the ages of the epochs, for the leader's planner |
//! | `routes` | [`Routes`] | what requests are routed by |
//! | `saving` | [`StateFile`] | what the state file has |
//! | `outbox` | [`Outbox`] | the actions of the present event, and the last beacon |
//! | `random` | [`Random`] | the random numbers |
//!
//! [`LocalNode`] holds what all others read: the first four parts, the peers' beacons, the settings and the time.
//! It only bundles them, so its fields are open. `hearsay` and `merging` are rules without state.
//!
//! [`GroupController`] has the steps that span several parts, and [`GroupController::on`] puts them in order.
//!
//! | file | steps |
//! | --- | --- |
//! | `starting` | the start of a run |
//! | `inbox` | messages of peers |
//! | `orders` | what operators ask for |
//! | `joining` | forming a group, joining one, and leaving it |
//! | `adoption` | forming the cluster that Redis's `nodes.conf` describes |
//! | `recovery` | going on after the majority of the voters is gone |
//! | `succession` | how a primary gives up its role |
//! | `beacons` | what the node tells its peers |
//! | `survey` | the [`GroupView`](super::GroupView) |

mod addresses;
mod admission;
mod adoption;
mod beacons;
mod claim;
mod duties;
mod events;
mod fitness;
mod hearsay;
mod inbox;
mod joining;
mod local;
mod meeting;
mod membership;
mod merging;
mod orders;
mod outbox;
mod planning;
mod random;
mod recovery;
mod relocation;
mod requests;
mod routes;
mod run;
mod saving;
mod starting;
mod succession;
mod survey;
mod switchovers;
mod upgrade;

pub use events::{Assignment, DataStatus, Duty, GroupAction, GroupEvent, GroupSettings, Order, SlotAssignment};
pub use requests::order_patience_ms;

use super::condition::Hindrance;
use super::consensus::ELECTION_TICKS;
use super::map::{ClusterMap, MadeSecret};
use super::names::NodeId;
use super::planner::Decision;
use super::rules::FailoverRules;
use super::saved::SavedState;
use admission::Admission;
use duties::Duties;
use fitness::Fitness;
use local::LocalNode;
use meeting::Meetings;
use membership::Membership;
use outbox::Outbox;
use planning::Planning;
use random::Random;
use requests::{Proposals, Requests};
use routes::Routes;
use run::Run;
use saving::{StateFile, awaits_saves};
use std::sync::Arc;
use succession::take_leave;
use switchovers::Switchovers;
use upgrade::Upgrade;

/// A leader that is the only voter decides without waiting for anyone.
const DECISIONS_PER_EVENT_MAX: usize = 8;

/// The machine.
pub struct GroupController {
    local: LocalNode,
    admission: Admission,
    meetings: Meetings,
    duties: Duties,
    fitness: Fitness,
    switchovers: Switchovers,
    requests: Requests,
    proposals: Proposals,
    upgrade: Upgrade,
    planning: Planning,
    routes: Routes,
    state_file: StateFile,
    outbox: Outbox,
    random: Random,
    /// The last event may have changed the view.
    has_news: bool,
}

impl std::fmt::Debug for GroupController {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "GroupController({})", self.local.id())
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
        let mut random = Random::new(random);
        let run = Run::new(random.draw(), data.hindrance == Some(Hindrance::Loading), now_ms);
        let membership = Membership::new(NodeId::from_random(random.draw()), settings.nodes_file.take());
        let mut controller = Self {
            local: LocalNode::new(settings, data, membership, run, now_ms),
            admission: Admission::default(),
            meetings: Meetings::default(),
            duties: Duties::default(),
            fitness: Fitness::default(),
            switchovers: Switchovers::default(),
            requests: Requests::default(),
            proposals: Proposals::default(),
            upgrade: Upgrade::default(),
            planning: Planning::default(),
            routes: Routes::default(),
            state_file: StateFile::new(now_ms),
            outbox: Outbox::default(),
            random,
            has_news: true,
        };
        if let Some(saved) = saved {
            controller.resume(saved);
        }
        controller.local.membership.take_id_of_nodes_file();
        controller.local.begin_life();
        controller
    }

    /// What a connection to this node is told, so that the node recognises itself among its peers.
    #[must_use]
    pub fn run(&self) -> u64 {
        self.local.run.id()
    }

    /// The time between two [`GroupEvent::Ticked`]. It varies, so that two nodes seldom ask for votes at once.
    pub fn next_tick_ms(&mut self) -> u64 {
        let mean_ms = self.local.settings.rules.timeout_ms / ELECTION_TICKS;
        mean_ms * 3 / 4 + self.random.draw() % (mean_ms / 2 + 1)
    }

    /// The rules in force.
    #[must_use]
    pub fn rules(&self) -> FailoverRules {
        self.local.settings.rules
    }

    /// For how long a save may take before the node must [stand aside](Self::stand_aside).
    #[must_use]
    pub fn save_patience_ms(&self, is_failing: bool) -> u64 {
        saving::patience_ms(&self.local, is_failing)
    }

    /// Whether the last event may have changed the view. In a large cluster most events do not.
    #[must_use]
    pub fn has_news(&self) -> bool {
        self.has_news
    }

    /// Whether the peers have had their chance to recognise an old copy.
    #[must_use]
    pub fn is_vetted(&self) -> bool {
        self.local.run.is_vetted()
    }

    /// The map, if the node is in a group.
    #[must_use]
    pub fn map(&self) -> Option<&ClusterMap> {
        self.local.map()
    }

    #[cfg(test)]
    pub(super) fn voters(&self) -> &super::Members {
        self.local.membership.voters().expect("the node is in a group")
    }

    /// The secret of the node's last map. A node of a cluster that has given up its id joins again by it.
    #[must_use]
    pub fn made_secret(&self) -> Option<MadeSecret> {
        self.local.membership.last_state()?.map.secret
    }

    /// Gives up the duty while a save does not end, because the node cannot learn of an election meanwhile. Returns the idle
    /// assignment.
    pub fn stand_aside(&mut self) -> Assignment {
        self.duties.stand_aside(&self.local)
    }

    /// Handles an event.
    pub fn on(&mut self, event: GroupEvent, data: DataStatus, now_ms: u64) -> Vec<GroupAction> {
        self.local.begin_event(data, now_ms);
        self.state_file.note_saved(&self.local);
        let is_tick = matches!(event, GroupEvent::Ticked);
        self.has_news = true;
        match event {
            GroupEvent::Ticked => self.tick(),
            GroupEvent::Configured(settings) => self.local.configure(*settings),
            GroupEvent::Received(envelope) => self.receive(envelope),
            GroupEvent::Connected { address, run, local_host } => self.note_connection(address, run, local_host),
            GroupEvent::DataChanged => {}
            GroupEvent::LogSettled { epoch, end } => self.duties.note_settled(&self.local, epoch, end),
            GroupEvent::SuccessorCaughtUp { epoch } => self.duties.note_successor_ready(epoch),
            GroupEvent::Ordered { ticket, order } => self.take_order(ticket, order),
            GroupEvent::Loaded => self.note_loaded(),
            GroupEvent::Stopping => take_leave(&mut self.local),
        }
        if !self.has_news {
            return self.finish(false);
        }
        self.seek_group();
        self.advance_meetings(is_tick);
        self.local.check_vetting();
        self.recover_if_all_are_back();
        self.review_own_copy();
        self.fitness.judge(&self.local, self.duties.duty(&self.local));
        self.review_leading();
        self.advance_requests(is_tick);
        self.decide(is_tick);
        self.proposals.propose_gathered(&mut self.local.membership);
        self.switchovers.advance(
            &self.local,
            &self.fitness,
            &mut self.duties,
            &mut self.requests,
            &mut self.outbox,
            is_tick,
        );
        self.upgrade.advance(&self.local, &mut self.outbox, is_tick);
        self.follow_map();
        self.finish(is_tick)
    }

    fn tick(&mut self) {
        self.local.ticks += 1;
        let counts_time =
            self.local.run.is_vetted() && !self.local.membership.is_removed() && !awaits_saves(&self.local);
        if let Some(raft) = self.local.membership.raft_mut().filter(|_| counts_time) {
            raft.tick();
        }
        let applied = self.local.membership.applied();
        let is_known = |node| applied.is_some_and(|state| state.includes(node) || state.map.nodes.contains_key(&node));
        self.local.peers.forget_strangers(is_known, self.local.now_ms.saturating_sub(self.local.patience_ms()));
    }

    /// On Raft's leader: proposes what the planner decides.
    fn decide(&mut self, is_tick: bool) {
        for _ in 0..DECISIONS_PER_EVENT_MAX {
            self.planning.note_epochs(&self.local);
            if !self.local.membership.raft().is_some_and(|raft| raft.may_decide() && self.local.run.is_vetted()) {
                return;
            }
            let Some(own) = self.as_peer() else { return };
            let is_leaving = self.meetings.is_applying();
            let may_raise_version = self.upgrade.is_asked(&self.local);
            let Some(decision) = self.planning.plan(&self.local, &own, is_leaving, may_raise_version) else { return };
            let Some(raft) = self.local.membership.raft_mut() else { return };
            match decision {
                Decision::Propose(entries) => raft.propose(entries),
                Decision::ChangeVoters(change) => raft.change_voters(change),
                Decision::RaiseVersion(version) => raft.raise_version(version),
                Decision::Transfer(node) if is_tick => return raft.transfer(node),
                Decision::Transfer(_) => return,
            }
        }
    }

    /// Passes on what has changed in the map.
    fn follow_map(&mut self) {
        self.local.note_unconfirmed_addresses();
        self.local.membership.note_end_of_group(self.routes.map().map(Arc::as_ref));
        self.notice_own_departure();
        self.answer_requests();
        self.planning.note_epochs(&self.local);
        if let Some(changed) = self.local.membership.follow_users() {
            self.outbox.push(GroupAction::SetUsers(changed));
        }
        self.duties.leave_former_group(&self.local.membership, &mut self.outbox);
        self.routes.follow(&self.local, &mut self.outbox);
        self.duties.assign(&self.local, self.switchovers.has_claim(), &mut self.outbox);
    }

    /// Returns the actions, after the save that they rest on.
    fn finish(&mut self, is_tick: bool) -> Vec<GroupAction> {
        let output = self.local.membership.raft_mut().map(|raft| raft.take_ready()).unwrap_or_default();
        let must_save = self.local.membership.take_must_save() || output.must_save;
        let save = must_save.then(|| self.state_file.save(&mut self.local));
        if self.has_news {
            self.send_beacons(is_tick);
        }
        for (node, message) in output.messages {
            self.outbox.send_for_raft(&self.local, &self.state_file, node, message);
        }
        if let Some(save) = save {
            self.outbox.put_save_first(save);
        }
        if is_tick {
            self.state_file.refresh(&mut self.local, &mut self.outbox);
        }
        self.outbox.take(&self.local)
    }
}
