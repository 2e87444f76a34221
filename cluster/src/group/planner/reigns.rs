//! The leader's decisions about one group: its elections and its members.
//!
//! Time decides only when something is tried. That no write is lost rests on [`ReignPlanner::appoint`] alone.

use super::Planner;
use crate::group::map::{Election, GroupRecord, MapEntry, Reign, majority_of};
use crate::group::message::Beacon;
use crate::group::names::{LogEnd, Members, NodeId};
use simurgh_protocol::planted;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A node that is no further behind than this becomes a member.
const CAUGHT_UP_BYTES: u64 = 4 << 20;
/// While a primary prepares a snapshot it sends a byte each second.
const LINK_PATIENCE_MS_MIN: u64 = 3000;

pub(super) struct ReignPlanner<'a> {
    pub planner: &'a Planner<'a>,
    pub group: &'a GroupRecord,
    /// For how long the leader has known of the newest epoch.
    pub epoch_age_ms: u64,
}

impl ReignPlanner<'_> {
    pub fn decide(&self) -> Option<MapEntry> {
        match (self.group.election, &self.group.reign) {
            (Some(election), _) => self.appoint(election),
            (None, Some(reign)) => self.review(reign),
            (None, None) => None,
        }
    }

    fn beacon(&self, node: NodeId) -> Option<&Beacon> {
        self.planner.beacon(node).filter(|_| self.group.nodes.contains(&node))
    }

    fn data_nodes(&self) -> Members {
        self.planner.map().data_nodes(self.group)
    }

    fn refuses_failover(&self, node: NodeId) -> bool {
        self.beacon(node).is_some_and(|beacon| beacon.refuses_failover)
    }

    /// Chooses the primary, once the promises overlap with every majority that may have committed a write.
    fn appoint(&self, election: Election) -> Option<MapEntry> {
        let group = self.group;
        let sets = group.member_sets.as_slice();
        planted!(NewestMembersOnly, let sets = &sets[sets.len() - 1..]);
        let candidates: Members = sets.iter().flatten().copied().filter(|node| group.nodes.contains(node)).collect();
        let promise_of = |node: &NodeId| {
            let (epoch, end) = self.beacon(*node)?.promise?;
            (epoch == election.epoch).then_some((*node, end))
        };
        let promises: BTreeMap<NodeId, LogEnd> = candidates.iter().filter_map(promise_of).collect();
        let is_covered = |members: &Members| {
            let missing = members.iter().filter(|node| !promises.contains_key(node)).count();
            planted!(OnePromiseTooFew, let missing = missing.saturating_sub(1));
            missing < majority_of(members.len())
        };
        // A node that is ahead of the winner needs a full sync, so it is worth a short wait.
        let is_near = |node: &NodeId| self.beacon(*node).is_some() && !self.planner.lost.contains(node);
        let is_one_missing = candidates.iter().any(|node| is_near(node) && !promises.contains_key(node));
        if !sets.iter().all(is_covered) || (is_one_missing && self.epoch_age_ms < self.planner.timeout_ms / 5) {
            return None;
        }
        let (&primary, _) = promises.iter().max_by_key(|(node, end)| self.rank(**node, **end, election))?;
        let members = match &group.reign {
            Some(_) => self.wanted_members(primary, sets.iter().rfind(|members| members.contains(&primary))?, None),
            None => self.data_nodes(),
        };
        Some(MapEntry::Appoint { epoch: election.epoch, primary, run: self.planner.alive[&primary].run, members })
    }

    /// The log decides. The rest only breaks ties.
    fn rank(&self, node: NodeId, end: LogEnd, election: Election) -> impl Ord + use<> {
        planted!(LongestLogWins, let end = LogEnd { epoch: 0, ..end });
        let priority = self.beacon(node).map_or(0, |beacon| beacon.priority);
        let is_former = self.group.reign.as_ref().is_some_and(|reign| reign.primary == node);
        (
            end,
            election.preferred == Some(node),
            priority != 0 && !self.refuses_failover(node),
            !is_former,
            Reverse(priority),
            node != self.planner.leader,
        )
    }

    fn review(&self, reign: &Reign) -> Option<MapEntry> {
        let elect = |preferred| Some(MapEntry::Elect { after: reign.epoch, preferred });
        let Some(primary) = self.beacon(reign.primary) else {
            let is_gone = self.planner.failed.contains(&reign.primary) || !self.group.nodes.contains(&reign.primary);
            // Nobody else could win if the primary is the only member.
            let is_replaceable =
                reign.members.iter().any(|node| *node != reign.primary && !self.refuses_failover(*node));
            return if is_gone && is_replaceable && !self.is_followed(reign, self.planner.timeout_ms) {
                elect(None)
            } else {
                None
            };
        };
        let has_restarted = self.planner.alive[&reign.primary].run != reign.run;
        planted!(LeadsAfterCrash, let has_restarted = false);
        if has_restarted {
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
        let has_successor = members.iter().any(|node| *node != reign.primary && !self.refuses_failover(*node));
        if is_majority_alive && has_successor && !self.is_followed(reign, self.link_patience_ms()) {
            elect(None)
        } else {
            None
        }
    }

    fn link_patience_ms(&self) -> u64 {
        (3 * self.planner.timeout_ms).max(LINK_PATIENCE_MS_MIN).max(self.planner.failover_ms)
    }

    /// Whether enough members for a commit have heard the primary's stream within `patience_ms`.
    fn is_followed(&self, reign: &Reign, patience_ms: u64) -> bool {
        let hears = |node: NodeId| {
            let Some(peer) = self.planner.alive.get(&node) else { return false };
            let link = peer.beacon.link.filter(|link| link.epoch == reign.epoch);
            let age_ms = self.planner.now_ms.saturating_sub(peer.heard_ms);
            link.map_or(self.epoch_age_ms, |link| link.silent_ms.saturating_add(age_ms)) <= patience_ms
        };
        let count = reign.members.iter().filter(|node| **node == reign.primary || hears(**node)).count();
        count >= majority_of(reign.members.len())
    }

    /// Drops the nodes that have left, and adds those that are near the `committed` offset. Only a group with two data nodes,
    /// or one of an asynchronous cluster, goes on with one copy.
    fn wanted_members(&self, primary: NodeId, current: &Members, committed: Option<LogEnd>) -> Members {
        let data_nodes = self.data_nodes();
        let has_caught_up = |node: &NodeId| {
            self.beacon(*node).zip(committed).is_some_and(|(beacon, committed)| {
                beacon.link.is_some_and(|link| link.is_up && link.stalled_ms < self.planner.timeout_ms)
                    && beacon.synced.epoch == committed.epoch
                    && committed.offset.saturating_sub(beacon.synced.offset) <= CAUGHT_UP_BYTES
            })
        };
        let is_useless = |node: &NodeId| {
            let link = self.beacon(*node).and_then(|beacon| beacon.link);
            self.planner.lost.contains(node) || link.is_some_and(|link| link.stalled_ms > self.link_patience_ms())
        };
        let may_go_alone = self
            .beacon(primary)
            .is_some_and(|beacon| !beacon.needs_replica && (data_nodes.len() == 2 || beacon.may_lead_alone));
        let is_wanted = |node: &NodeId| {
            *node == primary || ((current.contains(node) || has_caught_up(node)) && !(may_go_alone && is_useless(node)))
        };
        let wanted: Members = data_nodes.iter().copied().filter(is_wanted).collect();
        let count_min = if may_go_alone { 1 } else { majority_of(data_nodes.len()).min(current.len()) };
        if wanted.len() >= count_min && wanted.contains(&primary) { wanted } else { current.clone() }
    }
}
