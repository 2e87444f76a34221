//! The commands of a primary that have failed on this replica since its last full sync.
//!
//! The count is kept in memory only. So the files of such a replica name no stream that could be continued, and a restart makes
//! a full sync instead of hiding the difference.

use super::change_stream::ChangeStream;

impl ChangeStream {
    /// All shards are held.
    pub fn note_dropped_writes(&self, count: u64) {
        let mut state = self.state();
        state.dropped_writes += count;
        state.choose_marks();
    }

    pub fn dropped_writes(&self) -> u64 {
        self.state().dropped_writes
    }

    /// Whether a start from a snapshot that is cut now may ask for, or grant, a partial sync.
    pub(crate) fn is_continuable(&self) -> bool {
        let state = self.state();
        state.subscribers.has_backlog() && state.marks_id
    }
}
