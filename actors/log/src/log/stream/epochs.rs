//! The epochs of a group in the change stream. Each has its own replication id, and begins with a SELECT.
//!
//! A node's stream takes an epoch's id only together with the epoch's first byte. So the last mark in the append-only file
//! names the epoch of the last byte, which is what elections compare.

use super::{StreamHead, StreamState};
use crate::log::Log;
use simurgh_cluster::group::{EpochStart, GroupId, LogPlace};
use simurgh_protocol::sometimes;
use simurgh_storage::lineage::{Lineage, ReplicationId};

fn id_of(start: EpochStart) -> ReplicationId {
    ReplicationId::parse(start.replication_id().as_bytes()).expect("an epoch's id has forty digits")
}

impl StreamHead {
    /// The group and the epoch that the id names, with the offset.
    pub fn place(&self) -> Option<LogPlace> {
        EpochStart::parse(self.lineage.id.as_str()).map(|start| start.at(self.offset))
    }
}

impl StreamState {
    /// The head, with a position of the file from which a restart would find exactly this id and offset.
    pub(super) fn marked_head(&self) -> StreamHead {
        StreamHead { file_position: self.file.position_after_mark(), ..self.head }
    }

    fn enter(&mut self, start: EpochStart) {
        let previous = self.head.lineage.id;
        self.times.tell_again();
        self.ancestry.add(previous, start.offset);
        self.head.lineage = Lineage::after(id_of(start), previous, start.offset);
        self.subscribers.end_all();
    }

    pub(super) fn expect_epochs(&mut self, group: GroupId, ids: impl Iterator<Item = ReplicationId>) {
        let own = self.head.place().filter(|place| place.group == group).map_or(0, |place| place.end.epoch);
        let starts = ids.filter_map(|id| EpochStart::parse(id.as_str()));
        let mut later: Vec<_> = starts.filter(|start| start.group == group && start.epoch > own).collect();
        later.sort_by_key(|start| start.epoch);
        sometimes!(EpochsCaughtUp if later.len() > 1);
        self.later_epochs = later.into();
    }

    /// On a member: takes the ids of the epochs that begin before `offset`.
    #[cold]
    pub(super) fn enter_epochs_before(&mut self, offset: u64) {
        while let Some(start) = self.later_epochs.pop_front_if(|start| start.offset < offset) {
            self.enter(start);
        }
    }
}

impl Log {
    /// Adds this node's own changes from now on, under the id of `epoch`. Returns where the epoch begins, and the end of its
    /// first record. All shards are held.
    pub fn begin_epoch(&self, group: GroupId, epoch: u64) -> (EpochStart, StreamHead) {
        let mut state = self.state();
        (state.is_relay, state.is_id_unused) = (false, false);
        state.later_epochs.clear();
        self.ensure_backlog(&mut state);
        self.note_source(&mut state);
        let start = EpochStart { group, epoch, offset: state.head.offset };
        let before = state.before();
        state.enter(start);
        let database = state.head.database as usize;
        state.select(database, &[]);
        state.write_transient(self, before);
        (start, state.marked_head())
    }

    /// On a member that continues its stream: notes which of the primary's `ids` are still to come. All shards are held.
    pub(super) fn expect_epochs(&self, group: GroupId, ids: Vec<ReplicationId>) {
        let mut state = self.state();
        state.expect_epochs(group, ids.into_iter());
    }
}
