//! Where the bytes of a snapshot go: a file or replicas' links. The snapshot advances only as fast as they are taken.

use super::cut::PendingSnapshot;
use super::queue::SnapshotLength;
use super::{SnapshotError, SnapshotHandles, SnapshotJob};
use crate::memory::gauge::Gauge;
use crate::shard::snapshot::PIECE;
use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_kernel::sync::mpsc;
use simurgh_kernel::time;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::rdb::write::{RdbOrigin, Replicated};
use simurgh_storage::snapshot::{RdbDialect, SnapshotFile, SnapshotHeader, SnapshotPiece};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The file is synced after this many bytes, which keeps the final sync short.
const SYNCED_BYTES: u64 = 4 << 20;

/// The destination of a snapshot.
pub enum SnapshotTarget {
    File(String),
    Links(Vec<mpsc::Sender<Vec<u8>>>),
}

enum OpenTarget<'a> {
    File {
        path: &'a str,
        file: LogFile,
        /// Takes the synced bytes out of the page cache. `None` for a file that is read next.
        uncaching: Option<Arc<dyn Disk>>,
    },
    Links(&'a [mpsc::Sender<Vec<u8>>]),
}

impl OpenTarget<'_> {
    /// Returns an empty buffer for the next piece.
    async fn append(&mut self, bytes: Vec<u8>, sync: Sync, whole: &mut FileChecksum) -> Result<Vec<u8>, SnapshotError> {
        match self {
            Self::File { path, file, uncaching } => {
                whole.absorb(&bytes);
                let done = file.append(bytes, sync).await;
                done.result.map_err(|failure| failed(path, failure))?;
                if let Some(disk) = uncaching.as_ref().filter(|_| sync == Sync::Data) {
                    disk.drop_cached(path).await;
                }
                Ok(done.buffer)
            }
            Self::Links(links) => {
                let mut is_read = false;
                for (link, piece) in links.iter().zip(std::iter::repeat_n(bytes, links.len())) {
                    is_read |= link.send(piece).await.is_ok();
                }
                if is_read { Ok(Vec::with_capacity(PIECE)) } else { Err(SnapshotError::Cancelled) }
            }
        }
    }
}

/// A snapshot that is being written.
pub(super) struct SnapshotOutput<'a> {
    target: OpenTarget<'a>,
    frame: SnapshotFile,
    pub piece: SnapshotPiece,
    whole: FileChecksum,
    unsynced: u64,
    syncs_on_the_way: bool,
    length: &'a SnapshotLength,
}

impl<'a> SnapshotOutput<'a> {
    /// Opens the target and writes what precedes the keys.
    pub async fn create(
        handles: &SnapshotHandles,
        target: &'a SnapshotTarget,
        begun: &'a PendingSnapshot,
    ) -> Result<Self, SnapshotError> {
        let live = handles.folder.configuration.current();
        let mut target = match target {
            SnapshotTarget::File(path) => {
                let file = handles.folder.disk.create(path).await.map_err(|error| failed(path, error))?;
                let uncaching = (begun.active.job != SnapshotJob::FullSync).then(|| handles.folder.disk.clone());
                OpenTarget::File { path, file, uncaching }
            }
            SnapshotTarget::Links(links) => OpenTarget::Links(links),
        };
        let syncs_on_the_way = match begun.active.job {
            SnapshotJob::Save | SnapshotJob::FullSync => live.config.rdb_incremental_sync,
            SnapshotJob::Rewrite => live.config.aof_rewrite_incremental_sync,
        };
        let (mut header, mut whole) = (Vec::new(), FileChecksum::default());
        let frame = write_header(handles, begun, &mut header);
        target.append(header, Sync::No, &mut whole).await?;
        let length = &begun.active.length;
        Ok(Self { target, frame, piece: SnapshotPiece::default(), whole, unsynced: 0, syncs_on_the_way, length })
    }

    /// Writes the keys in the piece.
    pub async fn write(&mut self) -> Result<(), SnapshotError> {
        if self.piece.bytes.is_empty() {
            return Ok(());
        }
        let bytes = std::mem::take(&mut self.piece.bytes);
        self.frame.absorb(&bytes);
        self.unsynced += bytes.len() as u64;
        let mut sync = Sync::No;
        if self.syncs_on_the_way && self.unsynced >= Knob::SnapshotSync.or(SYNCED_BYTES) {
            (sync, self.unsynced) = (Sync::Data, 0);
        }
        self.length.begun.store(self.whole.bytes + bytes.len() as u64, Relaxed);
        self.piece.bytes = self.target.append(bytes, sync, &mut self.whole).await?;
        self.length.written.store(self.whole.bytes, Relaxed);
        Ok(())
    }

    /// Ends the snapshot. For a file, syncs it and returns its length and checksum.
    pub async fn end(mut self, sums: bool) -> Result<FileChecksum, SnapshotError> {
        self.write().await?;
        let mut bytes = Vec::new();
        self.frame.end(&mut bytes, sums);
        self.target.append(bytes, Sync::Data, &mut self.whole).await?;
        Ok(self.whole)
    }
}

/// The auxiliary fields of a snapshot that is written now.
pub(crate) fn describe<'a>(memory: &Gauge, version: &'a str) -> RdbOrigin<'a> {
    let created_s = u64::try_from(time::wall_ms() / 1000).unwrap_or(0);
    RdbOrigin { version, created_s, used_memory_bytes: memory.used() as u64, is_aof_base: false, replicated: None }
}

/// A whole snapshot without keys, for the root of a storage engine.
pub(crate) fn keyless_header(handles: &SnapshotHandles, begun: &PendingSnapshot) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_header(handles, begun, &mut bytes).end(&mut bytes, true);
    bytes
}

fn write_header(handles: &SnapshotHandles, begun: &PendingSnapshot, out: &mut Vec<u8>) -> SnapshotFile {
    let (live, plan) = (handles.folder.configuration.current(), &begun.active.plan);
    let mut origin = describe(&handles.memory, &live.config.names.advertised_version);
    origin.is_aof_base = begun.active.job == SnapshotJob::Rewrite;
    let head = &begun.stream;
    let database = head.database;
    // Otherwise the offset may not count every change, and two snapshots at one offset may have different data.
    let is_counted = begun.is_replicated || begun.position.is_some() || begun.active.job == SnapshotJob::FullSync;
    let database = is_counted.then_some(database);
    origin.replicated = Some(Replicated { id: head.lineage.id.as_str(), offset: head.offset, database });
    let front = SnapshotHeader {
        origin: &origin,
        log_position: begun.position,
        is_replicated: begun.is_replicated,
        is_for_valkey: plan.dialect == RdbDialect::Valkey,
        libraries: &begun.libraries,
        catalog: &crate::indexes::encode_catalog(&begun.catalog),
        hints: &begun.hints,
    };
    SnapshotFile::begin(out, plan.format, &front)
}

/// An error of the disk.
pub(crate) fn failed(path: &str, error: impl ToString) -> SnapshotError {
    SnapshotError::Disk { path: path.to_owned(), error: error.to_string() }
}
