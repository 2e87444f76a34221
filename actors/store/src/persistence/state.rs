//! The state and history of snapshots and rewrites, for INFO and the schedule.

use super::{SnapshotError, SnapshotJob, SnapshotOutcome};
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::Arc;

/// The snapshot under way.
#[derive(Debug)]
pub struct ActiveSnapshot {
    pub job: SnapshotJob,
    pub plan: Arc<SnapshotPlan>,
    pub began_ms: i64,
    pub keys_total: u64,
}

/// The history of one kind of snapshot.
#[derive(Debug)]
pub struct SnapshotHistory {
    /// The last one succeeded, or there was none.
    pub is_ok: bool,
    /// The duration of the last job; -1 before the first.
    pub seconds: i64,
    /// When the last one was begun, in milliseconds of Unix time.
    pub tried_ms: i64,
    /// How many succeeded.
    pub count: u64,
    /// Failures since the last success.
    pub failures: u64,
    /// The most memory that the last one held.
    pub held_bytes: u64,
}

impl Default for SnapshotHistory {
    fn default() -> Self {
        Self { is_ok: true, seconds: -1, tried_ms: 0, count: 0, failures: 0, held_bytes: 0 }
    }
}

/// Running, scheduled and past snapshots.
#[derive(Debug, Default)]
pub struct PersistenceState {
    /// The running snapshot.
    pub active: Option<Arc<ActiveSnapshot>>,
    /// With a storage engine, the running rewrite.
    pub checkpoint: Option<Arc<ActiveSnapshot>>,
    /// A save starts as soon as no snapshot is running.
    pub save_scheduled: bool,
    /// The same for a rewrite.
    pub rewrite_scheduled: bool,
    /// The snapshot of the empty keyspace after FLUSHALL, until it or a later snapshot is written.
    pub(super) unsaved_flush: Option<Vec<u8>>,
    /// The manifest as it is on the disk, once it was read or written.
    pub manifest: Option<Manifest>,
    pub saves: SnapshotHistory,
    pub rewrites: SnapshotHistory,
    pub(super) full_syncs: SnapshotHistory,
    /// When the last snapshot was finished, in seconds of Unix time; at first, when the node started.
    pub last_save_s: i64,
    /// Changes of the keyspace that the last snapshot holds.
    pub changes_saved: u64,
    /// The same two for the last checkpoint.
    pub last_checkpoint_s: i64,
    pub changes_checkpointed: u64,
}

impl PersistenceState {
    /// The history of this kind of snapshot.
    pub fn record(&mut self, job: SnapshotJob) -> &mut SnapshotHistory {
        match job {
            SnapshotJob::Save => &mut self.saves,
            SnapshotJob::Rewrite => &mut self.rewrites,
            SnapshotJob::FullSync => &mut self.full_syncs,
        }
    }

    /// Notes the start of a snapshot.
    pub fn began(&mut self, job: SnapshotJob, now_ms: i64) {
        match job {
            SnapshotJob::Save => self.save_scheduled = false,
            SnapshotJob::Rewrite => self.rewrite_scheduled = false,
            SnapshotJob::FullSync => {}
        }
        self.record(job).tried_ms = now_ms;
    }

    /// Notes the end of the running snapshot.
    pub fn ended(&mut self, outcome: &SnapshotOutcome, now_ms: i64, changes: u64) {
        if let Some(active) = self.active.take() {
            self.note_end(&active, outcome, now_ms, changes);
        }
    }

    /// Notes the end of the running checkpoint. Save points count from here.
    pub fn checkpoint_ended(&mut self, outcome: &SnapshotOutcome, now_ms: i64, changes: u64) {
        if let Some(active) = self.checkpoint.take() {
            self.note_end(&active, outcome, now_ms, changes);
        }
        if outcome.is_ok() {
            (self.last_checkpoint_s, self.changes_checkpointed) = (now_ms / 1000, changes);
        }
    }

    fn note_end(&mut self, active: &ActiveSnapshot, outcome: &SnapshotOutcome, now_ms: i64, changes: u64) {
        let record = self.record(active.job);
        record.seconds = (now_ms - active.began_ms).max(0) / 1000;
        record.held_bytes = active.plan.peak_bytes();
        match outcome {
            Ok(()) => {
                record.is_ok = true;
                record.failures = 0;
                record.count += 1;
                if active.job == SnapshotJob::Save {
                    self.last_save_s = now_ms / 1000;
                    self.changes_saved = changes;
                }
            }
            // A cancellation is not a failure.
            Err(SnapshotError::Cancelled) => {}
            Err(SnapshotError::Disk { .. } | SnapshotError::Switch(_)) => {
                record.is_ok = false;
                record.failures += 1;
            }
        }
    }

    /// Whether neither a snapshot nor a checkpoint is running.
    pub fn is_at_rest(&self) -> bool {
        self.active.is_none() && self.checkpoint.is_none()
    }

    /// The manifest, unless a rewrite is about to replace it.
    pub fn manifest_at_rest(&self) -> Option<Manifest> {
        if self.is_active(SnapshotJob::Rewrite) { None } else { self.manifest.clone() }
    }

    /// Whether a snapshot other than a rewrite is under way: `rdb_bgsave_in_progress`.
    pub fn is_saving(&self) -> bool {
        self.is_active(SnapshotJob::Save) || self.is_active(SnapshotJob::FullSync)
    }

    /// Whether a snapshot of this kind is running.
    pub fn is_active(&self, job: SnapshotJob) -> bool {
        self.running(job).is_some()
    }

    /// The running snapshot of this kind.
    pub fn running(&self, job: SnapshotJob) -> Option<&Arc<ActiveSnapshot>> {
        self.active.iter().chain(&self.checkpoint).find(|active| active.job == job)
    }
}
