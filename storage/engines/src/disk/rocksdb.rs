//! The adapter for RocksDB, linked from an installed library.
//!
//! A batch is written without RocksDB's log and then flushed. It goes into a single memtable, so the flush stores all
//! of it or none, and its bytes are written once instead of twice.

use super::Options;
use super::folder::Folder;
use super::progress::Progress;
use crate::batch::Batch;
use crate::contract::{Engine, EngineStatus, View};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::{Collector, Records};
use bytes::Bytes;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, BottommostLevelCompaction, Cache, CompactOptions, DB, DBCompressionType,
    ErrorKind, ReadOptions, Snapshot, WriteBatch, WriteOptions,
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

/// The format of tables. The default moves with the installed library, and older libraries cannot read the newer formats.
const TABLE_FORMAT: i32 = 5;

pub(super) fn open(folder: Arc<Folder>, options: &Options) -> Result<Arc<dyn Engine>> {
    folder.require("CURRENT")?;
    let open = |compression| DB::open(&settings(options, folder.is_new(), compression), folder.records());
    let database = match open(DBCompressionType::Lz4) {
        // The library was built without it.
        Err(error) if error.kind() == ErrorKind::InvalidArgument => open(DBCompressionType::None)?,
        opened => opened?,
    };
    let progress = Progress::check(&folder, database.latest_sequence_number())?;
    let store = Arc::new(Store { database, progress, folder });
    Ok(Arc::new(RocksEngine { synced: Mutex::new(view_of(&store)), compaction: Arc::default(), store }))
}

fn settings(options: &Options, creates: bool, compression: DBCompressionType) -> rocksdb::Options {
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(&Cache::new_lru_cache(options.cache_bytes));
    tables.set_format_version(TABLE_FORMAT);
    tables.set_bloom_filter(10.0, false);
    // Indexes and filters are read in pieces through the cache, so that memory does not grow with the number of keys.
    tables.set_cache_index_and_filter_blocks(true);
    tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    tables.set_partition_filters(true);

    let mut settings = rocksdb::Options::default();
    settings.set_block_based_table_factory(&tables);
    settings.create_if_missing(creates);
    settings.set_compression_type(compression);
    // The default reserves 4 MiB for the list of files.
    settings.set_manifest_preallocation_size(64 << 10);
    settings.set_max_open_files(i32::try_from(options.open_files).unwrap_or(i32::MAX));
    // The first level is merged once it has four batches. With the default of 256 MiB, small data would wait there in many versions.
    settings.set_max_bytes_for_level_base(32 << 20);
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
    compaction: Arc<Mutex<Compaction>>,
    store: Arc<Store>,
}

/// A merge of all files. The library's call for it blocks, so it has a thread.
#[derive(Default)]
struct Compaction {
    is_wanted: bool,
    is_running: bool,
    thread: Option<JoinHandle<()>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn compact_while_wanted(store: &Store, compaction: &Mutex<Compaction>) {
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
    let goes_on = || {
        let mut state = lock(compaction);
        state.is_running = std::mem::take(&mut state.is_wanted);
        state.is_running
    };
    while goes_on() {
        store.database.compact_range_opt::<&[u8], &[u8]>(None, None, &options);
    }
}

impl Drop for RocksEngine {
    fn drop(&mut self) {
        self.store.database.cancel_all_background_work(false);
        let thread = lock(&self.compaction).thread.take();
        let _ = thread.map(JoinHandle::join);
    }
}

impl RocksEngine {
    fn write(&self, batch: WriteBatch) -> Result<()> {
        let database = &self.store.database;
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        database.write_opt(batch, &options)?;
        database.flush()?;
        self.store.progress.note(database.latest_sequence_number());
        *lock(&self.synced) = view_of(&self.store);
        Ok(())
    }
}

impl Engine for RocksEngine {
    fn view(&self) -> Result<Arc<dyn View>> {
        Ok(lock(&self.synced).clone())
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

    fn compact(&self) -> Result<()> {
        let mut state = lock(&self.compaction);
        state.is_wanted = true;
        if !state.is_running {
            let (store, compaction) = (Arc::clone(&self.store), Arc::clone(&self.compaction));
            let _ = state.thread.take().map(JoinHandle::join);
            let thread = thread::Builder::new().name("merger".to_owned());
            state.thread = Some(thread.spawn(move || compact_while_wanted(&store, &compaction))?);
            state.is_running = true;
        }
        Ok(())
    }

    fn status(&self) -> EngineStatus {
        let is_set = |name: &str| self.store.database.property_int_value(name).is_ok_and(|number| number > Some(0));
        let is_compacting = lock(&self.compaction).is_running;
        let is_merging =
            is_compacting || is_set("rocksdb.num-running-compactions") || is_set("rocksdb.compaction-pending");
        EngineStatus { is_compacting, is_merging, ..EngineStatus::default() }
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
