//! Time series that are only on the disk: their labels at a start, and their values for a query by labels.

use super::batch::stored_head;
use super::{ColdKeys, LoadError, Tier, Value};
use crate::database::Database;
use crate::shard::{Layout, Shards};
use simurgh_engines::{Error, View};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::{keys, labels};
use simurgh_series::Series;
use simurgh_values::collection::CollectionKind;
use simurgh_values::primitives::key_hash::Key;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const SCAN_BYTES: usize = 1 << 20;

/// Gives the empty shards of database `number` the labels of all series in its space.
pub(super) fn attach_labels(
    shards: &mut dyn Shards,
    layout: &Layout,
    view: &dyn View,
    (number, space): (usize, u64),
) -> Result<(), Error> {
    let mut rest = Some(keys::all_labels(space));
    while let Some(range) = rest {
        let found = view.scan(&range, SCAN_BYTES)?;
        for record in &found.records {
            let (key, labels) = labels::decode(&record.value)?;
            let database = shards.shard(layout.shard_of(&layout.hasher.key(key))).database_mut(number);
            database.labels.set(key, &labels, &mut database.bytes);
        }
        rest = found.rest;
    }
    Ok(())
}

/// A cold series as it is at one moment. It can be read later with no shard held, and does not become resident by that.
pub struct ColdSeries {
    tier: Arc<Tier>,
    view: Arc<dyn View>,
    space: u64,
    key: Arc<[u8]>,
    hash: u64,
}

impl std::fmt::Debug for ColdSeries {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "ColdSeries({})", self.key.escape_ascii())
    }
}

impl ColdKeys {
    /// For a key that the label index has, and that has no entry.
    #[must_use]
    pub fn series(&self, key: Arc<[u8]>, hash: u64) -> Option<ColdSeries> {
        let space = self.space.as_ref()?.id;
        let tier = self.tier.clone();
        Some(ColdSeries { view: tier.view(), tier, space, key, hash })
    }
}

impl Database {
    /// Whether the label index lacks series, because the start has found the engine's records of labels damaged.
    #[must_use]
    pub fn lacks_labels(&self) -> bool {
        self.space().is_some_and(|space| space.lacks_labels.load(Relaxed))
    }
}

impl ColdSeries {
    /// Whether it has not expired at `now_ms`. This may block.
    pub fn is_alive(&self, now_ms: i64) -> Result<bool, LoadError> {
        Ok(self.with_head(now_ms, |_| Ok(Some(())))?.is_some())
    }

    /// Builds the series and passes it to `read`, unless it has expired at `now_ms`. This may block.
    pub fn read<R>(&self, now_ms: i64, read: impl FnOnce(&Series) -> R) -> Result<Option<R>, LoadError> {
        self.with_head(now_ms, |head| match self.tier.build(&*self.view, self.space, head)? {
            Value::Collection(mut collection) => {
                collection
                    .pages_mut()
                    .into_iter()
                    .for_each(|tree| tree.read_with(self.tier.reader_of(self.view.clone())));
                Ok(Series::of(&collection).map(read))
            }
            Value::Text(..) => Ok(None),
        })
    }

    fn with_head<R>(
        &self,
        now_ms: i64,
        with: impl FnOnce(&Head<'_>) -> Result<Option<R>, Error>,
    ) -> Result<Option<R>, LoadError> {
        self.tier.cold_reads.fetch_add(1, Relaxed);
        let outcome =
            stored_head(&*self.view, self.space, &Key { bytes: &self.key, hash: self.hash }).and_then(|record| {
                let head = record.as_ref().map(|record| Head::decode(&self.key, record)).transpose()?;
                head.filter(|head| head.facts.expires_at.is_none_or(|at| at > now_ms))
                    .map_or(Ok(None), |head| with(&head))
            });
        Ok(outcome.inspect_err(|_| _ = self.tier.read_errors.fetch_add(1, Relaxed))?)
    }
}
