//! LATENCY: slow moments by event, and a histogram for each command.

use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_node::replies::{number, number_field};
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::command::{Command, CommandSpec, lookup_full_name};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::stats::commands::write_histogram;
use simurgh_store::stats::latency::{LatencyEvent, LatencyMonitor, LatencySample};
use std::fmt::Write as _;

/// How many columns LATENCY GRAPH has.
const COLUMNS: usize = 80;
/// The rows of a graph. Each row shows three heights.
const ROWS: usize = 4;

/// LATENCY LATEST.
pub fn latest(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let monitor = client.node.stats().latency();
    client.reply.array(monitor.events.len());
    for (name, event) in &monitor.events {
        let last = event.samples.back().copied().unwrap_or(LatencySample { time_s: 0, millis: 0 });
        client.reply.array(4);
        client.reply.bulk(name.as_bytes());
        client.reply.integer(last.time_s);
        number(&mut client.reply, last.millis);
        number(&mut client.reply, event.millis_max);
    }
    Ok(())
}

/// The event that an argument names.
fn named<'a>(monitor: &'a LatencyMonitor, name: &[u8]) -> Option<(&'static str, &'a LatencyEvent)> {
    let found = monitor.events.iter().find(|(known, _)| known.as_bytes() == name);
    found.map(|(name, event)| (*name, event))
}

/// LATENCY HISTORY event.
pub fn history(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let monitor = client.node.stats().latency();
    let Some((_, event)) = named(&monitor, args.at(2)) else {
        client.reply.array(0);
        return Ok(());
    };
    client.reply.array(event.samples.len());
    for sample in &event.samples {
        client.reply.array(2);
        client.reply.integer(sample.time_s);
        number(&mut client.reply, sample.millis);
    }
    Ok(())
}

/// LATENCY RESET \[event ...\].
pub fn reset(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let mut monitor = client.node.stats().latency();
    let before = monitor.events.len();
    if args.len() == 2 {
        monitor.events.clear();
    } else {
        monitor.events.retain(|name, _| !args.from(2).any(|other| other == name.as_bytes()));
    }
    client.reply.count(before - monitor.events.len());
    Ok(())
}

/// LATENCY GRAPH event.
pub fn graph(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let monitor = client.node.stats().latency();
    let Some((name, event)) = named(&monitor, args.at(2)) else {
        return Err(CommandError::repeats("ERR No samples available for event '", args.at(2), "'"));
    };
    client.reply.verbatim("txt", draw(name, event, time::wall_ms() / 1000).as_bytes());
    Ok(())
}

/// How long ago a sample was, in one unit.
fn age(seconds: i64) -> String {
    match seconds {
        ..60 => format!("{}s", seconds.max(0)),
        60..3600 => format!("{}m", seconds / 60),
        3600..86_400 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// The samples as columns of characters, with the age of each below it.
fn draw(name: &str, event: &LatencyEvent, now_s: i64) -> String {
    let samples: Vec<LatencySample> = event.samples.iter().copied().collect();
    let low = samples.iter().map(|sample| sample.millis).min().unwrap_or(0);
    let high = samples.iter().map(|sample| sample.millis).max().unwrap_or(0);
    let mut out = format!("{name} - high {high} ms, low {low} ms (all time high {} ms)\n", event.millis_max);
    out.push_str(&"-".repeat(COLUMNS));
    for samples in samples.chunks(COLUMNS) {
        out.push('\n');
        draw_columns(samples, (low, high), now_s, &mut out);
    }
    out
}

fn draw_columns(samples: &[LatencySample], (low, high): (u64, u64), now_s: i64, out: &mut String) {
    let top = ROWS as u64 * 3 - 1;
    let height =
        |sample: &LatencySample| (sample.millis - low).saturating_mul(top).checked_div(high - low).unwrap_or(0);
    for row in (0..ROWS as u64).rev() {
        for sample in samples {
            let height = height(sample);
            out.push(if height / 3 == row {
                ['_', 'o', '#'][(height % 3) as usize]
            } else if height / 3 > row {
                '|'
            } else {
                ' '
            });
        }
        out.push('\n');
    }
    let ages: Vec<String> = samples.iter().map(|sample| age(now_s - sample.time_s)).collect();
    out.push('\n');
    for line in 0..ages.iter().map(String::len).max().unwrap_or(0) {
        out.extend(ages.iter().map(|age| age.chars().nth(line).unwrap_or(' ')));
        out.push('\n');
    }
}

/// LATENCY DOCTOR.
pub fn doctor(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let is_on = client.live().config.latency_monitor_milliseconds_least.is_some();
    let text = explain(&client.node.stats().latency(), is_on, time::wall_ms() / 1000);
    client.reply.verbatim("txt", text.as_bytes());
    Ok(())
}

fn explain(monitor: &LatencyMonitor, is_on: bool, now_s: i64) -> String {
    if monitor.events.is_empty() {
        return if is_on {
            "No event took longer than the threshold since the server started or LATENCY RESET was called.\n".to_owned()
        } else {
            "Latency monitoring is off. CONFIG SET latency-monitor-threshold <milliseconds> turns it on.\n".to_owned()
        };
    }
    let mut out = "Some events took longer than the threshold:\n\n".to_owned();
    for (number, (name, event)) in monitor.events.iter().enumerate() {
        let _ = writeln!(
            out,
            "{}. {name}: {} latency spikes (average {}ms, mean deviation {}ms, period {:.2} sec). Worst all time event {}ms.",
            number + 1,
            event.samples.len(),
            event.average(),
            event.deviation(),
            event.period(now_s),
            event.millis_max
        );
    }
    out.push_str("\nWhat to look at:\n\n");
    if monitor.events.keys().any(|name| name.ends_with("command")) {
        out.push_str(
            "- SLOWLOG GET lists the commands that took long; those that look at every key are the usual cause.\n",
        );
    }
    if monitor.events.keys().any(|name| name.starts_with("aof")) {
        out.push_str("- The disk of the append-only file is slow: check appendfsync and other writers to that disk.\n");
    }
    if monitor.events.contains_key("expire-cycle") {
        out.push_str("- Many keys expire together: spread their times to live, or lower active-expire-effort.\n");
    }
    if monitor.events.keys().any(|name| name.starts_with("eviction")) {
        out.push_str("- Writes wait for eviction: raise maxmemory, or lower maxmemory-samples.\n");
    }
    out
}

/// LATENCY HISTOGRAM \[command ...\].
pub fn histogram(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let plugins = client.node.scripting().plugins();
    let mut wanted: Vec<&'static CommandSpec> = Vec::new();
    if args.len() == 2 {
        wanted.extend((0..Command::COUNT).filter_map(Command::spec_at).chain(plugins.table.specs()));
    }
    for name in args.from(2) {
        let plugin = || plugins.table.named(name).map(|command| Command::Plugin(command).spec());
        let Some(spec) = lookup_full_name(name).or_else(plugin) else { continue };
        wanted.push(spec);
        wanted.extend(spec.subcommands);
    }
    let mut found = Vec::new();
    for spec in wanted {
        let Some(command) = spec.command else { continue };
        let (calls, histogram) = client.node.stats().commands.histogram(command);
        if calls > 0 {
            found.push((spec.name, calls, histogram));
        }
    }
    client.reply.map(found.len());
    for (name, calls, histogram) in found {
        client.reply.bulk(name.as_bytes());
        client.reply.map(2);
        number_field(&mut client.reply, "calls", calls);
        client.reply.bulk(b"histogram_usec");
        write_histogram(&histogram, &mut client.reply);
    }
    Ok(())
}

/// LATENCY HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "DOCTOR",
        "    Explain the latency in words.",
        "GRAPH <event>",
        "    Draw the samples of an event.",
        "HISTORY <event>",
        "    List the samples of an event.",
        "LATEST",
        "    List the last sample of each event.",
        "RESET [<event> ...]",
        "    Forget the samples of the named events, or of all.",
        "HISTOGRAM [COMMAND ...]",
        "    Answer how the times of the named commands, or of all, are distributed.",
    ];
    write_help("LATENCY", &lines, &mut client.reply);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_graph_has_rows_and_ages() {
        let mut event = LatencyEvent::default();
        event.add(100, 10);
        event.add(160, 40);
        let drawn = draw("command", &event, 170);
        let lines: Vec<&str> = drawn.lines().collect();
        assert_eq!(lines[0], "command - high 40 ms, low 10 ms (all time high 40 ms)");
        assert_eq!(lines[2..7], [" #", " |", " |", "_|", ""]);
        assert_eq!(lines[7..], ["11", "m0", " s"]);
        (200..300).for_each(|second| event.add(second, 40));
        assert_eq!(draw("command", &event, 300).matches('#').count(), 101, "a second block holds the rest");
    }

    #[test]
    fn words_for_people() {
        let mut monitor = LatencyMonitor::default();
        assert!(explain(&monitor, false, 0).contains("is off"));
        assert!(explain(&monitor, true, 0).starts_with("No event"));
        monitor.events.entry("command").or_default().add(10, 50);
        let text = explain(&monitor, true, 11);
        assert!(text.contains("1. command: 1 latency spikes (average 50ms, mean deviation 0ms, period 1.00 sec)."));
        assert!(text.contains("SLOWLOG GET") && !text.contains("appendfsync"));
    }
}
