//! Derives the [`GroupView`] from the map and the beacons.

use super::GroupController;
use crate::group::consensus::AppliedState;
use crate::group::map::majority_of;
use crate::group::names::{LogEnd, NodeId};
use crate::group::peers::Peer;
use crate::group::view::{GroupState, GroupView, NodeHealth, NodeRole, NodeView};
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
            obstacle: self.obstacle.clone(),
            lacks_peers: self.settings.peers.is_empty(),
            timeout_ms: self.settings.timeout_ms,
            ..GroupView::empty()
        };
        let Some(raft) = self.raft.as_ref().filter(|_| !self.identity.is_removed) else { return view };
        let (applied, own) = (&raft.log().applied, self.as_peer());
        let alive = self.peers.alive(self.now_ms, self.settings.timeout_ms);
        let alive = alive.chain(own.as_ref().map(|own| (self.identity.id, own)));
        let alive: BTreeMap<NodeId, &Peer> = alive.filter(|(_, peer)| !peer.beacon.is_stopping).collect();

        let reign = applied.map.current_reign();
        let primary = reign.and_then(|reign| alive.get(&reign.primary).filter(|peer| peer.run == reign.run));
        let committed = primary.and_then(|peer| peer.beacon.committed).filter(|end| end.epoch == applied.map.epoch());
        view.id = applied.map.id;
        view.epoch = applied.map.epoch();
        view.term = raft.log().term;
        view.map_index = applied.index;
        view.leader = raft.leader();
        view.last_primary = applied.map.reign.as_ref().map(|reign| reign.primary);
        view.is_electing = reign.is_none();
        view.members = applied.map.reign.as_ref().map_or(0, |reign| reign.members.len());
        view.committed_offset = committed.map_or(0, |end| end.offset);
        view.nodes = applied.map.nodes.keys().map(|node| self.survey(*node, applied, &alive, committed)).collect();
        view.nodes.sort_by(|one, other| one.entry.name.cmp(&other.entry.name));

        let has_majority =
            applied.voters.iter().filter(|node| alive.contains_key(node)).count() >= majority_of(applied.voters.len());
        let is_whole = |node: &NodeView| node.health == NodeHealth::Online && node.role != NodeRole::Joining;
        view.state = match committed {
            _ if !has_majority => GroupState::NoMajority,
            None => GroupState::NoPrimary,
            Some(_) if view.nodes.iter().all(is_whole) && view.is_settled(applied.voters.len()) => GroupState::Ok,
            Some(_) => GroupState::Degraded,
        };
        view
    }

    fn survey(
        &self,
        id: NodeId,
        applied: &AppliedState,
        alive: &BTreeMap<NodeId, &Peer>,
        committed: Option<LogEnd>,
    ) -> NodeView {
        let (map, entry) = (&applied.map, applied.map.nodes[&id].clone());
        let role = match &map.reign {
            _ if entry.is_arbiter => NodeRole::Arbiter,
            Some(reign) if reign.primary == id && map.election.is_none() => NodeRole::Primary,
            Some(reign) if reign.members.contains(&id) => NodeRole::Member,
            Some(_) | None => NodeRole::Joining,
        };
        let last = alive.get(&id).copied().or(self.peers.heard.get(&id));
        let synced = last.map(|peer| peer.beacon.synced).unwrap_or_default();
        let is_following = |peer: &Peer| {
            let link = peer.beacon.link.filter(|link| link.epoch == map.epoch() && synced.epoch == link.epoch);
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
            is_disk_failing: alive.get(&id).is_some_and(|peer| peer.beacon.is_disk_failing),
            priority: last.map_or(0, |peer| peer.beacon.priority),
        }
    }
}
