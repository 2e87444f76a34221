//! Brings keys into memory. That is no change: it makes no record or event, and fails no WATCH.
//!
//! A [`Fetch`] is begun and installed with its shard held, and read in between on any thread. [`Database::load`] does all three at
//! once, so its shard waits for the disk.

use super::changes::Before;
use super::outdated::{OUTDATED, outdated};
use super::stub::lost_parts;
use super::values::{Value, facts_of, head_of_stub};
use super::{ColdKeys, LargeValue, Stub, Tier};
use crate::database::Database;
use crate::key_sizes::is_bin;
use crate::occupied::Occupied;
use crate::shard::Shard;
use bytes::Bytes;
use simurgh_engines::{Error, View};
use simurgh_formats::engine::counts::{KeyCounts, wrong_counts};
use simurgh_formats::engine::head::{Head, KeyFacts, Parts, ValuePlace};
use simurgh_formats::engine::{damaged, keys};
use simurgh_protocol::CommandError;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::{Entry, EntryRef};
use simurgh_values::paged::PageTree;
use simurgh_values::paged_string::PagedString;
use simurgh_values::primitives::key_hash::{Key, SLOTS};
use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A database forgets its absent keys when it has this many.
const ABSENT_KEYS_MAX: usize = 2048;
/// It also forgets them when they take this share of `maxmemory` in all shards together.
const ABSENT_SHARE: usize = 64;
/// The memory of an absent key beside its bytes.
const ABSENT_KEY_BYTES: usize = 64;
/// An error names so much of a key.
const NAMED_BYTES_MAX: usize = 128;

/// How much of a key a command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Its type and its expiry. A large value stays on the disk.
    Head,
    /// Its value, unless that is larger than `maxmemory`.
    Value,
    /// Its value at any size, because the command has run before.
    ValueAtAnySize,
}

/// Why a key is not in memory.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// The read has failed.
    #[error("IOERR cannot read a key from the disk: {0}")]
    Engine(#[from] Error),
    /// The command needs this many bytes of the key.
    #[error(
        "OOM the value needs {bytes} bytes of memory or more, which is more than 'maxmemory'. Raise that, or use a part of the key '{key}'"
    )]
    TooLarge { key: String, bytes: u64 },
}

impl LoadError {
    /// The error for a command that needs so many bytes of a key.
    #[must_use]
    pub fn too_large(key: &[u8], bytes: u64) -> Self {
        Self::TooLarge { key: key[..key.len().min(NAMED_BYTES_MAX)].escape_ascii().to_string(), bytes }
    }

    /// Whether every later read of the key will fail too.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Engine(Error::Damaged(_)))
    }
}

impl From<LoadError> for CommandError {
    fn from(error: LoadError) -> Self {
        Self::Owned(error.to_string().replace(['\r', '\n'], " "))
    }
}

/// A key that is to be read.
#[derive(Debug)]
pub struct Fetch {
    tier: Arc<Tier>,
    space: u64,
    key: Box<[u8]>,
    hash: u64,
    need: Need,
    source: Source,
}

#[derive(Debug)]
enum Source {
    /// The key is cold.
    Key { ticket: u64 },
    /// The key has a stub with this head. The engine may still have its parts under another key.
    Stub { head: Bytes, parts: Parts },
    /// The key is in memory, and must not be read.
    Outdated,
}

/// The result of a [`Fetch`].
#[derive(Debug)]
pub struct Fetched {
    fetch: Fetch,
    found: Result<Option<Found>, LoadError>,
    head_bytes: usize,
}

#[derive(Debug)]
struct Found {
    value: Value,
    access: u32,
    facts: KeyFacts,
    /// The parts and the RDB type of a large value that is not a stub.
    large: Option<(Parts, u8)>,
    is_outdated: bool,
}

impl Fetch {
    /// Reads the key and builds its value. This may block. The view must have been taken after the fetch began.
    #[must_use]
    pub fn read(self, view: &dyn View) -> Fetched {
        let record = self.read_head(view);
        self.finish(view, record)
    }

    /// As [`Fetch::read`], but reads no parts. Returns `None` for a large value that no stub can stand for.
    #[must_use]
    pub fn read_if_small(self, view: &dyn View) -> Option<Fetched> {
        let record = self.read_head(view);
        let needs_parts = |head: Head<'_>| head.parts.is_some() && self.stub_for(&head).is_none();
        match &record {
            Ok(Some(record)) if Head::decode(&self.key, record).is_ok_and(needs_parts) => None,
            Ok(_) | Err(_) => Some(self.finish(view, record)),
        }
    }

    fn read_head(&self, view: &dyn View) -> Result<Option<Bytes>, Error> {
        match &self.source {
            Source::Stub { head, .. } => Ok(Some(head.clone())),
            Source::Key { .. } => self.read_records(view),
            Source::Outdated => Err(outdated()),
        }
    }

    /// The record of a value that lies apart has the head too, so it is tried first.
    fn read_records(&self, view: &dyn View) -> Result<Option<Bytes>, Error> {
        let key = Key { bytes: &self.key, hash: self.hash };
        let damage = match view.get(&keys::value(self.space, &key)) {
            Ok(None) => None,
            Err(error @ Error::Damaged(_)) => Some(error),
            whole => return whole,
        };
        let Some(record) = view.get(&keys::head(self.space, &key))? else { return Ok(None) };
        let head = Head::decode(&self.key, &record)?;
        match (head.place, damage) {
            (ValuePlace::Apart(bytes), Some(_)) if self.need == Need::Head => {
                Ok(Some(Head { parts: Some(lost_parts(bytes)), place: ValuePlace::InHead, ..head }.encode().into()))
            }
            (ValuePlace::Apart(_), Some(error)) => Err(error),
            _ => Ok(Some(record)),
        }
    }

    fn finish(self, view: &dyn View, record: Result<Option<Bytes>, Error>) -> Fetched {
        self.tier.cold_reads.fetch_add(1, Relaxed);
        let head_bytes = record.iter().flatten().map(Bytes::len).sum();
        let found = match record {
            Ok(record) => record.map(|record| self.build(view, &record)).transpose(),
            Err(error) => Err(error.into()),
        };
        if let Err(LoadError::Engine(_)) = found {
            self.tier.read_errors.fetch_add(1, Relaxed);
        }
        Fetched { fetch: self, found, head_bytes }
    }

    /// The stub for a head, if that meets the need.
    fn stub_for(&self, head: &Head<'_>) -> Option<Stub> {
        Stub::for_head(head).filter(|_| self.need == Need::Head || head.rdb_type == OUTDATED)
    }

    fn build(&self, view: &dyn View, record: &[u8]) -> Result<Found, LoadError> {
        let head = Head::decode(&self.key, record)?;
        let (access, facts, is_outdated) = (head.access, head.facts, head.rdb_type == OUTDATED);
        if !facts.bin.is_none_or(is_bin) {
            return Err(damaged("the head of a key").into());
        }
        if let Some(stub) = self.stub_for(&head) {
            return Ok(Found { value: Value::Collection(stub.into()), access, facts, large: None, is_outdated });
        }
        if let Some(Parts { memory_bytes, .. }) = head.parts.filter(|_| self.need == Need::Value)
            && (1..memory_bytes).contains(&self.tier.limits().memory_max)
        {
            return Err(LoadError::too_large(&self.key, memory_bytes));
        }
        let value = self.tier.build(view, self.space, &head)?;
        Ok(Found { value, access, facts, large: head.parts.map(|parts| (parts, head.rdb_type)), is_outdated })
    }
}

impl Fetched {
    /// The hash of the key.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.fetch.hash
    }

    /// The key, if its read has failed.
    #[must_use]
    pub fn failed_key(&self) -> Option<&[u8]> {
        matches!(self.found, Err(_) | Ok(Some(Found { is_outdated: true, .. }))).then_some(&self.fetch.key)
    }

    /// The length of the key's head, which includes a small value.
    #[must_use]
    pub fn head_bytes(&self) -> usize {
        self.head_bytes
    }
}

impl ColdKeys {
    /// For a key that is not in memory: true if it is known not to exist, so the engine need not be read.
    pub(crate) fn is_known_absent(&self, key: &Key<'_>) -> bool {
        let is_not_stored = (self.len_of_slot_at_most(key.slot()) == 0 && !self.has_uncounted_keys)
            || self.absent.get(&key.hash).is_some_and(|bytes| **bytes == *key.bytes);
        is_not_stored || self.is_dirty(key)
    }

    /// Ends the fetch that has `ticket`. Returns false if the key no longer waits for that fetch.
    fn end_fetch(&mut self, key: &Key<'_>, ticket: u64) -> bool {
        let is_awaited = self.fetching.get(&key.hash).is_some_and(|it| it.1 == ticket);
        if is_awaited {
            self.fetching.remove(&key.hash);
        }
        is_awaited
    }

    pub(super) fn is_pinned(&self, entry: EntryRef<'_>) -> bool {
        self.large.get(entry.key()).is_some_and(LargeValue::is_pinned)
            || entry.collection().is_some_and(|collection| collection.pages().is_some_and(PageTree::is_pinned))
    }

    pub(super) fn count_cold(&mut self, slot: usize, more: KeyCounts) -> Result<(), Error> {
        self.by_slot.resize(self.slots.len(), 0);
        let count = &mut self.by_slot[slot - self.slots.start];
        *count = u32::try_from(*count as usize + more.keys).map_err(|_| wrong_counts())?;
        self.counts = self.counts.plus(more)?;
        Ok(())
    }

    pub(super) fn count_loaded(&mut self, slot: usize, facts: &KeyFacts) -> Result<(), Error> {
        let counts = self.counts.minus(KeyCounts::of_key(facts))?;
        let count =
            self.by_slot.get_mut(slot - self.slots.start).filter(|count| **count > 0).ok_or_else(wrong_counts)?;
        (*count, self.counts) = (*count - 1, counts);
        self.space.iter().for_each(|space| space.count_size(facts.bin, -1));
        Ok(())
    }
}

impl Database {
    /// Whether a command with this need finds the key, or its absence, without a read.
    #[must_use]
    #[inline]
    pub fn is_resident(&self, key: &Key<'_>, need: Need) -> bool {
        let Some(cold) = &self.cold else { return true };
        if cold.counts.keys == 0 && !cold.has_stubs && !cold.has_uncounted_keys {
            return true;
        }
        match self.get_plain(key) {
            _ if cold.is_outdated(key.bytes) => false,
            Some(entry) => !cold.has_stubs || need == Need::Head || Stub::of(entry).is_none(),
            None => cold.unread.may_add(key.hash) || cold.is_known_absent(key),
        }
    }

    /// Whether a read of the key needs neither a load nor a journal: all of its value is in memory, or it is known to be absent.
    #[must_use]
    #[inline]
    pub fn is_plainly_readable(&self, key: &Key<'_>) -> bool {
        self.is_resident(key, Need::Value)
            && !self.is_large(key.bytes)
            && self.with_pages(key, |value, tree| tree.is_whole() && PagedString::of(value).is_none()) != Some(false)
    }

    /// Keeps the list of absent keys short. A command that runs must not lose those that it has looked up.
    pub fn trim_absent_keys(&mut self) {
        let Some(cold) = self.cold.as_mut().filter(|cold| !cold.absent.is_empty()) else { return };
        let own_memory =
            usize::try_from(cold.tier.limits().memory_max).unwrap_or(usize::MAX) / SLOTS * cold.slots.len();
        let bytes_max = (own_memory / ABSENT_SHARE).max(ABSENT_KEYS_MAX);
        if cold.absent.len() >= ABSENT_KEYS_MAX || (own_memory > 0 && cold.absent_bytes > bytes_max) {
            (cold.absent, cold.absent_bytes) = Default::default();
        }
    }

    /// Returns the read that makes the key resident, or `None` if it is.
    pub fn begin_fetch(&mut self, key: &Key<'_>, need: Need) -> Option<Fetch> {
        if self.is_resident(key, need) {
            return None;
        }
        let stub = self.get_plain(key).and_then(|entry| {
            if self.is_outdated(key) {
                return Some(Source::Outdated);
            }
            Stub::of(entry)
                .map(|stub| Source::Stub { head: head_of_stub(entry, &stub).encode().into(), parts: stub.parts })
        });
        let cold = self.cold.as_mut()?;
        let (tier, space) = (cold.tier.clone(), cold.space.as_ref()?.id);
        let source = stub.unwrap_or_else(|| {
            let running = cold.fetching.get(&key.hash).filter(|(bytes, _)| **bytes == *key.bytes);
            let ticket = running.map_or_else(|| tier.new_id(), |(_, ticket)| *ticket);
            cold.fetching.insert(key.hash, (key.bytes.into(), ticket));
            Source::Key { ticket }
        });
        Some(Fetch { tier, space, key: key.bytes.into(), hash: key.hash, need, source })
    }

    /// What loading the key whole takes, if a stub tells: the value, and its parts while it is built.
    #[must_use]
    pub fn bytes_to_load(&self, key: &Key<'_>) -> Option<u64> {
        Stub::of(self.get_plain(key)?).map(|stub| stub.parts.memory_bytes + stub.parts.bytes)
    }

    /// Makes the key resident now. Unless its head is enough, all of its pages are loaded too.
    #[inline]
    pub fn load(&mut self, key: &Key<'_>, need: Need) -> Result<(), LoadError> {
        self.load_without_pages(key, need)?;
        let all = |collection: &Collection| collection.pages().into_iter().for_each(PageTree::touch_all);
        if need == Need::Value {
            self.check_copy(key, PagedString::text_length)?;
        }
        if need == Need::Head { Ok(()) } else { self.load_pages(key, need == Need::ValueAtAnySize, &all) }
    }

    /// Puts a stub in the place of a key that is outdated or whose head is damaged, for a command that deletes or replaces it.
    pub fn give_up(&mut self, key: &Key<'_>) {
        if self.get(key).is_none() {
            self.cold.iter_mut().for_each(|cold| _ = cold.absent.insert(key.hash, key.bytes.into()));
            self.replace_by_lost_stub(key);
            let Some(cold) = &mut self.cold else { return };
            cold.outdated.remove(key.bytes);
            let change = cold.changed.find(key).ok().and_then(|place| cold.changed.changes.get_mut(&place));
            change.into_iter().for_each(|change| change.before = Before::Lost);
        } else if self.is_outdated(key) {
            self.replace_by_lost_stub(key);
        }
    }

    /// The key is in memory, or known to be absent.
    pub(super) fn replace_by_lost_stub(&mut self, key: &Key<'_>) {
        self.resident(key).into_iter().for_each(Occupied::remove);
        self.insert_entry(key, Entry::of_collection(key.bytes, Stub::for_lost_key().into(), None, 0));
    }

    /// Makes the key resident now. The caller loads the pages that it needs.
    #[inline]
    pub fn load_without_pages(&mut self, key: &Key<'_>, need: Need) -> Result<(), LoadError> {
        let Some(fetch) = self.cold.is_some().then(|| self.begin_fetch(key, need)).flatten() else { return Ok(()) };
        fetch.tier.stalling_reads.fetch_add(1, Relaxed);
        let view = fetch.tier.view();
        self.install(fetch.read(&*view))
    }

    /// Loads a key that a lookup has missed, although its command did not name it. The lookup has no way to report an error.
    #[cold]
    pub(crate) fn load_missed(&mut self, key: &Key<'_>) {
        if let Err(error) = self.load_without_pages(key, Need::ValueAtAnySize) {
            panic!("the server stops in the middle of a command, which must not take a key for absent: {error}");
        }
    }

    /// Does nothing if the key has been in memory since the fetch began, because the result may be outdated.
    fn install(&mut self, Fetched { fetch, found, .. }: Fetched) -> Result<(), LoadError> {
        let key = Key { bytes: &fetch.key, hash: fetch.hash };
        let resident = self.get_plain(&key).map(|entry| (Stub::of(entry), entry.expires_at(), entry.access()));
        let Some(cold) = &mut self.cold else { return Ok(()) };
        let stub_state = match (fetch.source, resident) {
            (Source::Key { ticket }, None) => {
                if !cold.end_fetch(&key, ticket) {
                    return Ok(());
                }
                None
            }
            (Source::Stub { parts, .. }, Some((Some(stub), expires_at, access))) if stub.parts == parts => {
                Some((expires_at, access))
            }
            _ if cold.is_outdated(key.bytes) => return Err(outdated().into()),
            (Source::Key { .. } | Source::Stub { .. } | Source::Outdated, _) => return Ok(()),
        };
        let Some(found) = found? else {
            cold.absent_bytes += fetch.key.len() + ABSENT_KEY_BYTES;
            cold.absent.insert(key.hash, fetch.key);
            return Ok(());
        };
        if stub_state.is_none() {
            cold.count_loaded(key.slot(), &found.facts)?;
        }
        let (expires_at, access) = stub_state.unwrap_or_else(|| {
            (found.facts.expires_at, cold.tier.recent_uses.note_load(fetch.space, key.hash, found.access))
        });
        let entry = found.value.into_entry(key.bytes, expires_at, access);
        if let Some((parts, rdb_type)) = found.large {
            // A value that was built anew may take another amount of memory.
            let parts = Parts { memory_bytes: entry.view().memory() as u64, ..parts };
            cold.large.insert(fetch.key.clone(), LargeValue::new(parts, rdb_type));
        }
        cold.has_stubs |= Stub::of(entry.view()).is_some();
        cold.note_pages(entry.view());
        // A load forgets the unused producers that an older release has stored. Dropped as it is, the key would be counted
        // otherwise than its head says.
        let inner_expiries = [facts_of(entry.view()), found.facts].map(|facts| discriminant(&facts.inner_expiry));
        if inner_expiries[0] != inner_expiries[1] && Stub::of(entry.view()).is_none() {
            cold.note_change(key.hash, entry.view());
        }
        if found.is_outdated {
            cold.note_outdated(key.bytes);
        }
        self.unlisted(|database| {
            stub_state.and_then(|_| database.occupied(&key)).into_iter().for_each(Occupied::remove);
            database.insert_entry(&key, entry);
        });
        // An outdated key comes into memory all the same, so that deleting it keeps the counts exact.
        if found.is_outdated { Err(outdated().into()) } else { Ok(()) }
    }

    /// Changes the tables without listing the keys as changed.
    pub(super) fn unlisted<R>(&mut self, change: impl FnOnce(&mut Self) -> R) -> R {
        let lists = (self.cold.take(), self.feed.take());
        let result = change(self);
        (self.cold, self.feed) = lists;
        result
    }
}

impl Shard {
    /// Installs a key in the database that has its space now. Returns the error of a failed read.
    pub fn install(&mut self, fetched: Fetched) -> Result<(), LoadError> {
        let Some(number) = self.database_with(fetched.fetch.space) else { return Ok(()) };
        self.database_mut(number).install(fetched)
    }

    /// The number of the database that has this space.
    #[must_use]
    pub fn database_with(&self, space: u64) -> Option<usize> {
        let has_it = |database: &Database| database.space().is_some_and(|own| own.id == space);
        let mut databases = std::iter::once(self.databases.open()).chain(self.databases.used_from(0));
        databases.find(|(_, database)| has_it(database)).map(|(number, _)| number)
    }

    /// Loads the heads of the keys that are watched or awaited in database `observed`, in database `number`. A flush or a swap
    /// must know which of them exist.
    pub fn load_observed(&mut self, observed: usize, number: usize) -> Result<(), LoadError> {
        if !self.is_observed() || self.database(number).cold.is_none() {
            return Ok(());
        }
        for bytes in self.watched_in(observed).into_iter().chain(self.awaited_in(observed)) {
            let key = self.hasher.key(&bytes);
            self.database_mut(number).load(&key, Need::Head)?;
        }
        Ok(())
    }
}
