//! Stores batches in the engine, one at a time.
//!
//! A batch counts only once its view is published. Until then it is *in doubt*: the engine may have it, although shards go on
//! with the old view. So the next batch first puts back what the old view has under the same keys.

use super::StorageEngine;
use bytes::Bytes;
use simurgh_engines::KeyRange;
use simurgh_engines::{Batch, BatchBuilder, Change, Error, View};
use simurgh_kernel::blocking;
use simurgh_storage::cold::{
    CheckpointBatch, EncodedChange, PrefixSums, Root, SpaceSizes, StoredRuns, collect_garbage, next_space,
    range_of_space,
};
use simurgh_storage::paged::UnsortedRecords;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The bytes of a dead space that one step deletes.
const SWEPT_BYTES: usize = 4 << 20;
/// Room in a batch for the counts and the root.
const OTHER_RECORDS: usize = 512;

#[derive(Default)]
pub(super) struct EngineWriter {
    in_doubt: Arc<Batch>,
    /// The spaces that may have records. `None` until those of earlier runs are found.
    spaces: Option<BTreeSet<u64>>,
    /// The dead space that is being deleted, and its rest.
    sweeping: Option<(u64, KeyRange)>,
    /// No space has notes of dead pages.
    is_free_of_garbage: bool,
}

/// A batch that the engine has synced.
pub(super) struct StoredBatch {
    view: Arc<dyn View>,
    sizes: SpaceSizes,
    pub bytes: u64,
}

/// Puts back what the old view has under the keys of the batch in doubt.
fn restore(view: &dyn View, in_doubt: &Batch, batch: &mut BatchBuilder) -> Result<(), Error> {
    for Change { key, .. } in in_doubt.changes() {
        match view.get(key) {
            Ok(Some(value)) => batch.put(key.clone(), value),
            Ok(None) => batch.delete(key.clone()),
            // A damaged record cannot be put back. The change that has replaced it is among these again.
            Err(Error::Damaged(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

impl EngineWriter {
    /// Stores the changes, and the root if there is one. Without a root they must lie in spaces that no root names.
    pub async fn store(
        &mut self,
        engine: &StorageEngine,
        changes: Vec<Vec<EncodedChange>>,
        root: Option<Arc<Root>>,
    ) -> Result<StoredBatch, Error> {
        // The changes are encoded by now, so none has a newer format than this.
        let format = engine.tier.format();
        let (view, in_doubt) = (engine.tier.view(), self.in_doubt.clone());
        let growth = PrefixSums::new(engine.prefix_sums.lock().prefixes());
        let build = move || {
            let mut batch = BatchBuilder::with_capacity(changes.iter().map(Vec::len).sum::<usize>() + OTHER_RECORDS);
            restore(&*view, &in_doubt, &mut batch)?;
            let sizes = CheckpointBatch::build(&*view, &mut batch, changes.into_iter().flatten(), growth)?;
            root.into_iter().for_each(|root| root.write(&mut batch, format));
            Ok::<_, Error>((batch.finish()?, sizes))
        };
        let (batch, sizes) = blocking::run(build).await?;
        self.apply(engine, batch, sizes).await
    }

    /// Sorts the records, and stores them as the next of the runs.
    pub async fn store_run(
        &mut self,
        engine: &StorageEngine,
        mut runs: StoredRuns,
        records: UnsortedRecords,
    ) -> Result<(StoredBatch, StoredRuns), Error> {
        let (view, in_doubt) = (engine.tier.view(), self.in_doubt.clone());
        let build = move || {
            let mut batch = BatchBuilder::default();
            restore(&*view, &in_doubt, &mut batch)?;
            runs.add(records, &mut batch);
            Ok::<_, Error>((batch.finish()?, runs))
        };
        let (batch, runs) = blocking::run(build).await?;
        Ok((self.apply(engine, batch, SpaceSizes::default()).await?, runs))
    }

    async fn apply(&mut self, engine: &StorageEngine, batch: Batch, sizes: SpaceSizes) -> Result<StoredBatch, Error> {
        let batch = Arc::new(batch);
        self.in_doubt = batch.clone();
        self.spaces.iter_mut().for_each(|spaces| spaces.extend(engine.tier.used_space_ids()));
        let lengths =
            batch.changes().iter().map(|change| change.key.len() + change.value.as_ref().map_or(0, Bytes::len));
        let (bytes, disk) = (lengths.sum::<usize>() as u64, engine.disk());
        let view = blocking::compute(move || disk.apply(&batch).and_then(|()| disk.view())).await?;
        engine.figures.written_bytes.fetch_add(bytes, Relaxed);
        Ok(StoredBatch { view, sizes, bytes })
    }

    /// Whether a batch has been built and not published.
    pub fn has_batch_in_doubt(&self) -> bool {
        !self.in_doubt.is_empty()
    }

    /// Lets the shards read the batch that was stored last.
    pub fn publish(&mut self, engine: &StorageEngine, stored: StoredBatch) {
        self.in_doubt = Arc::default();
        engine.tier.publish(stored.view);
        stored.sizes.publish(&engine.tier);
        engine.prefix_sums.lock().add(&stored.sizes.prefix_growth);
        self.is_free_of_garbage &= !stored.sizes.has_garbage;
    }

    /// Publishes a new view of the same records, so that the old one lets go of its files. Does nothing if the engine has the
    /// batch that is in doubt.
    pub async fn renew_view(&mut self, engine: &StorageEngine) -> Result<(), Error> {
        let (disk, old, in_doubt, tier) =
            (engine.disk(), engine.tier.view(), self.in_doubt.clone(), engine.tier.clone());
        // Dropping the old view deletes files.
        blocking::run(move || {
            let new = disk.view()?;
            for Change { key, .. } in in_doubt.changes() {
                if old.get(key)? != new.get(key)? {
                    return Ok(());
                }
            }
            tier.publish(new);
            Ok(())
        })
        .await
    }

    /// Deletes some of the pages that a deleted collection has left. Returns whether there may be more.
    async fn collect_garbage(&mut self, engine: &StorageEngine) -> Result<bool, Error> {
        let Some(root) = engine.root().filter(|_| !self.is_free_of_garbage) else { return Ok(false) };
        let (disk, view) = (engine.disk(), engine.tier.view());
        let collect = move || {
            for space in root.spaces.values() {
                let mut batch = BatchBuilder::default();
                if collect_garbage(&*view, *space, &mut batch)? {
                    return disk.apply(&batch.finish()?).and_then(|()| disk.view()).map(Some);
                }
            }
            Ok(None)
        };
        let new_view = blocking::run(collect).await?;
        self.is_free_of_garbage = new_view.is_none();
        new_view.into_iter().for_each(|view| engine.tier.publish(view));
        Ok(!self.is_free_of_garbage)
    }

    /// Deletes a part of a space that neither the root nor a database has, or else dead pages. Returns whether there may be more.
    pub async fn sweep(&mut self, engine: &StorageEngine) -> Result<bool, Error> {
        // The root that is in doubt may name other spaces.
        if self.has_batch_in_doubt() {
            return Ok(false);
        }
        let spaces = match &mut self.spaces {
            Some(spaces) => spaces,
            unknown @ None => unknown.insert(find_spaces(engine).await?),
        };
        let (used, root) = (engine.tier.used_space_ids(), engine.root());
        let is_named = |space: &u64| root.iter().any(|root| root.spaces.values().any(|named| named == space));
        let dead = || spaces.iter().copied().find(|space| !used.contains(space) && !is_named(space));
        let Some((space, range)) = self.sweeping.take().or_else(|| dead().map(|it| (it, range_of_space(it)))) else {
            return self.collect_garbage(engine).await;
        };
        let disk = engine.disk();
        let (rest, view) =
            blocking::run(move || Ok::<_, Error>((disk.remove_range(&range, SWEPT_BYTES)?, disk.view()?))).await?;
        // An old view would keep the records on the disk.
        engine.tier.publish(view);
        self.sweeping = rest.map(|rest| (space, rest));
        if self.sweeping.is_none() {
            spaces.remove(&space);
        }
        Ok(true)
    }
}

async fn find_spaces(engine: &StorageEngine) -> Result<BTreeSet<u64>, Error> {
    let view = engine.tier.view();
    blocking::run(move || {
        let mut spaces = BTreeSet::new();
        while let Some(space) = next_space(&*view, spaces.last().copied())? {
            spaces.insert(space);
        }
        Ok(spaces)
    })
    .await
}
