//! What a node routes requests by: a copy of the map, and whether the cluster is down.

use super::hearsay::is_overheard;
use super::local::LocalNode;
use super::outbox::Outbox;
use super::{GroupAction, SlotAssignment};
use crate::group::condition::Hindrance;
use crate::group::map::{ClusterMap, GroupRecord, majority_of};
use crate::group::names::{GroupId, NodeId};
use simurgh_protocol::HashSlot;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Default)]
pub(super) struct Routes {
    /// The map, with the index that it has.
    map: Option<(u64, Arc<ClusterMap>)>,
    /// How many addresses it was screened for.
    screened: usize,
    assigned_slots: usize,
    /// Since when each group with slots has been without a primary that answers.
    unserved_since_ms: BTreeMap<GroupId, u64>,
    /// What the actor was told last: whether the cluster is down, and whether this node is behind.
    told: Option<(bool, bool)>,
}

impl Routes {
    pub fn map(&self) -> Option<&Arc<ClusterMap>> {
        self.map.as_ref().map(|(_, map)| map)
    }

    pub fn assigned_slots(&self) -> usize {
        self.assigned_slots
    }

    pub fn follow(&mut self, local: &LocalNode, outbox: &mut Outbox) {
        let applied = local.membership.applied().filter(|_| !local.membership.is_removed());
        let known = self.map.as_ref().map(|(index, map)| (*index, map.id));
        let is_new = known != applied.map(|applied| (applied.index, applied.map.id))
            || self.screened != local.relocation.count();
        if is_new {
            let screen = |mut map: ClusterMap| {
                map.nodes
                    .values_mut()
                    .filter(|_| local.relocation.count() > 0)
                    .for_each(|it| *it = local.relocation.screen(it));
                map
            };
            self.screened = local.relocation.count();
            self.map = applied.map(|applied| (applied.index, Arc::new(screen(applied.map.clone()))));
            self.assigned_slots = applied.map_or(0, |applied| applied.map.assigned_slots().len());
        }
        if is_new && local.lacks_cluster_mode() {
            outbox.warn("This node takes no part in its cluster, because it lacks cluster-enabled yes".to_owned());
        }
        if !local.settings.is_cluster {
            return;
        }
        self.note_unserved(local);
        let is_behind = local.membership.record().is_some_and(|group| local.synced_end() < group.arrived);
        let news = (self.is_cluster_down(local), is_behind);
        if self.told.replace(news) != Some(news) || is_new {
            let is_cluster_down = news.0;
            let assigned = |((_, map), group)| SlotAssignment { map, group, is_cluster_down, is_behind };
            outbox.push(GroupAction::Route(self.map.clone().zip(local.membership.group()).map(assigned)));
        }
    }

    /// A node without a majority cannot tell a failed group from its own isolation, so it lets its primary serve on.
    fn note_unserved(&mut self, local: &LocalNode) {
        let has_majority = local.has_majority();
        let groups = local.map().filter(|_| has_majority).into_iter().flat_map(|map| &map.groups);
        let is_served = |group: &GroupRecord| {
            group
                .current_reign()
                .is_some_and(|reign| !local.is_down(reign.primary) || is_overheard(local, reign.primary))
        };
        let unserved = groups.filter(|(_, group)| !group.slots.is_empty() && !is_served(group));
        let since_ms = |id| self.unserved_since_ms.get(id).copied().unwrap_or(local.now_ms);
        self.unserved_since_ms = unserved.map(|(id, _)| (*id, since_ms(id))).collect();
    }

    pub fn is_cluster_down(&self, local: &LocalNode) -> bool {
        // A failover that works has ended by then.
        let patience_ms = local.settings.rules.failover_ms + local.settings.rules.timeout_ms;
        let is_overdue = self.unserved_since_ms.values().any(|since_ms| local.now_ms - since_ms > patience_ms);
        let was_down = self.told.is_some_and(|(is_down, _)| is_down);
        let has_failed = is_overdue && (was_down || !do_scripts_delay_verdict(local));
        let is_covered = self.assigned_slots == usize::from(HashSlot::COUNT) && !has_failed;
        self.assigned_slots == 0 || (local.settings.requires_coverage && !is_covered)
    }
}

/// Redis closes all slots once a majority of its primaries has found a failure, and one that is busy with a script finds none. A
/// cluster without a quorum closes its sound slots no sooner.
fn do_scripts_delay_verdict(local: &LocalNode) -> bool {
    let Some(map) = local.map().filter(|_| local.settings.rules.is_patient()) else { return false };
    let owners = map.groups.values().filter(|group| !group.slots.is_empty());
    let primaries: Vec<NodeId> = owners.filter_map(GroupRecord::shown_primary).collect();
    let alive = || primaries.iter().copied().filter(|node| !local.is_down(*node));
    let busy = alive().filter(|node| local.hindrance_of(*node) == Some(Hindrance::Script)).count();
    busy > 0 && alive().count() - busy < majority_of(primaries.len())
}
