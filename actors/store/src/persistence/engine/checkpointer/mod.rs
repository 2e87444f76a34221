//! The checkpointer: the actor that stores changed keys in the engine. It has a thread of its own, so that checkpoints go on during a long
//! snapshot or full sync. `../pace.rs` decides when one is due.

mod checkpoint;

pub(in crate::persistence) use checkpoint::Checkpoint;

use super::StorageEngine;
use super::disk_space::DiskSpace;
use super::recount::recount_regularly;
use crate::news::Topic;
use crate::persistence::Store;
use crate::persistence::snapshotter::SnapshotJob;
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
    store: Arc<Store>,
    measure_at_ns: u64,
    sweep_at_ns: u64,
    space: DiskSpace,
}

/// Starts the actor on `thread`, if the store has an engine.
pub fn start(store: &Arc<Store>, thread: &Core) {
    let Some(engine) = &store.engine else { return };
    let (timer, space) = Default::default();
    let actor = Checkpointer { store: store.clone(), timer, measure_at_ns: 0, sweep_at_ns: 0, space };
    engine.checkpointer.send_once(CheckpointMessage::BeginDue);
    thread.spawn(store.supervisor.actor(services::CHECKPOINTER, &engine.checkpointer, async { actor }));
    thread.spawn(store.supervisor.restarting(services::RECOUNT, store.clone(), recount_regularly));
}

impl Actor for Checkpointer {
    type Message = CheckpointMessage;

    async fn handle(&mut self, message: CheckpointMessage) {
        let store = self.store.clone();
        let Some(engine) = &store.engine else { return };
        self.timer = ChildTask::spawn(tick_later(store.clone()));
        match message {
            CheckpointMessage::Store(begun) => {
                let _trimming = ChildTask::spawn(keep_trimming(store.clone()));
                checkpoint::perform(&store, engine, *begun).await;
                self.measure_at_ns = 0;
                engine.checkpointer.send_once(CheckpointMessage::BeginDue);
            }
            // `Store` is next.
            CheckpointMessage::BeginDue if store.snapshots.status().checkpoint.is_some() => {}
            CheckpointMessage::BeginDue if may_begin(&store) && engine.is_checkpoint_due(&store) => {
                let mut all = store.shards.suspend().await;
                if may_begin(&store) {
                    engine.begin_checkpoint(&store, &mut all);
                }
            }
            CheckpointMessage::BeginDue => {
                if self.sweep(engine).await {
                    self.space.has_swept = true;
                    engine.checkpointer.send_once(CheckpointMessage::BeginDue);
                } else {
                    self.space.compact_if_due(&store, engine).await;
                }
            }
        }
        trim_memory(&store);
        self.space.follow_engine(engine).await;
        if time::monotonic_ns() >= self.measure_at_ns {
            self.measure_at_ns = time::monotonic_ns() + SLOW_TICK_NS;
            self.space.measure(&store, engine).await;
        }
        store.news.announce(Topic::Engine);
    }
}

async fn tick_later(store: Arc<Store>) {
    store.idleness().pause(TICK).await;
    if let Some(engine) = &store.engine {
        engine.checkpointer.send_once(CheckpointMessage::BeginDue);
    }
}

/// A stop or a reload would cancel what begins now. After a flush for a full sync, the engine has the only copy of the old data.
/// A member that has given up a batch may have changes in memory that its log lacks.
fn may_begin(store: &Store) -> bool {
    !store.shutdown.is_asked()
        && !store.log.status().is_orphaned
        && !store.loading.is_loading()
        && !store.has_data_only_in_files()
        && !store.log.status().needs_full_sync
        && store.snapshots.status().quiescers == 0
}

/// A checkpoint and the cache take turns with the same memory, on different threads. The allocator would keep each one's share for
/// ten seconds, far beyond `maxmemory`.
fn trim_memory(store: &Store) {
    let max = store.configuration.current().config.max_memory_bytes;
    if max > 0 {
        store.memory.purge_beyond(usize::try_from(KEPT_BYTES + max / 32).unwrap_or(usize::MAX));
    }
}

/// Trims on another thread, because the checkpoint may be given a shard meanwhile.
async fn keep_trimming(store: Arc<Store>) {
    loop {
        time::sleep(TRIM_TICK).await;
        let store = store.clone();
        blocking::run(move || trim_memory(&store)).await;
    }
}

impl Checkpointer {
    /// Returns whether it has deleted anything.
    async fn sweep(&mut self, engine: &StorageEngine) -> bool {
        if time::monotonic_ns() < self.sweep_at_ns || self.store.shutdown.is_asked() {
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
        self.checkpoint_if(|_| true).await
    }

    /// As [`Store::checkpoint`], for background work. Returns false where the checkpointer would not begin one.
    pub async fn checkpoint_if_allowed(&self) -> bool {
        self.checkpoint_if(may_begin).await
    }

    async fn checkpoint_if(&self, is_allowed: fn(&Self) -> bool) -> bool {
        loop {
            let ended = {
                let mut held = self.shards.suspend().await;
                // Before the start has ended, a checkpoint would drop the increment in which the log is about to go on.
                if self.loading.is_loading() || !is_allowed(self) {
                    return false;
                }
                if self.has_data_only_in_files() {
                    return true;
                }
                // The log writer may have closed its file.
                if self.shutdown.connections_gone() {
                    return false;
                }
                self.begin_snapshot(&mut held, SnapshotJob::Rewrite)
            };
            if let Some(ended) = ended {
                return matches!(ended.await, Ok(Ok(())));
            }
            let may_retry = || self.snapshots.status().checkpoint.is_none() || self.shutdown.connections_gone();
            self.news.until(Topic::State, may_retry).await;
        }
    }
}
