//! INFO engine: the storage engine and its cache.

use super::{InfoSource, Lines};
use std::sync::atomic::Ordering::Relaxed;

pub(super) fn engine(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let Some(engine) = source.node.store().engine() else { return };
    let (tier, figures, shards) = (&engine.tier, &engine.figures, &source.census.shards);
    let lookups: u64 = shards.iter().map(|shard| shard.stats.engine_lookups).sum();
    let (cold_reads, state) = (tier.cold_reads.load(Relaxed), source.node.store().snapshots().status());
    lines.field("storage_engine", engine.kind);
    lines.field("engine_data_bytes", engine.data_bytes());
    lines.field("engine_disk_bytes", figures.disk_bytes.load(Relaxed));
    lines.field("engine_max_size", source.node.configuration().current().config.engine_max_bytes);
    lines.field("engine_resident_keys", shards.iter().map(|shard| shard.resident_keys).sum::<usize>());
    lines.field("engine_changed_keys", tier.backlog().keys);
    lines.field("engine_lookups", lookups);
    lines.field("engine_cold_reads", cold_reads);
    lines.field("engine_stalling_reads", tier.stalling_reads.load(Relaxed));
    lines.field("engine_read_errors", tier.read_errors.load(Relaxed));
    lines.field("engine_dropped_keys", tier.dropped_keys.load(Relaxed));
    lines.field("engine_delayed_writes", figures.delayed_writes.load(Relaxed));
    lines.field("engine_written_bytes", figures.written_bytes.load(Relaxed));
    lines.field("engine_checkpoints", state.rewrites.count);
    lines.field("engine_checkpoint_in_progress", u8::from(state.checkpoint.is_some()));
    lines.field("engine_last_checkpoint_status", if engine.is_failing() { "err" } else { "ok" });
    lines.field("engine_last_checkpoint_keys", figures.last_checkpoint_keys.load(Relaxed));
    lines.field("engine_last_checkpoint_bytes", figures.last_checkpoint_bytes.load(Relaxed));
    lines.field("engine_last_checkpoint_ms", figures.last_checkpoint_ms.load(Relaxed));
    let status = engine.status();
    lines.field("engine_page_reads", tier.page_reads.load(Relaxed));
    lines.field("engine_disk_reserve", figures.reserve_bytes.load(Relaxed));
    lines.field("engine_disk_short", u8::from(engine.is_disk_short()));
    lines.field("engine_compaction_in_progress", u8::from(status.is_compacting));
    lines.field("engine_merge_failing", u8::from(status.merge_failure.is_some()));
    lines.field("engine_damaged_files", status.damaged_files.len());
}
