//! A database's collections in which something expires: a field of a hash, or a producer's record in a stream.

use crate::entries::Entries;
use simurgh_values::collection::Collection;
use std::collections::BTreeSet;

/// The bytes of an item in the indexes of fields and streams: two words, and the share of a B-tree's slack.
const INDEX_BYTES: usize = 24;

/// Two indexes in order of time.
#[derive(Default)]
pub struct InnerExpiries {
    /// When the next field of a hash expires, and the hash of its key.
    pub(crate) fields: BTreeSet<(i64, u64)>,
    /// The streams that need the newest form: when a producer's record expires next, and the hash of the key.
    pub(crate) newest_streams: BTreeSet<(i64, u64)>,
}

impl InnerExpiries {
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        (self.fields.len() + self.newest_streams.len()) * INDEX_BYTES
    }

    /// Enters a collection into the indexes of parts that expire.
    #[inline]
    pub(crate) fn insert(&mut self, collection: &Collection, hash: u64) {
        if let Some(at) = collection.next_field_expiry() {
            self.fields.insert((at, hash));
        } else if let Some(at) = collection.newest_stream_expiry() {
            self.newest_streams.insert((at, hash));
        }
    }

    /// Removes a collection from those indexes.
    #[inline]
    pub(crate) fn remove(&mut self, collection: &Collection, hash: u64) {
        if let Some(at) = collection.next_field_expiry() {
            self.fields.remove(&(at, hash));
        } else if let Some(at) = collection.newest_stream_expiry() {
            self.newest_streams.remove(&(at, hash));
        }
    }

    /// Whether any hash has an expired field.
    #[must_use]
    #[inline]
    pub fn has_field_due(&self, now_ms: i64) -> bool {
        self.fields.first().is_some_and(|(at, _)| *at <= now_ms)
    }

    /// The keys of the hashes with an expired field, the earliest first.
    pub(crate) fn hashes_due(&self, entries: &Entries, now_ms: i64) -> impl Iterator<Item = Vec<u8>> {
        let due = self.fields.iter().take_while(move |(at, _)| *at <= now_ms);
        due.filter_map(|item| key_of(entries, *item, Collection::next_field_expiry))
    }

    /// The key of a stream with a producer's record that has expired.
    pub(crate) fn stream_due(&self, entries: &Entries, now_ms: i64) -> Option<Vec<u8>> {
        let item = self.newest_streams.first().filter(|(at, _)| *at <= now_ms)?;
        key_of(entries, *item, Collection::newest_stream_expiry)
    }
}

/// The key behind an item of the index whose times come from `expiry_of`.
fn key_of(entries: &Entries, (at, hash): (i64, u64), expiry_of: fn(&Collection) -> Option<i64>) -> Option<Vec<u8>> {
    let mut found = None;
    entries.table(hash)?.scan_hash(hash, |entry| {
        if entry.plain_collection().and_then(|collection| expiry_of(&collection)) == Some(at) {
            found = Some(entry.key().to_vec());
        }
    });
    found
}
