//! The decisions of Raft's leader. Each is a function of the map and of the nodes' beacons, so a new leader needs no hand-over.
//!
//! Time decides only when something is tried. That no write is lost rests on [`Planner::appoint`] alone.

use super::consensus::{AppliedState, VoterChange};
use super::map::{Election, GroupMap, MapEntry, NODES_MAX, Reign, majority_of};
use super::message::{Applicant, Beacon};
use super::mistake::GroupMistake;
use super::names::{LogEnd, Members, NodeId};
use super::peers::Peer;
use std::cmp::Reverse;
use std::collections::BTreeMap;

pub(super) const VOTERS_MAX: usize = 5;
/// A node that is no further behind than this becomes a member.
const CAUGHT_UP_BYTES: u64 = 4 << 20;
/// While a primary prepares a snapshot it sends a byte each second.
const LINK_PATIENCE_MS_MIN: u64 = 3000;

/// What the leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Propose(MapEntry),
    ChangeVoters(VoterChange),
    Transfer(NodeId),
}

pub(super) struct Planner<'a> {
    pub leader: NodeId,
    pub applied: &'a AppliedState,
    /// The nodes that were heard lately, with the leader itself.
    pub alive: BTreeMap<NodeId, &'a Peer>,
    /// The nodes of the map that have been silent for the timeout. After a start or a pause, some are in neither set.
    pub lost: Members,
    /// The nodes that have Raft's whole log.
    pub in_step: Members,
    pub now_ms: u64,
    pub timeout_ms: u64,
    /// For how long the leader has known of the newest epoch.
    pub epoch_age_ms: u64,
}

impl Planner<'_> {
    /// The most urgent decision.
    pub fn decide(&self) -> Option<Decision> {
        let about_primary = match (self.map().election, &self.map().reign) {
            (Some(election), _) => self.appoint(election),
            (None, Some(reign)) => self.review(reign),
            (None, None) => None,
        };
        let proposal = about_primary.or_else(|| self.admit()).map(Decision::Propose);
        proposal.or_else(|| self.change_voters()).or_else(|| self.leave_to_replica())
    }

    fn map(&self) -> &GroupMap {
        &self.applied.map
    }

    fn beacon(&self, node: NodeId) -> Option<&Beacon> {
        self.alive.get(&node).filter(|peer| peer.group == Some(self.map().id)).map(|peer| &peer.beacon)
    }

    /// Chooses the primary, once the promises overlap with every majority that may have committed a write.
    fn appoint(&self, election: Election) -> Option<MapEntry> {
        let map = self.map();
        let skipped = if GroupMistake::NewestMembersOnly.is_planted() { map.member_sets.len() - 1 } else { 0 };
        let sets = &map.member_sets[skipped..];
        let candidates: Members = sets.iter().flatten().copied().filter(|node| map.nodes.contains_key(node)).collect();
        let promise_of = |node: &NodeId| {
            let (epoch, end) = self.beacon(*node)?.promise?;
            (epoch == election.epoch).then_some((*node, end))
        };
        let promises: BTreeMap<NodeId, LogEnd> = candidates.iter().filter_map(promise_of).collect();
        let spared = usize::from(GroupMistake::OnePromiseTooFew.is_planted());
        let is_covered = |members: &Members| {
            members.iter().filter(|node| !promises.contains_key(node)).count() < majority_of(members.len()) + spared
        };
        // A node that is ahead of the winner needs a full sync, so it is worth a short wait.
        let is_near = |node: &NodeId| self.beacon(*node).is_some() && !self.lost.contains(node);
        let is_one_missing = candidates.iter().any(|node| is_near(node) && !promises.contains_key(node));
        if !sets.iter().all(is_covered) || (is_one_missing && self.epoch_age_ms < self.timeout_ms / 5) {
            return None;
        }
        let (&primary, _) = promises.iter().max_by_key(|(node, end)| self.rank(**node, **end, election))?;
        let members = match &map.reign {
            Some(_) => self.wanted_members(primary, sets.iter().rfind(|members| members.contains(&primary))?, None),
            None => map.data_nodes(),
        };
        Some(MapEntry::Appoint { epoch: election.epoch, primary, run: self.alive[&primary].run, members })
    }

    /// The log decides. The rest only breaks ties.
    fn rank(&self, node: NodeId, mut end: LogEnd, election: Election) -> impl Ord + use<> {
        if GroupMistake::LongestLogWins.is_planted() {
            end.epoch = 0;
        }
        let priority = self.beacon(node).map_or(0, |beacon| beacon.priority);
        let is_former = self.map().reign.as_ref().is_some_and(|reign| reign.primary == node);
        (end, election.preferred == Some(node), priority != 0, !is_former, Reverse(priority), node != self.leader)
    }

    fn review(&self, reign: &Reign) -> Option<MapEntry> {
        let elect = |preferred| Some(MapEntry::Elect { after: reign.epoch, preferred });
        let Some(primary) = self.beacon(reign.primary) else {
            let is_gone = self.lost.contains(&reign.primary) || !self.map().nodes.contains_key(&reign.primary);
            // Nobody else could win if the primary is the only member.
            let is_replaceable = reign.members.len() > 1;
            return if is_gone && is_replaceable && !self.is_followed(reign, self.timeout_ms) {
                elect(None)
            } else {
                None
            };
        };
        if self.alive[&reign.primary].run != reign.run && !GroupMistake::LeadsAfterCrash.is_planted() {
            return elect(None);
        }
        if let Some((_, successor)) = primary.resignation.filter(|(epoch, _)| *epoch == reign.epoch) {
            return elect(successor);
        }
        let committed = primary.committed.filter(|committed| committed.epoch == reign.epoch);
        if committed.is_some() && !reign.is_active {
            return Some(MapEntry::Activate { epoch: reign.epoch });
        }
        let members = self.wanted_members(reign.primary, &reign.members, committed);
        if members != reign.members {
            return Some(MapEntry::Reconfigure { after: reign.epoch, members });
        }
        let is_majority_alive =
            members.iter().filter(|node| self.beacon(**node).is_some()).count() >= majority_of(members.len());
        if is_majority_alive && !self.is_followed(reign, self.link_patience_ms()) { elect(None) } else { None }
    }

    fn link_patience_ms(&self) -> u64 {
        (3 * self.timeout_ms).max(LINK_PATIENCE_MS_MIN)
    }

    /// Whether enough members for a commit have heard the primary's stream within `patience_ms`.
    fn is_followed(&self, reign: &Reign, patience_ms: u64) -> bool {
        let hears = |node: NodeId| {
            let Some(peer) = self.alive.get(&node) else { return false };
            let link = peer.beacon.link.filter(|link| link.epoch == reign.epoch);
            let age_ms = self.now_ms.saturating_sub(peer.heard_ms);
            link.map_or(self.epoch_age_ms, |link| link.silent_ms.saturating_add(age_ms)) <= patience_ms
        };
        let count = reign.members.iter().filter(|node| **node == reign.primary || hears(**node)).count();
        count >= majority_of(reign.members.len())
    }

    /// Drops the nodes that have left, and adds those that are near the `committed` offset. Only a group with two data nodes goes
    /// on with one copy.
    fn wanted_members(&self, primary: NodeId, current: &Members, committed: Option<LogEnd>) -> Members {
        let data_nodes = self.map().data_nodes();
        let has_caught_up = |node: &NodeId| {
            self.beacon(*node).zip(committed).is_some_and(|(beacon, committed)| {
                beacon.link.is_some_and(|link| link.is_up && link.stalled_ms < self.timeout_ms)
                    && beacon.synced.epoch == committed.epoch
                    && committed.offset.saturating_sub(beacon.synced.offset) <= CAUGHT_UP_BYTES
            })
        };
        let is_useless = |node: &NodeId| {
            let link = self.beacon(*node).and_then(|beacon| beacon.link);
            self.lost.contains(node) || link.is_some_and(|link| link.stalled_ms > self.link_patience_ms())
        };
        let may_go_alone = data_nodes.len() == 2 && self.beacon(primary).is_some_and(|beacon| !beacon.needs_replica);
        let is_wanted = |node: &NodeId| {
            *node == primary || ((current.contains(node) || has_caught_up(node)) && !(may_go_alone && is_useless(node)))
        };
        let wanted: Members = data_nodes.iter().copied().filter(is_wanted).collect();
        let count_min = if may_go_alone { 1 } else { majority_of(data_nodes.len()).min(current.len()) };
        if wanted.len() >= count_min && wanted.contains(&primary) { wanted } else { current.clone() }
    }

    /// A node that asks to join, or whose address has changed.
    fn admit(&self) -> Option<MapEntry> {
        let map = self.map();
        self.alive.iter().find_map(|(&node, peer)| {
            let entry = &peer.beacon.node;
            let is_namesake = |other: &NodeId| *other != node && map.nodes[other].name == entry.name;
            let namesake = map.nodes.keys().copied().find(is_namesake);
            if let Some(known) = map.nodes.get(&node) {
                let has_moved = known != entry && known.is_arbiter == entry.is_arbiter && namesake.is_none();
                return has_moved.then(|| MapEntry::Join { node, entry: entry.clone(), replaces: None });
            }
            let replaces =
                namesake.or(map.nodes.keys().copied().find(|other| map.nodes[other].address == entry.address));
            let has_place = replaces.map_or(map.nodes.len() < NODES_MAX, |old| self.lost.contains(&old));
            let asks = peer.beacon.applicant == Some(Applicant::Joins(map.id)) && !map.removed.contains(&node);
            (asks && has_place).then(|| MapEntry::Join { node, entry: entry.clone(), replaces })
        })
    }

    /// Makes Raft's nodes those of the map. A lost voter gives its vote to a learner that is alive.
    fn change_voters(&self) -> Option<Decision> {
        let AppliedState { voters, learners, map, .. } = self.applied;
        let change = |change| Some(Decision::ChangeVoters(change));
        if !map.nodes.contains_key(&self.leader) {
            return self.other_voter().map(Decision::Transfer);
        }
        if let Some(gone) = voters.iter().chain(learners).find(|node| !map.nodes.contains_key(node)) {
            return change(VoterChange::Remove(*gone));
        }
        if let Some(new) = map.nodes.keys().find(|node| !self.applied.includes(**node)) {
            return change(VoterChange::AddLearner(*new));
        }
        let lost_voter = voters.iter().find(|node| self.lost.contains(node));
        if voters.len() > VOTERS_MAX {
            return change(VoterChange::AddLearner(*lost_voter.or(voters.iter().find(|node| **node != self.leader))?));
        }
        let learner = learners.iter().find(|node| self.in_step.contains(node) && self.beacon(**node).is_some())?;
        if voters.len() < VOTERS_MAX || lost_voter.is_some() { change(VoterChange::AddVoter(*learner)) } else { None }
    }

    /// If the primary led Raft too, its death would cost two elections.
    fn leave_to_replica(&self) -> Option<Decision> {
        self.map().current_reign().filter(|reign| reign.primary == self.leader && reign.is_active)?;
        self.other_voter().map(Decision::Transfer)
    }

    fn other_voter(&self) -> Option<NodeId> {
        // A node that was heard a moment ago is unlikely to be the one that has just died.
        let is_fresh = |peer: &&Peer| self.now_ms.saturating_sub(peer.heard_ms) <= self.timeout_ms / 4;
        self.applied.voters.iter().copied().find(|node| {
            *node != self.leader
                && self.map().nodes.contains_key(node)
                && self.in_step.contains(node)
                && !self.lost.contains(node)
                && self.alive.get(node).is_some_and(is_fresh)
        })
    }
}
