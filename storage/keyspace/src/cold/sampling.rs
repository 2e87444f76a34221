//! Finds keys in the engine that the server removes by itself: those that are due, and those to evict when the disk is full.
//!
//! The engine may be outdated, so the caller fetches each key and judges its entry before it removes it.

use super::{Space, Tier};
use crate::database::Database;
use simurgh_engines::{Error, KeyRange, Records, View};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::{damaged, keys};
use simurgh_protocol::knobs::Knob;
use simurgh_values::primitives::key_hash::Key;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The bytes of the index in one step: a few hundred keys.
const DUE_BYTES: usize = 16 << 10;

/// A key that may exist.
#[derive(Clone, Debug)]
pub struct NamedKey {
    bytes: Vec<u8>,
    hash: u64,
}

impl NamedKey {
    /// The key.
    #[must_use]
    pub fn key(&self) -> Key<'_> {
        Key { bytes: &self.bytes, hash: self.hash }
    }
}

/// What the eviction policies need to know of a key.
#[derive(Clone, Copy, Debug)]
pub struct KeyUse {
    pub access: u32,
    pub expires_at: Option<i64>,
    pub(crate) data_bytes: u64,
}

/// A key as its head describes it.
#[derive(Debug)]
pub struct SampledKey {
    /// The key.
    pub name: NamedKey,
    /// Its use at the checkpoint that stored it.
    pub stored: KeyUse,
}

impl SampledKey {
    fn of_head(hash: u64, head: &Head<'_>) -> Self {
        let stored = KeyUse { access: head.access, expires_at: head.facts.expires_at, data_bytes: head.data_bytes() };
        Self { name: NamedKey { bytes: head.key.to_vec(), hash }, stored }
    }
}

/// A key with the time at which it is due.
type DueKey = (i64, NamedKey);

/// The first keys of the index in `range`, each with its time, and the range behind them.
fn read_due(view: &dyn View, range: &KeyRange) -> Result<(Vec<DueKey>, Option<KeyRange>), Error> {
    let found = view.salvage(range, Knob::DueBytes.or(DUE_BYTES))?;
    let keys = found.records.iter().map(|record| {
        let (at, key) = keys::split_due(&record.key, &record.value).ok_or_else(|| damaged("the index of expiries"))?;
        Ok((at, NamedKey { bytes: key.bytes.to_vec(), hash: key.hash }))
    });
    Ok((keys.collect::<Result<_, Error>>()?, found.rest))
}

/// One pass over the due keys of a space. What it has not passed when it is dropped is left to the next.
#[derive(Debug)]
pub struct DueKeys {
    space: Arc<Space>,
    rest: Option<KeyRange>,
    /// The keys before this time are dealt with.
    done_until: i64,
    /// The same once the caller has dealt with the last step.
    read_until: i64,
}

impl DueKeys {
    /// Returns `None` if no cold key of the space is due.
    #[must_use]
    pub fn begin(space: Arc<Space>, now_ms: i64) -> Option<Self> {
        let from = space.due_from.try_update(Relaxed, Relaxed, |from| (from <= now_ms).then_some(i64::MAX)).ok()?;
        Some(Self { rest: Some(keys::due_from(space.id, from)), space, done_until: from, read_until: from })
    }

    /// Notes that the keys of the last step are dealt with, and reads the next. They are empty at the end. This may block.
    pub fn step(&mut self, tier: &Tier, now_ms: i64) -> Result<Vec<NamedKey>, Error> {
        self.done_until = self.read_until;
        let Some(range) = &self.rest else { return Ok(Vec::new()) };
        let (mut keys, rest) = read_due(&*tier.view(), range)?;
        let due = keys.partition_point(|(at, _)| *at <= now_ms);
        (self.read_until, self.rest) = match (keys.get(due), keys.last(), rest) {
            (Some((later, _)), ..) => (*later, None),
            (None, Some((last, _)), Some(rest)) => (*last, Some(rest)),
            (None, ..) => (i64::MAX, None),
        };
        keys.truncate(due);
        if keys.is_empty() {
            self.done_until = self.read_until;
        }
        Ok(keys.into_iter().map(|(_, key)| key).collect())
    }
}

impl Drop for DueKeys {
    fn drop(&mut self) {
        self.space.due_from.fetch_min(self.done_until, Relaxed);
    }
}

impl Space {
    /// Whether a cold key or field of this space may be due at `at_ms`.
    #[must_use]
    pub fn may_be_due_by(&self, at_ms: i64) -> bool {
        self.due_from.load(Relaxed) <= at_ms
    }

    /// Keys from a random hash on, with about `bytes_max` of heads. This may block.
    ///
    /// The lowest hashes follow the highest. Otherwise the highest would be in more samples, with fewer rivals, and
    /// eviction would take their hot keys.
    pub fn sample(&self, view: &dyn View, hash: u64, bytes_max: usize) -> Result<Vec<SampledKey>, Error> {
        let Records { mut records, rest } = view.salvage(&keys::heads(self.id, &(hash..=u64::MAX)), bytes_max)?;
        if let (None, Some(last_hash)) = (rest, hash.checked_sub(1)) {
            let bytes: usize = records.iter().map(|record| record.key.len() + record.value.len()).sum();
            let lowest = keys::heads(self.id, &(0..=last_hash));
            records.extend(view.salvage(&lowest, bytes_max.saturating_sub(bytes))?.records);
        }
        records
            .iter()
            .map(|record| Head::of_record(record).map(|(hash, head)| SampledKey::of_head(hash, &head)))
            .collect()
    }

    /// The keys that are due soonest, from `rest` on, and the range behind them. This may block.
    pub fn soonest(
        &self,
        view: &dyn View,
        rest: Option<KeyRange>,
    ) -> Result<(Vec<SampledKey>, Option<KeyRange>), Error> {
        let (due, rest) = read_due(view, &rest.unwrap_or_else(|| keys::due_from(self.id, i64::MIN)))?;
        let mut sampled = Vec::new();
        for (_, name) in due {
            match view.get(&keys::head(self.id, &name.key())) {
                Ok(Some(record)) => sampled.push(SampledKey::of_head(name.hash, &Head::decode(&name.bytes, &record)?)),
                Ok(None) | Err(Error::Damaged(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((sampled, rest))
    }
}

impl Database {
    /// The use of a key that is on the disk, with the reads since it was stored.
    pub(crate) fn use_of(&self, sampled: &SampledKey) -> KeyUse {
        let known = self.cold.as_ref().zip(self.space());
        let access = known.and_then(|(cold, space)| cold.tier.recent_uses.access_of(space.id, sampled.name.hash));
        KeyUse { access: access.unwrap_or(sampled.stored.access), ..sampled.stored }
    }
}
