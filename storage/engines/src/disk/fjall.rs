//! The adapter for fjall, the engine in every build.
//!
//! A batch is an *ingestion*: fjall writes it as sorted tables, syncs them, and then renames one file to switch to a
//! new list of tables. That is atomic, and needs no journal. The tables share one new sequence number, so earlier
//! snapshots do not see them.

use super::folder::Folder;
use super::{OPEN_TABLES_MAX, Options};
use crate::batch::{Batch, is_valid_key};
use crate::contract::{Engine, View};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::{Collector, Records};
use bytes::Bytes;
use fjall::compaction::Leveled;
use fjall::config::{PartitioningPolicy, PinningPolicy};
use fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions, LsmError, Readable, Snapshot};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io, thread};
use xxhash_rust::xxh3::xxh3_128;

const KEYSPACE: &str = "records";

/// The folders of fjall's two trees: its own settings, and our keyspace.
const TREES: [&str; 2] = ["keyspaces/0", "keyspaces/1"];

/// The most batches that may wait for their first merge. A read looks into each, and fjall cannot list more than 255.
const UNMERGED_BATCHES_MAX: usize = 16;

/// So many batches are merged together. With fjall's four, a byte is written twice as often.
const BATCHES_PER_MERGE: u8 = 8;

/// The range of a table's size. Larger tables mean fewer files.
const TABLE_BYTES: RangeInclusive<u64> = 8 << 20..=64 << 20;

pub(super) fn open(folder: Arc<Folder>, options: &Options) -> Result<Arc<dyn Engine>> {
    if !folder.is_new() {
        folder.require("version")?;
        TREES.iter().try_for_each(|tree| check_table_list(&folder, tree))?;
    }
    // With more workers, fjall reserves one for flushes, which ingestions do not need.
    let database = Database::builder(folder.records())
        .cache_size(options.cache_bytes as u64)
        .max_cached_files(Some(OPEN_TABLES_MAX.into()))
        .worker_threads(1)
        .open()?;
    if !folder.is_new() && !database.keyspace_exists(KEYSPACE) {
        return Err(Error::Damaged("fjall's keyspace is missing".to_owned()));
    }
    let keyspace = database.keyspace(KEYSPACE, || keyspace_options(options))?;
    restore_sequence_number(&database, &keyspace);
    Ok(Arc::new(FjallEngine { store: Arc::new(Store { keyspace, database, folder }) }))
}

/// Splits filters and indexes into small blocks, except on the first level, where they stay in memory.
///
/// A whole filter has up to a megabyte. Once the filters outgrow the cache, each lookup would read one.
///
/// A table is about as large as a batch, which is twice the cache by default. Each merge rewrites the whole second level, and
/// that has room for as many tables as a merge has batches. The folder keeps these settings.
fn keyspace_options(options: &Options) -> KeyspaceCreateOptions {
    let table_bytes = (options.cache_bytes as u64).saturating_mul(2).clamp(*TABLE_BYTES.start(), *TABLE_BYTES.end());
    let merges = Leveled::default().with_l0_threshold(BATCHES_PER_MERGE).with_table_target_size(table_bytes);
    KeyspaceCreateOptions::default()
        .compaction_strategy(Arc::new(merges))
        .filter_block_partitioning_policy(PartitioningPolicy::new([false, true]))
        .index_block_partitioning_policy(PartitioningPolicy::new([false, true]))
        .index_block_pinning_policy(PinningPolicy::new([true, false]))
}

/// Moves fjall's sequence number past every record's, and past 0.
///
/// fjall leaves it at 0 if the empty journal was lost, and then every record looks absent. It is 0 in an empty database
/// too, and a snapshot with that number makes fjall overlook other held snapshots.
fn restore_sequence_number(database: &Database, keyspace: &Keyspace) {
    let next = keyspace.tree.get_highest_seqno().unwrap_or(0) + 1;
    database.supervisor.seqno.fetch_max(next);
    database.supervisor.snapshot_tracker.set(next);
}

/// Checks a tree's list of tables against the sum that fjall writes but never reads.
///
/// With a damaged list, fjall would return old values or delete tables.
fn check_table_list(folder: &Folder, tree: &str) -> Result<()> {
    let read = |name: &str| -> Result<Vec<u8>> {
        let file = format!("{tree}/{name}");
        folder.require(&file)?;
        Ok(fs::read(folder.records().join(file))?)
    };
    let damaged = || Error::Damaged(format!("the list of tables in {tree} does not match its checksum"));
    let current = read("current")?;
    let (number, rest) = current.split_first_chunk().ok_or_else(damaged)?;
    let sum = rest.first_chunk().ok_or_else(damaged)?;
    let list = read(&format!("v{}", u64::from_le_bytes(*number)))?;
    if xxh3_128(&list) == u128::from_le_bytes(*sum) { Ok(()) } else { Err(damaged()) }
}

/// What the engine and its views share. The fields close in this order.
struct Store {
    keyspace: Keyspace,
    database: Database,
    folder: Arc<Folder>,
}

struct FjallEngine {
    store: Arc<Store>,
}

impl FjallEngine {
    /// Merges on the caller's thread while fjall's worker is behind, because fjall never slows an ingestion down.
    ///
    /// Waiting would not do: the worker merges only once for each batch, and ends at its first error.
    fn catch_up_with_merges(&self) -> Result<()> {
        let tree = &self.store.keyspace.tree;
        while tree.l0_run_count() >= UNMERGED_BATCHES_MAX {
            let oldest_needed = self.store.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
            tree.compact(self.store.keyspace.config.compaction_strategy.clone(), oldest_needed)
                .map_err(fjall::Error::from)?;
            // The call returns at once if the worker is merging the same tables.
            thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }
}

impl Engine for FjallEngine {
    fn view(&self) -> Result<Arc<dyn View>> {
        Ok(Arc::new(FjallView { snapshot: self.store.database.snapshot(), store: Arc::clone(&self.store) }))
    }

    fn apply(&self, batch: &Batch) -> Result<()> {
        // An empty ingestion would leave an empty file behind.
        if batch.is_empty() {
            return Ok(());
        }
        self.catch_up_with_merges()?;
        let mut ingestion = self.store.keyspace.start_ingestion()?;
        for change in batch.changes() {
            match &change.value {
                Some(value) => ingestion.write(&change.key[..], &value[..])?,
                None => ingestion.write_tombstone(&change.key[..])?,
            }
        }
        Ok(ingestion.finish()?)
    }

    fn disk_bytes(&self) -> Result<u64> {
        self.store.folder.disk_bytes()
    }
}

struct FjallView {
    snapshot: Snapshot,
    store: Arc<Store>,
}

impl View for FjallView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        if !is_valid_key(key) {
            return Ok(None);
        }
        // A copy, because fjall's value would keep its whole block in memory.
        Ok(self.snapshot.get(&self.store.keyspace, key)?.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        if range.is_empty() {
            return Ok(Records::default());
        }
        let mut collector = Collector::new(range, bytes_max);
        for record in self.snapshot.range::<&[u8], _>(&self.store.keyspace, range.bounds()) {
            let (key, value) = record.into_inner()?;
            if !collector.offer(&key, &value) {
                break;
            }
        }
        Ok(collector.finish())
    }
}

impl From<fjall::Error> for Error {
    #[expect(clippy::wildcard_enum_match_arm, reason = "all other errors of fjall say that a file is malformed")]
    fn from(error: fjall::Error) -> Self {
        match error {
            fjall::Error::Io(error) | fjall::Error::Storage(LsmError::Io(error)) => {
                // A file is missing, or a damaged offset points before or far beyond its bytes.
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidInput) {
                    Self::Damaged(error.to_string())
                } else {
                    error.into()
                }
            }
            fjall::Error::Locked => Self::Locked,
            fjall::Error::Poisoned | fjall::Error::KeyspaceDeleted => Self::Io(error.to_string()),
            _ => Self::Damaged(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::BatchBuilder;
    use crate::kind::EngineKind;

    #[test]
    fn batches_are_merged_without_the_worker() {
        let scratch = tempfile::tempdir().unwrap();
        let folder = Arc::new(Folder::claim(scratch.path(), EngineKind::Fjall).unwrap());
        let database = Database::builder(folder.records()).worker_threads_unchecked(0).open().unwrap();
        let keyspace = database.keyspace(KEYSPACE, KeyspaceCreateOptions::default).unwrap();
        let engine = FjallEngine { store: Arc::new(Store { keyspace, database, folder }) };
        let mut views = Vec::new();
        for number in 0..3 * UNMERGED_BATCHES_MAX {
            let mut batch = BatchBuilder::default();
            batch.put("key", number.to_string());
            engine.apply(&batch.finish().unwrap()).unwrap();
            assert!(engine.store.keyspace.tree.l0_run_count() <= UNMERGED_BATCHES_MAX);
            views.push(engine.view().unwrap());
        }
        for (number, view) in views.iter().enumerate() {
            assert_eq!(view.get(b"key"), Ok(Some(number.to_string().into())));
        }
    }
}
