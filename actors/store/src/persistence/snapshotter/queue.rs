//! The pure machine that decides between saves, rewrites and transfers: which may begin, and which is due by Redis's rules.
//!
//! One snapshot runs at a time, and a checkpoint may run beside it. A stop or a reload goes first, then the base that the append-only
//! file lacks, a scheduled rewrite, a save, and a rewrite for growth. A transfer or a command begins whenever nothing runs.

use simurgh_log::AofStage;
use simurgh_protocol::config::{Config, SavePoint};
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// Save points wait this long after a failed snapshot.
const SAVE_RETRY_SECONDS: i64 = 5;
/// After this many failures in a row, rewrites wait a minute, then twice as long each time.
const REWRITE_FAILURES_FREE: u64 = 3;
const REWRITE_DELAY_MINUTES_MAX: u64 = 60;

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

/// The snapshot under way.
#[derive(Debug)]
pub struct ActiveSnapshot {
    pub job: SnapshotJob,
    pub is_checkpoint: bool,
    pub plan: Arc<SnapshotPlan>,
    pub began_ms: i64,
    pub keys_total: u64,
    pub length: SnapshotLength,
}

/// The bytes in the file of a running snapshot.
#[derive(Debug, Default)]
pub struct SnapshotLength {
    /// Without the piece that is being written.
    pub written: AtomicU64,
    /// With that piece.
    pub begun: AtomicU64,
}

/// The history of one kind of snapshot.
#[derive(Debug)]
pub struct SnapshotHistory {
    /// The duration of the last job; -1 before the first.
    pub seconds: i64,
    /// When the last one was begun, in milliseconds of Unix time.
    pub tried_ms: i64,
    /// How many succeeded.
    pub count: u64,
    /// Failures since the last success.
    pub failures: u64,
    /// The last one has failed on a full disk or quota.
    pub lacks_room: bool,
    /// The most memory that the last one held.
    pub held_bytes: u64,
}

impl Default for SnapshotHistory {
    fn default() -> Self {
        Self { seconds: -1, tried_ms: 0, count: 0, failures: 0, lacks_room: false, held_bytes: 0 }
    }
}

impl SnapshotHistory {
    /// Whether the last one succeeded, or there was none.
    pub fn is_ok(&self) -> bool {
        self.failures == 0
    }
}

/// Running, scheduled and past snapshots.
#[derive(Debug, Default)]
pub struct SnapshotQueue {
    /// The running snapshot.
    pub active: Option<Arc<ActiveSnapshot>>,
    /// With a storage engine, the running rewrite.
    pub checkpoint: Option<Arc<ActiveSnapshot>>,
    /// A save starts as soon as no snapshot is running.
    pub save_scheduled: bool,
    /// The same for a rewrite.
    pub rewrite_scheduled: bool,
    /// The stops and reloads that keep further snapshots from beginning by themselves.
    pub quiescers: usize,
    pub saves: SnapshotHistory,
    pub rewrites: SnapshotHistory,
    pub full_syncs: SnapshotHistory,
    /// When the last snapshot was finished, in seconds of Unix time; at first, when the node started.
    pub last_save_s: i64,
    /// Changes of the keyspace that the last snapshot holds.
    pub changes_saved: u64,
    /// The same two for the last checkpoint.
    pub last_checkpoint_s: i64,
    pub changes_checkpointed: u64,
    /// Changes of the keyspace that the last rewrite holds.
    pub changes_rewritten: u64,
}

/// What the schedule needs to know of the node.
pub struct Circumstances<'a> {
    pub config: &'a Config,
    pub now_ms: i64,
    /// Changes of the keyspace since the start.
    pub changes: u64,
    pub stage: AofStage,
    /// The length of the append-only file now, and after its last rewrite.
    pub log_bytes: (u64, u64),
    /// The checkpointer has the save points and the rewrites then.
    pub has_engine: bool,
    pub is_in_group: bool,
    /// No primary has confirmed the end of this member's log.
    pub may_be_cut: bool,
    /// A rewrite for growth is put off (`rewrite_delay.rs`).
    pub delays_rewrite: bool,
    /// The log needs a rewrite whatever its size (`replay_cost.rs`).
    pub is_slow_to_replay: bool,
}

impl SnapshotQueue {
    /// Whether BGSAVE, SAVE or BGREWRITEAOF may begin now.
    pub fn may_cut(&self) -> bool {
        self.active.is_none()
    }

    /// Whether a snapshot for a replica, a migration or an upgrade may.
    pub fn may_transfer(&self, stage: AofStage) -> bool {
        self.may_cut() && self.quiescers == 0 && stage != AofStage::Scheduled
    }

    /// The snapshot that should begin by itself now.
    pub fn due(&self, now: &Circumstances<'_>) -> Option<SnapshotJob> {
        if !self.may_cut() || self.quiescers > 0 {
            return None;
        }
        if now.has_engine {
            return self.save_scheduled.then_some(SnapshotJob::Save);
        }
        let may_rewrite = !is_rewrite_limited(&self.rewrites, now.now_ms);
        if is_base_due(now.stage, &self.rewrites, now.now_ms) || (self.rewrite_scheduled && may_rewrite) {
            return Some(SnapshotJob::Rewrite);
        }
        if self.wants_save(now) {
            return Some(SnapshotJob::Save);
        }
        let (size, base) = now.log_bytes;
        let is_wanted = now.is_slow_to_replay || (has_grown(now.config, size, base) && !now.delays_rewrite);
        (now.config.append_only && is_wanted && may_rewrite && !now.may_be_cut).then_some(SnapshotJob::Rewrite)
    }

    fn wants_save(&self, now: &Circumstances<'_>) -> bool {
        let now_s = now.now_ms / 1000;
        let points = &now.config.save_points;
        // A failed save refuses writes, so no save point may ever be met again. A group must not wait for an operator's BGSAVE.
        let is_retried = !self.saves.is_ok() && now.is_in_group && !points.is_empty();
        let is_met = is_save_due(points, now.changes.saturating_sub(self.changes_saved), now_s - self.last_save_s);
        (self.saves.is_ok() || now_s - self.saves.tried_ms / 1000 > SAVE_RETRY_SECONDS)
            && (self.save_scheduled || is_retried || is_met)
    }

    /// With a storage engine, a save point asks for a checkpoint. A snapshot would write all data.
    pub fn is_save_point_met(&self, config: &Config, changes: u64, now_ms: i64) -> bool {
        let changes = changes.saturating_sub(self.changes_checkpointed);
        is_save_due(&config.save_points, changes, now_ms / 1000 - self.last_checkpoint_s)
    }

    /// Says whether `job` begins as soon as it can. Returns whether it was scheduled before.
    pub fn set_scheduled(&mut self, job: SnapshotJob, is_scheduled: bool) -> bool {
        match job {
            SnapshotJob::Save => std::mem::replace(&mut self.save_scheduled, is_scheduled),
            SnapshotJob::Rewrite => std::mem::replace(&mut self.rewrite_scheduled, is_scheduled),
            SnapshotJob::FullSync => false,
        }
    }

    fn place_of(&mut self, active: &ActiveSnapshot) -> &mut Option<Arc<ActiveSnapshot>> {
        if active.is_checkpoint { &mut self.checkpoint } else { &mut self.active }
    }

    pub fn began(&mut self, active: Arc<ActiveSnapshot>) {
        self.set_scheduled(active.job, false);
        self.record(active.job).tried_ms = active.began_ms;
        assert!(self.place_of(&active).replace(active).is_none(), "one snapshot and one checkpoint run at a time");
    }

    /// The history of this kind of snapshot.
    fn record(&mut self, job: SnapshotJob) -> &mut SnapshotHistory {
        match job {
            SnapshotJob::Save => &mut self.saves,
            SnapshotJob::Rewrite => &mut self.rewrites,
            SnapshotJob::FullSync => &mut self.full_syncs,
        }
    }

    /// `changes` are those before its cut.
    pub fn ended(&mut self, active: &ActiveSnapshot, outcome: &SnapshotOutcome, now_ms: i64, changes: u64) {
        *self.place_of(active) = None;
        let record = self.record(active.job);
        record.seconds = (now_ms - active.began_ms).max(0) / 1000;
        record.held_bytes = active.plan.peak_bytes();
        match outcome {
            Ok(()) => {
                record.failures = 0;
                record.lacks_room = false;
                record.count += 1;
                if active.job == SnapshotJob::Save {
                    self.last_save_s = now_ms / 1000;
                    self.changes_saved = changes;
                } else if active.is_checkpoint {
                    self.last_checkpoint_s = now_ms / 1000;
                    self.changes_checkpointed = changes;
                } else if active.job == SnapshotJob::Rewrite {
                    self.changes_rewritten = changes;
                }
            }
            // A cancellation is not a failure.
            Err(SnapshotError::Cancelled) => {}
            Err(SnapshotError::Disk { error, .. } | SnapshotError::Switch(error)) => {
                record.failures += 1;
                // The libraries of storage engines pass only the system's text on.
                record.lacks_room = ["space", "quota"].iter().any(|word| error.to_ascii_lowercase().contains(word));
            }
        }
    }

    /// Whether a rewrite is running, or is scheduled and not put off by failures.
    pub fn expects_rewrite(&self) -> bool {
        self.is_active(SnapshotJob::Rewrite)
            || (self.rewrite_scheduled && self.rewrites.failures < REWRITE_FAILURES_FREE)
    }

    /// Whether neither a snapshot nor a checkpoint is running.
    pub fn is_at_rest(&self) -> bool {
        self.active.is_none() && self.checkpoint.is_none()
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

/// Whether the rewrite is due that gives the append-only file its base. Data is at risk until then, so after failures it waits only
/// 1, 2, 4 ... 64 seconds.
fn is_base_due(stage: AofStage, rewrites: &SnapshotHistory, now_ms: i64) -> bool {
    let delay_ms = 1000 << rewrites.failures.saturating_sub(1).min(6);
    stage == AofStage::Scheduled || stage == AofStage::Failed && now_ms.abs_diff(rewrites.tried_ms) >= delay_ms
}

fn is_save_due(points: &[SavePoint], changes: u64, since_save_s: i64) -> bool {
    let is_met =
        |point: &SavePoint| changes >= u64::try_from(point.changes).unwrap_or(0) && since_save_s > point.seconds;
    points.iter().any(is_met)
}

pub(super) fn has_grown(config: &Config, size: u64, base: u64) -> bool {
    let percentage = config.auto_rewrite_percentage;
    let base = base.max(1);
    let growth = (u128::from(size) * 100 / u128::from(base)).saturating_sub(100);
    percentage > 0 && size > config.auto_rewrite_bytes_least && growth >= u128::from(percentage)
}

fn is_rewrite_limited(rewrites: &SnapshotHistory, now_ms: i64) -> bool {
    let Some(beyond) = rewrites.failures.checked_sub(REWRITE_FAILURES_FREE) else { return false };
    let minutes = 1u64.checked_shl(beyond.min(32) as u32).unwrap_or(u64::MAX).min(REWRITE_DELAY_MINUTES_MAX);
    now_ms - rewrites.tried_ms < minutes as i64 * 60_000
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::config::ConfigValues;

    fn config(points: &[(i64, i64)]) -> Config {
        let save_points = points.iter().map(|&(seconds, changes)| SavePoint { seconds, changes }).collect();
        Config { save_points, ..ConfigValues::default().config() }
    }

    fn circumstances(config: &Config, changes: u64, log_bytes: (u64, u64), now_ms: i64) -> Circumstances<'_> {
        Circumstances {
            config,
            now_ms,
            changes,
            stage: AofStage::On,
            log_bytes,
            has_engine: false,
            is_in_group: false,
            may_be_cut: false,
            delays_rewrite: false,
            is_slow_to_replay: false,
        }
    }

    #[test]
    fn a_stop_goes_before_a_missing_base_and_that_before_saves_and_transfers() {
        let config = config(&[]);
        let now = Circumstances { stage: AofStage::Scheduled, ..circumstances(&config, 0, (0, 0), 0) };
        let mut queue = SnapshotQueue { save_scheduled: true, quiescers: 1, ..Default::default() };
        assert_eq!((queue.due(&now), queue.may_transfer(AofStage::On)), (None, false));
        queue.quiescers = 0;
        assert_eq!((queue.due(&now), queue.may_transfer(now.stage)), (Some(SnapshotJob::Rewrite), false));
        let now = Circumstances { stage: AofStage::On, ..now };
        assert_eq!((queue.due(&now), queue.may_transfer(now.stage)), (Some(SnapshotJob::Save), true));
    }

    #[test]
    fn save_points_are_met_by_changes_and_time() {
        let config = config(&[(60, 100), (300, 1)]);
        let state = SnapshotQueue { last_save_s: 1000, changes_saved: 50, ..SnapshotQueue::default() };
        for (changes, at_s, is_due) in [
            (50, 2000, false),
            (51, 1300, false),
            (51, 1301, true),
            (149, 1100, false),
            (150, 1061, true),
            (150, 1060, false),
        ] {
            let found = state.due(&circumstances(&config, changes, (0, 0), at_s * 1000));
            assert_eq!(found, is_due.then_some(SnapshotJob::Save), "{changes} changes at {at_s}");
        }
    }

    #[test]
    fn a_failed_snapshot_is_tried_again_after_a_while() {
        let config = config(&[(1, 1)]);
        let saves = SnapshotHistory { failures: 1, tried_ms: 100_000, ..SnapshotHistory::default() };
        let state = SnapshotQueue { saves, ..SnapshotQueue::default() };
        assert_eq!(state.due(&circumstances(&config, 1, (0, 0), 105_999)), None);
        assert_eq!(state.due(&circumstances(&config, 1, (0, 0), 106_000)), Some(SnapshotJob::Save));
    }

    #[test]
    fn the_log_is_rewritten_when_it_has_grown() {
        let mut config = config(&[]);
        (config.auto_rewrite_percentage, config.auto_rewrite_bytes_least) = (100, 1000);
        let state = SnapshotQueue::default();
        for (size, base, is_due) in
            [(1000, 1, false), (1001, 1, true), (1999, 1000, false), (2000, 1000, true), (5000, 0, true)]
        {
            assert_eq!(state.due(&circumstances(&config, 0, (size, base), 0)).is_some(), is_due, "{size} {base}");
        }
        let slow = Circumstances { is_slow_to_replay: true, ..circumstances(&config, 0, (1, 1), 0) };
        assert_eq!(state.due(&slow), Some(SnapshotJob::Rewrite));
        config.append_only = false;
        assert_eq!(state.due(&circumstances(&config, 0, (5000, 0), 0)), None);
        (config.append_only, config.auto_rewrite_percentage) = (true, 0);
        assert_eq!(state.due(&circumstances(&config, 0, (5000, 0), 0)), None);
    }

    /// D7: a rewrite that keeps failing does not fill the disk.
    #[test]
    fn d7_rewrites_that_fail_become_rare() {
        for (failures, minutes) in [(2, 0), (3, 1), (4, 2), (8, 32), (9, 60), (1000, 60)] {
            let record = SnapshotHistory { failures, ..SnapshotHistory::default() };
            assert!(minutes == 0 || is_rewrite_limited(&record, minutes * 60_000 - 1), "{failures}");
            assert!(!is_rewrite_limited(&record, minutes * 60_000), "{failures}");
        }
    }
}
