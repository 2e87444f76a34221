//! What `group-durability replicated` adds to an election: members that may have lost what they had not synced, and leases.

use super::reigns::{BACKOFF_TIMEOUTS, ReignPlanner};
use crate::group::map::Reign;
use crate::group::message::Beacon;
use crate::group::names::{LogEnd, Members, NodeId};
use simurgh_protocol::config::GroupDurability;
use simurgh_protocol::planted;
use std::collections::BTreeMap;

pub(super) fn is_replicated(beacon: &Beacon) -> bool {
    beacon.durability() == Some(GroupDurability::Replicated)
}

impl ReignPlanner<'_> {
    /// Whether all nodes of the group that answer are part of a cluster that waits for no quorum.
    pub(super) fn is_patient(&self) -> bool {
        let is_in_cluster = self.planner.map().nodes.len() > self.group.nodes.len();
        self.holds_for_all_heard(|it| it.may_lead_alone || (is_in_cluster && is_replicated(it))).unwrap_or(false)
    }

    /// Whether the group has `replicated`. One that is silent counts as the leader's own does.
    pub(super) fn has_replicated_rules(&self) -> bool {
        self.holds_for_all_heard(is_replicated).unwrap_or(self.planner.rules.is_replicated)
    }

    /// Whether a member that answers may replace the primary. An election that stayed open would go to the first node that returns.
    pub(super) fn has_willing_member(&self, reign: &Reign) -> bool {
        let others = reign.members.iter().filter(|node| **node != reign.primary);
        others.filter_map(|node| self.beacon(*node)).any(|beacon| !beacon.refuses_failover)
    }

    /// Whether the primary's slow disk still keeps it from its new epoch. If that cost the members their places, they would catch up, and
    /// their return would begin the same wait again.
    pub(super) fn is_slow_to_begin(&self, primary: NodeId) -> bool {
        let is_behind = |beacon: &Beacon| beacon.condition.has_slow_saves && beacon.synced.epoch < self.group.epoch();
        self.group.election.is_none()
            && self.epoch_age_ms < self.planner.rules.slow_save_ms()
            && self.beacon(primary).is_some_and(|beacon| is_replicated(beacon) && is_behind(beacon))
    }

    /// A node with a slow disk may miss the start of the epoch that admits it, and writes wait for it meanwhile. So it is tried seldom.
    pub(super) fn must_wait_to_return(&self, beacon: &Beacon) -> bool {
        is_replicated(beacon)
            && beacon.condition.has_slow_saves
            && self.epoch_age_ms < BACKOFF_TIMEOUTS * self.planner.rules.timeout_ms
    }

    pub(super) fn unsure_epoch(&self, node: NodeId) -> Option<u64> {
        self.beacon(node)?.condition.unsure_epoch
    }

    /// Whether a member can vouch for its log only after the start of another epoch.
    pub(super) fn has_unsure_member(&self, reign: &Reign) -> bool {
        reign.members.iter().any(|node| self.unsure_epoch(*node) >= Some(reign.epoch))
    }

    /// Whether none of the `members` that are left has a log beyond `end`. What their machines have lost is gone either way.
    pub(super) fn is_best_left(&self, members: &Members, end: LogEnd, promises: &BTreeMap<NodeId, LogEnd>) -> bool {
        members.intersection(&self.group.nodes).all(|node| promises.get(node).is_some_and(|own| *own <= end))
    }

    /// Whether the former primary may still answer reads. Its own promise ends its lease.
    pub(super) fn may_hold_lease(&self, promises: &BTreeMap<NodeId, LogEnd>) -> bool {
        planted!(EarlySuccessor, return false);
        self.group.reign.as_ref().is_some_and(|reign| !promises.contains_key(&reign.primary))
            && promises.keys().filter_map(|node| self.beacon(*node)).any(|beacon| beacon.condition.has_open_grant)
    }

    /// Whether the node is the former primary in a new run. Its restart alone is no reason to move its clients.
    pub(super) fn has_returned(&self, node: NodeId) -> bool {
        let is_new_run = |reign: &Reign| self.planner.alive.get(&node).is_some_and(|peer| peer.run != reign.run);
        self.group.reign.as_ref().is_some_and(|reign| reign.primary == node && is_new_run(reign))
            && self.beacon(node).is_some_and(is_replicated)
    }
}
