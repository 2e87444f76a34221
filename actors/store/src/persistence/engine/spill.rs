//! Moves the keys of a load to the engine, so that a file of any size loads in bounded memory.
//!
//! They go into new spaces. No root names those until a checkpoint behind the load, so a crash leaves the old data.

use super::StorageEngine;
use crate::persistence::Store;
use simurgh_engines::Error;
use simurgh_protocol::config::Config;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::StoredRuns;
use simurgh_storage::paged::UnsortedRecords;
use simurgh_storage::{Shard, cold};

const BYTES_MIN: usize = 1 << 20;
const BYTES_MAX: usize = 64 << 20;

/// How much a load gathers. Its batch takes as much again twice.
pub(crate) fn spill_bytes(config: &Config) -> usize {
    let share = usize::try_from(config.max_memory_bytes / 4).ok().filter(|share| *share > 0);
    Knob::CheckpointBytes.or(share.unwrap_or(BYTES_MAX).clamp(BYTES_MIN, BYTES_MAX))
}

/// A larger collection is loaded in slices. `None` without `maxmemory`.
pub(crate) fn whole_bytes_max(config: &Config) -> Option<usize> {
    let share = usize::try_from(config.max_memory_bytes / 4).ok().filter(|_| config.storage_engine.is_some())?;
    (share > 0).then(|| Knob::CheckpointBytes.or(share.max(BYTES_MIN)))
}

/// Stores all keys of shards that no client sees yet. With `maxmemory` it drops them too.
pub(crate) async fn spill(store: &Store, engine: &StorageEngine, shards: &mut Vec<Shard>) -> Result<(), Error> {
    shards.iter_mut().for_each(Shard::page_changed_keys);
    cold::cut(shards, &store.layout);
    let mut changes = Vec::new();
    for shard in shards.iter_mut() {
        while !shard.collect_changes(usize::MAX, &mut changes) {}
    }
    let mut writer = engine.writer.lock().await;
    let stored = writer.store(engine, vec![changes], None).await?;
    writer.publish(engine, stored);
    let has_limit = store.configuration.current().config.max_memory_bytes > 0;
    for shard in shards {
        drop(shard.end_checkpoint(true));
        if has_limit {
            shard.drop_all(&mut Vec::new());
        }
    }
    Ok(())
}

/// Stores the records of a huge collection as the next of its runs.
pub(crate) async fn spill_run(
    engine: &StorageEngine,
    runs: StoredRuns,
    records: UnsortedRecords,
) -> Result<StoredRuns, Error> {
    let mut writer = engine.writer.lock().await;
    let (stored, runs) = writer.store_run(engine, runs, records).await?;
    writer.publish(engine, stored);
    Ok(runs)
}
