//! The adapter for RocksDB, linked from an installed library.
//!
//! A batch is written without RocksDB's log and then flushed. It goes into a single memtable, so the flush stores all
//! of it or none, and its bytes are written once instead of twice.

use super::folder::Folder;
use super::progress::Progress;
use super::{OPEN_TABLES_MAX, Options};
use crate::batch::Batch;
use crate::contract::{Engine, View};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::{Collector, Records};
use bytes::Bytes;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DB, DBCompressionType, ErrorKind, ReadOptions, Snapshot, WriteBatch,
    WriteOptions,
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub(super) fn open(folder: Arc<Folder>, options: &Options) -> Result<Arc<dyn Engine>> {
    folder.require("CURRENT")?;
    let database = DB::open(&settings(options, folder.is_new()), folder.records())?;
    let progress = Progress::check(&folder, database.latest_sequence_number())?;
    let store = Arc::new(Store { database, progress, folder });
    Ok(Arc::new(RocksEngine { synced: Mutex::new(view_of(&store)), store }))
}

fn settings(options: &Options, creates: bool) -> rocksdb::Options {
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(&Cache::new_lru_cache(options.cache_bytes));
    tables.set_bloom_filter(10.0, false);
    // Indexes and filters are read in pieces through the cache, so that memory does not grow with the number of keys.
    tables.set_cache_index_and_filter_blocks(true);
    tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    tables.set_partition_filters(true);

    let mut settings = rocksdb::Options::default();
    settings.set_block_based_table_factory(&tables);
    settings.create_if_missing(creates);
    // Builds of the library differ in their compressors, and any build must be able to read the folder.
    settings.set_compression_type(DBCompressionType::None);
    settings.set_max_open_files(OPEN_TABLES_MAX.into());
    settings.set_keep_log_file_num(2);
    settings.set_max_log_file_size(4 << 20);
    settings
}

/// What the engine and its views share. The fields close in this order.
struct Store {
    database: DB,
    progress: Progress,
    folder: Arc<Folder>,
}

struct RocksEngine {
    /// The view after the last flush. A fresh snapshot could show a batch that is only in the memtable.
    synced: Mutex<Arc<RocksView>>,
    store: Arc<Store>,
}

impl RocksEngine {
    fn synced(&self) -> MutexGuard<'_, Arc<RocksView>> {
        self.synced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self, batch: WriteBatch) -> Result<()> {
        let database = &self.store.database;
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        database.write_opt(batch, &options)?;
        database.flush()?;
        self.store.progress.note(database.latest_sequence_number());
        *self.synced() = view_of(&self.store);
        Ok(())
    }
}

impl Engine for RocksEngine {
    fn view(&self) -> Result<Arc<dyn View>> {
        Ok(self.synced().clone())
    }

    fn apply(&self, batch: &Batch) -> Result<()> {
        let mut writes = WriteBatch::default();
        for change in batch.changes() {
            match &change.value {
                Some(value) => writes.put(&change.key, value),
                None => writes.delete(&change.key),
            }
        }
        self.write(writes)
    }

    /// RocksDB deletes a range of any size with one record.
    fn remove_range(&self, range: &KeyRange, _bytes_max: usize) -> Result<Option<KeyRange>> {
        if !range.is_empty() {
            let mut writes = WriteBatch::default();
            writes.delete_range(range.start(), range.end());
            self.write(writes)?;
        }
        Ok(None)
    }

    fn disk_bytes(&self) -> Result<u64> {
        self.store.folder.disk_bytes()
    }
}

self_cell::self_cell!(
    /// A snapshot together with the database that it borrows.
    struct RocksView {
        owner: Arc<Store>,
        #[covariant]
        dependent: Snapshot,
    }
);

fn view_of(store: &Arc<Store>) -> Arc<RocksView> {
    Arc::new(RocksView::new(Arc::clone(store), |store| store.database.snapshot()))
}

impl View for RocksView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        Ok(self.borrow_dependent().get_pinned(key)?.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        if range.is_empty() {
            return Ok(Records::default());
        }
        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(range.end().to_vec());
        let mut cursor = self.borrow_dependent().raw_iterator_opt(options);
        let mut collector = Collector::new(range, bytes_max);
        cursor.seek(range.start());
        while cursor.item().is_some_and(|(key, value)| collector.offer(key, value)) {
            cursor.next();
        }
        // A cursor that has failed looks like one that has reached the end.
        cursor.status()?;
        Ok(collector.finish())
    }
}

impl From<rocksdb::Error> for Error {
    /// RocksDB's C interface gives only a text, which ends with the system's own words for the cause.
    fn from(error: rocksdb::Error) -> Self {
        let is_corruption = error.kind() == ErrorKind::Corruption;
        let text = error.into_string();
        if ["No space left", "quota exceeded", "Quota exceeded", "File too large"].iter().any(|end| text.contains(end))
        {
            Self::DiskFull(text)
        } else if is_corruption || text.contains("No such file") {
            Self::Damaged(text)
        } else {
            Self::Io(text)
        }
    }
}
