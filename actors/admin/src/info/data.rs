//! INFO persistence, keyspace, keysizes.

use super::memory::percent;
use super::{InfoSource, Lines};
use simurgh_log::Promise;
use simurgh_store::persistence::snapshotter::SnapshotJob;
use simurgh_store::shard::census::KeyCounts;

/// The remaining load time at the speed so far; 1 until there is a speed.
fn eta_seconds(elapsed_s: u64, read: u64, total: u64) -> u64 {
    let left = total.saturating_sub(read);
    if elapsed_s == 0 || read == 0 { 1 } else { left.saturating_mul(elapsed_s) / read }
}

pub(super) fn persistence(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (node, live) = (source.node, source.node.configuration().current());
    let is_loading = node.store().shows_as_loading();
    lines.field("loading", u8::from(is_loading));
    lines.field("async_loading", u8::from(!is_loading && node.store().replication().peers().is_receiving_snapshot()));
    let state = node.store().snapshots().status();
    let active = state.active.clone();
    let (held, peak) = active.as_ref().map_or((0, 0), |active| (active.plan.held_bytes(), active.plan.peak_bytes()));
    lines.field("current_cow_peak", peak);
    lines.field("current_cow_size", held);
    lines.field("current_cow_size_age", 0);
    let (keys, total) = active.as_ref().map_or((0, 0), |active| (active.plan.keys(), active.keys_total));
    lines.field("current_fork_perc", percent(keys, total).trim_end_matches('%'));
    lines.field("current_save_keys_processed", keys);
    lines.field("current_save_keys_total", total);
    let now_s = source.now_ms / 1000;
    let seconds_of = |job| state.running(job).map_or(-1, |active| (now_s - active.began_ms / 1000).max(0));
    let status = |is_ok| if is_ok { "ok" } else { "err" };
    lines.field("rdb_changes_since_last_save", node.stats().changes.get().saturating_sub(state.changes_saved));
    lines.field("rdb_bgsave_in_progress", u8::from(state.is_saving()));
    lines.field("rdb_last_save_time", state.last_save_s);
    lines.field("rdb_last_bgsave_status", status(state.saves.is_ok()));
    lines.field("rdb_last_bgsave_time_sec", state.saves.seconds);
    lines.field("rdb_current_bgsave_time_sec", seconds_of(SnapshotJob::Save));
    lines.field("rdb_saves", state.saves.count);
    lines.field("rdb_save_points", live.config.save_points.len());
    lines.field("rdb_refuses_writes", u8::from(node.store().is_stopped_by_failed_save(&live.config)));
    lines.field("rdb_last_cow_size", state.saves.held_bytes);
    let load = node.store().loading().figures();
    lines.field("rdb_last_load_keys_expired", load.keys_expired);
    lines.field("rdb_last_load_keys_loaded", load.keys_loaded);
    lines.field("aof_enabled", u8::from(live.config.append_only));
    lines.field(
        "aof_rewrite_in_progress",
        u8::from(state.is_active(SnapshotJob::Rewrite) || node.store().log().status().stage.lacks_base()),
    );
    let is_base_postponed = state.is_saving() && node.store().log().status().stage.lacks_base();
    lines.field("aof_rewrite_scheduled", u8::from(state.rewrite_scheduled || is_base_postponed));
    lines.field("aof_last_rewrite_time_sec", state.rewrites.seconds);
    lines.field("aof_current_rewrite_time_sec", seconds_of(SnapshotJob::Rewrite));
    lines.field("aof_last_bgrewrite_status", status(state.rewrites.is_ok()));
    lines.field("aof_rewrites", state.rewrites.count);
    lines.field("aof_rewrites_consecutive_failures", state.rewrites.failures);
    lines.field("aof_last_write_status", status(!node.store().log().status().refuses));
    lines.field("aof_last_cow_size", state.rewrites.held_bytes);
    lines.zeros(&["module_fork_in_progress", "module_fork_last_cow_size"]);
    if live.config.append_only {
        let (size, backlog) = (node.store().files().bytes(), node.store().log().stream().queued_bytes);
        lines.field("aof_current_size", size);
        lines.field("aof_base_size", node.store().files().bytes_at_base());
        lines.field("aof_kept_size", node.store().files().kept.bytes());
        lines.field("aof_oldest_restorable_time", node.store().files().kept.oldest_restorable_s(node.store().log()));
        lines.field("aof_retention_shortfall_sec", node.store().files().kept.shortfall_s(node.configuration()));
        lines.field("aof_pending_rewrite", u8::from(state.rewrite_scheduled));
        lines.field("aof_buffer_length", backlog);
        lines.field("aof_pending_bio_fsync", 0);
        lines.field("aof_delayed_fsync", 0);
        lines.field("aof_position", node.store().log().stream().end);
        lines.field("aof_safe_position", node.store().log().kept(Promise::InForce));
        lines.field("aof_synced_position", node.store().log().kept(Promise::Synced));
        lines.field("aof_fsync", live.config.append_fsync.name());
        lines.field("aof_base_missing", u8::from(node.store().log().status().stage.lacks_base()));
    }
    if is_loading {
        let (read, total) = (load.read_bytes, load.total_bytes);
        lines.field("loading_start_time", load.started_ms / 1000);
        lines.field("loading_total_bytes", total);
        lines.field("loading_loaded_bytes", read);
        lines.field("loading_loaded_perc", percent(read, total));
        let elapsed_s = (source.now_ms - load.started_ms as i64).max(0) as u64 / 1000;
        lines.field("loading_eta_seconds", eta_seconds(elapsed_s, read, total));
    }
}

pub(super) fn keyspace(source: &mut InfoSource<'_>, lines: &mut Lines) {
    for (number, database) in source.census.databases.iter() {
        let (KeyCounts { keys, expiring, hashes_expiring }, times) = (database.counts, &database.expiries);
        let total_ms = times.iter().map(|at_ms| (at_ms - source.now_ms).max(0)).fold(0, i64::saturating_add);
        let average = total_ms.checked_div(times.len() as i64).unwrap_or(0);
        lines.field(
            &format!("db{number}"),
            format_args!("keys={keys},expires={expiring},avg_ttl={average},subexpiry={hashes_expiring}"),
        );
    }
}

pub(super) fn keysizes(source: &mut InfoSource<'_>, lines: &mut Lines) {
    for (number, database) in source.census.databases.iter() {
        for (name, text) in database.sizes.iter().flat_map(|sizes| sizes.lines()) {
            lines.field(&format!("db{number}_distrib_{name}"), text);
        }
    }
}
