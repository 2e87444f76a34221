//! Derives the [`GroupView`] from the map and the beacons.

use super::GroupController;
use super::hearsay::overheard;
use super::local::LocalNode;
use crate::group::consensus::AppliedState;
use crate::group::map::GroupRecord;
use crate::group::names::{LogEnd, NodeId};
use crate::group::peers::Peer;
use crate::group::planner::VOTERS_USUAL;
use crate::group::view::{GroupState, GroupView, NodeHealth, NodeRole, NodeView, OtherNode};
use std::collections::BTreeMap;

impl GroupController {
    /// The group as this node sees it.
    #[must_use]
    pub fn view(&self) -> GroupView {
        let former = self.local.data.synced.filter(|place| {
            Some(place.group) == self.local.membership.group().or(self.local.membership.identity().former_group)
        });
        let mut view = GroupView {
            service: self.local.settings.service.clone(),
            own_id: self.local.id(),
            own_name: self.local.membership.identity().name.clone().unwrap_or_default(),
            own_end: self.local.synced_end(),
            data_end: former.map_or(self.local.synced_end(), |place| place.end),
            state: if self.local.membership.is_removed() { GroupState::Removed } else { GroupState::Joining },
            may_have_last_copy: self.local.membership.may_have_last_copy(false),
            has_lost_writes: self.local.run.has_lost_writes(),
            is_unsure: self.local.run.unsure_epoch().is_some(),
            is_sharded: self.local.settings.is_sharded,
            overheard: overheard(&self.local),
            last_place: self.local.membership.last_place(),
            obstacle: if self.local.membership.is_removed() {
                Some(self.local.way_back().to_owned())
            } else {
                self.admission.obstacle()
            },
            lacks_peers: self.local.settings.peers.is_empty(),
            is_cluster: self.local.settings.is_cluster,
            own_entry: self.local.own_entry(),
            timeout_ms: self.local.settings.rules.timeout_ms,
            version: self.local.version_in_force(),
            ..GroupView::empty()
        };
        let Some(raft) = self.local.membership.raft().filter(|_| !self.local.membership.is_removed()) else {
            return view;
        };
        let applied = &raft.log().applied;
        let own = self.as_peer();
        let Some((id, group)) = applied.map.group_of(self.local.id()) else { return view };
        let alive = self.local.alive();
        let alive = alive.chain(own.as_ref().map(|own| (self.local.id(), own)));
        let alive: BTreeMap<NodeId, &Peer> = alive.filter(|(_, peer)| !peer.beacon.is_stopping).collect();

        let reign = group.current_reign();
        let primary = reign.and_then(|reign| alive.get(&reign.primary).filter(|peer| peer.run == reign.run));
        let committed = primary.and_then(|peer| peer.beacon.committed).filter(|end| end.epoch == group.epoch());
        let is_leading = |peer: &&&Peer| peer.beacon.synced.epoch == group.epoch() && peer.beacon.condition.is_idle;
        view.takes_writes = committed.is_some() || primary.filter(is_leading).is_some();
        view.may_have_last_copy = self.local.membership.may_have_last_copy(view.takes_writes);
        view.id = id;
        view.epoch = group.epoch();
        view.term = raft.log().term;
        view.map_index = applied.index;
        view.leader = raft.leader();
        view.last_primary = group.reign.as_ref().map(|reign| reign.primary);
        view.is_electing = reign.is_none();
        view.members = group.reign.as_ref().map_or(0, |reign| reign.members.len());
        view.is_unanimous = reign.is_some_and(|reign| reign.is_unanimous);
        view.committed_offset = committed.map_or(0, |end| end.offset);
        view.map = self.routes.map().cloned();
        view.is_cluster_down = self.routes.is_cluster_down(&self.local);
        let others = applied.map.nodes.keys().filter(|node| !group.nodes.contains(node));
        view.others = others.map(|node| (*node, survey_other(&self.local, *node, applied))).collect();
        view.nodes =
            group.nodes.iter().map(|node| survey(&self.local, *node, (applied, group), &alive, committed)).collect();
        view.nodes.sort_by(|one, other| one.entry.name.cmp(&other.entry.name));

        // No vote or copy is still counted for a node that has left, or still missing for one that has come.
        let is_settled = view.members == view.nodes.iter().filter(|node| node.role.is_member()).count()
            && applied.voters.iter().all(|node| applied.map.nodes.contains_key(node))
            && applied.voters.len() >= applied.map.nodes.len().min(VOTERS_USUAL);
        let is_whole = |node: &NodeView| {
            let is_fit = node.hindrance.is_none() && !node.has_lost_writes && !node.is_unsure;
            node.health == NodeHealth::Online && node.role != NodeRole::Joining && is_fit
        };
        view.state = match committed {
            _ if !self.local.has_majority() => GroupState::NoMajority,
            _ if !view.takes_writes || view.hindrance().is_some() => GroupState::NoPrimary,
            Some(_) if view.nodes.iter().all(is_whole) && is_settled => GroupState::Ok,
            Some(_) | None => GroupState::Degraded,
        };
        view
    }
}

fn survey_other(local: &LocalNode, id: NodeId, applied: &AppliedState) -> OtherNode {
    let offset = local.peers.heard.get(&id).map_or(0, |peer| peer.beacon.synced.offset);
    let is_down = local.is_down(id);
    let load =
        local.peers.heard.get(&id).filter(|_| !is_down && local.membership.is_contact(id)).map(|peer| peer.beacon.load);
    OtherNode { is_down, is_voter: applied.voters.contains(&id), offset, load }
}

fn survey(
    local: &LocalNode,
    id: NodeId,
    (applied, group): (&AppliedState, &GroupRecord),
    alive: &BTreeMap<NodeId, &Peer>,
    committed: Option<LogEnd>,
) -> NodeView {
    let entry = local.relocation.screen(&applied.map.nodes[&id]);
    let role = match &group.reign {
        _ if entry.is_arbiter => NodeRole::Arbiter,
        Some(reign) if reign.primary == id && group.election.is_none() => NodeRole::Primary,
        Some(reign) if reign.members.contains(&id) => NodeRole::Member,
        Some(_) | None => NodeRole::Joining,
    };
    let last = alive.get(&id).copied().or(local.peers.heard.get(&id));
    let synced = last.map(|peer| peer.beacon.synced).unwrap_or_default();
    let is_following = |peer: &Peer| {
        let link = peer.beacon.link.filter(|link| link.epoch == group.epoch() && synced.epoch == link.epoch);
        link.is_some_and(|link| link.is_up && link.stalled_ms <= local.settings.rules.timeout_ms)
    };
    let health = match alive.get(&id) {
        None => NodeHealth::Down,
        Some(peer) if matches!(role, NodeRole::Primary | NodeRole::Arbiter) || is_following(peer) => NodeHealth::Online,
        Some(_) => NodeHealth::Syncing,
    };
    let has_lag = matches!(role, NodeRole::Member | NodeRole::Joining);
    NodeView {
        id,
        entry,
        role,
        is_voter: applied.voters.contains(&id),
        health,
        synced,
        lag_bytes: committed.filter(|_| has_lag).map_or(0, |end| end.offset.saturating_sub(synced.offset)),
        hindrance: alive.get(&id).and_then(|peer| peer.beacon.hindrance()),
        has_lost_writes: last.is_some_and(|peer| peer.beacon.condition.has_lost_writes),
        is_unsure: last.is_some_and(|peer| peer.beacon.condition.unsure_epoch.is_some()),
        safety: last.and_then(|peer| peer.beacon.condition.safety),
        run: last.map(|peer| peer.run),
        newest_version: last.map(|peer| peer.newest_version),
        priority: last.map_or(0, |peer| peer.beacon.priority),
        load: alive.get(&id).map(|peer| peer.beacon.load),
    }
}
