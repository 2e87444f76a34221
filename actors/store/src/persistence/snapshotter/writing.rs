//! Writes a snapshot whose cut is made.
//!
//! One shard at a time encodes a bounded number of keys, and then that piece is written. After a failure the
//! visit still runs to its end, so that no shard stays in a snapshot.

use super::cut::PendingSnapshot;
use super::output::{SnapshotOutput, failed};
use super::{SnapshotError, SnapshotHandles, SnapshotJob, SnapshotOutcome, SnapshotTarget};
use crate::facts::DiskFact;
use crate::news::Topic;
use crate::shard::Suspension;
use crate::shard::snapshot::{PIECE, SnapshotVisitor};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::sim_hooks::report_fact;
use simurgh_kernel::{core, time};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::snapshot::{SnapshotPiece, SnapshotPlan};
use std::future::poll_fn;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Writes a snapshot whose cut is made, and reports the outcome.
#[tracing::instrument(level = "debug", name = "snapshot", skip_all, fields(job = ?begun.active.job))]
pub(crate) async fn perform(
    handles: &SnapshotHandles,
    mut begun: PendingSnapshot,
    mut held: Option<&mut Suspension<'_>>,
) -> SnapshotOutcome {
    let (job, plan) = (begun.active.job, begun.active.plan.clone());
    tracing::info!(keys = begun.active.keys_total, "{} started", title(job));
    let outcome = match job {
        SnapshotJob::Save => save(handles, &begun, held.as_deref_mut()).await,
        SnapshotJob::Rewrite => super::rewrite::rewrite(handles, &mut begun, None).await,
        SnapshotJob::FullSync => super::transfer::send(handles, &mut begun).await,
    };
    if outcome.is_err() {
        plan.cancel();
        let mut nothing = SnapshotPiece::default();
        let mut visitor = SnapshotVisitor::new(&handles.shards, &plan, held);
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
    begun.end(handles, outcome.clone());
    outcome
}

fn title(job: SnapshotJob) -> &'static str {
    match job {
        SnapshotJob::Save => "Background saving",
        SnapshotJob::Rewrite => "Background AOF rewrite",
        SnapshotJob::FullSync => "Background RDB transfer",
    }
}

/// Writes the file that `dbfilename` names.
async fn save(
    handles: &SnapshotHandles,
    begun: &PendingSnapshot,
    held: Option<&mut Suspension<'_>>,
) -> SnapshotOutcome {
    let live = handles.folder.configuration.current();
    let name = &live.config.names.db_file_name;
    let temporary = temporary_name(name);
    // A start reads the engine, not this file. A reload and a stop make their own checkpoint.
    let needs_checkpoint = handles.engine.is_some()
        && !live.config.append_only
        && !handles.folder.log.status().is_orphaned
        && held.is_none()
        && !handles.is_stopping();
    if needs_checkpoint && !handles.checkpoint().await {
        return Err(failed(name, std::io::Error::other("the checkpoint before it has failed")));
    }
    let written = write(handles, &SnapshotTarget::File(temporary.clone()), begun, held).await;
    let mut last = handles.folder.snapshots.last_snapshots.lock().await;
    let plan = &begun.active.plan;
    let renamed = match written {
        Ok(_) if plan.is_cancelled() => Err(SnapshotError::Cancelled),
        Ok(_) => last.replace(&handles.folder, &temporary, name).await.map_err(|error| failed(name, error)),
        Err(error) => Err(error),
    };
    if renamed.is_err() {
        // The file may not exist.
        let _ = handles.folder.disk.unlink(&temporary).await;
        return renamed;
    }
    report_fact(|| DiskFact::Replaced(name.clone()));
    // A FLUSHALL after the cut cancels the plan under this lock.
    handles.folder.snapshots.unsaved_flush.lock().take_if(|_| !plan.is_cancelled());
    Ok(())
}

/// Writes the snapshot to `target`. For a file, returns its length and checksum.
pub(super) async fn write(
    handles: &SnapshotHandles,
    target: &SnapshotTarget,
    begun: &PendingSnapshot,
    held: Option<&mut Suspension<'_>>,
) -> Result<FileChecksum, SnapshotError> {
    let sums = handles.folder.configuration.current().config.rdb_checksum;
    let plan = &begun.active.plan;
    let mut output = SnapshotOutput::create(handles, target, begun).await?;
    let mut visitor = SnapshotVisitor::new(&handles.shards, plan, held);
    let mut keys = 0;
    while visitor.advance(&mut output.piece).await {
        handles.news.announce(Topic::Log);
        if plan.is_cancelled() {
            return Err(SnapshotError::Cancelled);
        }
        if output.piece.bytes.len() >= Knob::SnapshotBytes.or(PIECE) / 2 {
            output.write().await?;
        }
        linger(handles, plan, &mut keys).await;
        core::give_way().await;
    }
    let cold = begun.cold.lock().take();
    let losses = handles.engine.as_ref().map(|engine| &engine.losses).filter(|losses| losses.lock().is_some());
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
            linger(handles, plan, &mut keys).await;
            core::give_way().await;
        }
        losses.iter().for_each(|losses| *losses.lock() = Some(cold.take_losses()));
    }
    if plan.is_cancelled() {
        return Err(SnapshotError::Cancelled);
    }
    // An overwritten key counts twice if its old head cannot be read.
    let may_be_miscounted =
        handles.shards.layout().tier.as_ref().is_some_and(|tier| tier.read_errors.load(Ordering::Relaxed) > 0);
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
async fn linger(handles: &SnapshotHandles, plan: &SnapshotPlan, keys: &mut u64) {
    let new = plan.keys() - std::mem::replace(keys, plan.keys());
    let begin_ns = time::monotonic_ns();
    loop {
        let changed = handles.news.next(Topic::State);
        if plan.is_cancelled() || handles.is_stopping() || handles.folder.snapshots.hurries.load(Ordering::Relaxed) {
            return;
        }
        let pause_us = match handles.folder.configuration.current().config.rdb_key_save_delay {
            0 => return,
            delay @ 1.. => new.saturating_mul(delay.unsigned_abs()),
            delay => new / delay.unsigned_abs(),
        };
        let pause =
            Duration::from_micros(pause_us).saturating_sub(Duration::from_nanos(time::monotonic_ns() - begin_ns));
        if pause.is_zero() {
            return;
        }
        let _ = time::timeout(pause, unless(changed, poll_fn(|cx| plan.poll_change(cx.waker())))).await;
    }
}
