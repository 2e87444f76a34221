//! The start of a run: whether the node still is what its state file says, and whether its peers agree.
//!
//! A node with much data begins its first run while it loads. It votes and knows the primary, and has no duty. Only the load shows
//! where its log ends, so a second run begins then, which the peers vet again.

use super::GroupController;
use crate::group::consensus;
use crate::group::names::{LogEnd, NodeId};
use crate::group::saved::SavedState;
use simurgh_protocol::planted;

const LOST_WRITES: &str = "its append-only file has less than it once had";
/// No peer finds anything missing from a log with this end.
const UNKNOWN_END: LogEnd = LogEnd { epoch: u64::MAX, offset: u64::MAX };

impl GroupController {
    pub(super) fn resume(&mut self, SavedState { identity, memories, log }: SavedState) {
        self.identity = identity;
        self.peers.memories = memories;
        let Some(log) = log else { return };
        let was_arbiter = log.applied.map.nodes.get(&self.identity.id).map(|entry| entry.is_arbiter);
        self.identity.former_cluster = Some(log.applied.map.id);
        self.raft = consensus::start(self.identity.id, log);
        if self.identity.is_removed {
            return;
        }
        if self.raft.is_none() {
            self.take_new_id("its saved state contradicts itself");
        } else if self.has_lost_writes() {
            self.take_new_id(LOST_WRITES);
        } else if self.settings.node_name.is_some() && self.settings.node_name != self.identity.name {
            self.take_new_id("group-node-name has changed, or its folder is a copy of another node's");
        } else if was_arbiter.is_some_and(|was| was != self.settings.is_arbiter) {
            self.take_new_id("group-arbiter has changed");
        }
    }

    fn has_lost_writes(&self) -> bool {
        planted!(OldCopyTrusted, return false);
        self.synced_end().lacks(self.identity.synced)
    }

    pub(super) fn begin_life(&mut self) {
        self.life = self.identity.version + 1;
        self.end_at_start = if self.is_loading { UNKNOWN_END } else { self.synced_end() };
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
        if self.raft.is_some() && !self.identity.is_removed && self.has_lost_writes() {
            self.take_new_id(LOST_WRITES);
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
