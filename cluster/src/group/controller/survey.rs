//! Derives the [`GroupView`] from the map and the beacons.

use super::GroupController;
use crate::group::consensus::AppliedState;
use crate::group::map::{GroupRecord, majority_of};
use crate::group::names::{LogEnd, NodeId};
use crate::group::peers::Peer;
use crate::group::planner::VOTERS_MAX;
use crate::group::view::{GroupState, GroupView, LastPlace, NodeHealth, NodeRole, NodeView, OtherNode};
use std::collections::BTreeMap;

impl GroupController {
    /// The group as this node sees it.
    #[must_use]
    pub fn view(&self) -> GroupView {
        let former = self.data.synced.filter(|place| Some(place.group) == self.group().or(self.identity.former_group));
        let mut view = GroupView {
            service: self.settings.service.clone(),
            own_id: self.identity.id,
            own_name: self.identity.name.clone().unwrap_or_default(),
            own_end: self.synced_end(),
            data_end: former.map_or(self.synced_end(), |place| place.end),
            state: if self.identity.is_removed { GroupState::Removed } else { GroupState::Joining },
            may_have_last_copy: self.may_have_last_copy(false),
            has_lost_writes: self.has_lost_writes,
            is_sharded: self.settings.is_sharded,
            overheard: self.overheard(),
            last_place: self.last_place(),
            obstacle: if self.identity.is_removed { Some(self.way_back().to_owned()) } else { self.obstacle.clone() },
            lacks_peers: self.settings.peers.is_empty(),
            is_cluster: self.settings.is_cluster,
            own_entry: self.own_entry(),
            timeout_ms: self.settings.timeout_ms,
            version: self.version_in_force(),
            ..GroupView::empty()
        };
        let Some(raft) = self.raft.as_ref().filter(|_| !self.identity.is_removed) else { return view };
        let (applied, own) = (&raft.log().applied, self.as_peer());
        let Some((id, group)) = applied.map.group_of(self.identity.id) else { return view };
        let alive = self.peers.alive(self.now_ms, self.settings.timeout_ms);
        let alive = alive.chain(own.as_ref().map(|own| (self.identity.id, own)));
        let alive: BTreeMap<NodeId, &Peer> = alive.filter(|(_, peer)| !peer.beacon.is_stopping).collect();

        let reign = group.current_reign();
        let primary = reign.and_then(|reign| alive.get(&reign.primary).filter(|peer| peer.run == reign.run));
        let committed = primary.and_then(|peer| peer.beacon.committed).filter(|end| end.epoch == group.epoch());
        let is_leading = |peer: &&&Peer| peer.beacon.synced.epoch == group.epoch() && peer.beacon.condition.is_idle;
        view.takes_writes = committed.is_some() || primary.filter(is_leading).is_some();
        view.may_have_last_copy = self.may_have_last_copy(view.takes_writes);
        view.id = id;
        view.epoch = group.epoch();
        view.term = raft.log().term;
        view.map_index = applied.index;
        view.leader = raft.leader();
        view.last_primary = group.reign.as_ref().map(|reign| reign.primary);
        view.is_electing = reign.is_none();
        view.members = group.reign.as_ref().map_or(0, |reign| reign.members.len());
        view.committed_offset = committed.map_or(0, |end| end.offset);
        view.map = self.routes.map.as_ref().map(|(_, map)| map.clone());
        view.is_cluster_down = self.is_cluster_down();
        let others = applied.map.nodes.keys().filter(|node| !group.nodes.contains(node));
        view.others = others.map(|node| (*node, self.survey_other(*node, applied))).collect();
        view.nodes = group.nodes.iter().map(|node| self.survey(*node, (applied, group), &alive, committed)).collect();
        view.nodes.sort_by(|one, other| one.entry.name.cmp(&other.entry.name));

        // No vote or copy is still counted for a node that has left, or still missing for one that has come.
        let is_settled = view.members == view.nodes.iter().filter(|node| node.role.is_member()).count()
            && applied.voters.iter().all(|node| applied.map.nodes.contains_key(node))
            && applied.voters.len() >= applied.map.nodes.len().min(VOTERS_MAX);
        let is_whole = |node: &NodeView| {
            let is_fit = node.hindrance.is_none() && !node.has_lost_writes;
            node.health == NodeHealth::Online && node.role != NodeRole::Joining && is_fit
        };
        view.state = match committed {
            _ if !self.has_majority() => GroupState::NoMajority,
            _ if !view.takes_writes || view.hindrance().is_some() => GroupState::NoPrimary,
            Some(_) if view.nodes.iter().all(is_whole) && is_settled => GroupState::Ok,
            Some(_) | None => GroupState::Degraded,
        };
        view
    }

    fn last_place(&self) -> Option<LastPlace> {
        let (AppliedState { map, index, .. }, group) =
            self.last_state().zip(self.group().or(self.identity.former_group))?;
        Some(LastPlace { cluster: map.id, map_index: *index, group, slots: map.groups.get(&group)?.slots.clone() })
    }

    /// A removed node goes by its last map: its keys are elsewhere only if that has another primary for its group. Any other
    /// node must know that its primary `takes_writes`.
    pub(super) fn may_have_last_copy(&self, takes_writes: bool) -> bool {
        let Some(map) = self.map() else { return true };
        if map.nodes.contains_key(&self.identity.id) && !self.identity.is_removed {
            return !takes_writes;
        }
        let group = self.group().and_then(|group| map.groups.get(&group));
        let primary = group.and_then(GroupRecord::current_reign).map(|reign| reign.primary);
        primary.is_none_or(|primary| primary == self.identity.id)
    }

    /// Whether this node hears a majority of the voters.
    pub(super) fn has_majority(&self) -> bool {
        let Some(voters) = self.raft.as_ref().map(|raft| &raft.log().applied.voters) else { return false };
        voters.iter().filter(|node| !self.is_down(**node)).count() >= majority_of(voters.len())
    }

    fn survey_other(&self, id: NodeId, applied: &AppliedState) -> OtherNode {
        let offset = self.peers.heard.get(&id).map_or(0, |peer| peer.beacon.synced.offset);
        let is_down = self.is_down(id);
        let load = self.peers.heard.get(&id).filter(|_| !is_down && self.is_contact(id)).map(|peer| peer.beacon.load);
        OtherNode { is_down, is_voter: applied.voters.contains(&id), offset, load }
    }

    fn survey(
        &self,
        id: NodeId,
        (applied, group): (&AppliedState, &GroupRecord),
        alive: &BTreeMap<NodeId, &Peer>,
        committed: Option<LogEnd>,
    ) -> NodeView {
        let entry = applied.map.nodes[&id].clone();
        let role = match &group.reign {
            _ if entry.is_arbiter => NodeRole::Arbiter,
            Some(reign) if reign.primary == id && group.election.is_none() => NodeRole::Primary,
            Some(reign) if reign.members.contains(&id) => NodeRole::Member,
            Some(_) | None => NodeRole::Joining,
        };
        let last = alive.get(&id).copied().or(self.peers.heard.get(&id));
        let synced = last.map(|peer| peer.beacon.synced).unwrap_or_default();
        let is_following = |peer: &Peer| {
            let link = peer.beacon.link.filter(|link| link.epoch == group.epoch() && synced.epoch == link.epoch);
            link.is_some_and(|link| link.is_up && link.stalled_ms <= self.settings.timeout_ms)
        };
        let health = match alive.get(&id) {
            None => NodeHealth::Down,
            Some(peer) if matches!(role, NodeRole::Primary | NodeRole::Arbiter) || is_following(peer) => {
                NodeHealth::Online
            }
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
            safety: last.and_then(|peer| peer.beacon.condition.safety),
            run: last.map(|peer| peer.run),
            newest_version: last.map(|peer| peer.newest_version),
            priority: last.map_or(0, |peer| peer.beacon.priority),
            load: alive.get(&id).map(|peer| peer.beacon.load),
        }
    }
}
