//! The cursors of FT.AGGREGATE. A cursor keeps rows and its request, but no version of its index.

use super::index_set::{IndexSet, Member};
use simurgh_kernel::{random, time};
use simurgh_search::{Cursor, Settings};
use std::collections::BTreeMap;

/// As in Redis.
pub const CURSORS_PER_INDEX: usize = 128;

pub struct OpenCursor {
    pub rows: Cursor,
    /// A reader needs the right to the keys of this index.
    pub index: Member,
    /// Its FT.AGGREGATE, which runs again for each page, and the settings by which that was read.
    pub words: Vec<Box<[u8]>>,
    pub settings: Settings,
    /// The position in the log that its rows wait for.
    pub position: u64,
}

impl OpenCursor {
    pub fn bytes(&self) -> usize {
        self.rows.bytes() + self.words.iter().map(|word| size_of_val(word) + word.len()).sum::<usize>()
    }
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
        self.open.values().filter(|(cursor, _)| cursor.index.definition.name() == name).count()
    }

    pub fn bytes(&self) -> usize {
        self.open.values().map(|(cursor, _)| cursor.bytes()).sum()
    }

    /// Removes the cursors that were idle for too long, or whose index was dropped.
    pub fn take_ended(&mut self, index_set: &IndexSet) -> Vec<OpenCursor> {
        let now_ns = time::monotonic_ns();
        let ended = self
            .open
            .extract_if(.., |_, (cursor, ends_ns)| *ends_ns <= now_ns || !index_set.has_index_of(&cursor.index));
        ended.map(|(_, (cursor, _))| cursor).collect()
    }
}
