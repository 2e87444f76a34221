//! The start of a run: whether the node still is what its state file says, and whether its peers agree.
//!
//! A node with much data begins its first run while it loads. It votes and knows the primary, and has no duty. Only the load shows
//! where its log ends, so a second run begins then, which the peers vet again.
//!
//! A node that has lost writes takes a new id. In a sharded cluster it keeps its id and its vote instead, and says that its copy does
//! not count. Otherwise a restart of a cache, or of all nodes from a backup, would cost the cluster its majority.
//!
//! A node that may have lost only what it had not synced is *unsure*. It still vouches for commits. For the rest it vouches again once
//! it has synced the start of a later epoch, because that follows all that its lost acknowledgements could have counted for.

use super::routes::Routes;
use super::{Duty, GroupController};
use crate::group::map::GroupRecord;
use crate::group::names::LogEnd;
use crate::group::saved::SavedState;

const LOST_WRITES: &str = "its append-only file has less than it once had";

impl GroupController {
    pub(super) fn resume(&mut self, mut saved: SavedState) {
        let is_in_group = saved.is_in_group();
        let was_arbiter = saved.map().and_then(|map| map.nodes.get(&saved.identity.id)).map(|entry| entry.is_arbiter);
        self.local.peers.memories = std::mem::take(&mut saved.memories);
        self.local.membership.resume(saved, self.local.settings.is_cluster);
        self.local.check_relocation();
        if !is_in_group || self.local.membership.is_removed() {
            return;
        }
        if self.local.settings.may_lack_unsynced && self.local.version_in_force().has_replicated() {
            self.local.run.set_unsure_epoch(self.local.membership.record().map(GroupRecord::epoch));
        }
        if self.local.membership.raft().is_none() {
            self.take_new_id("its saved state contradicts itself");
        } else if self.local.settings.node_name.is_some()
            && self.local.settings.node_name != self.local.membership.identity().name
        {
            self.take_new_id("group-node-name has changed, or its folder is a copy of another node's");
        } else if was_arbiter.is_some_and(|was| was != self.local.settings.is_arbiter) {
            self.take_new_id("group-arbiter has changed");
        } else {
            self.check_own_copy();
        }
    }

    fn check_own_copy(&mut self) {
        if self.local.data.is_cache && !self.local.settings.is_arbiter {
            self.note_lost_writes("it has restarted with appendonly no");
        } else if self.local.synced_end().lacks(self.local.membership.identity().synced) {
            self.note_lost_writes(LOST_WRITES);
        }
    }

    fn note_lost_writes(&mut self, reason: &str) {
        // A single node has no other copy to wait for.
        if self.local.is_single() && self.local.data.is_cache {
            self.local.membership.set_synced(LogEnd::default());
        } else if !self.local.keeps_ids()
            || self.local.is_single()
            || self.local.membership.identity().synced == LogEnd::UNKNOWN
        {
            self.take_new_id(reason);
        } else if !self.local.run.has_lost_writes() {
            self.local.run.distrust_copy();
            self.outbox.warn(format!("This node's copy does not count until it has caught up, because {reason}"));
        }
    }

    /// A peer remembers that this node's log once ended at `had`.
    pub(super) fn note_shortfall(&mut self, had: LogEnd) {
        if self.local.membership.raft().is_some() && self.local.run.end_at_start().lacks(had) && had != LogEnd::UNKNOWN
        {
            self.local.membership.raise_synced(had);
            self.local.membership.ask_for_save();
            self.note_lost_writes("the other nodes know that it once had more");
        }
    }

    /// The copy counts again once it is part of the present epoch, and has all that it had.
    pub(super) fn review_own_copy(&mut self) {
        let end = self.local.synced_end();
        if !self.local.run.is_loading() && self.local.run.unsure_epoch().is_some_and(|epoch| epoch < end.epoch) {
            self.local.run.set_unsure_epoch(None);
        }
        if !self.local.run.has_lost_writes() {
            return;
        }
        let is_in_step = match self.duties.duty(&self.local) {
            Duty::Lead { epoch, .. } => end.epoch == epoch,
            Duty::Follow { epoch, .. } => end.epoch == epoch && self.local.data.link.is_some_and(|link| link.is_up),
            Duty::Idle | Duty::Promise { .. } => false,
        };
        if is_in_step && !end.lacks(self.local.membership.identity().synced) {
            self.local.run.trust_copy();
        }
    }

    pub(super) fn note_loaded(&mut self) {
        if !self.local.run.is_loading() {
            return;
        }
        let run = self.random.draw();
        self.local.addresses.rename_run(self.local.run.id(), run);
        self.local.run.note_loaded(run, self.local.now_ms);
        self.local.membership.ask_for_save();
        self.state_file.note_outdated();
        // The data side has heard nothing so far.
        self.duties.forget_assignment();
        self.routes = Routes::default();
        if self.local.membership.raft().is_some() && !self.local.membership.is_removed() {
            self.check_own_copy();
        }
        self.local.begin_life();
    }
}
