//! Gives the planner what Raft's leader knows about the nodes and the epochs.

use super::hearsay::{is_silent_alone, overheard};
use super::local::LocalNode;
use crate::group::map::GroupRecord;
use crate::group::names::{GroupId, Members, NodeId};
use crate::group::peers::Peer;
use crate::group::planner::{Decision, Planner};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Planning {
    /// Each group's newest epoch and whether it is an election, and since when that is known.
    epochs_seen: BTreeMap<GroupId, ((u64, bool), u64)>,
    /// When each node last counted as failed, if that was within the timeout.
    failed_ms: BTreeMap<NodeId, u64>,
}

impl Planning {
    pub fn note_epochs(&mut self, local: &LocalNode) {
        let seen = |(id, group): (&GroupId, &GroupRecord)| {
            let stage = (group.epoch(), group.election.is_some());
            let known = self.epochs_seen.get(id).copied().filter(|(seen, _)| *seen == stage);
            (*id, known.unwrap_or((stage, local.now_ms)))
        };
        if local.membership.is_leader() || local.membership.is_small() {
            self.epochs_seen = local.map().into_iter().flat_map(|map| &map.groups).map(seen).collect();
        }
    }

    pub fn plan(
        &mut self,
        local: &LocalNode,
        own: &Peer,
        is_leaving: bool,
        may_raise_version: bool,
    ) -> Option<Decision> {
        let raft = local.membership.raft()?;
        let applied = &raft.log().applied;
        let nodes = || applied.map.nodes.keys().copied();
        let timeout_ms = local.settings.rules.timeout_ms;
        let has_stopped = |node: &NodeId| local.peers.heard.get(node).is_some_and(|peer| peer.beacon.is_stopping);
        let silent_for = |ms: u64| -> Members {
            let is_silent = |node: &NodeId| is_silent_alone(local, *node, ms) || has_stopped(node);
            nodes().filter(|node| *node != local.id() && is_silent(node)).collect()
        };
        let age_ms = |since_ms: u64| local.now_ms - since_ms.max(local.peers.watching_since_ms);
        let overheard = overheard(local);
        let leads_alone = |node: &NodeId| local.peers.heard.get(node).is_some_and(|peer| peer.beacon.may_lead_alone);
        let asynchronous: Members = nodes().filter(leads_alone).collect();
        // The failover of such a primary may lose writes, so it gets its own patience, whatever mode this leader has.
        let mut failed = silent_for(local.settings.rules.failover_ms);
        failed.retain(|node| {
            !asynchronous.contains(node)
                || has_stopped(node)
                || is_silent_alone(local, *node, local.settings.asynchronous_failover_ms)
        });
        self.failed_ms.extend(failed.iter().map(|node| (*node, local.now_ms)));
        self.failed_ms.retain(|_, failed_ms| *failed_ms + timeout_ms > local.now_ms);
        let mut planner = Planner {
            leader: local.id(),
            applied,
            alive: local.peers.alive(local.now_ms, timeout_ms).chain([(local.id(), own)]).collect(),
            lost: silent_for(timeout_ms),
            failed,
            lately_failed: self.failed_ms.keys().copied().collect(),
            expired: silent_for(local.settings.rules.validity_ms()),
            left_behind: nodes()
                .filter(|node| local.relocation.is_left_behind(&applied.map.nodes[node].address))
                .collect(),
            overheard,
            asynchronous,
            stopped: nodes().filter(has_stopped).collect(),
            in_step: nodes().filter(|node| raft.has_caught_up(*node)).collect(),
            is_leaving,
            may_raise_version,
            secret_seed: local.settings.secret_seed,
            now_ms: local.now_ms,
            rules: local.settings.rules,
            epoch_ages_ms: self.epochs_seen.iter().map(|(id, (_, since_ms))| (*id, age_ms(*since_ms))).collect(),
        };
        planner.spare_overheard();
        planner.decide()
    }
}
