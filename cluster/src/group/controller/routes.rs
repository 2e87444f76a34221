//! What a node routes requests by: a copy of the map, and whether the cluster is down.

use super::{Assignment, Duty, GroupAction, GroupController, SlotAssignment};
use crate::group::map::{ClusterMap, GroupRecord};
use crate::group::names::{GroupId, NodeId};
use crate::group::peers::Peer;
use simurgh_protocol::HashSlot;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Default)]
pub(super) struct RouteState {
    /// The map, with the index that it has.
    pub map: Option<(u64, Arc<ClusterMap>)>,
    pub assigned_slots: usize,
    /// Since when each group with slots has been without a primary that answers.
    unserved_since_ms: BTreeMap<GroupId, u64>,
    /// What the actor was told last: whether the cluster is down, and whether this node is behind.
    told: Option<(bool, bool)>,
}

impl GroupController {
    /// Ends the node's duty in a group that it has left. Otherwise a primary would serve the slots of its new group for a moment.
    pub(super) fn leave_former_group(&mut self) {
        let group = self.group();
        let has_left = |it: &&mut Assignment| group.is_some() && it.group != group && it.duty != Duty::Idle;
        if let Some(former) = self.assignment.as_mut().filter(has_left) {
            former.duty = Duty::Idle;
            self.actions.push(GroupAction::Assign(former.clone()));
        }
    }

    pub(super) fn follow_routes(&mut self) {
        let applied = self.raft.as_ref().filter(|_| !self.identity.is_removed).map(|raft| &raft.log().applied);
        let known = self.routes.map.as_ref().map(|(index, map)| (*index, map.id));
        let is_new = known != applied.map(|applied| (applied.index, applied.map.id));
        if is_new {
            self.routes.map = applied.map(|applied| (applied.index, Arc::new(applied.map.clone())));
            self.routes.assigned_slots = applied.map_or(0, |applied| applied.map.assigned_slots().len());
        }
        if is_new && self.lacks_cluster_mode() {
            self.warn("This node takes no part in its cluster, because it lacks cluster-enabled yes".to_owned());
        }
        if !self.settings.is_cluster {
            return;
        }
        self.note_unserved();
        let is_behind = self.record().is_some_and(|group| self.synced_end() < group.arrived);
        let news = (self.is_cluster_down(), is_behind);
        if self.routes.told.replace(news) != Some(news) || is_new {
            let assigned = |((_, map), group)| SlotAssignment { map, group, is_cluster_down: news.0, is_behind };
            self.actions.push(GroupAction::Route(self.routes.map.clone().zip(self.group()).map(assigned)));
        }
    }

    /// A node without a majority cannot tell a failed group from its own isolation, so it lets its primary serve on.
    fn note_unserved(&mut self) {
        let has_majority = self.has_majority();
        let groups = self.map().filter(|_| has_majority).into_iter().flat_map(|map| &map.groups);
        let is_served = |group: &GroupRecord| {
            group.current_reign().is_some_and(|reign| !self.is_down(reign.primary) || self.is_overheard(reign.primary))
        };
        let unserved = groups.filter(|(_, group)| !group.slots.is_empty() && !is_served(group));
        let since_ms = |id| self.routes.unserved_since_ms.get(id).copied().unwrap_or(self.now_ms);
        self.routes.unserved_since_ms = unserved.map(|(id, _)| (*id, since_ms(id))).collect();
    }

    /// Whether the node is silent, as this node or else the leader hears it.
    pub(super) fn is_down(&self, node: NodeId) -> bool {
        if node == self.identity.id || !self.is_contact(node) {
            return node != self.identity.id && self.map().is_some_and(|map| map.down.contains(&node));
        }
        let is_alive = |peer: &&Peer| self.now_ms.saturating_sub(peer.heard_ms) <= self.settings.timeout_ms;
        self.peers.heard.get(&node).filter(is_alive).is_none_or(|peer| peer.beacon.is_stopping)
    }

    pub(super) fn is_cluster_down(&self) -> bool {
        // A failover that works has ended by then.
        let patience_ms = self.settings.failover_ms + self.settings.timeout_ms;
        let has_failed = self.routes.unserved_since_ms.values().any(|since_ms| self.now_ms - since_ms > patience_ms);
        let is_covered = self.routes.assigned_slots == usize::from(HashSlot::COUNT) && !has_failed;
        self.routes.assigned_slots == 0 || (self.settings.requires_coverage && !is_covered)
    }
}
