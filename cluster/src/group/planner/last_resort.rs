//! The election in a group that has no complete copy left, in a cluster that waits for no quorum. Redis would serve whatever it has found.
//!
//! The writes are lost by then, so this gives up none. It waits for every node that may have more.

use super::reigns::ReignPlanner;
use crate::group::map::{Election, MapEntry};
use crate::group::names::NodeId;

impl ReignPlanner<'_> {
    /// Chooses the best copy, once no better one can turn up.
    pub(super) fn appoint_best_left(&self, election: Election) -> Option<MapEntry> {
        let (group, data_nodes) = (self.group, self.data_nodes());
        let reign = group.reign.as_ref().filter(|_| self.is_patient())?;
        let promises = self.promises(&data_nodes, election);
        let (&primary, &end) = promises.iter().max_by_key(|(node, end)| (**end, **node == reign.primary))?;
        let mut absent = data_nodes.iter().filter(|node| !promises.contains_key(node));
        let is_cache = |node: &NodeId| self.beacon(*node).is_some_and(|beacon| beacon.condition.is_cache);
        let is_replaced = |node: &NodeId| !group.nodes.contains(node);
        let has_lost_writes = |node: &NodeId| self.beacon(*node).is_some_and(|it| it.condition.has_lost_writes);
        let mut counted = group.member_sets.iter().flatten();

        let is_due = if promises.keys().all(is_cache) {
            // A replica that has been silent for so long has most likely lost its keys too. The primary may have the only snapshot.
            absent.all(|node| *node != reign.primary && self.planner.failed.contains(node))
        } else {
            // The folder of a node that an empty one has replaced may still exist. So may the keys that a migration has brought.
            let may_exist = end.epoch == 0 && counted.clone().any(is_replaced);
            // A member that was forgotten still has its writes, and would be reset once the group has another primary.
            let is_forgotten = counted.clone().any(|node| self.planner.map().removed.contains(node));
            absent.next().is_none() && !is_forgotten && !may_exist && end >= group.arrived
        };
        let has_loss = counted.any(|node| is_replaced(node) || has_lost_writes(node));
        let run = self.planner.alive[&primary].run;
        (is_due && has_loss && !self.may_hold_lease(&promises)).then(|| MapEntry::Appoint {
            epoch: election.epoch,
            primary,
            run,
            members: [primary].into(),
            is_unanimous: self.wants_unanimity(primary),
        })
    }
}
