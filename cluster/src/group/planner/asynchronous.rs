//! What the leader decides differently in an asynchronous cluster, where a primary has writes that no commit covers.

use super::reigns::ReignPlanner;
use super::replicated::is_replicated;
use crate::group::condition::{Hindrance, stall_ms};
use crate::group::map::Reign;
use crate::group::message::Beacon;
use crate::group::names::{LogEnd, Members, NodeId};
use std::collections::BTreeMap;

fn replicas_of(reign: &Reign) -> impl Iterator<Item = NodeId> {
    reign.members.iter().copied().filter(|node| *node != reign.primary)
}

impl ReignPlanner<'_> {
    /// Whether the group is part of an asynchronous cluster, as all its nodes that answer say.
    pub(super) fn is_asynchronous(&self) -> bool {
        self.holds_for_all_heard(|beacon| beacon.may_lead_alone).unwrap_or(false)
    }

    /// The same, but the primary's last word is enough, and a group that is silent counts as the leader's own does.
    pub(super) fn has_asynchronous_rules(&self) -> bool {
        let is_silent = || self.group.nodes.iter().all(|node| self.beacon(*node).is_none());
        let has_such_primary =
            self.group.reign.as_ref().is_some_and(|it| self.planner.asynchronous.contains(&it.primary));
        self.is_asynchronous() || has_such_primary || (self.planner.rules.is_asynchronous && is_silent())
    }

    /// Whether a replica could replace a silent primary now. An election that stayed open would go to the first node that returns.
    pub(super) fn has_recent_replica(&self, reign: &Reign) -> bool {
        // If a cut has just ended, the primary is about to return too, with writes that only it has.
        let steady = replicas_of(reign).filter(|node| !self.planner.lately_failed.contains(node));
        steady.filter_map(|node| self.beacon(node)).any(|it| it.can_copy() && !it.refuses_failover)
    }

    /// Whether a replica has every write of a primary that stops. That replica may take over even after a restart.
    pub(super) fn has_level_replica(&self, reign: &Reign, primary: &Beacon) -> bool {
        let is_willing = |node: NodeId| match self.beacon(node) {
            Some(beacon) => !beacon.refuses_failover,
            None => self.planner.map().nodes.get(&node).is_some_and(|entry| !entry.announced.refuses_failover),
        };
        primary.condition.is_idle && replicas_of(reign).any(is_willing)
    }

    /// Whether one promise at or before `end` stands for all, because the last reign could commit nothing without its node.
    pub(super) fn is_vouched_for(&self, end: LogEnd, promises: &BTreeMap<NodeId, LogEnd>) -> bool {
        let Some(reign) = self.group.reign.as_ref().filter(|reign| reign.is_unanimous) else { return false };
        let whole =
            reign.members.iter().filter(|node| !self.has_lost_writes(**node) && self.unsure_epoch(**node).is_none());
        whole.filter_map(|node| promises.get(node)).any(|own| own.epoch == reign.epoch && *own <= end)
    }

    /// Whether the commits of this primary shall need every member.
    pub(super) fn wants_unanimity(&self, primary: NodeId) -> bool {
        self.beacon(primary).is_some_and(|beacon| self.shape(beacon).wants_unanimity())
    }

    /// Whether an election waits for the promise of a node that answers. Its last writes may be acknowledged.
    pub(super) fn is_worth_waiting_for(&self, node: NodeId) -> bool {
        let rules = self.planner.rules;
        let was_primary = self.group.reign.as_ref().is_some_and(|reign| reign.primary == node);
        let is_sound = self.beacon(node).is_some_and(|beacon| beacon.may_lead_alone && beacon.can_copy());
        is_sound && self.epoch_age_ms < if was_primary { rules.save_ms(false) } else { rules.failover_ms }
    }

    /// The members that have been silent for too long, and for how long a link may stall. A member that is dropped cannot take
    /// over, so an asynchronous group keeps it unless somebody waits for a commit.
    pub(super) fn patience_with_members(&self, primary: NodeId) -> (&Members, u64) {
        let (planner, rules) = (self.planner, self.planner.rules);
        match self.beacon(primary).filter(|beacon| beacon.may_lead_alone) {
            // A long node timeout is meant for the primary. It must not let a slow replica stop all writes.
            None if self.beacon(primary).is_some_and(is_replicated) => (&planner.lost, rules.stalled_ms_max()),
            None => (&planner.lost, rules.give_up_ms()),
            Some(beacon) if beacon.hindrance().is_some_and(Hindrance::concerns_members) => {
                let mut links = self.group.nodes.iter().filter_map(|node| self.beacon(*node)?.link);
                let has_quick_replica =
                    links.any(|link| link.is_up && link.stalled_ms.max(link.silent_ms) < rules.timeout_ms);
                (&planner.lost, if has_quick_replica { stall_ms(rules.timeout_ms) } else { rules.give_up_ms() })
            }
            Some(_) if self.group.election.is_some() => (&planner.failed, rules.give_up_ms()),
            Some(_) => (&planner.expired, rules.validity_ms()),
        }
    }
}
