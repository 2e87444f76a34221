//! The adapter for LMDB, through heed. A batch is one write transaction.
//!
//! LMDB has no checksums, and a sum inside the value could not show that a damaged page hides a key. So each key is in
//! two trees, which share no page, and a read checks one against the other:
//!
//! ```text
//! values   key -> value
//! sums     key -> the value's length (4 bytes), a hash of key and value (8 bytes)
//! state    "batches" -> how many were applied (8 bytes)
//! ```
//!
//! LMDB follows the offsets inside a page unchecked. Damage there, or a failed read of the mapped file, can end the
//! process with a signal.

use super::Options;
use super::folder::Folder;
use super::progress::Progress;
use crate::batch::{Batch, is_valid_key};
use crate::contract::{Engine, View};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::{Collector, Records};
use bytes::Bytes;
use heed::types::Bytes as Raw;
use heed::{CommitOrAbort, Env, EnvFlags, EnvOpenOptions, MdbError, RoTxn, RwTxn, WithoutTls};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex, PoisonError};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

type Tree = heed::Database<'static, Raw, Raw>;

const DATA_FILE: &str = "data.mdb";
const BATCHES: &[u8] = b"batches";

/// Each view takes one of LMDB's slots for readers.
const READERS_MAX: u32 = 4096;

/// A multiple of every system's page size.
const MAP_UNIT: usize = 1 << 20;

pub(super) fn open(folder: Arc<Folder>, options: &Options) -> Result<Arc<dyn Engine>> {
    let environment = map(&folder, options)?;
    let trees = environment.create_databases_and_commit(environment.write_txn()?, |opener, transaction| {
        let mut tree = |name: &str| {
            if !folder.is_new() && opener.open_database::<Raw, Raw>(transaction, Some(name))?.is_none() {
                return Err(Error::Damaged(format!("LMDB's tree '{name}' is missing")));
            }
            Ok(opener.create_database::<Raw, Raw>(transaction, Some(name))?)
        };
        Ok::<_, Error>(CommitOrAbort::<_, ()>::Commit([tree("values")?, tree("sums")?, tree("state")?]))
    })?;
    let [values, sums, state] = trees.unwrap_commit();
    let progress = Progress::check(&folder, batches(state, &environment.read_txn()?)?)?;
    Ok(Arc::new(LmdbEngine { store: Arc::new(Store { environment, values, sums, state, progress, folder }) }))
}

/// Maps the file at its full size at once, because a map cannot grow while a view is held.
#[expect(unsafe_code, reason = "LMDB maps its file")]
fn map(folder: &Folder, options: &Options) -> Result<Env<WithoutTls>> {
    folder.require(DATA_FILE)?;
    // LMDB would take an empty file for a new database.
    if !folder.is_new() && fs::metadata(folder.records().join(DATA_FILE))?.len() == 0 {
        return Err(Error::Damaged(format!("{DATA_FILE} is empty")));
    }
    // Without thread-local slots, a transaction may move between threads.
    let mut settings = EnvOpenOptions::new().read_txn_without_tls();
    settings.map_size((options.map_bytes / MAP_UNIT).max(1) * MAP_UNIT).max_readers(READERS_MAX).max_dbs(3);
    // SAFETY: this flag only keeps random reads from filling the page cache with their neighbours.
    unsafe { settings.flags(EnvFlags::NO_READ_AHEAD) };
    // SAFETY: only LMDB may change the file while it is mapped. The folder's lock keeps every other opening out.
    Ok(unsafe { settings.open(folder.records()) }?)
}

fn batches(state: Tree, transaction: &RoTxn<'_, WithoutTls>) -> Result<u64> {
    Ok(state.get(transaction, BATCHES)?.and_then(<[u8]>::first_chunk).copied().map_or(0, u64::from_le_bytes))
}

fn sum_of(key: &[u8], value: &[u8]) -> [u8; 12] {
    let mut sum = [0; 12];
    sum[..4].copy_from_slice(&(value.len() as u32).to_le_bytes());
    sum[4..].copy_from_slice(&xxh3_64_with_seed(value, xxh3_64(key)).to_le_bytes());
    sum
}

/// The length is compared first: a damaged length may reach beyond the file, where reading would end the process.
fn matches_sum(key: &[u8], value: &[u8], sum: &[u8]) -> bool {
    sum.starts_with(&(value.len() as u32).to_le_bytes()) && sum == sum_of(key, value)
}

fn mismatch() -> Error {
    Error::Damaged("a record in LMDB does not match its checksum".to_owned())
}

/// What the engine and its views share. The fields close in this order.
struct Store {
    environment: Env<WithoutTls>,
    values: Tree,
    sums: Tree,
    state: Tree,
    progress: Progress,
    folder: Arc<Folder>,
}

impl Store {
    fn write(&self, mut transaction: RwTxn<'_>, batch: &Batch) -> Result<()> {
        for change in batch.changes() {
            if let Some(value) = &change.value {
                self.values.put(&mut transaction, &change.key, value)?;
                self.sums.put(&mut transaction, &change.key, &sum_of(&change.key, value))?;
            } else {
                self.values.delete(&mut transaction, &change.key)?;
                self.sums.delete(&mut transaction, &change.key)?;
            }
        }
        let number = batches(self.state, &transaction)?.saturating_add(1);
        self.state.put(&mut transaction, BATCHES, &number.to_le_bytes())?;
        transaction.commit()?;
        self.progress.note(number);
        Ok(())
    }

    /// LMDB reports a short write as an input/output error. Returns the true cause if a like write finds no space.
    fn explain(&self, error: Error) -> Error {
        if !matches!(error, Error::Io(_)) {
            return error;
        }
        let path = self.folder.records().join("probe");
        let written = fs::metadata(self.folder.records().join(DATA_FILE))
            .and_then(|data| File::create(&path)?.write_all_at(&vec![0; MAP_UNIT], data.len()));
        let _ = fs::remove_file(path);
        written.err().map(Error::from).filter(|cause| matches!(cause, Error::DiskFull(_))).unwrap_or(error)
    }

    fn get(&self, transaction: &RoTxn<'_, WithoutTls>, key: &[u8]) -> Result<Option<Bytes>> {
        match (self.values.get(transaction, key)?, self.sums.get(transaction, key)?) {
            (None, None) => Ok(None),
            (Some(value), Some(sum)) if matches_sum(key, value, sum) => Ok(Some(Bytes::copy_from_slice(value))),
            _ => Err(mismatch()),
        }
    }

    fn scan(&self, transaction: &RoTxn<'_, WithoutTls>, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        let mut values = self.values.range(transaction, &range.bounds())?;
        let mut sums = self.sums.range(transaction, &range.bounds())?;
        let mut collector = Collector::new(range, bytes_max);
        loop {
            let (key, value) = match (values.next().transpose()?, sums.next().transpose()?) {
                (None, None) => break,
                (Some((key, value)), Some((_, sum))) if matches_sum(key, value, sum) => (key, value),
                _ => return Err(mismatch()),
            };
            if !collector.offer(key, value) {
                break;
            }
        }
        Ok(collector.finish())
    }
}

struct LmdbEngine {
    store: Arc<Store>,
}

impl Engine for LmdbEngine {
    fn view(&self) -> Result<Arc<dyn View>> {
        let transaction = self.store.environment.clone().static_read_txn()?;
        let id = transaction.id();
        Ok(Arc::new(LmdbView { transaction: Mutex::new(transaction), id, store: Arc::clone(&self.store) }))
    }

    fn apply(&self, batch: &Batch) -> Result<()> {
        let transaction = self.store.environment.write_txn()?;
        self.store.write(transaction, batch).map_err(|error| self.store.explain(error))
    }

    fn disk_bytes(&self) -> Result<u64> {
        self.store.folder.disk_bytes()
    }
}

struct LmdbView {
    /// LMDB lets one thread at a time use a transaction.
    transaction: Mutex<RoTxn<'static, WithoutTls>>,
    id: usize,
    store: Arc<Store>,
}

impl LmdbView {
    /// Calls `read` with a transaction that shows this view's records.
    ///
    /// While no later batch exists, a second thread begins a transaction of its own. After that, threads take turns.
    fn with_transaction<T>(&self, read: impl FnOnce(&RoTxn<'_, WithoutTls>) -> T) -> T {
        if let Ok(transaction) = self.transaction.try_lock() {
            return read(&transaction);
        }
        if let Some(twin) = self.store.environment.read_txn().ok().filter(|twin| twin.id() == self.id) {
            return read(&twin);
        }
        read(&self.transaction.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl View for LmdbView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        if !is_valid_key(key) {
            return Ok(None);
        }
        self.with_transaction(|transaction| self.store.get(transaction, key))
    }

    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        self.with_transaction(|transaction| self.store.scan(transaction, range, bytes_max))
    }
}

impl From<heed::Error> for Error {
    fn from(error: heed::Error) -> Self {
        use MdbError::{BadTxn, Corrupted, CursorFull, Incompatible, Invalid, MapFull, PageNotFound, VersionMismatch};
        match error {
            heed::Error::Io(error) => error.into(),
            heed::Error::EnvAlreadyOpened => Self::Locked,
            heed::Error::Mdb(MapFull) => Self::DiskFull(error.to_string()),
            // A transaction is bad after an earlier read has met a damaged page.
            heed::Error::Mdb(
                BadTxn | Corrupted | CursorFull | Incompatible | Invalid | PageNotFound | VersionMismatch,
            ) => Self::Damaged(error.to_string()),
            heed::Error::Mdb(_) | heed::Error::Encoding(_) | heed::Error::Decoding(_) => Self::Io(error.to_string()),
        }
    }
}
