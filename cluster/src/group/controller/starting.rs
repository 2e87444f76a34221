//! The start of a run: whether the node still is what its state file says, and whether its peers agree.
//!
//! A node with much data begins its first run while it loads. It votes and knows the primary, and has no duty. Only the load shows
//! where its log ends, so a second run begins then, which the peers vet again.
//!
//! A node that has lost writes takes a new id. In a sharded cluster it keeps its id and its vote instead, and says that its copy does
//! not count. Otherwise a restart of a cache, or of all nodes from a backup, would cost the cluster its majority.

use super::{Duty, GroupController};
use crate::group::consensus;
use crate::group::names::{LogEnd, NodeId};
use crate::group::saved::SavedState;
use crate::group::versions::ProtocolVersion;
use simurgh_protocol::planted;

const LOST_WRITES: &str = "its append-only file has less than it once had";

impl GroupController {
    pub(super) fn resume(&mut self, saved: SavedState) {
        let is_in_group = saved.is_in_group();
        let SavedState { identity, memories, log } = saved;
        self.identity = identity;
        self.peers.memories = memories;
        let Some(log) = log else { return };
        if !is_in_group {
            self.former = Some(log.applied);
            return;
        }
        let was_arbiter = log.applied.map.nodes.get(&self.identity.id).map(|entry| entry.is_arbiter);
        self.identity.former_cluster = Some(log.applied.map.id);
        self.former = Some(log.applied.clone()).filter(|_| self.settings.is_cluster);
        self.raft = consensus::start(self.identity.id, log);
        self.former.take_if(|_| self.raft.is_some());
        if self.identity.is_removed {
            return;
        }
        if self.raft.is_none() {
            self.take_new_id("its saved state contradicts itself");
        } else if self.settings.node_name.is_some() && self.settings.node_name != self.identity.name {
            self.take_new_id("group-node-name has changed, or its folder is a copy of another node's");
        } else if was_arbiter.is_some_and(|was| was != self.settings.is_arbiter) {
            self.take_new_id("group-arbiter has changed");
        } else {
            self.check_own_copy();
        }
    }

    fn check_own_copy(&mut self) {
        planted!(OldCopyTrusted, return);
        if self.data.is_cache && !self.settings.is_arbiter {
            self.note_lost_writes("it has restarted with appendonly no");
        } else if self.synced_end().lacks(self.identity.synced) {
            self.note_lost_writes(LOST_WRITES);
        }
    }

    /// Whether a node keeps its id when it has lost writes. Before version 4 it could not tell the others.
    pub(super) fn keeps_ids(&self) -> bool {
        self.settings.is_sharded && self.version_in_force() >= ProtocolVersion::V4
    }

    fn note_lost_writes(&mut self, reason: &str) {
        // A single node has no other copy to wait for.
        if self.is_single() && self.data.is_cache {
            self.identity.synced = LogEnd::default();
        } else if !self.keeps_ids() || self.is_single() || self.identity.synced == LogEnd::UNKNOWN {
            self.take_new_id(reason);
        } else if !std::mem::replace(&mut self.has_lost_writes, true) {
            self.end_at_start = LogEnd::UNKNOWN;
            self.warn(format!("This node's copy does not count until it has caught up, because {reason}"));
        }
    }

    /// A peer remembers that this node's log once ended at `had`.
    pub(super) fn note_shortfall(&mut self, had: LogEnd) {
        if self.raft.is_some() && self.end_at_start.lacks(had) && had != LogEnd::UNKNOWN {
            self.identity.synced = self.identity.synced.max(had);
            self.must_save = true;
            self.note_lost_writes("the other nodes know that it once had more");
        }
    }

    /// The copy counts again once it is part of the present epoch, and has all that it had.
    pub(super) fn review_own_copy(&mut self) {
        if !self.has_lost_writes {
            return;
        }
        let end = self.synced_end();
        let is_in_step = match self.duty() {
            Duty::Lead { epoch, .. } => end.epoch == epoch,
            Duty::Follow { epoch, .. } => end.epoch == epoch && self.data.link.is_some_and(|link| link.is_up),
            Duty::Idle | Duty::Promise { .. } => false,
        };
        self.has_lost_writes = !is_in_step || end.lacks(self.identity.synced);
    }

    /// An operator has chosen this node's copy, whatever it lacks.
    pub(super) fn accept_own_copy(&mut self) {
        if std::mem::take(&mut self.has_lost_writes) {
            self.identity.synced = self.synced_end();
            self.must_save = true;
        }
    }

    pub(super) fn begin_life(&mut self) {
        self.life = self.identity.version + 1;
        let is_unknown = self.is_loading || self.has_lost_writes || self.data.is_cache;
        self.end_at_start = if is_unknown { LogEnd::UNKNOWN } else { self.synced_end() };
    }

    pub(super) fn note_loaded(&mut self) {
        if !std::mem::take(&mut self.is_loading) {
            return;
        }
        let run = self.draw();
        self.addresses.rename_run(self.run, run);
        self.run = run;
        self.is_vetted = false;
        self.run_began_ms = self.now_ms;
        self.must_save = true;
        self.on_disk = None;
        // The data side has heard nothing so far.
        self.assignment = None;
        self.routes = Default::default();
        if self.raft.is_some() && !self.identity.is_removed {
            self.check_own_copy();
        }
        self.begin_life();
    }

    pub(super) fn check_vetting(&mut self) {
        let Some(map) = self.map().filter(|_| !self.is_vetted) else { return };
        let has_accepted = |node: &NodeId| {
            *node == self.identity.id
                || !self.is_contact(*node)
                || self.peers.heard.get(node).is_some_and(|peer| peer.beacon.trusted_runs.contains(&self.run))
        };
        let is_over = self.now_ms - self.run_began_ms >= self.settings.timeout_ms || map.nodes.keys().all(has_accepted);
        self.is_vetted |= is_over;
    }
}
