//! One table: a file of sorted records that never changes. The library's documentation hides most of the calls here.

use super::version::Piece;
use super::{policy, repair, sectors};
use crate::disk::Options;
use crate::error::{Error, Result};
use crate::range::KeyRange;
use bytes::Buf;
use lsm_tree::table::filter::BloomConstructionPolicy;
use lsm_tree::table::filter::standard_bloom::Builder as Filter;
use lsm_tree::{Cache, Checksum, CompressionType, DescriptorTable, InternalValue, SeqNo, Slice};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::{fs, io};
use xxhash_rust::xxh3::xxh3_128;

/// The records of a table in order. A table of format 6 or 7 may have older records of a key behind the newest.
pub(super) type TableRecords = Box<dyn Iterator<Item = lsm_tree::Result<InternalValue>>>;

/// The bytes of a filter for each hundred records, and the bytes of records for each byte of an index.
const FILTER_BYTES_PER_100: u64 = 125;
const BYTES_PER_INDEX_BYTE: u64 = 80;
/// A run keeps its filters and indexes in memory if they take at most this share of the cache's size.
const PINNED_SHARE: u64 = 8;

const BEYOND_REPAIR: &str = "That file has lost both its index and records, so any other key could be an outdated one that it \
    had replaced. Nothing can be served or salvaged. Restore a backup, or let the node copy another node into an empty folder";

/// The names of the tables in which the opening has found damage.
#[derive(Clone, Default)]
pub(super) struct Findings {
    pub damaged: Vec<String>,
    pub repaired: Vec<String>,
}

/// The folder of the tables, and what they share.
pub(super) struct Tables {
    pub folder: PathBuf,
    cache: Arc<Cache>,
    descriptors: Arc<DescriptorTable>,
    next_id: AtomicU64,
}

impl Tables {
    pub fn new(folder: PathBuf, options: &Options) -> Result<Self> {
        let cache = Arc::new(Cache::with_capacity_bytes(options.cache_bytes as u64));
        let descriptors = Arc::new(DescriptorTable::new(options.open_files));
        let tables = Self { folder, cache, descriptors, next_id: AtomicU64::new(0) };
        tables.next_id.store(tables.ids()?.into_iter().max().map_or(0, |last| last.saturating_add(1)), Relaxed);
        Ok(tables)
    }

    /// The tables in the folder, whether or not a version has them.
    pub fn ids(&self) -> Result<Vec<u64>> {
        let mut ids = Vec::new();
        for entry in fs::read_dir(&self.folder).map_err(|error| explain(error.into(), "the folder of tables"))? {
            ids.extend(entry?.file_name().to_str().and_then(|name| name.parse::<u64>().ok()));
        }
        Ok(ids)
    }

    pub fn path_of(&self, id: u64) -> PathBuf {
        self.folder.join(id.to_string())
    }

    fn open(&self, id: u64, is_pinned: bool) -> Result<Table> {
        check_contents_list(&self.path_of(id)).map_err(|error| self.explain(error.into(), id))?;
        self.recover(id, &self.cache, is_pinned)
    }

    /// Opens a table of an earlier run of the engine, and repairs it if that loses nothing. If it `verifies`, it reads all records.
    pub fn open_listed(&self, id: u64, verifies: bool, findings: &mut Findings) -> Result<Table> {
        let read_all = |table: Table| {
            let failure = self.open_uncached(&table)?.records_in(&table.range()).find_map(|record| record.err());
            failure.map_or(Ok(()), |error| Err(table.explain(error))).map(|()| table)
        };
        let opened = self.open(id, true).and_then(|table| if verifies { read_all(table) } else { Ok(table) });
        let Err(Error::Damaged(_)) = opened else { return opened };
        let path = self.path_of(id);
        if repair::rewrite(&path, id, check_contents_list(&path).is_ok()).is_ok() {
            findings.repaired.push(name_of(id));
            self.descriptors.remove_for_table(&(0, id).into());
            return self.open(id, true);
        }
        findings.damaged.push(name_of(id));
        // Reads can do without a filter that is damaged.
        match self.open(id, true).or_else(|_| self.open(id, false)) {
            Err(Error::Damaged(cause)) => Err(Error::Damaged(format!("{cause}. {BEYOND_REPAIR}"))),
            opened => opened,
        }
    }

    fn explain(&self, error: lsm_tree::Error, id: u64) -> Error {
        explain_read(error, &self.path_of(id), id, &AtomicBool::new(false))
    }

    /// Opens a table once more, so that every read reaches its file.
    pub fn open_uncached(&self, table: &Table) -> Result<Table> {
        self.recover(table.id(), &Arc::new(Cache::with_capacity_bytes(0)), false)
    }

    fn recover(&self, id: u64, cache: &Arc<Cache>, is_pinned: bool) -> Result<Table> {
        let (path, descriptors, unused) =
            (self.path_of(id), Some(Arc::clone(&self.descriptors)), Checksum::from_raw(0));
        match lsm_tree::Table::recover(path, unused, 0, 0, Arc::clone(cache), descriptors, is_pinned, is_pinned) {
            Ok(table) if table.id() == id => Ok(Table(table, Arc::default())),
            // It is no damage that a repair could mend, because the records are not this table's.
            Ok(_) => Err(Error::Io(format!("{} has the contents of another table", name_of(id)))),
            Err(error) => Err(self.explain(error, id)),
        }
    }
}

/// Checks the list of sections at the end of a table. The library takes memory by a count in it before it looks at the checksum.
fn check_contents_list(path: &Path) -> io::Result<()> {
    /// The list has a few short entries. The file ends with its checksum, its place and its length.
    const TAIL_BYTES: u64 = 1024;
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    let mut tail = vec![0; length.min(TAIL_BYTES) as usize];
    let tail_at = length - tail.len() as u64;
    file.read_exact_at(&mut tail, tail_at)?;
    let is_sound = || {
        let mut trailer = &tail.last_chunk::<32>()?[..];
        let (sum, place, length) = (trailer.get_u128_le(), trailer.get_u64_le(), trailer.get_u64_le());
        let list =
            tail.get(usize::try_from(place.checked_sub(tail_at)?).ok()?..)?.get(..usize::try_from(length).ok()?)?;
        Some(xxh3_128(list) == sum)
    };
    if is_sound() == Some(true) {
        Ok(())
    } else {
        Err(io::Error::new(io::ErrorKind::InvalidData, "its end is malformed"))
    }
}

fn name_of(id: u64) -> String {
    format!("tables/{id}")
}

/// Sorts an error of the library, and names the file.
fn explain(error: lsm_tree::Error, file: &str) -> Error {
    let lsm_tree::Error::Io(error) = error else { return Error::Damaged(format!("a block of {file} is malformed")) };
    // A file is missing, or a damaged offset points before or far beyond its bytes.
    let is_damage = matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidInput);
    let kind = if is_damage { io::ErrorKind::InvalidData } else { error.kind() };
    io::Error::new(kind, format!("{file}: {error}")).into()
}

/// The same for a read, which may have met a lost sector. `has_lost_sector` spares later failures the search for one.
fn explain_read(error: lsm_tree::Error, path: &Path, id: u64, has_lost_sector: &AtomicBool) -> Error {
    let is_eio = matches!(&error, lsm_tree::Error::Io(error) if sectors::is_eio(error));
    if is_eio && (has_lost_sector.load(Relaxed) || sectors::has_lost_sector(path)) {
        has_lost_sector.store(true, Relaxed);
        return Error::Damaged(format!("the disk has lost a sector of {}", name_of(id)));
    }
    explain(error, &name_of(id))
}

/// The hash by which filters know a key.
pub(super) fn filter_hash(key: &[u8]) -> u64 {
    Filter::get_hash(key)
}

/// An open table, and whether the disk has lost one of its sectors. Its clones share both.
#[derive(Clone)]
pub(super) struct Table(lsm_tree::Table, Arc<AtomicBool>);

impl Table {
    pub fn id(&self) -> u64 {
        self.0.id()
    }

    /// Its path below the engine's `records`.
    pub fn name(&self) -> String {
        name_of(self.id())
    }

    pub fn explain(&self, error: lsm_tree::Error) -> Error {
        explain_read(error, &self.0.path, self.id(), &self.1)
    }

    pub fn size(&self) -> RunSize {
        RunSize { records: self.0.metadata.item_count, bytes: self.0.metadata.file_size }
    }

    /// From its first key to its last.
    pub fn range(&self) -> KeyRange {
        let keys = &self.0.metadata.key_range;
        KeyRange::new(keys.min().to_vec(), [keys.max().as_slice(), &[0]].concat())
    }

    pub fn has_tombstones(&self) -> bool {
        self.0.tombstone_count() > 0
    }

    /// The tables of formats 6 and 7 are not.
    pub fn is_compressed(&self) -> bool {
        self.0.metadata.data_block_compression == CompressionType::Lz4
    }

    /// Says whether the file is deleted when the last clone is dropped.
    pub fn set_dead(&self, is_dead: bool) {
        self.0.is_deleted.store(is_dead, Release);
    }

    pub fn get(&self, key: &[u8], filter_hash: u64) -> Result<Option<InternalValue>> {
        // A range does not use the filter, which may be the damaged block.
        let without_filter = |_| self.0.range(Slice::from(key)..=Slice::from(key)).next().transpose();
        self.0.get(key, SeqNo::MAX, filter_hash).or_else(without_filter).map_err(|error| self.explain(error))
    }

    /// Reads through the cache. It goes on with the next block after an error.
    pub fn records_in(&self, range: &KeyRange) -> TableRecords {
        Box::new(self.0.range(Slice::from(&range.start()[..])..Slice::from(&range.end()[..])))
    }

    /// Reads from the first record on, in large pieces and past the cache.
    pub fn all_records(&self) -> TableRecords {
        match self.0.scan() {
            Ok(records) => Box::new(records),
            Err(error) => Box::new(std::iter::once(Err(error))),
        }
    }
}

/// How much a table or a run holds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RunSize {
    pub records: u64,
    pub bytes: u64,
}

impl std::iter::Sum for RunSize {
    fn sum<I: Iterator<Item = Self>>(sizes: I) -> Self {
        sizes.fold(Self::default(), |sum, size| Self {
            records: sum.records + size.records,
            bytes: sum.bytes + size.bytes,
        })
    }
}

/// Writes the tables of a run. A table that no version takes is deleted again.
pub(super) struct RunWriter<'a> {
    tables: &'a Tables,
    table_bytes: u64,
    is_pinned: bool,
    filter_bits: f32,
    open: Option<OpenTable>,
}

struct OpenTable {
    writer: lsm_tree::table::Writer,
    file: UnfinishedFile,
    id: u64,
    bytes: u64,
}

struct UnfinishedFile(Option<PathBuf>);

impl Drop for UnfinishedFile {
    fn drop(&mut self) {
        // The next opening deletes a file that is left.
        let _ = self.0.as_ref().map(fs::remove_file);
    }
}

impl<'a> RunWriter<'a> {
    /// `whole` is the size of all other runs.
    pub fn new(tables: &'a Tables, size: RunSize, whole: RunSize) -> Self {
        let (table_bytes, filter_bits) =
            (policy::table_bytes(whole.bytes), policy::filter_bits(size.records, whole.records));
        let pinned_bytes = size.records / 100 * FILTER_BYTES_PER_100 + size.bytes / BYTES_PER_INDEX_BYTE;
        let is_pinned = pinned_bytes <= tables.cache.capacity() / PINNED_SHARE;
        Self { tables, table_bytes, is_pinned, filter_bits, open: None }
    }

    /// Takes the records in the order of their keys. Returns a table once it is full and synced.
    pub fn write(&mut self, record: InternalValue) -> Result<Option<Piece>> {
        let table = match &mut self.open {
            Some(table) => table,
            None => self.open.insert(self.begin_table()?),
        };
        table.bytes += (record.key.user_key.len() + record.value.len()) as u64;
        table.writer.write(record).map_err(|error| explain(error, &name_of(table.id)))?;
        if table.bytes >= self.table_bytes { self.finish() } else { Ok(None) }
    }

    fn begin_table(&self) -> Result<OpenTable> {
        let id = self.tables.next_id.fetch_add(1, Relaxed);
        let path = self.tables.path_of(id);
        let writer = lsm_tree::table::Writer::new(path.clone(), id, 0).map_err(|error| explain(error, &name_of(id)))?;
        let mut writer = writer
            .use_data_block_compression(CompressionType::Lz4)
            .use_bloom_policy(BloomConstructionPolicy::BitsPerKey(self.filter_bits));
        if !self.is_pinned {
            // A whole filter has up to a megabyte, and each lookup would read one once they outgrow the cache.
            writer = writer.use_partitioned_filter().use_partitioned_index();
        }
        Ok(OpenTable { writer, file: UnfinishedFile(Some(path)), id, bytes: 0 })
    }

    /// Syncs the table that is being written, if there is one.
    pub fn finish(&mut self) -> Result<Option<Piece>> {
        let Some(OpenTable { writer, mut file, id, .. }) = self.open.take() else { return Ok(None) };
        writer.finish().map_err(|error| explain(error, &name_of(id)))?;
        let table = self.tables.open(id, true)?;
        table.set_dead(true);
        file.0 = None;
        Ok(Some(Piece::whole(table)))
    }
}
