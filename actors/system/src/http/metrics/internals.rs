//! The metrics that no exporter can get: readiness, stages of requests, the disk's latencies, the load of each core.

use super::exposition::{Exposition, seconds};
use crate::http::HttpServer;
use crate::http::health::{Traffic, readiness_checks};
use simurgh_log::Promise;
use simurgh_node::Node;
use simurgh_store::stats::traces::RequestStage;

pub(super) fn write(server: &HttpServer, page: &mut Exposition) {
    let (node, stats) = (&server.node, server.node.stats());
    let checks = readiness_checks(server, Traffic::ReadsAndWrites);
    page.gauge("simurgh_ready", "1 if this check of /readyz/writes passes.")
        .by("check", checks.iter().map(|check| (check.name, u8::from(!check.has_failed))));
    page.counter("simurgh_http_rejections_total", "HTTP connections and requests refused before authentication.")
        .value(stats.http_rejections.get());
    page.histogram("simurgh_request_stage_seconds", "Time of sampled batches of requests in each stage.");
    for stage in RequestStage::ALL {
        page.durations(&[("stage", stage.name())], stats.traces.durations(stage));
    }
    page.counter("simurgh_traces_dropped_total", "Traces that did not reach otlp-endpoint.")
        .value(stats.traces.dropped.get());
    actors(node, page);
    append_only_file(node, page);
    cores(node, page);
}

fn append_only_file(node: &Node, page: &mut Exposition) {
    let (log, stats) = (node.store().log(), node.stats());
    page.histogram("simurgh_aof_write_seconds", "Writes to the append-only file without a sync.")
        .durations(&[], &stats.aof_writes);
    page.histogram("simurgh_aof_sync_seconds", "Syncs of the append-only file, with any write submitted together.")
        .durations(&[], &stats.aof_syncs);
    if node.configuration().current().config.append_only {
        page.gauge("simurgh_aof_queued_bytes", "Records that wait to be written.").value(log.stream().queued_bytes);
        page.gauge("simurgh_aof_unsynced_bytes", "Records that a power cut would lose.")
            .value(log.stream().end.saturating_sub(log.kept(Promise::Synced)));
        let kept = &node.store().files().kept;
        page.gauge("simurgh_aof_oldest_restorable_timestamp_seconds", "The second from which on the log is there.")
            .value(kept.oldest_restorable_s(node.store().log()));
        page.gauge("simurgh_aof_retention_shortfall_seconds", "The part of repl-log-retention that was deleted early.")
            .value(kept.shortfall_s(node.configuration()));
    }
}

fn cores(node: &Node, page: &mut Exposition) {
    let Some(cores) = node.cores().get() else { return };
    let turns = || cores.iter().map(|core| (core.index().to_string(), core.turns()));
    page.counter("simurgh_core_busy_seconds_total", "Time in which a core was awake.")
        .by("core", turns().map(|(core, turns)| (core, seconds(turns.awake_ns()))));
    page.counter("simurgh_core_wakeups_total", "Turns of a core's event loop.")
        .by("core", turns().map(|(core, turns)| (core, turns.so_far().turns)));
    page.gauge("simurgh_core_clients", "Connections that a core serves.")
        .by("core", (0..cores.len()).map(|core| (core.to_string(), node.clients().count_on(core))));
    page.counter("simurgh_shard_waits_total", "Times that a client queued at a busy shard.")
        .value(node.stats().queued_at_shard.get());
}

fn actors(node: &Node, page: &mut Exposition) {
    let all = node.store().service_figures();
    page.gauge("simurgh_actor_backlog", "Messages that wait for an actor.")
        .by("actor", all.iter().map(|figures| (figures.service.name, figures.backlog)));
    page.counter("simurgh_actor_restarts_total", "Panics of a task that the server has outlived.")
        .by("actor", all.iter().map(|figures| (figures.service.name, figures.restarts)));
}
