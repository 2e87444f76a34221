//! The cursors of FT.AGGREGATE. A cursor keeps finished rows, so it holds no version of its index.

use super::roster::Member;
use simurgh_kernel::{random, time};
use simurgh_search::{Cursor, Definition};
use std::collections::BTreeMap;
use std::sync::Arc;

/// As in Redis.
pub const CURSORS_PER_INDEX: usize = 128;

pub struct OpenCursor {
    pub rows: Cursor,
    /// A reader needs the right to the keys of this index.
    pub definition: Arc<Definition>,
    /// The position in the log that its rows wait for.
    pub position: u64,
}

#[derive(Default)]
pub struct Cursors {
    /// Each with the time at which it ends, by the monotonic clock.
    open: BTreeMap<u64, (OpenCursor, u64)>,
}

impl Cursors {
    /// An id that no open cursor has. It fits the numbers of JavaScript.
    pub fn new_id(&self) -> u64 {
        let mut ids = std::iter::repeat_with(|| random::entropy_u64() >> 11);
        ids.find(|id| *id != 0 && !self.open.contains_key(id)).expect("the ids never end")
    }

    pub fn insert(&mut self, id: u64, cursor: OpenCursor) {
        let ends_ns = time::monotonic_ns().saturating_add(cursor.rows.idle_max_ms().saturating_mul(1_000_000));
        self.open.insert(id, (cursor, ends_ns));
    }

    pub fn get(&self, id: u64) -> Option<&OpenCursor> {
        self.open.get(&id).filter(|(_, ends_ns)| *ends_ns > time::monotonic_ns()).map(|(cursor, _)| cursor)
    }

    pub fn take(&mut self, id: u64) -> Option<OpenCursor> {
        self.open.remove(&id).map(|(cursor, _)| cursor)
    }

    pub fn count(&self) -> usize {
        self.open.len()
    }

    /// The number of cursors of the index with this name.
    pub fn count_of(&self, name: &[u8]) -> usize {
        self.open.values().filter(|(cursor, _)| cursor.definition.name() == name).count()
    }

    pub fn bytes(&self) -> usize {
        self.open.values().map(|(cursor, _)| cursor.rows.bytes()).sum()
    }

    /// Removes the cursors that were idle for too long, or whose index is not among `members`.
    pub fn take_ended(&mut self, members: &[Member]) -> Vec<OpenCursor> {
        let has_index = |cursor: &OpenCursor| members.iter().any(|it| it.definition.name() == cursor.definition.name());
        let now_ns = time::monotonic_ns();
        let ended = self.open.extract_if(.., |_, (cursor, ends_ns)| *ends_ns <= now_ns || !has_index(cursor));
        ended.map(|(_, (cursor, _))| cursor).collect()
    }
}
