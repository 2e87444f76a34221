//! The leader's decisions about one group: its elections and its members.
//!
//! Time decides only when something is tried. That no write is lost rests on [`ReignPlanner::appoint`] alone.

use super::Planner;
use super::replicated::is_replicated;
use crate::group::condition::Hindrance;
use crate::group::map::{Election, GroupRecord, MapEntry, Migration, Reign, copies_needed, majority_of};
use crate::group::message::{Beacon, LinkReport};
use crate::group::names::{LogEnd, Members, NodeId};
use crate::group::rules::GroupShape;
use simurgh_protocol::{planted, sometimes};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A node that is no further behind than this becomes a member.
const CAUGHT_UP_BYTES: u64 = 4 << 20;

/// An election that can only repeat the last one stays open for so many timeouts. It ends at once if a link returns.
pub(super) const BACKOFF_TIMEOUTS: u64 = 30;

pub(super) struct ReignPlanner<'a> {
    pub planner: &'a Planner<'a>,
    pub group: &'a GroupRecord,
    /// For how long the leader has known of the newest election or reign.
    pub epoch_age_ms: u64,
}

impl ReignPlanner<'_> {
    pub fn decide(&self) -> Option<MapEntry> {
        match (self.group.election, &self.group.reign) {
            (Some(election), _) => self.appoint(election).or_else(|| self.appoint_best_left(election)),
            (None, Some(reign)) => self.review(reign),
            (None, None) => None,
        }
    }

    pub(super) fn beacon(&self, node: NodeId) -> Option<&Beacon> {
        self.planner.beacon(node).filter(|_| self.group.nodes.contains(&node))
    }

    /// Whether `condition` holds for each node of the group that answers. `None` if none does.
    pub(super) fn holds_for_all_heard(&self, condition: impl Fn(&Beacon) -> bool) -> Option<bool> {
        let mut beacons = self.group.nodes.iter().filter_map(|node| self.beacon(*node)).peekable();
        beacons.peek().is_some().then(|| beacons.all(condition))
    }

    pub(super) fn data_nodes(&self) -> Members {
        self.planner.map().data_nodes(self.group)
    }

    fn refuses_failover(&self, node: NodeId) -> bool {
        self.beacon(node).is_some_and(|beacon| beacon.refuses_failover)
    }

    pub(super) fn has_lost_writes(&self, node: NodeId) -> bool {
        self.beacon(node).is_some_and(|beacon| beacon.condition.has_lost_writes)
    }

    /// The ends of the logs of those `nodes` that have promised to the election.
    pub(super) fn promises(&self, nodes: &Members, election: Election) -> BTreeMap<NodeId, LogEnd> {
        let promise_of = |node: &NodeId| {
            let (epoch, end) = self.beacon(*node)?.promise?;
            (epoch == election.epoch).then_some((*node, end))
        };
        nodes.iter().filter_map(promise_of).collect()
    }

    /// Chooses the primary, once the promises overlap with every majority that may have committed a write.
    fn appoint(&self, election: Election) -> Option<MapEntry> {
        let group = self.group;
        let sets = group.member_sets.as_slice();
        let candidates: Members = sets.iter().flatten().copied().filter(|node| group.nodes.contains(node)).collect();
        let promises = self.promises(&candidates, election);
        // A log that has lost writes may still be the longest, but says nothing about what is committed.
        let covers =
            |node: &NodeId, end| promises.get(node).is_some_and(|own| *own <= end) && !self.has_lost_writes(*node);
        // Whether the members that have `counted` overlap with every majority of theirs.
        let are_enough = |members: &Members, counted: &dyn Fn(&NodeId) -> bool| {
            let missing = members.iter().filter(|node| !counted(node)).count();
            planted!(OnePromiseTooFew, let missing = missing.saturating_sub(1));
            missing < copies_needed(members.len(), group.are_sets_unanimous)
        };
        // Whether the promises that end at or before `end` suffice by themselves. No committed write lies beyond it then, and no
        // acknowledged one that a node still has.
        let has_all_commits = |end: LogEnd| {
            let is_sure = |node: &NodeId| {
                planted!(TrustedReboot, return covers(node, end));
                covers(node, end) && self.unsure_epoch(*node).is_none()
            };
            self.is_vouched_for(end, &promises)
                || sets.iter().all(|members| {
                    are_enough(members, &|node| covers(node, end))
                        && (are_enough(members, &is_sure) || self.is_best_left(members, end, &promises))
                })
        };
        // A node that is ahead of the winner must load its data again, so it is worth a short wait.
        let is_near = |node: &NodeId| self.beacon(*node).is_some() && !self.planner.lost.contains(node);
        let is_one_missing = candidates.iter().any(|node| is_near(node) && !promises.contains_key(node));
        let is_awaited = |wait_ms: u64| is_one_missing && self.epoch_age_ms < wait_ms;
        let may_have_more =
            |node: &NodeId| is_near(node) && !promises.contains_key(node) && self.is_worth_waiting_for(*node);
        // A switchover has answered OK by now, so a slow sync of its target must not give the role to another node.
        let is_late = |node: NodeId| is_near(&node) && !promises.contains_key(&node) && !self.must_yield(node);
        let rules = self.planner.rules;
        let patience_ms = match election.preferred.is_some_and(is_late) {
            true if self.has_replicated_rules() => rules.stalled_ms_max(),
            true => rules.timeout_ms,
            false => rules.timeout_ms / 5,
        };
        if !has_all_commits(*promises.values().max()?)
            || is_awaited(patience_ms)
            || candidates.iter().any(may_have_more)
            || self.may_hold_lease(&promises)
        {
            return None;
        }
        let rank = |(node, end): &(&NodeId, &LogEnd)| self.rank(**node, **end, election);
        let (mut primary, _) = promises.iter().max_by_key(rank)?;
        if self.must_yield(*primary) {
            let best_other = promises.iter().filter(|(node, _)| !self.must_yield(**node)).max_by_key(rank);
            let successor = best_other.filter(|(_, end)| has_all_commits(**end));
            match successor {
                Some((successor, _)) => primary = successor,
                None if is_awaited(self.planner.rules.timeout_ms) => return None,
                None => {}
            }
        }
        let primary = *primary;
        // A node with a failing file does not say whether it is cut off too. So it shows that by a reign without a commit.
        let has_failed_before = self.does_log_fail(primary) && group.reign.as_ref().is_some_and(|it| !it.is_active);
        let would_repeat = has_failed_before || (self.is_cut_off(primary) && !self.may_go_alone(primary));
        if would_repeat && self.epoch_age_ms < BACKOFF_TIMEOUTS * self.planner.rules.timeout_ms {
            return None;
        }
        let end = promises[&primary];
        sometimes!(ElectionOfSeveralSets if sets.len() > 1);
        sometimes!(PreferredNodeBehind if election.preferred.and_then(|it| promises.get(&it)).is_some_and(|it| *it < end));
        self.assert_winner(end, &promises);
        let members = match &group.reign {
            Some(_) => self.wanted_members(primary, sets.iter().rfind(|members| members.contains(&primary))?, None),
            None => self.data_nodes(),
        };
        let run = self.planner.alive[&primary].run;
        let is_unanimous = self.wants_unanimity(primary);
        Some(MapEntry::Appoint { epoch: election.epoch, primary, run, members, is_unanimous })
    }

    /// The rules of an election, for a winner whose log ends at `end`.
    fn assert_winner(&self, end: LogEnd, promises: &BTreeMap<NodeId, LogEnd>) {
        planted!(OnePromiseTooFew, return);
        for members in self.group.member_sets.iter().filter(|_| !self.is_vouched_for(end, promises)) {
            let covered = promises.iter().filter(|(node, own)| members.contains(node) && **own <= end).count();
            let needed = copies_needed(members.len(), self.group.are_sets_unanimous);
            assert!(covered + needed > members.len(), "no commit can lie beyond the winner's log");
        }
        let mut longer = promises.iter().filter(|(_, own)| **own > end);
        assert!(longer.all(|(node, _)| self.must_yield(*node)), "the longest log that can be copied wins");
    }

    /// Whether the node may be unable to pass its last writes on. A node with another hindrance may win, and hands over.
    fn must_yield(&self, node: NodeId) -> bool {
        let hindrance = self.beacon(node).and_then(Beacon::hindrance);
        hindrance.is_some_and(|hindrance| {
            hindrance.is_stuck() || matches!(hindrance, Hindrance::Unreachable | Hindrance::Loading)
        }) || (self.is_cut_off(node) && !self.may_go_alone(node))
            || self.lacks_own_end(node)
    }

    /// Whether a node's file fails, and lacks the end that the node has promised.
    fn lacks_own_end(&self, node: NodeId) -> bool {
        self.does_log_fail(node)
            && self.beacon(node).is_some_and(|beacon| beacon.promise.is_some_and(|(_, end)| end > beacon.synced))
    }

    fn does_log_fail(&self, node: NodeId) -> bool {
        self.beacon(node).and_then(Beacon::hindrance) == Some(Hindrance::LogFails)
    }

    /// Whether a node that has promised hears too few members for a commit.
    fn is_cut_off(&self, node: NodeId) -> bool {
        self.beacon(node).is_some_and(|it| it.promise.is_some() && it.hindrance() == Some(Hindrance::NoQuorum))
    }

    /// The log decides. The rest only breaks ties.
    fn rank(&self, node: NodeId, end: LogEnd, election: Election) -> impl Ord + use<> {
        let priority = self.beacon(node).map_or(0, |beacon| beacon.priority);
        let is_former = self.group.reign.as_ref().is_some_and(|reign| reign.primary == node);
        (
            end,
            self.beacon(node).is_some_and(|beacon| beacon.hindrance().is_none() && !beacon.condition.has_lost_writes),
            election.preferred == Some(node),
            priority != 0 && (is_former || !self.refuses_failover(node)),
            self.has_returned(node),
            !is_former,
            Reverse(priority),
            node != self.planner.leader,
        )
    }

    fn review(&self, reign: &Reign) -> Option<MapEntry> {
        let elect = |preferred| Some(MapEntry::Elect { after: reign.epoch, preferred });
        let is_loading = self.beacon(reign.primary).and_then(Beacon::hindrance) == Some(Hindrance::Loading);
        // Nobody else could win if the primary is the only member.
        let is_replaceable = if self.has_asynchronous_rules() {
            self.has_recent_replica(reign)
        } else if self.has_replicated_rules() {
            self.has_willing_member(reign)
        } else {
            reign.members.iter().any(|node| *node != reign.primary && !self.refuses_failover(*node))
        };
        let Some(primary) = self.beacon(reign.primary).filter(|_| !is_loading) else {
            let has_left = !self.group.nodes.contains(&reign.primary);
            let is_gone = is_loading || self.planner.failed.contains(&reign.primary) || has_left;
            let is_replaceable = is_replaceable || (has_left && self.is_patient());
            // A primary that has restarted may be back soon, with writes that only it has.
            let has_stopped = self.has_asynchronous_rules() && self.planner.stopped.contains(&reign.primary);
            let patience_ms =
                if is_loading || has_stopped { self.planner.rules.failover_ms } else { self.planner.rules.timeout_ms };
            let is_followed = reign.members.len() > 1 && self.is_followed(reign, patience_ms, false);
            return if is_gone && is_replaceable && !is_followed { elect(None) } else { None };
        };
        let has_restarted = self.planner.alive[&reign.primary].run != reign.run;
        if has_restarted {
            return elect(None);
        }
        if let Some((_, successor)) = primary.resignation.filter(|(epoch, _)| *epoch == reign.epoch) {
            let is_replaceable =
                if primary.may_lead_alone { self.has_level_replica(reign, primary) } else { is_replaceable };
            let awaits_restart = primary.is_stopping && successor.is_none() && !is_replaceable;
            return if awaits_restart { None } else { elect(successor) };
        }
        let committed = primary.committed.filter(|committed| committed.epoch == reign.epoch);
        if committed.is_some() && !reign.is_active {
            return Some(MapEntry::Activate { epoch: reign.epoch });
        }
        // The first commit may need a node that is no member yet.
        let reached = committed.or(Some(primary.synced).filter(|end| end.epoch == reign.epoch));
        // A primary with a failing file syncs nothing of its epoch, and can hand over only to a member.
        let reached = reached.or(self.does_log_fail(reign.primary).then_some(LogEnd { epoch: reign.epoch, offset: 0 }));
        let members = self.wanted_members(reign.primary, &reign.members, reached);
        let is_unanimous = self.wants_unanimity(reign.primary);
        let has_other_rule = is_unanimous != reign.is_unanimous && members.len() > 1;
        if members != reign.members || has_other_rule || self.has_unsure_member(reign) {
            return Some(MapEntry::Reconfigure { after: reign.epoch, members, is_unanimous });
        }
        if !primary.may_lead_alone && !primary.condition.is_applying && self.is_unreachable(reign, primary) {
            elect(None)
        } else {
            None
        }
    }

    /// Whether enough members could follow the primary and do not, and one of them may take its place.
    fn is_unreachable(&self, reign: &Reign, primary: &Beacon) -> bool {
        let others =
            || reign.members.iter().filter(|node| **node != reign.primary).filter_map(|node| self.beacon(*node));
        // A member that has just started has not tried its link yet.
        let has_tried = |beacon: &Beacon| beacon.link.is_some_and(|link| link.epoch == reign.epoch);
        let sound = others().filter(|beacon| has_tried(beacon) && beacon.can_copy()).count();
        // Between two nodes, nobody can tell which end of the link has failed. Dropping the member costs less.
        let may_drop_member = (self.data_nodes().len() == 2 || self.is_patient()) && self.may_go_alone(reign.primary);
        // A primary begins its epoch only after its saves. A successor that is slow too would begin no sooner.
        let is_starting = primary.synced.epoch < reign.epoch
            && others().chain([primary]).all(|beacon| beacon.condition.has_slow_saves);
        let rules = self.planner.rules;
        let patience_ms =
            if is_starting { rules.slow_save_ms() } else { rules.give_up_ms() * if may_drop_member { 2 } else { 1 } };
        sound + 1 >= majority_of(reign.members.len())
            && others().any(Beacon::can_take_over)
            && !self.is_followed(reign, patience_ms, true)
    }

    /// Whether enough members for a commit have heard the primary's stream within `patience_ms`. While the primary `is_heard`
    /// itself, members count that are too busy to read.
    fn is_followed(&self, reign: &Reign, patience_ms: u64, is_heard: bool) -> bool {
        let hears = |node: NodeId| {
            let Some(peer) = self.planner.alive.get(&node) else { return false };
            if is_heard && peer.beacon.condition.is_applying && peer.beacon.can_copy() {
                return true;
            }
            let link = peer.beacon.link.filter(|link| link.epoch == reign.epoch);
            let age_ms = self.planner.now_ms.saturating_sub(peer.heard_ms);
            link.map_or(self.epoch_age_ms, |link| link.silent_ms.saturating_add(age_ms)) <= patience_ms
        };
        // A primary with a failing file hands over only if it hears enough members itself. Those that it does not hear may be enough.
        let sound = reign.members.iter().filter_map(|node| self.beacon(*node)).filter(|it| it.can_copy()).count();
        let is_needless = self.does_log_fail(reign.primary) && sound >= majority_of(reign.members.len());
        let counts = |node: &&NodeId| if **node == reign.primary { !is_needless } else { hears(**node) };
        let count = reign.members.iter().filter(counts).count();
        count >= majority_of(reign.members.len())
    }

    /// The group under a primary with this beacon.
    pub(super) fn shape(&self, primary: &Beacon) -> GroupShape {
        GroupShape {
            data_nodes: self.data_nodes().len(),
            cluster_nodes: self.planner.map().nodes.len(),
            is_asynchronous: primary.may_lead_alone,
            is_replicated: is_replicated(primary),
            needs_replica: primary.needs_replica,
        }
    }

    fn may_go_alone(&self, primary: NodeId) -> bool {
        self.beacon(primary).is_some_and(|beacon| beacon.can_copy() && self.shape(beacon).may_go_alone())
    }

    /// Drops the nodes that have left, and adds those that are near the `committed` offset.
    fn wanted_members(&self, primary: NodeId, current: &Members, committed: Option<LogEnd>) -> Members {
        let data_nodes = self.data_nodes();
        let has_caught_up = |node: &NodeId| {
            self.beacon(*node).zip(committed).is_some_and(|(beacon, committed)| {
                beacon.link.is_some_and(|link| link.is_up && link.stalled_ms < self.planner.rules.timeout_ms)
                    && !beacon.condition.has_lost_writes
                    && !self.must_wait_to_return(beacon)
                    && beacon.synced.epoch == committed.epoch
                    && committed.offset.saturating_sub(beacon.synced.offset) <= CAUGHT_UP_BYTES
            })
        };
        // In a larger group with a quorum, silent links replace the primary. A long command or write on the primary silences them too.
        let is_busy = self.beacon(primary).is_some_and(|own| is_replicated(own) && own.condition.is_applying);
        let is_excused = is_busy || self.is_slow_to_begin(primary);
        let blames_member = data_nodes.len() == 2 || self.is_patient();
        let silent_ms = |link: LinkReport| if blames_member { link.silent_ms } else { 0 };
        let (silent, patience_ms) = self.patience_with_members(primary);
        // The disks of a group fill together. A primary whose own is about to refuse could never begin another epoch, nor serve reads.
        let may_fail_alike = |member: &Beacon| {
            member.hindrance().is_some_and(Hindrance::stops_disk)
                && member.link.is_some()
                && self.beacon(primary).is_some_and(|own| !own.may_lead_alone && own.synced <= member.synced)
        };
        let has_stalled = |node: &NodeId, ms: u64| {
            let link = self.beacon(*node).and_then(|beacon| beacon.link);
            link.is_some_and(|link| !is_excused && link.stalled_ms.max(silent_ms(link)) > ms)
        };
        // Members that stall together go together. Otherwise the next epoch would wait as long again, and without a lease.
        let drops_one = self.has_replicated_rules() && current.iter().any(|node| has_stalled(node, patience_ms));
        let patience_ms = if drops_one { patience_ms / 2 } else { patience_ms };
        let is_useless = |node: &NodeId| {
            planted!(EndlessPatience, return false);
            silent.contains(node)
                || self.is_cut_off(primary)
                || self.has_lost_writes(*node)
                || self.beacon(*node).is_some_and(|beacon| !beacon.can_copy() && !may_fail_alike(beacon))
                || has_stalled(node, patience_ms)
        };
        let may_go_alone = self.may_go_alone(primary);
        let is_wanted = |node: &NodeId| {
            *node == primary || ((current.contains(node) || has_caught_up(node)) && !(may_go_alone && is_useless(node)))
        };
        let wanted: Members = data_nodes.iter().copied().filter(is_wanted).collect();
        let count_min = if may_go_alone { 1 } else { majority_of(data_nodes.len()).min(current.len()) };
        if wanted.len() == 1 && self.may_await_restart(primary, current) {
            return current.clone();
        }
        if wanted.len() >= count_min && wanted.contains(&primary) { wanted } else { current.clone() }
    }

    /// Whether the other `members` have stopped in order, and nothing needs a commit. They stay members then, so that a cluster which is
    /// stopped node by node can start without the node that has led last. With `replicated` a silent member stays too, because its
    /// copy is complete until the next write.
    fn may_await_restart(&self, primary: NodeId, members: &Members) -> bool {
        let map = self.planner.map();
        let keeps_silent = self.group.election.is_none() && self.beacon(primary).is_some_and(is_replicated);
        let has_stopped = |node: &NodeId| {
            let is_stopping = self.beacon(*node).and_then(Beacon::hindrance) == Some(Hindrance::Stopping);
            let is_silent = keeps_silent && self.planner.lost.contains(node);
            self.group.nodes.contains(node) && (is_stopping || is_silent || self.planner.stopped.contains(node))
        };
        let is_target = |(_, migration): (u64, &Migration)| map.homes.get(&primary) == Some(&migration.to);
        self.beacon(primary).is_some_and(|beacon| beacon.condition.is_idle)
            && members.iter().all(|node| *node == primary || has_stopped(node))
            && self.group.leftovers.is_empty()
            && !map.running_migrations().any(is_target)
    }
}
