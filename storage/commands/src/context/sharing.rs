//! Looking a key up while other threads read its shard too. Only commands with the trait `shares_shards` do that.

use super::Context;
use super::find::{Finding, Traces};
use simurgh_keyspace::effects::Effects;
use simurgh_keyspace::occupied::Found;
use simurgh_protocol::{Reply, planted, sometimes};
use simurgh_values::entry::{EntryRef, PlainCopy, StoredRef};
use simurgh_values::primitives::key_hash::Key;

impl Context<'_> {
    /// Finds a key that has not expired, to read it.
    #[inline(always)]
    pub(super) fn find_to_read(&mut self, key: &Key<'_>, traces: Traces) -> (Option<EntryRef<'_>>, &mut Reply) {
        if self.effects.sharing.is_some() {
            return self.read_shared(key, traces);
        }
        let Finding { entry, reply, copy } = self.find(key, traces);
        (entry.map(|entry| entry.into_read(key, copy)), reply)
    }

    /// The same for a caller that needs no value.
    #[inline]
    pub(super) fn find_to_inspect(&mut self, key: &Key<'_>, traces: Traces) -> Option<StoredRef<'_>> {
        if self.effects.sharing.is_some() {
            return self.find_shared(key, traces).0;
        }
        self.find(key, traces).entry.map(Found::into_stored)
    }

    #[inline(never)]
    fn read_shared(&mut self, key: &Key<'_>, traces: Traces) -> (Option<EntryRef<'_>>, &mut Reply) {
        let (entry, reply, copy) = self.find_shared(key, traces);
        (entry.map(|entry| entry.expand_into(key.bytes, copy)), reply)
    }

    /// Shards are not shared while misses are keyspace events, or while keys can be cold.
    #[inline(always)]
    fn find_shared(
        &mut self,
        key: &Key<'_>,
        traces: Traces,
    ) -> (Option<StoredRef<'_>>, &mut Reply, &mut Option<PlainCopy>) {
        let shard = self.shards.view(self.layout.shard_of(key));
        let entry = shard.database(self.database).get(key);
        let is_due = entry.and_then(|entry| entry.expires_at()).is_some_and(|at| at <= self.now_ms);
        planted!(SharedReadOfExpired, let is_due = false);
        let is_shrunk_read = entry.is_some_and(StoredRef::is_shrunk) && traces.access;
        if is_due || (is_shrunk_read && shard.database(self.database).note_shared_use(key.hash)) {
            repeat_unshared(self.effects);
            return (None, self.reply, &mut self.copy);
        }
        if let Some(entry) = entry.filter(|_| traces.access && !self.no_touch) {
            let before = entry.access();
            let access = self.settings.access.used_at(before, self.now_ms, &self.layout.turnover, self.random);
            if access != before {
                entry.note_access(access);
            }
        }
        if entry.is_none() && traces.count {
            shard.database(self.database).note_miss(key, &self.settings.access, &self.layout.turnover);
        }
        if let Some(lookups) = &mut self.effects.sharing {
            let position = shard.log_position_of(key.hash);
            lookups.position = lookups.position.max(position);
            *(if entry.is_some() { &mut lookups.hits } else { &mut lookups.misses }) += u32::from(traces.count);
        }
        (entry, self.reply, &mut self.copy)
    }
}

/// The read has met something that has expired, or that is to become plain. Its reply is dropped, and it runs again with its shards to itself.
#[cold]
pub(crate) fn repeat_unshared(effects: &mut Effects) {
    sometimes!(SharedReadRepeated);
    effects.lacking.get_or_insert_default();
    effects.has_unusual_reply = true;
}
