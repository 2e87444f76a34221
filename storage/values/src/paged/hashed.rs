//! The keys of elements that are found by their names: a byte for the section, the top 32 bits of the name's hash, and the name.
//!
//! A table's scan visits its parts in the order of the same bits. So a cursor stays right when a table goes over to pages.

use super::leaf::PageRecord;
use super::tree::PageTree;
use crate::primitives::key_hash::KeyHasher;

/// A sorted set has its scores before this section.
const SECTION: u8 = 1;
const PREFIX_BYTES: usize = 5;
/// The bits of a cursor below the hash. A table keeps its position there.
const POSITION_BITS: u32 = 16;
/// A longer key is built on the heap.
const SHORT_KEY_BYTES: usize = 96;

fn prefix_of(hash: u32) -> [u8; PREFIX_BYTES] {
    let [first, second, third, fourth] = hash.to_be_bytes();
    [SECTION, first, second, third, fourth]
}

/// Calls `with` for a key of two parts.
#[inline]
pub(crate) fn joined<R>(prefix: &[u8], rest: &[u8], with: impl FnOnce(&[u8]) -> R) -> R {
    let mut short = [0; SHORT_KEY_BYTES];
    let Some(key) = short.get_mut(..prefix.len() + rest.len()) else { return with(&[prefix, rest].concat()) };
    key[..prefix.len()].copy_from_slice(prefix);
    key[prefix.len()..].copy_from_slice(rest);
    with(key)
}

/// The front of a name's key.
#[inline]
pub(crate) fn prefix(hasher: &KeyHasher, name: &[u8]) -> [u8; PREFIX_BYTES] {
    prefix_of((hasher.hash(name) >> 32) as u32)
}

pub(crate) fn name_in<'a>(record: &PageRecord<'a>) -> &'a [u8] {
    record.key.get(PREFIX_BYTES..).unwrap_or_default()
}

fn hash_in(record: &PageRecord<'_>) -> u32 {
    record.key.get(1..).and_then(<[u8]>::first_chunk).map_or(0, |hash| u32::from_be_bytes(*hash))
}

impl PageTree {
    #[inline]
    pub(crate) fn get_named(&self, name: &[u8]) -> Option<PageRecord<'_>> {
        joined(&prefix(self.hasher(), name), name, |key| self.get(key))
    }

    /// Returns whether the name is new.
    pub(crate) fn insert_named(&mut self, name: &[u8], value: &[u8], expires_at: Option<i64>) -> bool {
        joined(&prefix(self.hasher(), name), name, |key| self.insert(PageRecord { key, value, expires_at }))
    }

    /// Returns whether the name was there.
    pub(crate) fn remove_named(&mut self, name: &[u8]) -> bool {
        joined(&prefix(self.hasher(), name), name, |key| self.remove(key))
    }

    /// Adds elements with different names behind all that it has. Each record has its name for a key.
    pub(crate) fn push_named<'a>(&mut self, records: impl Iterator<Item = PageRecord<'a>>) {
        let mut records: Vec<_> = records.map(|record| (prefix(self.hasher(), record.key), record)).collect();
        records.sort_unstable_by_key(|(prefix, record)| (*prefix, record.key));
        for (prefix, record) in records {
            joined(&prefix, record.key, |key| self.push(PageRecord { key, ..record }));
        }
    }

    /// The rank at which a scan goes on.
    #[must_use]
    pub fn rank_of_cursor(&self, cursor: u64) -> usize {
        let first = prefix_of((cursor >> POSITION_BITS) as u32);
        self.partition_point(&|key| *key < first[..])
    }

    /// One step of a scan: the elements of the next hash. Returns the next cursor, or 0 at the end.
    pub(crate) fn scan(&self, cursor: u64, mut with: impl FnMut(PageRecord<'_>)) -> u64 {
        let mut records = self.records(self.rank_of_cursor(cursor)..usize::MAX).peekable();
        let Some(hash) = records.peek().map(hash_in) else { return 0 };
        while let Some(record) = records.next_if(|record| hash_in(record) == hash) {
            with(record);
        }
        records.next().map_or(0, |next| u64::from(hash_in(&next)) << POSITION_BITS)
    }

    /// Uses the leaves of a scan of so many steps.
    pub fn touch_scan(&self, mut cursor: u64, steps: usize) {
        let first = self.rank_of_cursor(cursor);
        if self.is_blocked() {
            return;
        }
        self.touch(first..first.saturating_add(steps).saturating_add(1));
        for _ in 0..steps.min(self.len()) {
            cursor = self.scan(cursor, |_| ());
            if cursor == 0 {
                break;
            }
        }
    }
}
