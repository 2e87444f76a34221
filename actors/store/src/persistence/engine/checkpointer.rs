//! The checkpointer task. It has a thread of its own, so that checkpoints go on during a long snapshot or full sync.

use super::disk_space::DiskSpace;
use super::recount::recount_regularly;
use super::{StorageEngine, checkpoint};
use crate::persistence::{SnapshotJob, Store};
use crate::shards::{HeldShards, hold_all};
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::core;
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::{blocking, time};
use std::sync::Arc;
use std::sync::atomic::Ordering::Acquire;
use std::time::Duration;

/// How often the schedule is checked.
const TICK: Duration = Duration::from_millis(100);
/// How often the size of the engine's files is measured, and how long a failed sweep rests.
const SLOW_TICK_NS: u64 = 1_000_000_000;
/// How often free memory is looked at during a checkpoint.
const TRIM_TICK: Duration = Duration::from_millis(10);
/// The allocator may keep this much free memory, its own tables included, and a thirty-second of `maxmemory`.
const KEPT_BYTES: u64 = 16 << 20;

/// Each message is one turn: perform a checkpoint, begin one, delete a part of a dead space, or wait.
pub struct Checkpointer;

pub struct CheckpointTurn;

pub struct CheckpointerState {
    store: Arc<Store>,
    measure_at_ns: u64,
    sweep_at_ns: u64,
    space: DiskSpace,
}

impl Actor for Checkpointer {
    type Msg = CheckpointTurn;
    type State = CheckpointerState;
    type Arguments = Arc<Store>;

    async fn pre_start(
        &self,
        myself: ActorRef<CheckpointTurn>,
        store: Arc<Store>,
    ) -> Result<CheckpointerState, ActorProcessingErr> {
        myself.cast(CheckpointTurn)?;
        core::spawn(recount_regularly(store.clone()));
        Ok(CheckpointerState { store, measure_at_ns: 0, sweep_at_ns: 0, space: DiskSpace::default() })
    }

    async fn handle(
        &self,
        myself: ActorRef<CheckpointTurn>,
        _: CheckpointTurn,
        state: &mut CheckpointerState,
    ) -> Result<(), ActorProcessingErr> {
        let store = state.store.clone();
        let Some(engine) = &store.engine else { return Ok(()) };
        let begun = engine.state().begun.take();
        if let Some(begun) = begun {
            let (_running, ended) = oneshot::channel();
            core::spawn(trim_memory_until(store.clone(), ended));
            checkpoint::perform(&store, engine, begun).await;
            state.measure_at_ns = 0;
        } else if may_begin(&store) && engine.is_checkpoint_due(&store) {
            let mut held = hold_all(&store.shards).await;
            if may_begin(&store) {
                engine.begin_checkpoint(&store, &mut HeldShards(&mut held));
            }
        } else if state.sweep(engine).await {
            state.space.note_sweep();
        } else {
            state.space.compact_if_due(engine).await;
            let _ = time::timeout(TICK, engine.wake.notified()).await;
        }
        trim_memory(&store);
        state.measure(engine).await;
        Ok(myself.cast(CheckpointTurn)?)
    }
}

/// A stop or a reload would cancel what begins now. After a flush for a full sync, the engine has the only copy of the old data.
/// A member that has given up a batch may have changes in memory that its log lacks.
fn may_begin(store: &Store) -> bool {
    !store.shutdown.is_asked()
        && !store.loading.is_loading.load(Acquire)
        && !store.has_data_only_in_files()
        && !store.commitment.needs_full_sync()
        && store.persistence.stopping.try_lock().is_ok()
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
async fn trim_memory_until(store: Arc<Store>, mut ended: oneshot::Receiver<()>) {
    while time::timeout(TRIM_TICK, &mut ended).await.is_err() {
        let store = store.clone();
        blocking::run(move || trim_memory(&store)).await;
    }
}

impl CheckpointerState {
    /// Returns whether it has deleted anything.
    async fn sweep(&mut self, engine: &StorageEngine) -> bool {
        if time::monotonic_ns() < self.sweep_at_ns || engine.has_older_format() || self.store.shutdown.is_asked() {
            return false;
        }
        engine.writer.lock().await.sweep(engine).await.unwrap_or_else(|error| {
            tracing::warn!("The records of flushed or deleted keys cannot be deleted yet: {error}");
            self.sweep_at_ns = time::monotonic_ns() + 10 * SLOW_TICK_NS;
            false
        })
    }

    async fn measure(&mut self, engine: &StorageEngine) {
        self.space.follow_engine(engine).await;
        if time::monotonic_ns() >= self.measure_at_ns {
            self.measure_at_ns = time::monotonic_ns() + SLOW_TICK_NS;
            self.space.measure(&self.store, engine).await;
        }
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
            let mut held = hold_all(&self.shards).await;
            if !is_allowed(self) {
                return false;
            }
            if self.has_data_only_in_files() {
                return true;
            }
            // The log writer may have closed its file.
            if self.shutdown.connections_gone.load(Acquire) {
                return false;
            }
            let ended = self.begin_snapshot(&mut HeldShards(&mut held), SnapshotJob::Rewrite);
            drop(held);
            match ended {
                Some(ended) => return matches!(ended.await, Ok(Ok(()))),
                None => time::sleep(Duration::from_millis(1)).await,
            }
        }
    }
}
