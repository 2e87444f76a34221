//! HOTKEYS: the keys that take the most execution time and network bytes.

use simurgh_node::client::Client;
use simurgh_node::replies::number_field;
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::Shards;
use simurgh_store::stats::hot_keys::{HotKeyOptions, HotKeySession};
use std::collections::BTreeMap;

const IN_PROGRESS: CommandError = CommandError::Text("ERR hotkey tracking session already in progress");
const LAST_SLOT: i64 = 16383;

/// HOTKEYS START METRICS count \[CPU\] \[NET\] \[COUNT k\] \[DURATION seconds\] \[SAMPLE ratio\].
pub fn start(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (hot_keys, configuration) = (&client.node.stats().hot_keys, client.node.configuration());
    if hot_keys.running(configuration).is_some()
        || !hot_keys.replace(Some(parse_options(args, client.live().config.cluster.is_some())?), configuration)
    {
        return Err(IN_PROGRESS);
    }
    // The rest of this batch is tracked too.
    client.session.refresh();
    client.reply.ok();
    Ok(())
}

fn positive(word: &[u8], max: i32, error: &'static str) -> Result<u64, CommandError> {
    let number = parse_i64(word).filter(|number| (1..=max.into()).contains(number));
    number.map(i64::unsigned_abs).ok_or(CommandError::Text(error))
}

fn parse_options(args: &Args<'_>, is_cluster: bool) -> Result<HotKeyOptions, CommandError> {
    let (mut options, end) = parse_metrics(args)?;
    for at in (end..args.len()).step_by(2) {
        let value = args.get(at + 1).ok_or(CommandError::Syntax)?;
        if args.is(at, "COUNT") {
            options.count = positive(value, 64, "ERR COUNT must be between 1 and 64")? as usize;
        } else if args.is(at, "DURATION") {
            options.duration_ns =
                positive(value, 1_000_000, "ERR DURATION must be between 1 and 1000000")? * 1_000_000_000;
        } else if args.is(at, "SAMPLE") {
            options.ratio = positive(value, i32::MAX, "ERR SAMPLE ratio must be positive")?;
        } else if args.is(at, "SLOTS") && is_cluster {
            return Err(CommandError::Text("ERR SLOTS is not supported: one group serves all slots"));
        } else if args.is(at, "SLOTS") {
            return Err(CommandError::Text("ERR SLOTS parameter cannot be used in non-cluster mode"));
        } else {
            return Err(CommandError::Syntax);
        }
    }
    Ok(options)
}

/// The default options with the named metrics, and the position after those. Redis ignores an unknown metric beside a known one.
fn parse_metrics(args: &Args<'_>) -> Result<(HotKeyOptions, usize), CommandError> {
    if args.len() < 4 || !args.is(2, "METRICS") {
        return Err(CommandError::Text("ERR METRICS parameter is required"));
    }
    let end = 4 + positive(args.at(3), 2, "ERR METRICS count must be > 0 and <= 2")? as usize;
    if end > args.len() {
        return Err(CommandError::Text("ERR METRICS count does not match number of metric types provided"));
    }
    let is_named = |metric| match (4..end).filter(|&at| args.is(at, metric)).count() {
        2.. => Err(CommandError::Owned(format!("ERR METRICS {metric} defined more than once!"))),
        count => Ok(count == 1),
    };
    let (tracks_cpu, tracks_net) = (is_named("CPU")?, is_named("NET")?);
    if !tracks_cpu && !tracks_net {
        return Err(CommandError::Text("ERR METRICS no valid metrics passed. Supported: CPU|NET"));
    }
    Ok((HotKeyOptions { tracks_cpu, tracks_net, count: 10, duration_ns: u64::MAX, ratio: 1 }, end))
}

/// HOTKEYS STOP.
pub fn stop(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if let Some(session) = client.node.stats().hot_keys.running(client.node.configuration()) {
        session.stop(client.node.configuration());
        client.reply.ok();
    } else {
        client.reply.null();
    }
    Ok(())
}

/// HOTKEYS RESET.
pub fn reset(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if !client.node.stats().hot_keys.replace(None, client.node.configuration()) {
        return Err(CommandError::Text("ERR hotkey tracking session in progress, stop tracking first"));
    }
    client.reply.ok();
    Ok(())
}

/// HOTKEYS GET.
pub fn get(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let Some(session) = client.node.stats().hot_keys.latest() else {
        client.reply.null();
        return Ok(());
    };
    let command = Command::Server(ServerCommand::HotkeysGet);
    let mut by_database = BTreeMap::new();
    let mut is_shown = |database: usize, key: &[u8]| {
        let readable = by_database.entry(database).or_insert_with(|| client.session.readable_keys(command, database));
        readable.as_ref().is_none_or(|readable| readable.contains(key))
    };
    write_results(&session, session.is_running(client.node.configuration()), &mut is_shown, &mut client.reply);
    Ok(())
}

fn write_results(
    session: &HotKeySession,
    is_running: bool,
    is_shown: &mut dyn FnMut(usize, &[u8]) -> bool,
    reply: &mut Reply,
) {
    let (options, totals) = (session.options, totals(session));
    reply.array(1);
    reply.map(3 + totals.len() + usize::from(options.tracks_cpu) + usize::from(options.tracks_net));
    number_field(reply, "tracking-active", is_running);
    number_field(reply, "sample-ratio", options.ratio);
    reply.bulk(b"selected-slots");
    reply.array(1);
    reply.array(2);
    reply.integer(0);
    reply.integer(LAST_SLOT);
    totals.into_iter().for_each(|(name, value)| number_field(reply, name, value));
    let by_cpu = options.tracks_cpu.then_some(("by-cpu-time-us", &session.by_nanos, 1000));
    let by_net = options.tracks_net.then_some(("by-net-bytes", &session.by_bytes, 1));
    for (name, keys, unit) in by_cpu.into_iter().chain(by_net) {
        let top = keys.top(options.count, is_shown);
        reply.bulk(name.as_bytes());
        reply.array(2 * top.len());
        top.iter().for_each(|(key, total)| number_field(reply, key, total.div_ceil(unit)));
    }
}

fn totals(session: &HotKeySession) -> Vec<(&'static str, u64)> {
    let times = session.times();
    let mut totals = vec![
        ("all-commands-all-slots-us", session.all_nanos.get().div_ceil(1000)),
        ("net-bytes-all-commands-all-slots", session.all_bytes.get()),
        ("collection-start-time-unix-ms", session.started_ms.unsigned_abs()),
        ("collection-duration-ms", times.elapsed_ns / 1_000_000),
    ];
    if session.options.tracks_cpu {
        totals.push(("total-cpu-time-user-ms", (times.user_seconds * 1e3) as u64));
        totals.push(("total-cpu-time-sys-ms", (times.system_seconds * 1e3) as u64));
    }
    if session.options.tracks_net {
        totals.push(("total-net-bytes", session.sampled_bytes.get()));
    }
    totals
}

/// HOTKEYS HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>]",
        "    Track the <k> keys (default 10) with the most execution time or network bytes,",
        "    looking at one command in <ratio>, for <seconds> or until STOP.",
        "GET",
        "    Show the results so far.",
        "STOP",
        "    Stop tracking and keep the results.",
        "RESET",
        "    Discard the results of a stopped session.",
    ];
    write_help("HOTKEYS", &lines, &mut client.reply);
    Ok(())
}
