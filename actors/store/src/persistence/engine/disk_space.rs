//! Looks after the engine's disk: lets go of merged files, compacts once data has shrunk, and keeps a reserve for deletions.

use super::StorageEngine;
use super::pace::written_bytes_max;
use crate::persistence::DataFolder;
use simurgh_engines::EngineStatus;
use simurgh_kernel::{blocking, time};
use simurgh_protocol::config::Config;
use std::sync::atomic::Ordering::Relaxed;

/// Files below this size are not worth a compaction that nobody has asked for.
const COMPACTED_BYTES_MIN: u64 = 8 << 20;
/// A short disk is compacted at most this often.
const SHORT_REST_NS: u64 = 5_000_000_000;
/// The usual reserve is this share of the engine's files, which a merge may need, up to a limit.
const RESERVE_SHARE: u64 = 8;
const RESERVE_BYTES_MAX: u64 = 4 << 30;
/// A merge holds one table of each run twice. Tables have a least size, so few files need a larger share: up to half, and up to this.
const SMALL_RESERVE_BYTES_MAX: u64 = 64 << 20;
/// On a small disk, checkpoints come early (`snapshotter/room.rs`), so this share of it is enough for them.
const CHECKPOINT_SHARE: u64 = 8;
const CHECKPOINT_BYTES_MIN: u64 = 1 << 20;

/// The part of the checkpointer's state that concerns the disk.
#[derive(Default)]
pub(super) struct DiskSpace {
    /// What the engine said last.
    status: EngineStatus,
    /// The engine's version in the published view.
    view_version: u64,
    /// The most data since the last compaction.
    peak_bytes: u64,
    /// A dead space or dead pages have been deleted since then.
    pub has_swept: bool,
    /// When the last one began, and the bytes of all batches until then.
    compacted: (u64, u64),
}

/// `room_bytes` is all that the engine and its log have or could get.
fn reserve_bytes(config: &Config, disk_bytes: u64, room_bytes: u64) -> u64 {
    let for_merges =
        (disk_bytes / RESERVE_SHARE).clamp((disk_bytes / 2).min(SMALL_RESERVE_BYTES_MAX), RESERVE_BYTES_MAX);
    let for_checkpoints = (room_bytes / CHECKPOINT_SHARE).max(CHECKPOINT_BYTES_MIN).min(2 * written_bytes_max(config));
    let usual = for_merges + for_checkpoints;
    if config.engine_reserve_bytes > 0 { config.engine_reserve_bytes } else { usual }
}

impl StorageEngine {
    /// What the engine does beside checkpoints.
    pub fn status(&self) -> EngineStatus {
        let status = self.disk().status();
        EngineStatus { is_compacting: status.is_compacting || self.wants_compaction.load(Relaxed), ..status }
    }

    /// Asks for a checkpoint, and then for a compaction.
    pub fn want_compaction(&self) {
        self.want_checkpoint();
        self.wants_compaction.store(true, Relaxed);
    }

    /// Whether the disk has less room than the reserve, so that writes which add data are refused.
    #[inline]
    pub fn is_disk_short(&self) -> bool {
        self.is_disk_short.load(Relaxed)
    }
}

impl DiskSpace {
    /// Logs the engine's troubles, and replaces a view that keeps merged files.
    pub async fn follow_engine(&mut self, engine: &StorageEngine) {
        let status = engine.disk().status();
        if let Some(error) = status.merge_failure.as_ref().filter(|_| self.status.merge_failure.is_none()) {
            tracing::warn!("The storage engine cannot merge its files, and tries again: {error}");
        }
        for file in status.damaged_files.iter().filter(|file| !self.status.damaged_files.contains(file)) {
            tracing::error!(
                "The storage engine's file {file} is damaged. Its damaged keys answer IOERR until they are deleted or \
                 overwritten. `simurgh check-engine` names them"
            );
        }
        if status.version != self.view_version && engine.writer.lock().await.renew_view(engine).await.is_ok() {
            self.view_version = status.version;
        }
        self.status = status;
    }

    /// Measures the engine's files and the room beside them.
    pub async fn measure(&mut self, folder: &DataFolder, engine: &StorageEngine) {
        let disk = engine.disk();
        if let Ok(bytes) = blocking::run(move || disk.disk_bytes()).await {
            engine.figures.disk_bytes.store(bytes, Relaxed);
        }
        let free = folder.disk.free_bytes(&folder.location().folder).await.unwrap_or(u64::MAX);
        let disk_bytes = engine.figures.disk_bytes.load(Relaxed);
        let room_bytes = free.saturating_add(disk_bytes + folder.files.bytes());
        let reserve = reserve_bytes(&folder.configuration.current().config, disk_bytes, room_bytes);
        engine.figures.reserve_bytes.store(reserve, Relaxed);
        match (engine.is_disk_short.swap(free < reserve, Relaxed), free < reserve) {
            (false, true) => tracing::warn!(
                "The storage engine's disk has {free} bytes left, and its reserve is {reserve}. Writes that add data are \
                 refused until keys are deleted or the disk has more room"
            ),
            (true, false) => tracing::info!("The storage engine's disk has room again"),
            (true, true) | (false, false) => {}
        }
        engine.review_grace(folder, free);
    }

    /// Begins a compaction if one is due. Nothing may be left to store or to sweep.
    pub async fn compact_if_due(&mut self, folder: &DataFolder, engine: &StorageEngine) {
        let (data_bytes, disk_bytes) = (engine.data_bytes(), engine.figures.disk_bytes.load(Relaxed));
        let (now_ns, written_bytes) = (time::monotonic_ns(), engine.figures.written_bytes.load(Relaxed));
        self.peak_bytes = self.peak_bytes.max(data_bytes);
        let is_sparse = disk_bytes > 2 * data_bytes + COMPACTED_BYTES_MIN;
        let is_first = self.compacted.0 == 0;
        let has_shrunk = (data_bytes < self.peak_bytes / 2 && disk_bytes > COMPACTED_BYTES_MIN)
            || (is_sparse && (self.has_swept || is_first));
        let is_pressing =
            engine.is_disk_short() && now_ns - self.compacted.0 > SHORT_REST_NS && written_bytes != self.compacted.1;
        let is_settled = engine.state.lock().is_settled() && !self.status.is_compacting;
        let is_storing = folder.snapshots.status().checkpoint.is_some();
        if !is_settled || is_storing || !(has_shrunk || is_pressing || engine.wants_compaction.load(Relaxed)) {
            return;
        }
        (self.peak_bytes, self.has_swept, self.compacted) = (data_bytes, false, (now_ns, written_bytes));
        let disk = engine.disk();
        if let Err(error) = blocking::run(move || disk.compact()).await {
            tracing::warn!("The storage engine cannot be compacted: {error}");
        }
        engine.wants_compaction.store(false, Relaxed);
    }
}
