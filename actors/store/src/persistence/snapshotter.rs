//! The snapshotter task: writes snapshots, and starts the ones that are due.
//!
//! It holds one shard at a time, encodes a bounded number of keys, releases the shard and writes the piece. After a failure the
//! visit still runs to its end, so that no shard stays in a snapshot.

use super::output::{PIECE, SnapshotOutput, failed};
use super::{PendingSnapshot, SnapshotError, SnapshotJob, SnapshotOutcome, SnapshotTarget, schedule};
use crate::facts::DiskFact;
use crate::persistence::Store;
use crate::shards::stint::Stint;
use crate::shards::{HeldShards, ShardHold, hold_all};
use crate::stream::log::AofEvent;
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::core;
use simurgh_kernel::rehearsal::testify;
use simurgh_kernel::time;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::snapshot::{SnapshotPiece, SnapshotPlan, StepBudget, Stop, Tour};
use simurgh_storage::{Discarded, Shard};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How often the schedule is checked.
const TICK: Duration = Duration::from_millis(100);
/// The limit of one step, which takes a fraction of a millisecond.
const STEP: StepBudget = StepBudget { bytes: PIECE, entries: 512 };
/// A piece of this size is written, whatever steps a wait has earned.
const STINT_BYTES_MAX: usize = 4 << 20;
/// The wait for a collection that is about to be freed.
const PAUSE: Duration = Duration::from_millis(1);
/// Values that writers have handed over are collected from all shards once they reach this size.
const HANDED_BYTES_MAX: u64 = 1 << 20;

/// The snapshotter; each message is one turn: write a snapshot that has begun, or wait for one.
pub struct Snapshotter;

/// Messages of the snapshotter.
pub enum SnapshotMessage {
    /// Do the next piece of work.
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
            // The outcome has already been logged and reported.
            let _ = perform(store, begun, None).await;
        } else if let Some(job) = due(store) {
            let mut held = hold_all(&store.shards).await;
            if !store.shutdown.is_asked() && !store.has_data_only_in_files() {
                store.begin_snapshot(&mut HeldShards(&mut held), job);
            }
        } else {
            let _ = time::timeout(TICK, store.persistence.wake.notified()).await;
        }
        Ok(myself.cast(SnapshotMessage::Turn)?)
    }
}

/// The snapshot that should start now.
fn due(store: &Store) -> Option<SnapshotJob> {
    if store.shutdown.is_asked() || store.loading.is_loading.load(Ordering::Acquire) {
        return None;
    }
    if store.has_data_only_in_files() {
        return None;
    }
    let live = store.configuration.current();
    let size =
        store.persistence.aof_earlier_size.load(Ordering::Relaxed) + store.persistence.aof_size.load(Ordering::Relaxed);
    let log_bytes = (size, store.persistence.aof_base_size.load(Ordering::Relaxed));
    let mut state = store.persistence.state();
    // A failed save refuses writes, so no save point may ever be met again. A group must not wait for an operator's BGSAVE.
    state.save_scheduled |=
        !state.saves.is_ok && store.commitment.is_in_group() && store.counts_on_snapshots(&live.config);
    // A stop that waits for its final snapshot would cancel whatever begins now.
    let is_stopping = store.persistence.stopping.try_lock().is_err() || store.replication.drain.running().is_some();
    if is_stopping {
        return None;
    }
    if store.engine.is_some() {
        return state.save_scheduled.then_some(SnapshotJob::Save);
    }
    if schedule::is_base_due(store.log.stage(), &state.rewrites, time::wall_ms()) {
        return Some(SnapshotJob::Rewrite);
    }
    schedule::due(&state, &live.config, store.stats.changes.get(), log_bytes, time::wall_ms())
        .filter(|job| *job != SnapshotJob::Rewrite || state.rewrite_scheduled || !store.commitment.may_be_cut())
}

/// Writes a snapshot whose cut is made, and reports the outcome.
async fn perform(
    store: &Arc<Store>,
    mut begun: PendingSnapshot,
    mut held: Option<&mut AllHeld<'_>>,
) -> SnapshotOutcome {
    let (job, plan) = (begun.active.job, begun.active.plan.clone());
    tracing::info!(keys = begun.active.keys_total, "{} started", title(job));
    let outcome = match job {
        SnapshotJob::Save => save(store, &begun, held.as_deref_mut()).await,
        SnapshotJob::Rewrite => super::rewrite::rewrite(store, &mut begun, None).await,
        SnapshotJob::FullSync => super::transfer::send(store, &mut begun).await,
    };
    if outcome.is_err() {
        plan.cancel();
        let mut nothing = SnapshotPiece::default();
        let mut visitor = SnapshotVisitor::new(store, &plan, held);
        while visitor.advance(&mut nothing).await {
            core::yield_now().await;
        }
    }
    match &outcome {
        Ok(()) => {
            tracing::info!(keys = plan.keys(), held_bytes = plan.peak_bytes(), "{} terminated with success", title(job))
        }
        Err(SnapshotError::Cancelled) => tracing::warn!("{} was given up", title(job)),
        Err(_) if job == SnapshotJob::FullSync => {}
        Err(error) => {
            let command = if job == SnapshotJob::Save { "BGSAVE" } else { "BGREWRITEAOF" };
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
        // Under the same lock, so that a client that has waited for the first base finds no rewrite in progress.
        if job == SnapshotJob::Rewrite && outcome.is_ok() {
            store.log.advance(AofEvent::BaseInstalled);
        }
        state.saves.is_ok
    };
    store.persistence.set_save_failed(!is_ok);
    // BGSAVE keeps no receiver.
    let _ = begun.ended.send(outcome.clone());
    outcome
}

/// Writes the snapshot that has begun, for a store without a snapshotter.
pub(super) async fn perform_begun(store: Arc<Store>) {
    if let Some(begun) = store.persistence.take_begun() {
        // The outcome goes to whoever began it.
        let _ = perform(&store, begun, None).await;
    }
}

/// Saves while the caller holds all shards, for DEBUG RELOAD.
pub(crate) async fn save_held(store: &Arc<Store>, held: &mut AllHeld<'_>) -> SnapshotOutcome {
    match store.cut(&mut HeldShards(held), SnapshotJob::Save, None) {
        Some((begun, _)) => perform(store, begun, Some(held)).await,
        None => Err(SnapshotError::Cancelled),
    }
}

fn title(job: SnapshotJob) -> &'static str {
    match job {
        SnapshotJob::Save => "Background saving",
        SnapshotJob::Rewrite => "Background AOF rewrite",
        SnapshotJob::FullSync => "Background RDB transfer",
    }
}

/// Writes the file that `dbfilename` names.
async fn save(store: &Arc<Store>, begun: &PendingSnapshot, held: Option<&mut AllHeld<'_>>) -> SnapshotOutcome {
    let live = store.configuration.current();
    let name = &live.config.names.db_file_name;
    let temporary = temporary_name(name);
    // A start reads the engine, not this file. A reload and a stop make their own checkpoint.
    let needs_checkpoint =
        store.engine.is_some() && !live.config.append_only && held.is_none() && !store.shutdown.is_asked();
    if needs_checkpoint && !store.checkpoint().await {
        return Err(failed(name, std::io::Error::other("the checkpoint before it has failed")));
    }
    let written = write(store, &SnapshotTarget::File(temporary.clone()), begun, held).await;
    let mut last = store.persistence.last_snapshots.lock().await;
    let plan = &begun.active.plan;
    let renamed = match written {
        Ok(_) if plan.is_cancelled() => Err(SnapshotError::Cancelled),
        Ok(_) => last.replace(store, &temporary, name).await.map_err(|error| failed(name, error)),
        Err(error) => Err(error),
    };
    if renamed.is_err() {
        // The file may not exist.
        let _ = store.disk.unlink(&temporary).await;
        return renamed;
    }
    testify(|| DiskFact::Replaced(name.clone()));
    // A FLUSHALL after the cut cancels the plan under this lock.
    store.persistence.state().unsaved_flush.take_if(|_| !plan.is_cancelled());
    Ok(())
}

/// Writes the snapshot to `target`. For a file, returns its length and checksum.
pub(super) async fn write(
    store: &Arc<Store>,
    target: &SnapshotTarget,
    begun: &PendingSnapshot,
    held: Option<&mut AllHeld<'_>>,
) -> Result<FileChecksum, SnapshotError> {
    let sums = store.configuration.current().config.rdb_checksum;
    let plan = &begun.active.plan;
    let mut output = SnapshotOutput::create(store, target, begun).await?;
    let mut visitor = SnapshotVisitor::new(store, plan, held);
    let mut keys = 0;
    while visitor.advance(&mut output.piece).await {
        if plan.is_cancelled() {
            return Err(SnapshotError::Cancelled);
        }
        if output.piece.bytes.len() >= Knob::SnapshotBytes.or(PIECE) / 2 {
            output.write().await?;
        }
        linger(store, plan, &mut keys).await;
        core::give_way().await;
    }
    let cold = begun.cold.lock().take();
    let losses = store.engine.as_ref().map(|engine| &engine.losses).filter(|losses| losses.lock().is_some());
    if let Some(mut cold) = cold {
        losses.iter().for_each(|_| cold.skip_damage());
        let piece_bytes = Knob::SnapshotBytes.or(PIECE);
        // This thread serves no client, so it may wait for the disk.
        while !plan.is_cancelled()
            && cold.step(plan, piece_bytes, &mut output.piece).map_err(|it| failed("engine", it))?
        {
            if output.piece.bytes.len() >= piece_bytes / 2 {
                output.write().await?;
            }
            linger(store, plan, &mut keys).await;
            core::give_way().await;
        }
        losses.iter().for_each(|losses| *losses.lock() = Some(cold.take_losses()));
    }
    if plan.is_cancelled() {
        return Err(SnapshotError::Cancelled);
    }
    // An overwritten key counts twice if its old head cannot be read.
    let may_be_miscounted = store.layout.tier.as_ref().is_some_and(|tier| tier.read_errors.load(Ordering::Relaxed) > 0);
    // The cut checks the same from the other side: it finds no shard still in a snapshot.
    assert!(
        plan.keys() == begun.active.keys_total
            || losses.is_some()
            || (may_be_miscounted && plan.keys() < begun.active.keys_total),
        "a snapshot has each key of its cut exactly once"
    );
    output.end(sums).await
}

/// Sleeps `rdb-key-save-delay` for each key since the last call, or until that setting changes.
async fn linger(store: &Store, plan: &SnapshotPlan, keys: &mut u64) {
    let new = plan.keys() - std::mem::replace(keys, plan.keys());
    let begin_ns = time::monotonic_ns();
    while !plan.is_cancelled() && !store.shutdown.is_asked() && !store.persistence.hurries.load(Ordering::Relaxed) {
        let pause_us = match store.configuration.current().config.rdb_key_save_delay {
            0 => return,
            delay @ 1.. => new.saturating_mul(delay.unsigned_abs()),
            delay => new / delay.unsigned_abs(),
        };
        let pause =
            Duration::from_micros(pause_us).saturating_sub(Duration::from_nanos(time::monotonic_ns() - begin_ns));
        if pause.is_zero() {
            return;
        }
        time::sleep(pause.min(TICK)).await;
    }
}

/// A hold of all shards.
pub(crate) type AllHeld<'a> = ShardHold<'a>;

/// Visits the keys that a snapshot has not written yet.
struct SnapshotVisitor<'a, 'h> {
    store: &'a Arc<Store>,
    plan: &'a SnapshotPlan,
    /// The shards, if the caller holds them already.
    held: Option<&'a mut AllHeld<'h>>,
    stint: Stint<'a>,
    tour: Tour,
}

impl<'a, 'h> SnapshotVisitor<'a, 'h> {
    fn new(store: &'a Arc<Store>, plan: &'a SnapshotPlan, held: Option<&'a mut AllHeld<'h>>) -> Self {
        Self { store, plan, held, stint: Stint::new(&store.shards), tour: Tour::new(store.layout.shards) }
    }

    async fn with_shard<R>(&mut self, index: usize, with: impl FnOnce(&mut Shard, &mut Tour) -> R) -> R {
        match &mut self.held {
            Some(held) => with(held.get(index), &mut self.tour),
            None => {
                let held = self.stint.hold(index).await;
                with(held.get(index), &mut self.tour)
            }
        }
    }

    /// Takes a step, and those that its wait has earned unless `rdb-key-save-delay` is set. Returns whether there is more to do.
    async fn advance(&mut self, piece: &mut SnapshotPiece) -> bool {
        let budget =
            StepBudget { bytes: Knob::SnapshotBytes.or(STEP.bytes), entries: Knob::SnapshotEntries.or(STEP.entries) };
        let mut has_more = self.step(budget, piece).await;
        let store = self.store;
        let is_delayed = || store.configuration.current().config.rdb_key_save_delay != 0;
        while has_more && piece.bytes.len() < STINT_BYTES_MAX && self.stint.goes_on() && !is_delayed() {
            has_more = self.step(StepBudget { bytes: piece.bytes.len() + budget.bytes, ..budget }, piece).await;
        }
        self.stint.end();
        has_more
    }

    /// Takes a step. Returns whether there is more to do.
    async fn step(&mut self, budget: StepBudget, piece: &mut SnapshotPiece) -> bool {
        if self.plan.visit_orphans(budget, piece) {
            return true;
        }
        if !piece.is_open() && self.plan.whole_bytes() > Knob::SnapshotHanded.or(HANDED_BYTES_MAX) {
            for index in self.tour.seen()..self.store.layout.shards {
                self.with_shard(index, |shard, _| shard.take_handed_over(piece)).await;
            }
        }
        match self.tour.next(self.plan, piece) {
            Stop::Shard(index) => {
                let freed = self.with_shard(index, |shard, tour| tour.step(shard, budget, piece)).await;
                if let Some(database) = freed {
                    self.store.discard(vec![Discarded::Database(database)]);
                }
                true
            }
            Stop::Wait => {
                self.stint.end();
                time::sleep(PAUSE).await;
                true
            }
            Stop::Done => false,
        }
    }
}
