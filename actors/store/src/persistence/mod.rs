//! Persistence: the append-only file, snapshots, rewrites and recovery. This file begins and cancels snapshots.
//!
//! ```text
//! BGSAVE, SAVE, BGREWRITEAOF, CONFIG SET    hold all shards and cut where they stand ──┐
//! save points, growth of the log, SCHEDULE  the snapshotter takes all shards and cuts ─┴─> snapshotter writes
//! ```
//!
//! At most one snapshot runs at a time. `storage::snapshot` encodes it, and [`snapshotter`] writes it. With a storage
//! [`engine`], a rewrite is a checkpoint, and may run beside a snapshot.

mod append_only;
pub mod cut_note;
pub mod engine;
mod flush;
mod group_commit;
pub mod kept;
pub mod last_snapshot;
pub mod loading;
pub mod log_writer;
mod manifest_file;
pub mod offline;
mod output;
pub mod recovery;
pub mod reload;
mod rewrite;
mod schedule;
pub mod snapshotter;
mod state;
mod stop;
mod store;
mod sync_queue;
mod transfer;
pub mod unload;

pub use flush::flush_file_name;
pub use manifest_file::{AofLocation, write_new};
pub(crate) use manifest_file::{
    ManifestInstalled, announce_manifest, current_manifest, install_manifest, manifest_unsynced,
};
pub use output::SnapshotTarget;
pub use reload::Reload;
pub use rewrite::discard_leftovers;
pub(crate) use state::{ActiveSnapshot, PersistenceState};
pub use store::Store;
pub use sync_queue::{SnapshotShare, SyncSnapshot};
pub use transfer::{SyncTransfer, discard_sync_files, keyless_snapshot, sync_file_name};

use crate::stream::StreamHead;
use crate::stream::log::{AofEvent, FsyncMode, NextIncrement, mode_of};
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::sync::{Notify, oneshot};
use simurgh_kernel::{rehearsal, time};
use simurgh_protocol::SlotSet;
use simurgh_search::Catalog;
use simurgh_storage::cold::ColdExport;
use simurgh_storage::snapshot::{DatabaseSizeHint, SnapshotFormat, SnapshotPlan};
use simurgh_storage::{Shards, slot_for};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The purpose of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotJob {
    /// The file that `dbfilename` names.
    Save,
    /// A new base for the append-only file.
    Rewrite,
    /// A full sync of a replica.
    FullSync,
}

/// Why a snapshot or a rewrite failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("{path}: {error}")]
    Disk { path: String, error: String },
    #[error("it was given up")]
    Cancelled,
    #[error("the next increment could not be created: {0}")]
    Switch(String),
}

/// How a snapshot ended.
pub type SnapshotOutcome = Result<(), SnapshotError>;

type IncrementSwitch = oneshot::Receiver<Result<NextIncrement, String>>;

/// A snapshot that has begun: the cut is made, nothing is written.
pub(crate) struct PendingSnapshot {
    pub active: Arc<ActiveSnapshot>,
    pub hints: Vec<DatabaseSizeHint>,
    /// The source of each function library at the cut.
    pub libraries: Vec<Arc<[u8]>>,
    /// The definitions of indexes at the cut.
    pub catalog: Catalog,
    /// The position of the append-only file at the cut.
    pub position: Option<u64>,
    /// Where the change stream stood at the cut.
    pub stream: StreamHead,
    /// Other servers share that stream.
    pub is_replicated: bool,
    pub transfer: Option<SyncTransfer>,
    /// The keys that a storage engine has to add.
    pub cold: Lock<Option<ColdExport>>,
    /// Changes of the keyspace before the cut.
    pub changes: u64,
    /// Yields the increment that takes the records after the cut.
    pub switch: Option<IncrementSwitch>,
    /// Reports the outcome.
    pub ended: oneshot::Sender<SnapshotOutcome>,
}

/// Snapshots and rewrites of a node.
#[derive(Default)]
pub struct Persistence {
    /// The length of the increment that is being written, in bytes.
    pub aof_size: AtomicU64,
    /// The length of the base and of earlier increments.
    pub aof_earlier_size: AtomicU64,
    /// The length of all of them at the start or after the last rewrite.
    pub aof_base_size: AtomicU64,
    /// `aof_size` when a member last unloaded its data.
    unloaded_size: AtomicU64,
    /// Notified when the log writer has closed its file for good.
    pub log_closed: Notify,
    pub kept: kept::KeptLog,
    pub sync_queue: sync_queue::SyncQueue,
    state: Lock<PersistenceState>,
    begun: Lock<Option<PendingSnapshot>>,
    /// Wakes the snapshotter.
    pub(crate) wake: Notify,
    save_failed: AtomicBool,
    is_active: AtomicBool,
    /// A caller waits for the first base, so `rdb-key-save-delay` does not apply.
    hurries: AtomicBool,
    /// Held while a stop writes its last files, so that two stops do not cancel each other's. No scheduled snapshot
    /// begins meanwhile, so a reload holds it too until it has the shards.
    stopping: simurgh_kernel::sync::Mutex<()>,
    /// Held while the file that `dbfilename` names is replaced, so that an older state never follows a newer one.
    last_snapshots: simurgh_kernel::sync::Mutex<last_snapshot::LastSnapshots>,
}

impl std::fmt::Debug for Persistence {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Persistence")
    }
}

impl Persistence {
    /// Locks the state.
    pub fn state(&self) -> LockGuard<'_, PersistenceState> {
        self.state.lock()
    }

    /// Takes the snapshot that waits for the snapshotter.
    fn take_begun(&self) -> Option<PendingSnapshot> {
        self.begun.lock().take()
    }

    /// Whether the last snapshot failed.
    #[inline]
    pub fn save_failed(&self) -> bool {
        self.save_failed.load(Ordering::Acquire)
    }

    /// Bytes that were handed over to the snapshot under way and wait to be written.
    #[inline]
    pub fn handed_bytes(&self) -> u64 {
        if self.is_active.load(Ordering::Acquire) { self.handed_bytes_now() } else { 0 }
    }

    #[cold]
    fn handed_bytes_now(&self) -> u64 {
        self.state().active.as_ref().map_or(0, |active| active.plan.handed_bytes())
    }

    fn set_save_failed(&self, failed: bool) {
        self.save_failed.store(failed, Ordering::Release);
    }
}

impl Store {
    /// Makes the cut and wakes the snapshotter. All shards are held. Returns `None` if another snapshot is running.
    pub fn begin_snapshot(
        &self,
        shards: &mut dyn Shards,
        job: SnapshotJob,
    ) -> Option<oneshot::Receiver<SnapshotOutcome>> {
        if let Some(engine) = self.engine.as_ref().filter(|_| job == SnapshotJob::Rewrite && !self.is_unloaded()) {
            return engine.begin_checkpoint(self, shards);
        }
        let (begun, waits) = self.cut(shards, job, None)?;
        self.hand_to_snapshotter(begun);
        Some(waits)
    }

    fn hand_to_snapshotter(&self, begun: PendingSnapshot) {
        *self.persistence.begun.lock() = Some(begun);
        self.persistence.wake.notify_one();
    }

    /// Fixes the current contents of the shards as the snapshot. Returns `None` if another snapshot is running, or the data is unloaded.
    fn cut(
        &self,
        shards: &mut dyn Shards,
        job: SnapshotJob,
        transfer: Option<SyncTransfer>,
    ) -> Option<(PendingSnapshot, oneshot::Receiver<SnapshotOutcome>)> {
        let live = self.configuration.current();
        let mut state = self.persistence.state();
        if state.active.is_some() || self.is_unloaded() {
            return None;
        }
        let slots = transfer.as_ref().and_then(|transfer| transfer.slots.clone());
        let format = match job {
            _ if slots.is_some() => SnapshotFormat::Commands,
            SnapshotJob::Rewrite if !live.config.aof_use_rdb_preamble => SnapshotFormat::Commands,
            SnapshotJob::Rewrite | SnapshotJob::Save | SnapshotJob::FullSync => SnapshotFormat::Rdb,
        };
        let (now_ms, policy) = (time::wall_ms(), live.config.max_memory_policy);
        let keeps_access = policy.is_lfu() || policy.is_lru() || policy.is_lrm();
        let access = keeps_access.then_some((live.storage.access, now_ms));
        let mut plan = SnapshotPlan::new(format, access, live.config.rdb_compression, &self.layout.hasher);
        plan.dialect = transfer.as_ref().map_or(plan.dialect, |transfer| transfer.dialect);
        plan.slots = slots;
        if rehearsal::is_on() {
            // Simulated collections are small.
            plan = plan.with_large_bytes(0);
        }
        let plan = Arc::new(plan);
        self.memory.transient.add_snapshot(&plan);
        let hints = self.hints(shards);
        for index in 0..self.layout.shards {
            shards.shard(index).begin_snapshot(&plan);
        }
        let cold = ColdExport::begin(shards, &self.layout, &plan);
        let keys_total = match &plan.slots {
            Some(slots) => self.keys_in(shards, slots),
            None => hints.iter().map(|hint| hint.keys).sum(),
        };
        let active = Arc::new(ActiveSnapshot { job, plan, began_ms: now_ms, keys_total });
        let switch =
            if job == SnapshotJob::Rewrite { self.switch_increment(&active.plan, mode_of(&live.config)) } else { None };
        state.active = Some(active.clone());
        self.persistence.is_active.store(true, Ordering::Release);
        state.began(job, now_ms);
        let (begun, waits) = self.pending_snapshot(active, switch, transfer);
        Some((PendingSnapshot { hints, cold: Lock::new(cold), ..begun }, waits))
    }

    /// Notes all that a snapshot or a checkpoint needs of its cut beside the keys. All shards are held.
    fn pending_snapshot(
        &self,
        active: Arc<ActiveSnapshot>,
        switch: Option<IncrementSwitch>,
        transfer: Option<SyncTransfer>,
    ) -> (PendingSnapshot, oneshot::Receiver<SnapshotOutcome>) {
        let position = (self.log.mode() != FsyncMode::Off).then(|| self.log.end());
        let stream = transfer.as_ref().map_or_else(|| self.stream.head(), |it| it.head);
        let (ended, waits) = oneshot::channel();
        let is_whole = active.plan.slots.is_none();
        let libraries = self
            .scripting
            .libraries()
            .all()
            .filter(|_| is_whole)
            .map(|library| library.source.clone().into())
            .collect();
        let begun = PendingSnapshot {
            active,
            hints: Vec::new(),
            libraries,
            catalog: if is_whole { self.indexes.roster().catalog.clone() } else { Catalog::default() },
            position,
            stream,
            is_replicated: self.stream.is_continuable(),
            transfer,
            cold: Lock::default(),
            changes: self.stats.changes.get(),
            switch,
            ended,
        };
        (begun, waits)
    }

    /// Makes records go on in a new increment, if `appendonly` is on.
    fn switch_increment(&self, plan: &Arc<SnapshotPlan>, mode: FsyncMode) -> Option<IncrementSwitch> {
        let starts = self.log.advance(AofEvent::Cut).lacks_base();
        let switch = (starts || self.log.mode() != FsyncMode::Off).then(|| self.log.cut(starts, plan.clone()));
        if starts {
            // The offset may not have counted the changes so far.
            self.stream.begin_file();
            // Only after the cut: a file that lacks changes must not get the stream's current offset.
            self.log.set_mode(mode);
        }
        switch
    }

    /// The number of keys in these slots of a cluster. All shards are held.
    pub fn keys_in(&self, shards: &mut dyn Shards, slots: &SlotSet) -> u64 {
        slots.iter().map(|slot| shards.shard(self.layout.shard_of_slot(slot_for(slot))).keys_in_slot(slot) as u64).sum()
    }

    /// The size of each database.
    fn hints(&self, shards: &mut dyn Shards) -> Vec<DatabaseSizeHint> {
        let mut hints = Vec::new();
        for number in 0..self.layout.databases {
            let mut hint = DatabaseSizeHint { database: number as u32, keys: 0, expires: 0, hashes_expiring: 0 };
            for index in 0..self.layout.shards {
                let database = shards.shard(index).database(number);
                hint.keys += database.len() as u64;
                hint.expires += database.expiring() as u64;
                hint.hashes_expiring += database.hashes_expiring() as u64;
            }
            hints.push(hint);
        }
        hints
    }

    /// Cancels a running or scheduled snapshot of this kind. Returns whether there was one.
    pub fn cancel_snapshot(&self, job: SnapshotJob) -> bool {
        let mut state = self.persistence.state();
        let scheduled = match job {
            SnapshotJob::Save => std::mem::take(&mut state.save_scheduled),
            SnapshotJob::Rewrite => std::mem::take(&mut state.rewrite_scheduled),
            SnapshotJob::FullSync => false,
        };
        state.running(job).inspect(|active| active.plan.cancel()).is_some() || scheduled
    }
}
