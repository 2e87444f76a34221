//! The snapshotter: the actor that writes saves, rewrites and transfers. `queue.rs` decides which may begin.
//!
//! BGSAVE must cut within its own hold of the shards, and answer at once. So the handle, [`Snapshots`], asks the queue in the sender's
//! thread, and the message carries the cut. A cancellation sets a flag that the writing checks at each step.
//!
//! | file | subject |
//! | --- | --- |
//! | `handles` | all that this actor and the checkpointer may reach |
//! | `queue` | running, scheduled and past snapshots, and which is due |
//! | `cut`, `writing`, `output` | the moment that a snapshot shows, its steps, and where its bytes go |
//! | `rewrite`, `rewrite_delay`, `replay_cost` | a new base for the append-only file, and whether it is worth its cost |
//! | `room` | an early rewrite on a disk that runs short |
//! | `transfer`, `sync_queue` | full syncs, and the replicas that share one |
//! | `deletion` | a rewrite for a log that somebody has deleted |
//! | `flush` | the empty snapshot after FLUSHALL |

pub(crate) mod cut;
pub(super) mod deletion;
mod flush;
mod handles;
pub(crate) mod output;
mod queue;
pub(super) mod replay_cost;
pub(crate) mod rewrite;
mod rewrite_delay;
pub(crate) mod room;
mod sync_queue;
mod transfer;
pub(crate) mod writing;

pub(crate) use flush::flush_file_name;
pub(crate) use handles::SnapshotHandles;
pub use output::SnapshotTarget;
pub use queue::{ActiveSnapshot, SnapshotError, SnapshotJob, SnapshotOutcome, SnapshotQueue};
pub(crate) use rewrite::discard_leftovers;
pub use sync_queue::{SnapshotShare, SyncSnapshot};
pub use transfer::{SyncTransfer, discard_sync_files, keyless_snapshot, sync_file_name};

use super::kept::KeptLog;
use super::last_snapshot::LastSnapshots;
use super::{DataFolder, Store};
use crate::news::{News, Topic};
use crate::services;
use crate::shard::{AllShards, ShardMailbox};
use cut::{PendingSnapshot, SnapshotEnd};
use queue::{Circumstances, has_grown};
use rewrite_delay::GrownLog;
use simurgh_kernel::actor::{Actor, ChildTask, Mailbox};
use simurgh_kernel::core::Core;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::{Mutex, MutexGuard};
use simurgh_kernel::time;
use simurgh_log::CONGESTED_BYTES;
use simurgh_protocol::config::Config;
use simurgh_storage::snapshot::SnapshotPlan;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How often the schedule is checked.
const TICK: Duration = Duration::from_millis(100);

enum SnapshotMessage {
    /// Write this save, rewrite or transfer.
    Write(Box<PendingSnapshot>),
    /// Begin the snapshot that is due, if there is one.
    BeginDue,
}

struct Snapshotter {
    handles: Arc<SnapshotHandles>,
    timer: ChildTask,
    /// Since when the append-only file is large enough for a rewrite.
    grown_ns: Option<u64>,
    deletion: deletion::DeletionWatch,
}

/// Starts the actor on `thread`.
pub fn start(store: &Store, thread: &Core) {
    let handles = Arc::new(SnapshotHandles::of(store));
    let snapshotter =
        Snapshotter { handles, timer: ChildTask::default(), grown_ns: None, deletion: Default::default() };
    store.snapshots.mailbox.send_once(SnapshotMessage::BeginDue);
    thread.spawn(store.supervisor.actor(services::SNAPSHOTTER, &store.snapshots.mailbox, async { snapshotter }));
    thread.spawn(store.supervisor.restarting(services::LOG_PRUNER, DataFolder::of(store), KeptLog::prune));
}

impl Actor for Snapshotter {
    type Message = SnapshotMessage;

    async fn handle(&mut self, message: SnapshotMessage) {
        if let SnapshotMessage::Write(begun) = message {
            self.grown_ns.take_if(|_| begun.active.job == SnapshotJob::Rewrite);
            // The outcome is logged and reported there.
            _ = writing::perform(&self.handles, *begun, None).await;
        }
        self.deletion.look(&self.handles).await;
        let delays_rewrite = self.delays_rewrite().await;
        let handles = &self.handles;
        if due(handles, delays_rewrite).is_some() {
            let mut all = handles.shards.suspend().await;
            due(handles, delays_rewrite).and_then(|job| handles.begin_snapshot(&mut all, job));
        }
        let handles = handles.clone();
        self.timer = ChildTask::spawn(async move {
            handles.idleness.pause(TICK).await;
            handles.folder.snapshots.mailbox.send_once(SnapshotMessage::BeginDue);
        });
    }
}

impl Snapshotter {
    async fn delays_rewrite(&mut self) -> bool {
        let handles = &self.handles;
        let live = handles.folder.configuration.current();
        let bytes = handles.folder.files.bytes();
        if handles.engine.is_some()
            || !live.config.append_only
            || !has_grown(&live.config, bytes, handles.folder.files.bytes_at_base())
        {
            self.grown_ns = None;
            return true;
        }
        let free_bytes = handles.folder.disk.free_bytes(&handles.folder.location().folder).await.unwrap_or(0);
        let now_ns = time::monotonic_ns();
        let log = GrownLog {
            bytes,
            changes: handles.changes().saturating_sub(handles.folder.snapshots.status().changes_rewritten),
            data_bytes: (handles.memory.allocated_bytes().unwrap_or(0)
                + handles.shards.layout().library.figures().saved_bytes) as u64,
            free_bytes,
            delayed_ms: (now_ns - *self.grown_ns.get_or_insert(now_ns)) / 1_000_000,
        };
        log.may_wait(&live.config)
    }
}

fn due(handles: &SnapshotHandles, delays_rewrite: bool) -> Option<SnapshotJob> {
    let is_stopping = handles.is_stopping() || handles.is_draining();
    if is_stopping || handles.is_loading() || handles.has_data_only_in_files() {
        return None;
    }
    let now = Circumstances {
        config: &handles.folder.configuration.current().config,
        now_ms: time::wall_ms(),
        changes: handles.changes(),
        stage: handles.folder.log.status().stage,
        log_bytes: (handles.folder.files.bytes(), handles.folder.files.bytes_at_base()),
        has_engine: handles.engine.is_some(),
        is_in_group: handles.folder.log.status().is_in_group,
        may_be_cut: handles.folder.log.status().may_be_cut,
        delays_rewrite,
        is_slow_to_replay: replay_cost::ReplayCost::of(&handles.folder, handles.shards.layout())
            .is_high_while_serving(),
    };
    handles.folder.snapshots.status().due(&now)
}

/// The handle of the snapshotter.
#[derive(Default)]
pub struct Snapshots {
    mailbox: Mailbox<SnapshotMessage>,
    queue: Lock<SnapshotQueue>,
    news: Arc<News>,
    /// A fact of the queue, for the request path.
    save_failed: AtomicBool,
    /// The running snapshot has been congested at some time.
    was_congested: Arc<AtomicBool>,
    /// The snapshot of the empty keyspace after FLUSHALL, until it or a later snapshot is written.
    unsaved_flush: Lock<Option<Vec<u8>>>,
    quiet: Mutex<()>,
    pub sync_queue: sync_queue::SyncQueue,
    /// A caller waits for the first base, so `rdb-key-save-delay` does not apply.
    pub(super) hurries: AtomicBool,
    /// Held while the file that `dbfilename` names is replaced, so that an older state never follows a newer one.
    pub(super) last_snapshots: Mutex<LastSnapshots>,
}

/// While this lives, only commands begin snapshots. One exists at a time, so two stops do not cancel each other's last files.
pub struct Quiet<'a> {
    snapshots: &'a Snapshots,
    alone: Option<MutexGuard<'a, ()>>,
}

impl Snapshots {
    pub(super) fn new(news: Arc<News>) -> Self {
        Self { news, ..Self::default() }
    }

    /// The queue, to be read for a moment.
    pub fn status(&self) -> impl Deref<Target = SnapshotQueue> {
        self.queue.lock()
    }

    /// Changes the queue, and publishes the result.
    fn change(&self, change: impl FnOnce(&mut SnapshotQueue)) {
        let mut queue = self.queue.lock();
        change(&mut queue);
        self.save_failed.store(!queue.saves.is_ok(), Ordering::Release);
        self.was_congested.fetch_and(queue.active.is_some(), Ordering::Release);
        drop(queue);
        self.news.announce(Topic::State);
    }

    /// Lets a save or a rewrite begin as soon as it can.
    pub fn schedule(&self, job: SnapshotJob) {
        self.queue.lock().set_scheduled(job, true);
    }

    /// Cancels a running or scheduled snapshot of this kind. Returns whether there was one.
    pub fn cancel(&self, job: SnapshotJob) -> bool {
        let was_scheduled = self.queue.lock().set_scheduled(job, false);
        self.cancel_running(job) || was_scheduled
    }

    fn cancel_running(&self, job: SnapshotJob) -> bool {
        let queue = self.queue.lock();
        if let Some(active) = queue.running(job).filter(|active| !active.plan.is_cancelled()) {
            active.plan.cancel();
            self.news.announce(Topic::State);
        }
        queue.is_active(job)
    }

    pub async fn quiesce(&self) -> Quiet<'_> {
        self.change(|queue| queue.quiescers += 1);
        let mut quiet = Quiet { snapshots: self, alone: None };
        quiet.alone = Some(self.quiet.lock().await);
        quiet
    }

    /// Sets the times from which save points count, at a start.
    pub fn count_from(&self, last_save_s: i64, last_checkpoint_s: i64) {
        self.change(|queue| (queue.last_save_s, queue.last_checkpoint_s) = (last_save_s, last_checkpoint_s));
    }

    /// Whether the last snapshot failed.
    #[inline]
    pub fn save_failed(&self) -> bool {
        self.save_failed.load(Ordering::Acquire)
    }

    /// Whether writes are refused because the last snapshot has failed. With a storage engine that does not count.
    #[inline]
    pub(super) fn stops_writes(&self, config: &Config) -> bool {
        config.stop_writes_on_save_error && !config.save_points.is_empty() && self.save_failed()
    }

    /// Whether too much that was handed over to the running snapshot waits to be written. Every read from a socket asks.
    #[inline]
    pub fn is_congested(&self) -> bool {
        self.was_congested.load(Ordering::Acquire) && self.handed_bytes() > CONGESTED_BYTES as u64
    }

    #[cold]
    fn handed_bytes(&self) -> u64 {
        self.status().active.as_ref().map_or(0, |active| active.plan.handed_bytes())
    }
}

impl Quiet<'_> {
    /// Cancels the running snapshot and checkpoint, and waits until their marks have left the shards.
    pub async fn until_at_rest(&self, shards: &ShardMailbox) {
        self.suspend(shards).await;
    }

    /// Cancels the running snapshot and checkpoint, and suspends the shards once they have ended. What is scheduled stays so.
    pub async fn suspend<'s>(&self, shards: &'s ShardMailbox) -> AllShards<'s> {
        loop {
            let changed = self.snapshots.news.next(Topic::State);
            for job in [SnapshotJob::Save, SnapshotJob::FullSync, SnapshotJob::Rewrite] {
                self.snapshots.cancel_running(job);
            }
            let all = shards.suspend().await;
            if self.snapshots.status().is_at_rest() {
                return all;
            }
            // The job needs the shards to end.
            drop(all);
            changed.await;
        }
    }
}

impl Drop for Quiet<'_> {
    fn drop(&mut self) {
        self.snapshots.change(|queue| queue.quiescers -= 1);
    }
}

impl SnapshotHandles {
    /// Makes the cut of a save or a rewrite, and sends it to its actor. Returns `None` if another one is running.
    pub fn begin_snapshot(&self, all: &mut AllShards<'_>, job: SnapshotJob) -> Option<SnapshotEnd> {
        if let Some(engine) = self.engine.as_ref().filter(|_| job == SnapshotJob::Rewrite && !self.is_unloaded()) {
            return engine.begin_checkpoint(self, all);
        }
        let (begun, ended) = PendingSnapshot::cut(self, all, job, None)?;
        self.folder.snapshots.mailbox.send(SnapshotMessage::Write(Box::new(begun)));
        Some(ended)
    }
}

impl Store {
    /// Begins a save or a rewrite. Returns `None` if another one is running.
    pub fn begin_snapshot(&self, all: &mut AllShards<'_>, job: SnapshotJob) -> Option<SnapshotEnd> {
        SnapshotHandles::of(self).begin_snapshot(all, job)
    }

    /// The same for a replica, a migration or an upgrade.
    pub fn begin_transfer(
        &self,
        all: &mut AllShards<'_>,
        transfer: SyncTransfer,
    ) -> Option<(Arc<SnapshotPlan>, SnapshotEnd)> {
        let (begun, ended) =
            PendingSnapshot::cut(&SnapshotHandles::of(self), all, SnapshotJob::FullSync, Some(transfer))?;
        let plan = begun.active.plan.clone();
        self.snapshots.mailbox.send(SnapshotMessage::Write(Box::new(begun)));
        Some((plan, ended))
    }

    /// Whether a transfer may begin now. [`Topic::State`] announces a change.
    pub fn may_transfer(&self) -> bool {
        self.snapshots.status().may_transfer(self.log.status().stage)
    }
}
