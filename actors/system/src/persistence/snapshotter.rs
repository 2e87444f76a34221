//! The snapshotter actor: writes what a cut has left to write, and begins what is due by itself.
//!
//! It enters one shard at a time, writes a bounded number of its entries into a piece, lets go, hands the piece to the disk, and goes
//! on only when the disk has it. Whatever happens to the file, the visit goes to its end: no shard is left in a snapshot.

use super::output::{Output, PIECE, failed};
use super::{Begun, Job, Outcome, SnapshotError, schedule};
use crate::persistence::Store;
use crate::shards::{HeldShards, ShardHold, hold_all, hold_set};
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::snapshot::{SnapshotPiece, SnapshotPlan, StepBudget, Stop, Tour};
use simurgh_storage::{Discarded, Shard};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How often it looks whether something is due.
const TICK: Duration = Duration::from_millis(100);
/// What one visit to a shard does at most: a fraction of a millisecond.
const STEP: StepBudget = StepBudget { bytes: PIECE, entries: 512 };
/// How long it waits for a collection that is on its way to being freed.
const PAUSE: Duration = Duration::from_millis(1);
/// What lies handed over in all shards is taken from them when it has so many bytes.
const HANDED_BYTES_MAX: u64 = 1 << 20;

/// The snapshotter; each message is one turn: write a snapshot that has begun, or wait for one.
pub(crate) struct Snapshotter;

/// Messages of the snapshotter.
pub(crate) enum SnapshotMessage {
    /// Look what there is to do.
    Turn,
}

impl Actor for Snapshotter {
    type Msg = SnapshotMessage;
    type State = Arc<Store>;
    type Arguments = Arc<Store>;

    async fn pre_start(
        &self,
        myself: ActorRef<SnapshotMessage>,
        store: Arc<Store>,
    ) -> Result<Arc<Store>, ActorProcessingErr> {
        myself.cast(SnapshotMessage::Turn)?;
        Ok(store)
    }

    async fn handle(
        &self,
        myself: ActorRef<SnapshotMessage>,
        SnapshotMessage::Turn: SnapshotMessage,
        store: &mut Arc<Store>,
    ) -> Result<(), ActorProcessingErr> {
        if let Some(begun) = store.persistence.take_begun() {
            // Whoever waits for it is told, and INFO.
            let _ = perform(store, begun, None).await;
        } else if let Some(job) = due(store) {
            let mut held = hold_all(&store.shards).await;
            let _guard = AbortOnUnwind::new();
            store.begin_snapshot(&mut HeldShards(&mut held), job);
        } else {
            let _ = time::timeout(TICK, store.persistence.wake.notified()).await;
        }
        Ok(myself.cast(SnapshotMessage::Turn)?)
    }
}

/// What is to begin by itself now.
fn due(store: &Store) -> Option<Job> {
    if store.shutdown.is_asked() || store.loading.is_loading.load(Ordering::Acquire) {
        return None;
    }
    let live = store.configuration.current();
    let size =
        store.persistence.aof_earlier_size.load(Ordering::Relaxed) + store.persistence.aof_size.load(Ordering::Relaxed);
    let log_bytes = (size, store.persistence.aof_base_size.load(Ordering::Relaxed));
    let state = store.persistence.state();
    // A stop that waits for its final snapshot would cancel whatever begins now.
    let is_stopping = store.persistence.stopping.try_lock().is_err();
    if is_stopping {
        return None;
    }
    if schedule::is_base_due(store.log.life(), &state.rewrites, time::wall_ms()) {
        return Some(Job::Rewrite);
    }
    schedule::due(&state, &live.config, store.stats.changes.get(), log_bytes, time::wall_ms())
}

/// Writes a snapshot that has begun, and tells how it went.
async fn perform(store: &Arc<Store>, mut begun: Begun, mut held: Option<&mut AllHeld<'_>>) -> Outcome {
    let (job, plan) = (begun.active.job, begun.active.plan.clone());
    tracing::info!(keys = begun.active.keys_total, "{} started", title(job));
    let outcome = match job {
        Job::Save => save(store, &begun, held.as_deref_mut()).await,
        Job::Rewrite => super::rewrite::rewrite(store, &mut begun).await,
    };
    if outcome.is_err() {
        plan.cancel();
        let mut nothing = SnapshotPiece::default();
        let mut visitor = Visitor::new(store, &plan, held);
        while visitor.step(&mut nothing).await {
            core::yield_now().await;
        }
    }
    match &outcome {
        Ok(()) => {
            tracing::info!(keys = plan.keys(), held_bytes = plan.peak_bytes(), "{} terminated with success", title(job))
        }
        Err(SnapshotError::Cancelled) => tracing::warn!("{} was given up", title(job)),
        Err(error) => {
            let command = if job == Job::Save { "BGSAVE" } else { "BGREWRITEAOF" };
            tracing::error!(
                "{} failed: {error}. Check the data folder's space and permissions, then run {command}",
                title(job)
            );
        }
    }
    let now_ms = time::wall_ms();
    let is_ok = {
        let mut state = store.persistence.state();
        state.ended(&outcome, now_ms, begun.changes);
        store.persistence.is_active.store(false, Ordering::Release);
        state.saves.is_ok
    };
    store.persistence.set_save_failed(!is_ok);
    // Nobody may be waiting.
    let _ = begun.ended.send(outcome.clone());
    outcome
}

/// Makes a snapshot while the caller holds all shards, and so nothing else happens: DEBUG RELOAD.
pub(crate) async fn save_held(store: &Arc<Store>, held: &mut AllHeld<'_>) -> Outcome {
    match store.cut(&mut HeldShards(held), Job::Save) {
        Some((begun, _)) => perform(store, begun, Some(held)).await,
        None => Err(SnapshotError::Cancelled),
    }
}

fn title(job: Job) -> &'static str {
    match job {
        Job::Save => "Background saving",
        Job::Rewrite => "Background AOF rewrite",
    }
}

/// Writes the file that `dbfilename` names.
async fn save(store: &Arc<Store>, begun: &Begun, held: Option<&mut AllHeld<'_>>) -> Outcome {
    let live = store.configuration.current();
    let name = &live.config.db_file_name;
    let temporary = temporary_name(name);
    let written = write(store, &temporary, begun, held).await;
    let renamed = match written {
        Ok(_) => store.disk.rename(&temporary, name).await.map_err(|error| failed(name, error)),
        Err(error) => Err(error),
    };
    if renamed.is_err() {
        // It may not even be there.
        let _ = store.disk.unlink(&temporary).await;
        return renamed;
    }
    store.disk.sync_directory("").await.map_err(|error| failed(name, error))
}

/// Writes the snapshot to a new file at `path`, and syncs it; what all of it is.
pub(super) async fn write(
    store: &Arc<Store>,
    path: &str,
    begun: &Begun,
    held: Option<&mut AllHeld<'_>>,
) -> Result<FileChecksum, SnapshotError> {
    let sums = store.configuration.current().config.rdb_checksum;
    let plan = &begun.active.plan;
    let mut output = Output::create(store, path.to_owned(), begun).await?;
    let mut visitor = Visitor::new(store, plan, held);
    let mut keys = 0;
    while visitor.step(&mut output.piece).await {
        if plan.is_cancelled() {
            return Err(SnapshotError::Cancelled);
        }
        if output.piece.bytes.len() >= PIECE / 2 {
            output.write().await?;
        }
        linger(store, plan, &mut keys).await;
        core::give_way().await;
    }
    if plan.is_cancelled() {
        return Err(SnapshotError::Cancelled);
    }
    output.end(sums).await
}

/// `rdb-key-save-delay`: what the keys that were written since the last time have to take, until the setting changes.
async fn linger(store: &Store, plan: &SnapshotPlan, keys: &mut u64) {
    let new = plan.keys() - std::mem::replace(keys, plan.keys());
    let begin_ns = time::monotonic_ns();
    while !plan.is_cancelled() && !store.shutdown.is_asked() && !store.persistence.hurries.load(Ordering::Relaxed) {
        let owed_us = match store.configuration.current().config.rdb_key_save_delay {
            0 => return,
            delay @ 1.. => new.saturating_mul(delay.unsigned_abs()),
            delay => new / delay.unsigned_abs(),
        };
        let owed = Duration::from_micros(owed_us).saturating_sub(Duration::from_nanos(time::monotonic_ns() - begin_ns));
        if owed.is_zero() {
            return;
        }
        time::sleep(owed.min(TICK)).await;
    }
}

/// All shards, held by one.
pub(crate) type AllHeld<'a> = ShardHold<'a>;

/// A walk through what a snapshot has not seen.
struct Visitor<'a, 'h> {
    store: &'a Arc<Store>,
    plan: &'a SnapshotPlan,
    /// The shards, if whoever walks holds them anyway.
    held: Option<&'a mut AllHeld<'h>>,
    tour: Tour,
}

impl<'a, 'h> Visitor<'a, 'h> {
    fn new(store: &'a Arc<Store>, plan: &'a SnapshotPlan, held: Option<&'a mut AllHeld<'h>>) -> Self {
        Self { store, plan, held, tour: Tour::new(store.layout.shards) }
    }

    async fn with_shard<R>(&mut self, index: usize, with: impl FnOnce(&mut Shard, &mut Tour) -> R) -> R {
        match &mut self.held {
            Some(held) => with(held.get(index), &mut self.tour),
            None => {
                let mut held = hold_set(&self.store.shards, ShardSet::one(index)).await;
                let _guard = AbortOnUnwind::new();
                with(held.get(index), &mut self.tour)
            }
        }
    }

    /// Takes a step; whether there is more to do.
    async fn step(&mut self, piece: &mut SnapshotPiece) -> bool {
        if self.plan.visit_orphans(STEP, piece) {
            return true;
        }
        if !piece.is_open() && self.plan.whole_bytes() > HANDED_BYTES_MAX {
            for index in self.tour.seen()..self.store.layout.shards {
                self.with_shard(index, |shard, _| shard.take_handed_over(piece)).await;
            }
        }
        match self.tour.next(self.plan, piece) {
            Stop::Shard(index) => {
                let freed = self.with_shard(index, |shard, tour| tour.step(shard, STEP, piece)).await;
                if let Some(database) = freed {
                    self.store.discard(vec![Discarded::Database(database)]);
                }
                true
            }
            Stop::Wait => {
                time::sleep(PAUSE).await;
                true
            }
            Stop::Done => false,
        }
    }
}
