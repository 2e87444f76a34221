//! Going on after the majority of a cluster's voters is gone. One node takes its last map as agreed, and becomes the only voter.
//!
//! Its term and its index leap far ahead, so Raft gives that map to every other node, also to one that returns much later. The planner
//! then adds voters as usual.
//!
//! That happens by itself only if all nodes of the map are there, and most voters have given up their ids, as after a start from
//! copies of the folders. No other leader can exist then, and no node has acted on a newer map. Otherwise it takes an operator.

use super::GroupController;
use super::local::LocalNode;
use crate::group::consensus::AppliedState;
use crate::group::map::{ClusterMap, MapChange, Successors, majority_of};
use crate::group::names::NodeId;
use crate::group::peers::Peer;
use std::collections::BTreeMap;

/// More entries than the lost majority could commit by itself.
const LEAP_MIN: u64 = 1 << 20;
/// If two nodes recover at once, one must clearly be ahead. So a leap also has a random number of these steps.
const LEAP_STEP: u64 = 1 << 10;
const LEAP_STEPS_MAX: u64 = 1 << 14;

/// The nodes that are there, by the id that the last map has for each. Each comes with its present id.
type Attendance<'a> = BTreeMap<NodeId, (NodeId, &'a Peer)>;

impl GroupController {
    /// The names of the nodes that a recovery without an operator waits for.
    fn absent_names(&self) -> Vec<String> {
        let Some((applied, own)) = self.local.membership.last_state().zip(self.as_peer()) else { return Vec::new() };
        let attendance = attendance(&self.local, &applied.map, &own);
        let absent = applied.map.nodes.iter().filter(|(node, _)| !attendance.contains_key(node));
        absent.map(|(_, entry)| entry.address.to_string()).collect()
    }

    /// Why a node outside any cluster cannot join its former one.
    pub(super) fn awaited_for_recovery(&self) -> String {
        let absent = self.absent_names();
        let awaited = if absent.is_empty() { "a majority of the voters".to_owned() } else { absent.join(", ") };
        format!(
            "its cluster has no leader, and it waits for {awaited}. If they are gone for good or have new addresses, run \
             `simurgh cluster recover` with the addresses of all nodes that run"
        )
    }

    pub(super) fn recover_if_all_are_back(&mut self) {
        let has_successors = self.local.membership.former().is_some()
            || self.local.alive().any(|(_, it)| it.beacon.condition.former_id.is_some());
        if !has_successors || !self.local.keeps_ids() || self.local.membership.is_removed() {
            return;
        }
        let Some((applied, own)) = self.local.membership.last_state().zip(self.as_peer()) else { return };
        let attendance = attendance(&self.local, &applied.map, &own);
        let is_settled = |(known, (node, peer)): (&NodeId, &(NodeId, &Peer))| known != node || peer.beacon.is_vetted;
        let has_vote = |voter: &&NodeId| attendance.get(voter).is_some_and(|(node, _)| node == *voter);
        let best = attendance.values().max_by_key(|(node, peer)| (peer.beacon.map_index, *node));
        let leads = |peer: &Peer| {
            peer.cluster == Some(applied.map.id) && peer.beacon.leader.as_ref() == Some(&peer.beacon.node.address)
        };
        let is_due = !self.local.alive().any(|(_, peer)| leads(peer))
            && attendance.len() == applied.map.nodes.len()
            && attendance.iter().all(is_settled)
            && applied.voters.iter().filter(has_vote).count() < majority_of(applied.voters.len())
            && best.is_some_and(|(node, _)| *node == self.local.id());
        if is_due {
            // After a refusal, the next event decides again.
            let _ = self.recover();
        }
    }

    /// CLUSTER RECOVER.
    pub(super) fn recover(&mut self) -> Result<(), String> {
        let Some((last, own)) =
            self.local.membership.last_state().zip(self.as_peer()).filter(|_| !self.local.membership.is_removed())
        else {
            return Err("this node has no map of a cluster that it is part of. See GROUP STATUS".to_owned());
        };
        let attendance = attendance(&self.local, &last.map, &own);
        if !attendance.values().any(|(node, _)| *node == self.local.id()) {
            return Err("this node's last map has no place for it. Send the command to another node".to_owned());
        }
        let has_leader = attendance.values().any(|(_, peer)| peer.beacon.leader.is_some());
        if !has_lost_majority(&self.local) || (self.local.membership.raft().is_none() && has_leader) {
            return Err("the cluster has a majority, or has had one a moment ago".to_owned());
        }
        if let Some((_, peer)) = attendance.values().find(|(_, peer)| peer.beacon.map_index > last.index) {
            return Err(format!("{} has a newer map. Send the command there", peer.beacon.node.address));
        }
        let successors = attendance.iter().filter(|(known, (node, _))| *known != node);
        let successors: Successors =
            successors.map(|(known, (node, it))| (*known, (*node, it.beacon.node.clone()))).collect();
        let runs = attendance.iter().filter(|(known, (node, _))| *known == node).map(|(node, (_, it))| (*node, it.run));
        let (runs, present, last) = (runs.collect(), attendance.len(), last.clone());

        let base = last.index.max(last.term) + LEAP_MIN + self.random.draw() % LEAP_STEPS_MAX * LEAP_STEP;
        let map = last.map.recovered(base, &successors, &runs);
        let learners = map.nodes.keys().copied().filter(|node| *node != self.local.id()).collect();
        let index = base + map.groups.len() as u64;
        let voters = [self.local.id()].into();
        let applied = AppliedState { index, term: base, voters, learners, map, version: last.version };
        if !applied.is_valid() || !applied.map.nodes.contains_key(&self.local.id()) {
            return Err("this node's last map cannot be used. Send the command to another node".to_owned());
        }
        self.outbox.warn(format!(
            "The cluster has lost the majority of its voters. It goes on from this node's map, with {present} of {} nodes",
            applied.map.nodes.len()
        ));
        self.enter(applied);
        Ok(())
    }
}

fn attendance<'a>(local: &'a LocalNode, map: &ClusterMap, own: &'a Peer) -> Attendance<'a> {
    let mut attendance = Attendance::new();
    for (node, peer) in local.alive().chain([(local.id(), own)]).filter(|(_, it)| !it.beacon.is_stopping) {
        let is_fellow = peer.cluster == Some(map.id);
        let known = if is_fellow { Some(node) } else { peer.beacon.condition.former_id };
        let Some(known) = known.filter(|known| map.nodes.contains_key(known)) else { continue };
        // A successor that runs in the process of the former id has taken its place. Any other is a copy.
        let prevails = |(_, other): &(NodeId, &Peer)| (other.run == peer.run) != is_fellow;
        if attendance.get(&known).is_none_or(prevails) {
            attendance.insert(known, (node, peer));
        }
    }
    attendance
}

/// Whether an operator's change goes ahead although the voters that are silent leave no majority. Redis needs none for either.
pub(super) fn overrides_majority(local: &LocalNode, change: &MapChange) -> bool {
    let Some(voters) = local.membership.voters() else { return false };
    let is_meant = if let MapChange::Remove { node, is_forced: true } = change {
        voters.len() == 2 && voters.contains(node) && local.is_down(*node)
    } else {
        *change == MapChange::Elect { accepts_loss: true }
    };
    is_meant && local.settings.is_sharded
}

/// Whether a majority of the voters has been silent for as long as a primary may be.
fn has_lost_majority(local: &LocalNode) -> bool {
    let Some(voters) = local.membership.voters() else { return true };
    let may_vote = |node: &&NodeId| {
        let peer = local.peers.heard.get(node);
        let has_left = |run| local.alive().any(|(other, it)| other != **node && it.run == run);
        let is_gone = peer.is_some_and(|peer| peer.beacon.is_stopping || has_left(peer.run));
        **node == local.id()
            || (!is_gone && local.peers.silent_ms(**node, local.now_ms) <= local.settings.rules.timeout_ms)
    };
    voters.iter().filter(may_vote).count() < majority_of(voters.len())
}

/// Whether a recovered map lacks this node's group, and would replace its keys with those of an earlier one.
pub(super) fn is_displaced_by(local: &LocalNode, recovered: &AppliedState) -> bool {
    let has_leapt = local.membership.last_state().is_some_and(|own| recovered.index >= own.index + LEAP_MIN / 2);
    let has_keys = local.run.is_loading() || local.data.has_keys || local.data.load.keys > 0;
    has_leapt && has_keys && local.membership.group().is_some_and(|group| !recovered.map.groups.contains_key(&group))
}
