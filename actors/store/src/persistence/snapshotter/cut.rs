//! The cut of a snapshot or a checkpoint: the moment whose contents it has.

use super::{ActiveSnapshot, SnapshotHandles, SnapshotJob, SnapshotOutcome, SyncTransfer};
use crate::shard::snapshot::SnapshotCut;
use crate::shard::{AllShards, ShardMessage};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::{sim_hooks, time};
use simurgh_log::{AofEvent, CONGESTED_BYTES, FsyncMode, IncrementSwitch, LogEvent, StreamHead, mode_of};
use simurgh_search::Catalog;
use simurgh_storage::cold::ColdExport;
use simurgh_storage::snapshot::{DatabaseSizeHint, SnapshotFormat, SnapshotPlan};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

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
    /// The work of a replay up to the cut.
    replay_steps: u64,
    /// Yields the increment that takes the records after the cut.
    pub switch: Option<IncrementSwitch>,
    /// Reports the outcome.
    pub ended: oneshot::Sender<SnapshotOutcome>,
}

/// Tells the outcome of a snapshot.
pub type SnapshotEnd = oneshot::Receiver<SnapshotOutcome>;

impl PendingSnapshot {
    /// Fixes the current contents of the shards as the snapshot. Returns `None` if another snapshot is running, or the data is unloaded.
    pub fn cut(
        handles: &SnapshotHandles,
        all: &mut AllShards<'_>,
        job: SnapshotJob,
        transfer: Option<SyncTransfer>,
    ) -> Option<(Self, SnapshotEnd)> {
        let live = handles.folder.configuration.current();
        if !handles.folder.snapshots.status().may_cut() || handles.is_unloaded() {
            return None;
        }
        let slots = transfer.as_ref().and_then(|transfer| transfer.slots.clone());
        let format = match job {
            _ if slots.is_some() => SnapshotFormat::Commands,
            SnapshotJob::Rewrite if !live.config.aof_use_rdb_preamble => SnapshotFormat::Commands,
            SnapshotJob::Rewrite | SnapshotJob::Save | SnapshotJob::FullSync => SnapshotFormat::Rdb,
        };
        let (now_ms, policy) = (time::wall_ms(), live.config.max_memory_policy);
        let keeps_access = policy.is_lfu() || policy.is_lru() || policy.is_lrm() || policy.is_density();
        let access = keeps_access.then_some((live.storage.access, now_ms));
        let mut plan = SnapshotPlan::new(format, access, live.config.rdb_compression, &handles.shards.layout().hasher);
        plan.dialect = transfer.as_ref().map_or(plan.dialect, |transfer| transfer.dialect);
        plan.notes_types = transfer.is_some() && slots.is_none();
        plan.slots = slots;
        plan.alarm = Some((CONGESTED_BYTES as u64, handles.folder.snapshots.was_congested.clone()));
        if sim_hooks::is_on() {
            // Simulated collections are small.
            plan = plan.with_large_bytes(0);
        }
        let plan = Arc::new(plan);
        handles.memory.transient.add_snapshot(&plan);
        let mut cut = SnapshotCut::default();
        all.send(ShardMessage::Cut(&plan, &mut cut));
        let SnapshotCut { hints, cold, keys } = cut;
        let active = ActiveSnapshot {
            job,
            is_checkpoint: false,
            plan,
            began_ms: now_ms,
            keys_total: keys,
            length: Default::default(),
        };
        let (begun, waits) = Self::register(handles, all, active, transfer);
        Some((PendingSnapshot { hints, cold: Lock::new(cold), ..begun }, waits))
    }

    /// Enters a snapshot or a checkpoint in the queue, and notes all that it needs of its cut beside the keys.
    pub fn register(
        handles: &SnapshotHandles,
        _all: &AllShards<'_>,
        active: ActiveSnapshot,
        transfer: Option<SyncTransfer>,
    ) -> (Self, SnapshotEnd) {
        let active = Arc::new(active);
        handles.folder.snapshots.change(|queue| queue.began(active.clone()));
        let mode = mode_of(&handles.folder.configuration.current().config);
        let switch = if active.job == SnapshotJob::Rewrite { handles.folder.log.cut(&active.plan, mode) } else { None };
        let position = (handles.folder.log.status().mode != FsyncMode::Off).then(|| handles.folder.log.stream().end);
        let stream = transfer.as_ref().map_or_else(|| handles.folder.log.head(), |it| it.head);
        let (ended, waits) = oneshot::channel();
        let is_whole = active.plan.slots.is_none();
        let begun = PendingSnapshot {
            active,
            hints: Vec::new(),
            libraries: if is_whole { handles.libraries() } else { Vec::new() },
            catalog: if is_whole { handles.catalog() } else { Catalog::default() },
            position,
            stream,
            is_replicated: handles.folder.log.stream().is_continuable,
            transfer,
            cold: Lock::default(),
            changes: handles.changes(),
            replay_steps: handles.shards.layout().replay_steps.load(Relaxed),
            switch,
            ended,
        };
        (begun, waits)
    }

    /// Takes it out of the queue, and reports its outcome.
    pub fn end(self, handles: &SnapshotHandles, outcome: SnapshotOutcome) {
        handles.folder.snapshots.change(|queue| {
            queue.ended(&self.active, &outcome, time::wall_ms(), self.changes);
            // In the same step, so that a client that has waited for the first base finds no rewrite in progress.
            if self.active.job == SnapshotJob::Rewrite && outcome.is_ok() {
                handles.folder.log.tell(LogEvent::File(AofEvent::BaseInstalled));
                handles.shards.layout().replay_steps.fetch_sub(self.replay_steps, Relaxed);
            }
        });
        // BGSAVE keeps no receiver.
        let _ = self.ended.send(outcome);
    }
}
