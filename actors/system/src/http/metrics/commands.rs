//! The metrics of commands: calls, latencies, errors, the command logs and the latency monitor.

use super::exposition::{Exposition, seconds};
use simurgh_node::Node;
use simurgh_protocol::command::CommandSpec;
use simurgh_store::stats::Stats;
use simurgh_store::stats::command_log::CommandLogKind;
use simurgh_store::stats::commands::CommandCount;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Only the most called commands get a histogram, which has 23 series.
const HISTOGRAMS_MAX: usize = 32;
const PERCENTILES_MAX: usize = 8;

type CalledCommands = [(&'static CommandSpec, CommandCount)];

pub(super) fn write(node: &Node, page: &mut Exposition) {
    let (stats, live) = (node.stats(), node.configuration().current());
    let mut called = stats.commands.commands();
    called.sort_by_key(|(_, count)| Reverse(count.calls));
    calls(&called, page);
    if live.config.latency_tracking {
        latencies(stats, &called, live.settings.latency_percentiles(), page);
    }
    page.counter("redis_errors_total", "Error replies by code.").by("err", stats.commands.errors());
    command_logs(stats, page);
    spikes(stats, page);
}

fn calls(called: &CalledCommands, page: &mut Exposition) {
    let each = |value: fn(&CommandCount) -> u64| called.iter().map(move |(spec, count)| (spec.name, value(count)));
    page.counter("redis_commands_total", "Calls.").by("cmd", each(|count| count.calls));
    page.counter("redis_commands_rejected_calls_total", "Refused calls.").by("cmd", each(|count| count.rejected));
    page.counter("redis_commands_failed_calls_total", "Calls that ran and failed.")
        .by("cmd", each(|count| count.failed));
    page.counter("redis_commands_duration_seconds_total", "Execution time.")
        .by("cmd", each(|count| count.nanos / 1000).map(|(name, micros)| (name, micros as f64 / 1e6)));
}

fn latencies(stats: &Stats, called: &CalledCommands, percents: &[f64], page: &mut Exposition) {
    let percents: BTreeMap<_, _> =
        percents.iter().take(PERCENTILES_MAX).map(|&percent| (percent.to_string(), percent)).collect();
    let mut histograms = Vec::new();
    page.begin("summary", "redis_latency_percentiles_usec", "Percentiles of execution time since the start.");
    for (spec, count) in called {
        let Some((1.., histogram)) = spec.command.map(|command| stats.commands.histogram(command)) else { continue };
        let (label, micros) = (("cmd", spec.name), count.nanos / 1000);
        for (text, &percent) in &percents {
            page.labelled(&[label, ("quantile", text)], histogram.percentile(percent) as f64 / 1e3);
        }
        page.totals(&[label], micros, count.calls);
        if histograms.len() < HISTOGRAMS_MAX {
            histograms.push((label, histogram.doublings(), micros));
        }
    }
    page.histogram("redis_commands_latencies_usec", "Execution times of the most called commands.");
    histograms.iter().for_each(|(label, buckets, micros)| page.buckets(&[*label], buckets, micros));
}

fn command_logs(stats: &Stats, page: &mut Exposition) {
    for (kind, name) in [
        (CommandLogKind::Slow, "redis_slowlog_length"),
        (CommandLogKind::Slow, "redis_commandlog_slow_length"),
        (CommandLogKind::LargeRequest, "redis_commandlog_large_request_length"),
        (CommandLogKind::LargeReply, "redis_commandlog_large_reply_length"),
    ] {
        page.gauge(name, "Entries of the command log.").value(stats.command_logs.lock(kind).entries.len());
    }
    let slow = stats.command_logs.lock(CommandLogKind::Slow);
    let (id, micros) = slow.entries.front().map_or((0, 0), |entry| (entry.id, entry.amount));
    page.gauge("redis_slowlog_last_id", "The id of the newest slow command.").value(id);
    page.gauge("redis_last_slow_execution_duration_seconds", "Duration of the newest slow command.")
        .value(seconds(micros * 1000));
    page.counter("simurgh_slow_commands_total", "Commands that entered SLOWLOG.").value(slow.next_id);
}

fn spikes(stats: &Stats, page: &mut Exposition) {
    let monitor = stats.latency();
    let latest = || monitor.events.iter().filter_map(|(name, event)| Some((name, event.samples.back()?)));
    page.gauge("redis_latency_spike_last", "Unix time of the newest spike.")
        .by("event_name", latest().map(|(name, sample)| (name, sample.time_s)));
    page.gauge("redis_latency_spike_duration_seconds", "Duration of the newest spike.")
        .by("event_name", latest().map(|(name, sample)| (name, sample.millis as f64 / 1e3)));
}
