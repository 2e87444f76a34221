//! The keys that have changed since a cut, in the order of their hashes.

use super::paging::unpaged_memory;
use super::values::facts_of;
use super::{Backlog, ColdKeys, Stub};
use simurgh_formats::engine::head::{KeyFacts, data_bytes};
use simurgh_formats::engine::journal;
use simurgh_protocol::planted;
use simurgh_values::entry::EntryRef;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::string::StoredString;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The memory of a list's item beside its key.
const CHANGE_BYTES: usize = 96;

/// What the engine has under a changed key.
#[derive(Clone, Copy, Debug)]
pub(super) enum Before {
    Absent,
    /// A value without parts or pages, of which all is known that a checkpoint needs. That saves a read.
    Text {
        facts: KeyFacts,
        data_bytes: u64,
    },
    /// Anything else. The checkpoint reads its head.
    Stored,
    /// The head is damaged. If there was one, the counts go on including it.
    Lost,
    /// The key was overwritten without a read, and is not settled yet.
    Unread,
}

pub(super) struct Change {
    pub key: Arc<[u8]>,
    pub before: Before,
    /// The running checkpoint has its value.
    pub is_encoded: bool,
}

/// A hash, and a number that tells keys with equal hashes apart.
pub(super) type ChangePlace = (u64, u32);

/// Keys are never removed one by one, so the numbers of a hash have no gap.
#[derive(Default)]
pub(super) struct ChangeSet {
    pub changes: BTreeMap<ChangePlace, Change>,
    /// All changes before this place are encoded.
    pub encoded_until: ChangePlace,
    pub unencoded: usize,
}

impl ChangeSet {
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// The key's place. The error is the place that it would get.
    pub fn find(&self, key: &Key<'_>) -> Result<ChangePlace, ChangePlace> {
        let mut place = (key.hash, 0);
        while let Some(change) = self.changes.get(&place) {
            if *change.key == *key.bytes {
                return Ok(place);
            }
            place.1 += 1;
        }
        Err(place)
    }

    pub fn contains(&self, key: &Key<'_>) -> bool {
        self.find(key).is_ok()
    }

    pub fn insert(&mut self, place: ChangePlace, key: Arc<[u8]>, before: Before) {
        let replaced = self.changes.insert(place, Change { key, before, is_encoded: false });
        self.unencoded += usize::from(replaced.is_none());
    }

    pub fn keys_in(&self, hashes: &RangeInclusive<u64>) -> impl Iterator<Item = Key<'_>> {
        let changes = self.changes.range((*hashes.start(), 0)..=(*hashes.end(), u32::MAX));
        changes.map(|((hash, _), change)| Key { bytes: &change.key, hash: *hash })
    }
}

/// The keys that memory knew better than the engine at a snapshot's cut.
#[derive(Debug, Default)]
pub(crate) struct ChangedKeys(Vec<(u64, Arc<[u8]>)>);

impl ChangedKeys {
    pub fn contains(&self, key: &Key<'_>) -> bool {
        self.0.binary_search_by(|(hash, bytes)| (*hash, &**bytes).cmp(&(key.hash, key.bytes))).is_ok()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Key<'_>> {
        self.0.iter().map(|(hash, bytes)| Key { bytes, hash: *hash })
    }
}

/// What a changed entry takes until the next checkpoint has stored it. A checkpoint holds a compressed string as plain text.
fn pinned_memory(entry: EntryRef<'_>) -> usize {
    let text = entry.string().ok().filter(|text| !matches!(text, StoredString::Paged(_)));
    unpaged_memory(entry).max(text.map_or(0, |text| text.text_length()))
}

impl ColdKeys {
    pub(super) fn changed_keys(&self) -> ChangedKeys {
        let changes = self.frozen.changes.iter().chain(&self.changed.changes);
        let mut keys: Vec<_> = changes.map(|((hash, _), change)| (*hash, change.key.clone())).collect();
        // The stable sort merges the two ordered runs in one pass.
        keys.sort();
        keys.dedup();
        ChangedKeys(keys)
    }

    /// Notes that an entry is about to change.
    pub fn note_change(&mut self, hash: u64, entry: EntryRef<'_>) {
        let key = Key { bytes: entry.key(), hash };
        self.list(&key, Some(entry), false, pinned_memory(entry));
        if !self.large.is_empty() && self.journaling != Some(hash) {
            self.large.remove(key.bytes);
        }
    }

    /// Notes that an entry has left its table, behind [`ColdKeys::note_change`].
    pub fn note_removal(&mut self, key: &[u8]) {
        self.large.remove(key);
        self.paged.remove(key);
        self.outdated.remove(key);
    }

    /// Notes that an entry is about to be added under a key that is known to be absent, or that is overwritten without a read.
    pub fn note_insertion(&mut self, key: &Key<'_>, entry: EntryRef<'_>) {
        let is_unread = self.unread.may_add(key.hash) && !self.is_known_absent(key);
        if !is_unread {
            self.assert_absent(key);
        }
        self.has_stubs |= Stub::of(entry).is_some();
        self.absent.remove(&key.hash);
        self.fetching.remove(&key.hash);
        self.note_pages(entry);
        self.list(key, None, is_unread, pinned_memory(entry));
    }

    fn assert_absent(&self, key: &Key<'_>) {
        planted!(ChangedMarkedClean, return);
        debug_assert!(self.is_known_absent(key), "a cold key is overwritten unseen");
    }

    /// Lists the key at its first change since the cut. The running checkpoint first gets the `old` entry.
    fn list(&mut self, key: &Key<'_>, old: Option<EntryRef<'_>>, is_unread: bool, memory: usize) {
        let Err(place) = self.changed.find(key) else { return };
        let is_encoding = self.frozen.unencoded > 0;
        if is_encoding && let Ok(frozen) = self.frozen.find(key) {
            self.encode(frozen, old);
        }
        let before =
            old.map_or(if is_unread { Before::Unread } else { Before::Absent }, |entry| match entry.string() {
                Ok(text) if !matches!(text, StoredString::Paged(_)) && !self.large.contains_key(key.bytes) => {
                    Before::Text {
                        facts: facts_of(entry),
                        data_bytes: data_bytes(key.bytes, text.text_length() as u64),
                    }
                }
                Ok(_) | Err(_) => Before::Stored,
            });
        let bytes: Arc<[u8]> = key.bytes.into();
        if let Some(space) = self.space.as_ref().filter(|_| is_unread) {
            self.unread.insert(space.id, key.hash, bytes.clone());
        }
        self.changed.insert(place, bytes, before);
        let pinned_bytes = (memory + key.bytes.len() + CHANGE_BYTES) as u64;
        self.tier.add_backlog(Backlog { keys: 1, pinned_bytes, largest_bytes: pinned_bytes, written_bytes: 0 });
    }

    /// Lets the running command change a large value without making its parts obsolete. Returns false for any other key.
    pub fn begin_journal(&mut self, key: &Key<'_>) -> bool {
        self.journaling = self.large.contains_key(key.bytes).then_some(key.hash);
        self.journaling.is_some()
    }

    /// The running command depends on another key, so a journal could not replay it. Its value will be written anew.
    pub fn forgo_journal(&mut self) {
        self.journaling = None;
    }

    /// Adds the records of that command to the value's journal. A value whose journal has outgrown half of it is written anew.
    /// So is one whose journal is slow to replay. `steps` is the command's work, or 0 if that follows from its bytes.
    pub fn end_journal(&mut self, key: &Key<'_>, now_ms: i64, records: &[Vec<Vec<u8>>], steps: usize) {
        self.journaling = None;
        if records.is_empty() {
            return;
        }
        let is_listed = self.changed.contains(key);
        let Some(large) = self.large.get_mut(key.bytes).filter(|_| is_listed) else { return };
        let before = large.journal.len();
        for words in records {
            journal::append(&mut large.journal, key.bytes, now_ms, words.iter().map(Vec::as_slice));
        }
        if large.is_outgrown() || large.is_slow_to_replay(steps, large.journal.len() - before) {
            self.large.remove(key.bytes);
        }
    }
}
