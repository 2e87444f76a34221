//! A large value in memory. The engine has it in parts, and the commands that change it are appended to those.

use super::stream_notes;
use crate::database::Database;
use bytes::Bytes;
use simurgh_formats::engine::head::Parts;
use simurgh_values::entry::EntryRef;
use simurgh_values::paged::{PagePin, Sieve};
use std::sync::Arc;

/// The most bytes in one part of a journal.
const JOURNAL_PART_BYTES_MAX: usize = 256 << 20;
/// A value with a longer journal is written anew, so that loading it stays quick.
const JOURNAL_PARTS_MAX: u32 = 4096;

/// Keeps a large value in memory from its load until its command runs.
#[derive(Debug)]
pub enum ValuePin {
    Whole(Arc<()>),
    Pages(PagePin),
    /// It spares the command the other pages.
    Sieve(Arc<Sieve>),
}

pub(super) struct LargeValue {
    pub parts: Parts,
    /// The RDB type of the first parts.
    pub rdb_type: u8,
    /// The commands since the last checkpoint.
    pub journal: Vec<u8>,
    holders: Arc<()>,
}

impl LargeValue {
    pub fn new(parts: Parts, rdb_type: u8) -> Self {
        Self { parts, rdb_type, journal: Vec::new(), holders: Arc::default() }
    }

    pub fn is_pinned(&self) -> bool {
        Arc::strong_count(&self.holders) > 1
    }

    /// Whether the journal has outgrown half of the value, so that the value must be written anew.
    pub fn is_outgrown(&self) -> bool {
        self.parts.bytes + self.journal.len() as u64 > self.parts.base_bytes / 2 * 3
            || self.journal.len() > JOURNAL_PART_BYTES_MAX
    }

    /// Whether replaying the journal would take several times as long as loading the rest, if all its commands were like the last.
    /// That one took `steps`, and has added `bytes`.
    pub fn is_slow_to_replay(&self, steps: usize, bytes: usize) -> bool {
        let journal_bytes = self.parts.bytes.saturating_sub(self.parts.base_bytes) + self.journal.len() as u64;
        journal_bytes.saturating_mul(steps as u64) / bytes.max(1) as u64 > self.parts.base_bytes
    }

    /// Makes the journal a part. Returns the new parts, or `None` if the value must be written whole.
    pub fn seal_journal(&mut self, entry: EntryRef<'_>) -> Option<Vec<Bytes>> {
        stream_notes::append(&mut self.journal, entry);
        let memory_bytes = entry.memory() as u64;
        let has_shrunk = memory_bytes < self.parts.base_bytes / 4;
        if has_shrunk || self.is_outgrown() || self.parts.count - self.parts.base_count >= JOURNAL_PARTS_MAX {
            return None;
        }
        let mut new_parts = Vec::new();
        if !self.journal.is_empty() {
            self.parts.count += 1;
            self.parts.bytes += self.journal.len() as u64;
            new_parts.push(std::mem::take(&mut self.journal).into());
        }
        self.parts.live_bytes = match entry.string() {
            Ok(text) => text.text_length() as u64,
            Err(_) => self.estimate_live_bytes(memory_bytes),
        };
        self.parts.memory_bytes = memory_bytes;
        Some(new_parts)
    }

    /// Only encoding a collection gives its exact length, so this lets the length follow its memory.
    fn estimate_live_bytes(&self, memory_bytes: u64) -> u64 {
        let scaled =
            u128::from(self.parts.live_bytes) * u128::from(memory_bytes) / u128::from(self.parts.memory_bytes.max(1));
        u64::try_from(scaled).unwrap_or(u64::MAX).min(self.parts.bytes)
    }
}

impl Database {
    /// Whether the value of a key is large and in memory.
    #[inline]
    pub fn is_large(&self, key: &[u8]) -> bool {
        self.cold.as_ref().is_some_and(|cold| cold.large.contains_key(key))
    }

    /// Pins the value of a key, if it is large and in memory, or its root if it is in pages.
    #[must_use]
    pub fn pin(&self, key: &[u8]) -> Option<ValuePin> {
        let cold = self.cold.as_ref()?;
        if let Some(large) = cold.large.get(key) {
            return Some(ValuePin::Whole(large.holders.clone()));
        }
        let pages = self.get_plain(&cold.tier.hasher.key(key))?.collection()?.pages()?.pin(&[]);
        Some(ValuePin::Pages(pages))
    }
}
