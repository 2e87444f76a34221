//! What the layers above look up in a database's memory, without knowing which part answers.

use super::Database;
use simurgh_values::entry::{EntryRef, StoredRef};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::tables::slot_table::BucketHint;

impl Database {
    /// The key's entry, expired or not. A cold key has none: see [`Database::load`].
    #[must_use]
    #[inline]
    pub fn get(&self, key: &Key<'_>) -> Option<StoredRef<'_>> {
        self.entries.get(key)
    }

    /// The same, unless it is shrunk. That is for callers that want something large, an extension's state, or a part of a storage engine.
    #[must_use]
    #[inline]
    pub fn get_plain(&self, key: &Key<'_>) -> Option<EntryRef<'_>> {
        self.get(key)?.plain()
    }

    /// Begins to load the bucket of the key with this hash.
    #[inline]
    pub fn prefetch_bucket(&self, hash: u64) -> BucketHint<'_> {
        self.entries.prefetch_bucket(hash)
    }

    /// Every entry.
    pub fn for_each(&self, with: impl FnMut(StoredRef<'_>)) {
        self.entries.for_each(with);
    }

    /// The entries of `slot`, which the shard owns.
    pub fn entries_of_slot(&self, slot: usize) -> impl Iterator<Item = StoredRef<'_>> {
        self.entries.of_slot(slot)
    }

    /// The first slot from `slot` on that has an entry.
    #[must_use]
    pub fn next_occupied(&self, slot: usize) -> Option<usize> {
        self.entries.next_occupied(slot)
    }

    /// An entry with an expiry, chosen by a rank below [`Database::expiring`].
    #[must_use]
    pub fn nth_expiring(&self, rank: usize) -> Option<StoredRef<'_>> {
        self.expiries.nth(&self.entries, rank)
    }

    /// Appends a random sample of expiry times until `times` has `count`.
    pub fn sample_expiries(&self, times: &mut Vec<i64>, count: usize) {
        self.expiries.sample_times(&self.entries, times, count);
    }

    /// The keys of the hashes with an expired field, the earliest first.
    pub fn fields_due(&self, now_ms: i64) -> impl Iterator<Item = Vec<u8>> {
        self.inner_expiries.hashes_due(&self.entries, now_ms)
    }

    /// The key of a stream with a producer's record that has expired. With `i64::MAX`, of any stream that needs the newest form.
    #[must_use]
    pub fn newest_stream_due(&self, now_ms: i64) -> Option<Vec<u8>> {
        self.inner_expiries.stream_due(&self.entries, now_ms)
    }
}
