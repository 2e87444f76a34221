//! The checkpointer: the actor that stores changed keys in the engine. It has a thread of its own, so that checkpoints go on during a long
//! snapshot or full sync. `../pace.rs` decides when one is due.

mod checkpoint;

pub(in crate::persistence) use checkpoint::Checkpoint;

use super::StorageEngine;
use super::disk_space::DiskSpace;
use super::recount::recount_regularly;
use crate::news::Topic;
use crate::persistence::Store;
use crate::persistence::snapshotter::{SnapshotHandles, SnapshotJob};
use crate::services;
use checkpoint::PendingCheckpoint;
use simurgh_kernel::actor::{Actor, ChildTask};
use simurgh_kernel::core::Core;
use simurgh_kernel::{blocking, time};
use std::sync::Arc;
use std::time::Duration;

/// How often the schedule is checked, unless the node is idle.
const TICK: Duration = Duration::from_millis(100);
/// How often the size of the engine's files is measured, and how long a failed sweep rests.
const SLOW_TICK_NS: u64 = 1_000_000_000;
/// How often free memory is looked at during a checkpoint.
const TRIM_TICK: Duration = Duration::from_millis(10);
/// The allocator may keep this much free memory, its own tables included, and a thirty-second of `maxmemory`.
const KEPT_BYTES: u64 = 16 << 20;

pub(super) enum CheckpointMessage {
    /// Store this checkpoint.
    Store(Box<PendingCheckpoint>),
    /// Begin a checkpoint if one is due. Otherwise delete a part of a dead space, or compact.
    BeginDue,
}

struct Checkpointer {
    timer: ChildTask,
    handles: Arc<SnapshotHandles>,
    engine: Arc<StorageEngine>,
    measure_at_ns: u64,
    sweep_at_ns: u64,
    space: DiskSpace,
}

/// Starts the actor on `thread`, if the store has an engine.
pub fn start(store: &Store, thread: &Core) {
    let Some(engine) = &store.engine else { return };
    let handles = Arc::new(SnapshotHandles::of(store));
    let actor = Checkpointer {
        timer: ChildTask::default(),
        handles: handles.clone(),
        engine: engine.clone(),
        measure_at_ns: 0,
        sweep_at_ns: 0,
        space: DiskSpace::default(),
    };
    engine.checkpointer.send_once(CheckpointMessage::BeginDue);
    thread.spawn(store.supervisor.actor(services::CHECKPOINTER, &engine.checkpointer, async { actor }));
    thread.spawn(store.supervisor.restarting(services::RECOUNT, handles, recount_regularly));
}

impl Actor for Checkpointer {
    type Message = CheckpointMessage;

    async fn handle(&mut self, message: CheckpointMessage) {
        let handles = self.handles.clone();
        let engine = &self.engine.clone();
        self.timer = ChildTask::spawn(tick_later(handles.clone(), engine.clone()));
        match message {
            CheckpointMessage::Store(begun) => {
                let _trimming = ChildTask::spawn(keep_trimming(handles.clone()));
                checkpoint::perform(&handles, engine, *begun).await;
                self.measure_at_ns = 0;
                engine.checkpointer.send_once(CheckpointMessage::BeginDue);
            }
            // `Store` is next.
            CheckpointMessage::BeginDue if handles.folder.snapshots.status().checkpoint.is_some() => {}
            CheckpointMessage::BeginDue if may_begin(&handles) && engine.is_checkpoint_due(&handles) => {
                let mut all = handles.shards.suspend().await;
                if may_begin(&handles) {
                    engine.begin_checkpoint(&handles, &mut all);
                }
            }
            CheckpointMessage::BeginDue => {
                if self.sweep(engine).await {
                    self.space.has_swept = true;
                    engine.checkpointer.send_once(CheckpointMessage::BeginDue);
                } else {
                    self.space.compact_if_due(&handles.folder, engine).await;
                }
            }
        }
        trim_memory(&handles);
        self.space.follow_engine(engine).await;
        if time::monotonic_ns() >= self.measure_at_ns {
            self.measure_at_ns = time::monotonic_ns() + SLOW_TICK_NS;
            self.space.measure(&handles.folder, engine).await;
        }
        handles.news.announce(Topic::Engine);
    }
}

async fn tick_later(handles: Arc<SnapshotHandles>, engine: Arc<StorageEngine>) {
    handles.idleness.pause(TICK).await;
    engine.checkpointer.send_once(CheckpointMessage::BeginDue);
}

/// A stop or a reload would cancel what begins now. After a flush for a full sync, the engine has the only copy of the old data.
/// A member that has given up a batch may have changes in memory that its log lacks.
fn may_begin(handles: &SnapshotHandles) -> bool {
    !handles.is_stopping()
        && !handles.folder.log.status().is_orphaned
        && !handles.is_loading()
        && !handles.has_data_only_in_files()
        && !handles.folder.log.status().needs_full_sync
        && handles.folder.snapshots.status().quiescers == 0
}

/// A checkpoint and the cache take turns with the same memory, on different threads. The allocator would keep each one's share for
/// ten seconds, far beyond `maxmemory`.
fn trim_memory(handles: &SnapshotHandles) {
    let max = handles.folder.configuration.current().config.max_memory_bytes;
    if max > 0 {
        handles.memory.purge_beyond(usize::try_from(KEPT_BYTES + max / 32).unwrap_or(usize::MAX));
    }
}

/// Trims on another thread, because the checkpoint may be given a shard meanwhile.
async fn keep_trimming(handles: Arc<SnapshotHandles>) {
    loop {
        time::sleep(TRIM_TICK).await;
        let handles = handles.clone();
        blocking::run(move || trim_memory(&handles)).await;
    }
}

impl Checkpointer {
    /// Returns whether it has deleted anything.
    async fn sweep(&mut self, engine: &StorageEngine) -> bool {
        if time::monotonic_ns() < self.sweep_at_ns || self.handles.is_stopping() {
            return false;
        }
        engine.writer.lock().await.sweep(engine).await.unwrap_or_else(|error| {
            tracing::warn!("The records of flushed or deleted keys cannot be deleted yet: {error}");
            self.sweep_at_ns = time::monotonic_ns() + 10 * SLOW_TICK_NS;
            false
        })
    }
}

impl Store {
    /// Waits for a checkpoint that begins after this call. Returns whether it was stored. No shard may be held.
    pub async fn checkpoint(&self) -> bool {
        SnapshotHandles::of(self).checkpoint().await
    }

    /// As [`Store::checkpoint`], for background work. Returns false where the checkpointer would not begin one.
    pub async fn checkpoint_if_allowed(&self) -> bool {
        SnapshotHandles::of(self).checkpoint_if(may_begin).await
    }
}

impl SnapshotHandles {
    /// See [`Store::checkpoint`].
    pub async fn checkpoint(&self) -> bool {
        self.checkpoint_if(|_| true).await
    }

    async fn checkpoint_if(&self, is_allowed: fn(&Self) -> bool) -> bool {
        loop {
            let ended = {
                let mut held = self.shards.suspend().await;
                // Before the start has ended, a checkpoint would drop the increment in which the log is about to go on.
                if self.is_loading() || !is_allowed(self) {
                    return false;
                }
                if self.has_data_only_in_files() {
                    return true;
                }
                // The log writer may have closed its file.
                if self.are_connections_gone() {
                    return false;
                }
                self.begin_snapshot(&mut held, SnapshotJob::Rewrite)
            };
            if let Some(ended) = ended {
                return matches!(ended.await, Ok(Ok(())));
            }
            let may_retry = || self.folder.snapshots.status().checkpoint.is_none() || self.are_connections_gone();
            self.news.until(Topic::State, may_retry).await;
        }
    }
}
