//! The keys of a shard that clients WATCH.

use super::cold::Need;
use super::shard::Shard;
use simurgh_values::primitives::key_hash::Key;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Set when a key that a client watches has changed. It is never cleared: the client's next transaction gets a new flag.
#[derive(Clone, Debug, Default)]
pub struct WatchFlag(Arc<AtomicBool>);

impl WatchFlag {
    /// Whether a watched key has changed.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    fn address(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }
}

/// A watched key's hash, and the flags of its clients by address.
#[derive(Debug)]
pub(super) struct WatchedKey {
    hash: u64,
    flags: BTreeMap<usize, WatchFlag>,
}

impl WatchedKey {
    fn set_flags(&self) {
        self.flags.values().for_each(|flag| flag.0.store(true, Ordering::Release));
    }
}

impl Shard {
    /// Watches a key for a client.
    pub fn watch(&mut self, database: usize, key: &Key<'_>, flag: &WatchFlag) {
        let new = || WatchedKey { hash: key.hash, flags: BTreeMap::new() };
        self.watched.get_or_insert_with(database, key.bytes, new).flags.insert(flag.address(), flag.clone());
    }

    /// Ends a client's watch of a key, unless a change has ended it already.
    pub fn unwatch(&mut self, database: usize, key: &[u8], flag: &WatchFlag) {
        let Some(watched) = self.watched.get_mut(database, key) else { return };
        watched.flags.remove(&flag.address());
        if watched.flags.is_empty() {
            self.watched.remove(database, key);
        }
    }

    /// Sets the flags of a key's watches and ends them, so that further changes cost nothing.
    pub fn key_changed(&mut self, database: usize, key: &[u8]) {
        if !self.watched.is_empty()
            && let Some(watched) = self.watched.remove(database, key)
        {
            watched.set_flags();
        }
    }

    /// Called before a database's content is replaced. A watched key counts as changed if it exists before or afterwards.
    pub(super) fn invalidate_watches_of(&self, database: usize, replacement: Option<usize>) {
        for (bytes, watched) in self.watched.in_database(database) {
            let key = Key { bytes, hash: watched.hash };
            // A flush or a swap has loaded the key. Before a full sync or a reload, a cold key counts as present.
            let is_in = |number: usize| {
                self.database(number).get(&key).is_some() || !self.database(number).is_resident(&key, Need::Head)
            };
            if is_in(database) || replacement.is_some_and(is_in) {
                watched.set_flags();
            }
        }
    }

    /// The keys watched in a database.
    #[must_use]
    pub fn watched_in(&self, database: usize) -> Vec<Vec<u8>> {
        self.watched.in_database(database).map(|(key, _)| key.to_vec()).collect()
    }

    /// Number of watched keys.
    #[must_use]
    pub fn watched_keys(&self) -> usize {
        self.watched.len()
    }
}
