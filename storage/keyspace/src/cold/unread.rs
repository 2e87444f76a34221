//! Keys that were overwritten without a read. Until their old heads are read, a key that existed counts twice: in memory, and as cold.
//!
//! A task reads these heads soon, with no shard held. Whoever needs an exact count before that reads the rest. A checkpoint *settles*
//! a key before it encodes it, so the engine's newest view has the old head for as long as the key is listed here.

use super::batch::stored_head;
use super::changes::Before;
use super::{ColdKeys, ScanPlace, Tier};
use crate::shard::Shard;
use simurgh_engines::{Error, View};
use simurgh_formats::engine::counts::KeyCounts;
use simurgh_formats::engine::head::{Head, KeyFacts, ValuePlace};
use simurgh_values::primitives::key_hash::{Key, slot_of};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

/// A key whose old head is wanted.
#[derive(Debug)]
pub struct UnreadKey {
    space: u64,
    hash: u64,
    key: Arc<[u8]>,
    old: OnceLock<OldHead>,
}

#[derive(Clone, Copy, Debug)]
struct OldHead {
    before: Before,
    /// What the cold keys' counts have of it.
    facts: Option<KeyFacts>,
}

impl UnreadKey {
    /// Reads the old head, unless that is done. This may block. The view must be newer than the overwriting.
    pub fn read(&self, tier: &Tier, view: &dyn View) -> Result<(), Error> {
        if self.old.get().is_none() {
            tier.cold_reads.fetch_add(1, Relaxed);
            let old = self.read_old(view).inspect_err(|_| _ = tier.read_errors.fetch_add(1, Relaxed))?;
            self.old.get_or_init(|| old);
        }
        Ok(())
    }

    fn read_old(&self, view: &dyn View) -> Result<OldHead, Error> {
        let describe = |record: &[u8]| {
            let head = Head::decode(&self.key, record)?;
            let is_alone = head.parts.is_none() && !matches!(head.place, ValuePlace::Pages(_));
            // A time series may have a record of its labels too.
            let before = if is_alone && head.type_name != simurgh_series::SERIES.row.name {
                Before::Text { facts: head.facts, data_bytes: head.data_bytes() }
            } else {
                Before::Stored
            };
            Ok(OldHead { before, facts: Some(head.facts) })
        };
        let record = stored_head(view, self.space, &Key { bytes: &self.key, hash: self.hash });
        match record.and_then(|record| record.as_deref().map(describe).transpose()) {
            Err(Error::Damaged(_)) => Ok(OldHead { before: Before::Lost, facts: None }),
            found => Ok(found?.unwrap_or(OldHead { before: Before::Absent, facts: None })),
        }
    }

    /// The same with the key's shard held.
    fn read_now(&self, tier: &Tier) -> Result<(), Error> {
        if self.old.get().is_some() {
            return Ok(());
        }
        tier.stalling_reads.fetch_add(1, Relaxed);
        self.read(tier, &*tier.view())
    }
}

/// The unread keys of one shard's part of a database, by their hashes.
pub(super) struct UnreadKeys {
    tier: Arc<Tier>,
    keys: BTreeMap<u64, Arc<UnreadKey>>,
    /// The running command only overwrites its keys, so a lookup may take a cold key for absent.
    pub is_overwriting: bool,
}

impl UnreadKeys {
    pub fn new(tier: &Arc<Tier>) -> Self {
        Self { tier: tier.clone(), keys: BTreeMap::new(), is_overwriting: false }
    }

    pub fn insert(&mut self, space: u64, hash: u64, key: Arc<[u8]>) {
        self.tier.unread_keys.fetch_add(1, Relaxed);
        self.keys.insert(hash, Arc::new(UnreadKey { space, hash, key, old: OnceLock::new() }));
    }

    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// A second key with the same hash is read before it is overwritten.
    pub fn may_add(&self, hash: u64) -> bool {
        self.is_overwriting && !self.keys.contains_key(&hash)
    }

    /// What the counts of cold keys have too much, in one slot or in all. A key whose read fails goes on counting twice.
    pub fn surplus(&self, slot: Option<usize>) -> impl Iterator<Item = KeyCounts> {
        let first = slot.map_or(0, |slot| *ScanPlace::of_slot(slot).hashes_until(slot).start());
        let keys =
            self.keys.range(first..).take_while(move |(hash, _)| slot.is_none_or(|slot| slot_of(**hash) == slot));
        keys.filter(|(_, key)| key.read_now(&self.tier).is_ok())
            .filter_map(|(_, key)| Some(KeyCounts::of_key(&key.old.get()?.facts?)))
    }
}

impl Drop for UnreadKeys {
    fn drop(&mut self) {
        self.tier.unread_keys.fetch_sub(self.keys.len() as u64, Relaxed);
    }
}

impl ColdKeys {
    /// Corrects the counts by the old head of the unread key with this hash, and tells its change what it has replaced.
    pub(super) fn settle(&mut self, hash: u64) -> Result<(), Error> {
        let Some(unread) = self.unread.keys.get(&hash).cloned() else { return Ok(()) };
        unread.read_now(&self.tier)?;
        let (key, old) = (Key { bytes: &unread.key, hash }, *unread.old.get().expect("the read has succeeded"));
        old.facts.iter().try_for_each(|facts| self.count_loaded(key.slot(), facts))?;
        self.unread.keys.remove(&hash);
        self.tier.unread_keys.fetch_sub(1, Relaxed);
        for list in [&mut self.frozen, &mut self.changed] {
            let change = list.find(&key).ok().and_then(|place| list.changes.get_mut(&place));
            change.into_iter().filter(|it| matches!(it.before, Before::Unread)).for_each(|it| it.before = old.before);
        }
        Ok(())
    }

    /// Says whether the running command only overwrites its keys.
    pub fn set_overwriting(&mut self, is_overwriting: bool) {
        self.unread.is_overwriting = is_overwriting;
    }
}

impl Shard {
    fn databases_with_unread_keys(&self) -> impl Iterator<Item = (usize, &UnreadKeys)> {
        let all = self.databases.used_from(0).filter_map(|(number, it)| Some((number, &it.cold.as_ref()?.unread)));
        all.filter(|(_, unread)| !unread.keys.is_empty())
    }

    /// The keys whose old heads are still wanted.
    pub fn unread_keys(&self) -> impl Iterator<Item = Arc<UnreadKey>> {
        self.databases_with_unread_keys().flat_map(|(_, unread)| unread.keys.values().cloned())
    }

    /// Settles the keys whose old heads have been read.
    pub fn settle_read_keys(&mut self) -> Result<(), Error> {
        self.settle_if(|key| key.old.get().is_some())
    }

    /// Makes all counts exact, so the shard may wait for the disk.
    pub fn settle_all_keys(&mut self) -> Result<(), Error> {
        self.settle_if(|_| true)
    }

    fn settle_if(&mut self, is_wanted: impl Fn(&UnreadKey) -> bool) -> Result<(), Error> {
        let mut wanted = Vec::new();
        for (number, unread) in self.databases_with_unread_keys() {
            wanted.extend(unread.keys.values().filter(|key| is_wanted(key)).map(|key| (number, key.hash)));
        }
        wanted.into_iter().try_for_each(|(number, hash)| {
            self.database_mut(number).cold.iter_mut().try_for_each(|cold| cold.settle(hash))
        })
    }
}
