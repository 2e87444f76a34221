//! Which nodes vote: five that are alive, spread over zones or else hosts, and then over groups.
//!
//! In a cluster without a quorum, most voters are primaries where the zones allow it, so that the loss of replicas stops nothing.
//! With seven groups or more, the voters grow with them, because Redis outlives the loss of any minority of its primaries.

use super::replicated::is_replicated;
use super::{Decision, Planner};
use crate::group::consensus::{AppliedState, VoterChange};
use crate::group::map::{ClusterMap, majority_of};
use crate::group::names::{Members, NodeId};
use crate::group::node_entry::NodeEntry;
use crate::group::peers::Peer;

pub(in crate::group) const VOTERS_USUAL: usize = 5;
/// Each voter hears every node.
const VOTERS_MAX: usize = 9;

/// An odd number, because one more voter would let no more of them fail.
fn voters_wanted(map: &ClusterMap) -> usize {
    let groups = map.groups.values().filter(|group| !group.slots.is_empty()).count();
    (groups.saturating_sub(1) | 1).clamp(VOTERS_USUAL, VOTERS_MAX)
}

/// How many of the other `voters` share the node's zone, and how many its group.
fn voters_nearby(map: &ClusterMap, voters: &Members, node: NodeId) -> (usize, usize) {
    let zone_of = |node: &NodeId| map.nodes.get(node).map(NodeEntry::zone_or_host);
    let others = || voters.iter().filter(|voter| **voter != node);
    let in_zone = others().filter(|voter| zone_of(voter) == zone_of(&node)).count();
    (in_zone, others().filter(|voter| map.homes.get(voter) == map.homes.get(&node)).count())
}

/// The voters of a new cluster. The founder is one of them, because it invites the others.
pub(in crate::group) fn first_voters(map: &ClusterMap, founder: NodeId) -> Members {
    let mut voters = Members::from([founder]);
    while voters.len() < voters_wanted(map).min(map.nodes.len()) {
        let others = map.nodes.keys().copied().filter(|node| !voters.contains(node));
        voters.extend(others.min_by_key(|node| voters_nearby(map, &voters, *node)));
    }
    voters
}

impl Planner<'_> {
    /// Makes Raft's nodes those of the map. A lost voter gives its vote to a learner that is alive.
    pub(super) fn change_voters(&self) -> Option<Decision> {
        let AppliedState { voters, learners, map, .. } = self.applied;
        let change = |change| Some(Decision::ChangeVoters(change));
        let new: Members = map.nodes.keys().copied().filter(|node| !self.applied.includes(*node)).collect();
        if !map.nodes.contains_key(&self.leader) && voters.len() > 1 {
            return self.other_voters().next().map(Decision::Transfer);
        }
        let is_gone = |node: &&NodeId| !map.nodes.contains_key(node) && **node != self.leader;
        if let Some(gone) = voters.iter().chain(learners).find(is_gone) {
            return change(VoterChange::Remove(*gone));
        }
        if !new.is_empty() {
            return change(VoterChange::AddLearners(new));
        }
        let worst = self.worst_of(voters);
        let wanted = voters_wanted(map);
        if voters.len() > wanted {
            return change(VoterChange::Demote(worst?));
        }
        let fit = learners.iter().copied().filter(|node| self.in_step.contains(node) && self.beacon(*node).is_some());
        let best = fit.clone().min_by_key(|node| self.rank(voters, *node))?;
        let is_better = |worst| {
            let ((is_lost, in_its_zone, ..), (_, in_best_zone, ..)) =
                (self.rank(voters, worst), self.rank(voters, best));
            is_lost || in_best_zone < in_its_zone
        };
        if voters.len() < wanted || worst.is_some_and(is_better) {
            return change(VoterChange::AddVoter(best));
        }
        let lacks_primaries = voters.iter().filter(|node| self.is_favoured(**node)).count() < majority_of(wanted);
        let replaces_replica = |node: &NodeId| {
            let with_it = voters.iter().copied().chain([*node]).collect();
            self.worst_of(&with_it).is_some_and(|worst| !self.is_favoured(worst))
        };
        let mut primaries = fit.filter(|node| lacks_primaries && self.is_favoured(*node));
        change(VoterChange::AddVoter(primaries.find(replaces_replica)?))
    }

    /// Whether the node is a primary with slots in a cluster that waits for no quorum.
    fn is_favoured(&self, node: NodeId) -> bool {
        let group = self.map().group_of(node).map(|(_, group)| group);
        self.beacon(node).is_some_and(|beacon| beacon.may_lead_alone || is_replicated(beacon))
            && group.is_some_and(|group| !group.slots.is_empty() && group.shown_primary() == Some(node))
    }

    /// The lowest is the best voter beside the other `voters`.
    fn rank(&self, voters: &Members, node: NodeId) -> (bool, usize, bool, usize) {
        let (in_zone, in_group) = voters_nearby(self.map(), voters, node);
        (self.lost.contains(&node), in_zone, !self.is_favoured(node), in_group)
    }

    fn worst_of(&self, voters: &Members) -> Option<NodeId> {
        voters.iter().copied().filter(|node| *node != self.leader).max_by_key(|node| self.rank(voters, *node))
    }

    /// If a primary led Raft too, its death would cost two elections.
    pub(super) fn leave_to_replica(&self) -> Option<Decision> {
        let reign_of =
            |node: NodeId| self.map().group_of(node)?.1.current_reign().filter(|reign| reign.primary == node);
        reign_of(self.leader).filter(|reign| reign.is_active)?;
        let is_sound = |node| self.beacon(node).is_some_and(|it| it.can_copy() && !it.condition.has_slow_saves);
        self.other_voters()
            .find(|node| reign_of(*node).is_none() && is_sound(*node) && !self.misses_a_node(*node))
            .map(Decision::Transfer)
    }

    /// A voter that hears the nodes which this leader only overhears, and all others too.
    pub(super) fn better_listener(&self) -> Option<NodeId> {
        let hears_all = |voter: &NodeId| {
            let beacon = self.beacon(*voter).filter(|it| it.can_copy() && !it.condition.has_slow_saves);
            beacon.is_some_and(|it| self.overheard.iter().all(|node| it.hears(*node))) && !self.misses_a_node(*voter)
        };
        self.other_voters().find(hears_all).filter(|_| !self.overheard.is_empty())
    }

    /// Whether a voter does not hear a node that this leader hears.
    fn misses_a_node(&self, voter: NodeId) -> bool {
        let unheard = self.beacon(voter).and_then(|beacon| beacon.unheard.as_ref());
        let is_fresh = |peer: &&Peer| self.now_ms.saturating_sub(peer.heard_ms) <= self.rules.timeout_ms / 4;
        unheard
            .into_iter()
            .flatten()
            .any(|node| self.alive.get(node).is_some_and(is_fresh) && !self.lost.contains(node))
    }

    fn other_voters(&self) -> impl Iterator<Item = NodeId> {
        // A node that was heard a moment ago is unlikely to be the one that has just died.
        let is_fresh = |peer: &&Peer| self.now_ms.saturating_sub(peer.heard_ms) <= self.rules.timeout_ms / 4;
        self.applied.voters.iter().copied().filter(move |node| {
            *node != self.leader
                && self.map().nodes.contains_key(node)
                && self.in_step.contains(node)
                && !self.lost.contains(node)
                && self.alive.get(node).is_some_and(is_fresh)
        })
    }
}
