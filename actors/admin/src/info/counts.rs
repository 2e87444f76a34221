//! INFO stats, commandstats, errorstats, latencystats.

use super::{InfoSource, Lines};
use simurgh_node::registry::subscriptions::SubscriptionKind;

pub(super) fn stats(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (node, rates) = (source.node, source.node.stats().samples.rates());
    let stats = node.stats();
    lines.field("total_connections_received", stats.total_connections_received.get());
    lines.field("total_commands_processed", stats.total_commands_processed.get());
    lines.field("instantaneous_ops_per_sec", rates.commands);
    lines.field("total_net_input_bytes", stats.total_net_input_bytes.get());
    lines.field("total_net_output_bytes", stats.total_net_output_bytes.get());
    lines.field("total_net_repl_input_bytes", stats.total_net_repl_input_bytes.get());
    lines.field("total_net_repl_output_bytes", stats.total_net_repl_output_bytes.get());
    lines.field("instantaneous_input_kbps", format_args!("{:.2}", rates.input_kib));
    lines.field("instantaneous_output_kbps", format_args!("{:.2}", rates.output_kib));
    lines.field("instantaneous_input_repl_kbps", format_args!("{:.2}", rates.replication_kib.0));
    lines.field("instantaneous_output_repl_kbps", format_args!("{:.2}", rates.replication_kib.1));
    lines.field("rejected_connections", stats.rejected_connections.get());
    lines.field("sync_full", stats.sync_full.get());
    lines.field("sync_partial_ok", stats.sync_partial_ok.get());
    lines.field("sync_partial_err", stats.sync_partial_err.get());
    // Redis's name, and Valkey's.
    for name in ["expired_subkeys", "expired_fields"] {
        lines.field(name, source.sum(|shard| shard.stats.expired_fields));
    }
    lines.field("expired_keys", source.sum(|shard| shard.stats.expired));
    lines.field("expired_stale_perc", "0.00");
    lines.zeros(&["expired_time_cap_reached_count", "expire_cycle_cpu_milliseconds"]);
    lines.field("evicted_keys", source.sum(|shard| shard.stats.evicted));
    lines.field("evicted_clients", stats.evicted_clients.get());
    lines.field("evicted_scripts", node.scripting().cache().evicted());
    lines.zeros(&["total_eviction_exceeded_time", "current_eviction_exceeded_time"]);
    lines.field("keyspace_hits", source.sum(|shard| shard.stats.hits) + stats.shared_hits.get());
    lines.field("keyspace_misses", source.sum(|shard| shard.stats.misses) + stats.shared_misses.get());
    lines.field("pubsub_channels", node.observers().pubsub.count(SubscriptionKind::Channel));
    lines.field("pubsub_patterns", node.observers().pubsub.count(SubscriptionKind::Pattern));
    lines.field("pubsubshard_channels", node.observers().pubsub.count(SubscriptionKind::ShardChannel));
    lines.zeros(&["latest_fork_usec", "total_forks"]);
    lines.field("migrate_cached_sockets", node.migration_sockets().count());
    lines.field("slave_expires_tracked_keys", node.store().shards().context.local_expiries.all().len());
    let (defrag, current_ns) =
        (&node.stats().defrag, node.stats().defrag.current_ns(simurgh_kernel::time::monotonic_ns()));
    lines.field("active_defrag_hits", defrag.hits.get());
    lines.field("active_defrag_misses", defrag.misses.get());
    lines.field("active_defrag_key_hits", defrag.key_hits.get());
    lines.field("active_defrag_key_misses", defrag.key_misses.get());
    lines.field("total_active_defrag_time", (defrag.ended_ns.get() + current_ns) / 1_000_000);
    lines.field("current_active_defrag_time", current_ns / 1_000_000);
    let tracking = node.observers().tracking.counts();
    lines.field("tracking_total_keys", tracking.keys);
    lines.field("tracking_total_items", tracking.items);
    lines.field("tracking_total_prefixes", tracking.prefixes);
    lines.field("unexpected_error_replies", stats.unexpected_error_replies.get());
    lines.field("total_error_replies", stats.total_error_replies.get());
    lines.field("dump_payload_sanitizations", 0);
    lines.field("total_reads_processed", stats.total_reads_processed.get());
    lines.field("total_writes_processed", stats.total_writes_processed.get());
    lines.zeros(&["io_threaded_reads_processed", "io_threaded_writes_processed"]);
    lines.zeros(&["io_threaded_total_prefetch_batches", "io_threaded_total_prefetch_entries"]);
    let (by_query, by_output) =
        (&stats.client_query_buffer_limit_disconnections, &stats.client_output_buffer_limit_disconnections);
    lines.field("client_query_buffer_limit_disconnections", by_query.get());
    lines.field("client_output_buffer_limit_disconnections", by_output.get());
    lines.zeros(&["reply_buffer_shrinks", "reply_buffer_expands"]);
    if source.census.stale_shards > 0 {
        lines.field("stale_shards", source.census.stale_shards);
    }
    event_loop(source, lines);
    super::access::refusals(source.node, lines);
}

/// Redis's event loop fields, summed over all cores. A cycle lasts from a wake-up to the next sleep.
fn event_loop(source: &InfoSource<'_>, lines: &mut Lines) {
    let (turns, rates) = (source.node.stats().turns_so_far(), source.node.stats().samples.rates());
    let nanos = source.node.stats().commands.total_nanos();
    lines.field("eventloop_cycles", turns.turns);
    lines.field("eventloop_duration_sum", turns.busy_ns / 1000);
    lines.field("eventloop_duration_cmd_sum", nanos / 1000);
    lines.field("instantaneous_eventloop_cycles_per_sec", rates.turns);
    lines.field("instantaneous_eventloop_duration_usec", rates.turn_us);
}

/// INFO debug, which is shown only when named. Its AOF duration is the log writer's time.
pub(super) fn debug(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (stats, turns) = (source.node.stats(), source.node.stats().turns_so_far());
    lines.field("eventloop_duration_aof_sum", stats.log_ns.get() / 1000);
    lines.field("eventloop_duration_cron_sum", stats.cron_ns.get() / 1000);
    lines.field("eventloop_duration_max", turns.longest_ns / 1000);
    lines.field("eventloop_cmd_per_cycle_max", turns.most_work);
}

pub(super) fn commandstats(source: &mut InfoSource<'_>, lines: &mut Lines) {
    for (spec, count) in source.node.stats().commands.commands() {
        let usec = count.nanos / 1000;
        let per_call = if count.calls == 0 { 0.0 } else { count.nanos as f64 / 1000.0 / count.calls as f64 };
        lines.field(
            &format!("cmdstat_{}", spec.name),
            format_args!(
                "calls={},usec={usec},usec_per_call={per_call:.2},rejected_calls={},failed_calls={}",
                count.calls, count.rejected, count.failed
            ),
        );
    }
}

pub(super) fn errorstats(source: &mut InfoSource<'_>, lines: &mut Lines) {
    for (code, count) in source.node.stats().commands.errors() {
        lines.field(&format!("errorstat_{code}"), format_args!("count={count}"));
    }
}

pub(super) fn latencystats(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let live = source.node.configuration().current();
    if !live.config.latency_tracking {
        return;
    }
    for (spec, _) in source.node.stats().commands.commands() {
        let Some(command) = spec.command else { continue };
        let (calls, histogram) = source.node.stats().commands.histogram(command);
        if calls == 0 {
            continue;
        }
        let percentiles = live.settings.latency_percentiles().iter().map(|percent| {
            let nanos = histogram.percentile(*percent);
            format!("p{percent}={}.{:03}", nanos / 1000, nanos % 1000)
        });
        let percentiles: Vec<String> = percentiles.collect();
        lines.field(&format!("latency_percentiles_usec_{}", spec.name), percentiles.join(","));
    }
}
