//! Notes which keys of database 0 change, for the node's indexes.
//!
//! A database notes a key where it tells snapshots and checkpoints of a change, so no handler can forget to. The commit takes the
//! notes. Loading a cold key or dropping one from memory is no change.

use crate::cold::{LoadError, Need};
use crate::discarded::Discarded;
use crate::effects::{Effects, deletion};
use crate::notify::Class;
use crate::shard::Shard;
use simurgh_protocol::knobs::Knob;
use simurgh_values::entry::{EntryRef, Expanded, StoredRef};
use simurgh_values::primitives::key_hash::{Key, SLOTS};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

/// The only database that has indexes, as in Redis.
pub const INDEXED_DATABASE: usize = 0;

/// The stamps of all shards together. With fewer, more queries would begin again for a change of another key.
const STAMPS: usize = 1 << 15;

/// Knows the keys that indexes cover.
pub trait Coverage: Send + Sync {
    fn covers(&self, key: &[u8]) -> bool;

    /// Whether an index has this name or alias.
    fn has_index(&self, name: &[u8]) -> bool;
}

/// A query that wants covered keys as they were before their next change.
pub trait Keeper: Send + Sync {
    /// `old` is `None` if the key had no entry in memory.
    fn keep(&self, key: &[u8], old: Option<EntryRef<'_>>);
}

/// What is known of a key that has changed since the last commit.
#[derive(Clone, Copy, Debug)]
pub struct NotedKey {
    pub hash: u64,
    /// False if the key is known to have been a string or absent, so that no index has it.
    pub may_be_indexed: bool,
}

/// One shard's part of the feed.
pub struct Feed {
    coverage: Arc<dyn Coverage>,
    noted: BTreeMap<Box<[u8]>, NotedKey>,
    /// For each group of hashes, the ticket of the last commit that has changed one of its keys.
    stamps: Box<[u64]>,
    keepers: Vec<Weak<dyn Keeper>>,
}

impl Feed {
    /// Notes that an entry is about to change or to be removed.
    #[inline(never)]
    pub(crate) fn note_change(&mut self, hash: u64, old: StoredRef<'_>) {
        self.note(&Key { bytes: &old.key(), hash }, Some(old), old.type_name() != "string");
    }

    /// Notes a new entry. With an engine, it may replace a key that was never read.
    #[inline(never)]
    pub(crate) fn note_insertion(&mut self, key: &Key<'_>, has_engine: bool) {
        self.note(key, None, has_engine);
    }

    fn note(&mut self, key: &Key<'_>, old: Option<StoredRef<'_>>, may_be_indexed: bool) {
        if !self.coverage.covers(key.bytes) || self.noted.contains_key(key.bytes) {
            return;
        }
        let plain = old.filter(|_| !self.keepers.is_empty()).map(StoredRef::expand);
        let old = plain.as_ref().map(Expanded::view);
        self.keepers.retain(|keeper| keeper.upgrade().inspect(|keeper| keeper.keep(key.bytes, old)).is_some());
        self.noted.insert(key.bytes.into(), NotedKey { hash: key.hash, may_be_indexed });
    }

    pub fn has_index(&self, name: &[u8]) -> bool {
        self.coverage.has_index(name)
    }

    pub fn has_notes(&self) -> bool {
        !self.noted.is_empty()
    }

    pub fn take_notes(&mut self) -> BTreeMap<Box<[u8]>, NotedKey> {
        std::mem::take(&mut self.noted)
    }

    /// Records that the commit with this ticket has changed the key with this hash.
    pub fn stamp(&mut self, hash: u64, ticket: u64) {
        self.stamps[self.stamp_index(hash)] = ticket;
    }

    /// False only if no commit behind `ticket` has changed the key with this hash.
    pub fn may_have_changed(&self, hash: u64, ticket: u64) -> bool {
        self.stamps[self.stamp_index(hash)] > ticket
    }

    fn stamp_index(&self, hash: u64) -> usize {
        hash as usize % self.stamps.len()
    }

    /// From now on `keeper` gets each key before it changes, for as long as somebody else owns the keeper.
    pub fn add_keeper(&mut self, keeper: Weak<dyn Keeper>) {
        self.keepers.retain(|keeper| keeper.strong_count() > 0);
        self.keepers.push(keeper);
    }
}

impl Shard {
    /// `None` while the node has no index.
    pub fn feed(&self) -> Option<&Feed> {
        self.database(INDEXED_DATABASE).feed.as_deref()
    }

    /// The same, to be changed. It leaves the open database as it is if there is no feed.
    pub fn feed_mut(&mut self) -> Option<&mut Feed> {
        self.feed()?;
        self.database_mut(INDEXED_DATABASE).feed.as_deref_mut()
    }

    /// Sets the keys whose changes are noted. `None` ends the feed.
    pub fn set_coverage(&mut self, coverage: Option<Arc<dyn Coverage>>) {
        let database = self.database_mut(INDEXED_DATABASE);
        let stamps = Knob::IndexStamps.or((STAMPS * database.slots().len() / SLOTS).max(1));
        match (&mut database.feed, coverage) {
            (Some(feed), Some(coverage)) => feed.coverage = coverage,
            (feed, coverage) => {
                *feed = coverage.map(|coverage| {
                    let stamps = vec![0; stamps].into();
                    Box::new(Feed { coverage, noted: BTreeMap::new(), stamps, keepers: Vec::new() })
                });
            }
        }
    }

    /// Deletes the documents of a dropped index, as UNLINK does. `events` are the enabled classes.
    pub fn remove_documents(
        &mut self,
        names: &[&[u8]],
        events: Class,
        effects: &mut Effects,
        discarded: &mut Vec<Discarded>,
    ) -> Result<(), LoadError> {
        for name in names {
            let key = self.hasher.key(name);
            let database = self.database_mut(INDEXED_DATABASE);
            database.load(&key, Need::Head)?;
            let Some(entry) = database.found(&key) else { continue };
            discarded.extend(entry.remove_keeping_collection().map(Discarded::Collection));
            self.key_changed(INDEXED_DATABASE, name);
            effects.touch(INDEXED_DATABASE, name);
            effects.change();
            effects.record(INDEXED_DATABASE, &deletion(name, true));
            effects.tell(events, Class::GENERIC, "del", INDEXED_DATABASE, name);
        }
        Ok(())
    }

    /// Runs a change that exchanges or replaces whole databases. The feed stays with database 0, whatever its keys then are.
    pub(crate) fn keeping_feed<R>(&mut self, change: impl FnOnce(&mut Self) -> R) -> R {
        if self.feed().is_none() {
            return change(self);
        }
        let feed = self.database_mut(INDEXED_DATABASE).feed.take();
        let result = change(self);
        self.database_mut(INDEXED_DATABASE).feed = feed;
        result
    }
}

/// A change of database 0 as a whole. The later variant includes the earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Upheaval {
    /// SWAPDB: indexes are built anew.
    Swapped,
    /// A flush: indexes are dropped.
    Flushed,
}
