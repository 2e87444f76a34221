//! The stream of a replica. Its bytes come from the primary, and the node adds none of its own.

use super::fresh_id;
use crate::log::Log;
use simurgh_storage::Effects;
use simurgh_storage::lineage::{Lineage, ReplicationId};

impl Log {
    /// Adds a primary's bytes verbatim; they leave `database` selected. Outside a group, the append-only file gets what they
    /// changed here.
    pub fn append_relayed(
        &self,
        core: usize,
        effects: &Effects,
        now_ms: i64,
        (bytes, database): (&[u8], usize),
    ) -> u64 {
        let mut state = self.state();
        assert!(state.is_relay, "a primary's bytes enter only the stream of a replica");
        if let Some(rewind) = state.rewind.take() {
            state.rewind(*rewind, (self, core), effects, (bytes, database));
            return state.head.file_position;
        }
        let (before, now_ms) = (state.before(), state.times.made_ms(now_ms));
        state.push(bytes);
        let end = state.head.offset;
        (state.head.database, state.head.last_write) = (database as u32, end);
        if !state.later_epochs.is_empty() {
            state.enter_epochs_before(end);
        }
        let changes: usize = effects.runs().map(|(_, records)| records.len()).sum();
        // Effects have no SELECT, so they are somewhat shorter than the stream even without any message.
        let surplus = bytes.len().saturating_sub(2 * changes);
        if let Some(before) = before.filter(|_| !bytes.is_empty() && state.has_room_for(self, surplus)) {
            state.write_verbatim(self, (changes > 0).then_some((core, now_ms)), bytes, &before);
            return state.head.file_position;
        }
        if !bytes.is_empty() {
            state.note_gap();
        }
        state.write(self, core, effects, now_ms, false, None)
    }

    /// Stops adding this node's changes. All shards are held.
    pub(super) fn begin_relay(&self) {
        let mut state = self.state();
        state.is_relay = true;
        state.later_epochs.clear();
        self.note_source(&mut state);
        if std::mem::take(&mut state.is_id_unused)
            && let Some((id, end)) = state.head.lineage.before
            && end == state.head.offset + 1
        {
            state.branch(Lineage::new(id));
        }
    }

    /// Adds this node's changes again, under a new id. All shards are held.
    pub(super) fn end_relay(&self) {
        let mut state = self.state();
        (state.is_relay, state.must_select) = (false, true);
        self.note_source(&mut state);
        state.rename(fresh_id());
    }

    /// Counts commands of the primary that have failed here. All shards are held.
    ///
    /// The count is kept in memory only. So the files of such a replica name no stream that could be continued, and a
    /// restart makes a full sync instead of hiding the difference.
    pub(super) fn note_dropped_writes(&self, count: u64) {
        let mut state = self.state();
        state.dropped_writes += count;
        state.choose_marks();
    }

    /// The primary continues the stream under `id`.
    pub(super) fn continue_as(&self, id: ReplicationId) {
        let mut state = self.state();
        if state.head.lineage.id != id {
            state.rename(id);
        }
    }
}
