//! INFO server, clients, cpu, hotkeys, cluster.

use super::{InfoSource, Lines};
use simurgh_kernel::actor::Policy;
use simurgh_kernel::actor::{Service, ServiceFigures};
use simurgh_kernel::{net, process, time};
use simurgh_protocol::config::Supervised;
use std::sync::LazyLock;
use std::sync::atomic::Ordering::Relaxed;

pub(super) static ABOUT: LazyLock<process::About> = LazyLock::new(process::about);

pub(super) fn server(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (node, live) = (source.node, source.node.configuration().current());
    let config = &live.config;
    let uptime_s = (source.now_ms - node.process().started_ms).max(0) / 1000;
    lines.field("redis_version", &config.names.advertised_version);
    lines.field("simurgh_version", env!("CARGO_PKG_VERSION"));
    lines.field("simurgh_build", if cfg!(debug_assertions) { "debug (not for measuring)" } else { "release" });
    // Redis reports this when it was not built from a Git checkout.
    lines.field("redis_git_sha1", "00000000");
    lines.field("redis_git_dirty", 0);
    lines.field("redis_mode", if config.cluster.is_some() { "cluster" } else { "standalone" });
    lines.field("os", &ABOUT.os);
    lines.field("arch_bits", usize::BITS);
    lines.field("multiplexing_api", if node.stats().rings.get() > 0 { "io_uring" } else { net::READINESS_CALL });
    lines.field("process_id", ABOUT.id);
    lines
        .field("process_supervised", if config.supervised == Supervised::No { "no" } else { config.supervised.name() });
    lines.field("run_id", &node.process().run_id);
    lines.field("tcp_port", if config.port == 0 { config.tls_port } else { config.port });
    lines.field("server_time_usec", time::wall_us());
    lines.field("uptime_in_seconds", uptime_s);
    lines.field("uptime_in_days", uptime_s / 86_400);
    lines.field("hz", config.hz);
    lines.field("configured_hz", config.hz);
    lines.field("lru_clock", (source.now_ms / 1000) & 0xff_ffff);
    lines.field("executable", &ABOUT.executable);
    lines.field("config_file", node.process().config_file.as_deref().unwrap_or(""));
    lines.field("threads", node.process().cores);
    lines.field("shards", node.store().layout().shards);
    lines.field("io_threads_active", 0);
    if let Some(wait) = node.store().shutdown().drain.running() {
        lines.field("shutdown_in_milliseconds", wait.remaining_ms());
    }
    let listeners = [("listener0", "tcp", config.port), ("listener2", "tls", config.tls_port)];
    for (field, name, port) in listeners.into_iter().filter(|(.., port)| *port != 0) {
        let any = ["*".to_owned(), "-::*".to_owned()];
        let bound = if config.names.bind.is_empty() { &any[..] } else { &config.names.bind[..] };
        let bound: String = bound.iter().map(|address| format!("bind={address},")).collect();
        lines.field(field, format_args!("name={name},{bound}port={port}"));
    }
}

pub(super) fn clients(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let counts = &source.node.clients().counts;
    lines.field("connected_clients", counts.connected.load(Relaxed));
    lines.field("cluster_connections", 0);
    lines.field("maxclients", source.node.configuration().current().config.max_clients);
    lines.field("client_recent_max_input_buffer", counts.input_max.load(Relaxed));
    lines.field("client_recent_max_output_buffer", counts.output_max.load(Relaxed));
    lines.field("blocked_clients", counts.blocked.load(Relaxed));
    lines.field("tracking_clients", source.node.observers().tracking.counts().clients);
    lines.field("pubsub_clients", counts.subscribed.load(Relaxed));
    lines.field("watching_clients", counts.watching.load(Relaxed));
    lines.field("clients_in_timeout_table", 0);
    lines.field("total_watched_keys", source.sum(|shard| shard.watched_keys as u64));
    lines.field("total_blocking_keys", source.sum(|shard| shard.awaited_keys as u64));
    lines.field("total_blocking_keys_on_nokey", source.sum(|shard| shard.awaited_until_deleted as u64));
}

/// The cores, with the connections that each serves.
pub(super) fn threads(source: &mut InfoSource<'_>, lines: &mut Lines) {
    for core in 0..source.node.process().cores {
        let served = source.node.clients().count_on(core);
        lines.field(&format!("io_thread_{core}"), format_args!("clients={served}"));
    }
    lines.field("moved_connections", source.node.stats().moved_connections.get());
    lines.field("long_commands", source.node.stats().long_commands.get());
}

pub(super) fn cpu(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let times = process::cpu_times();
    lines.field("used_cpu_sys", format_args!("{:.6}", times.system));
    lines.field("used_cpu_user", format_args!("{:.6}", times.user));
    lines.field("used_cpu_sys_children", format_args!("{:.6}", times.children_system));
    lines.field("used_cpu_user_children", format_args!("{:.6}", times.children_user));
    let main = process::main_thread_cpu_times();
    lines.field("used_cpu_sys_main_thread", format_args!("{:.6}", main.system));
    lines.field("used_cpu_user_main_thread", format_args!("{:.6}", main.user));
    // Valkey's: the time in which a thread was not asleep.
    let cores = source
        .node
        .stats()
        .turns
        .get()
        .map(|turns| &turns[..source.node.process().cores.min(turns.len())])
        .unwrap_or_default();
    let seconds = |turns: &simurgh_kernel::core::Turns| turns.so_far().busy_ns as f64 / 1e9;
    if let Some((main, others)) = cores.split_first() {
        lines.field("used_active_time_main_thread", format_args!("{:.6}", seconds(main)));
        for (index, other) in others.iter().enumerate() {
            lines.field(&format!("used_active_time_io_thread_{}", index + 1), format_args!("{:.6}", seconds(other)));
        }
    }
}

pub(super) fn hot_keys(source: &mut InfoSource<'_>, lines: &mut Lines) {
    if let Some(session) = source.node.stats().hot_keys.latest() {
        lines.field("hotkeys-tracking-active", u8::from(session.is_running(source.node.configuration())));
        lines.field("hotkeys-cmd-cpu-time", session.overhead_ns.get() / 1_000_000);
    }
}

pub(super) fn modules(_source: &mut InfoSource<'_>, lines: &mut Lines) {
    for module in simurgh_protocol::data_types::MODULES {
        let (name, version) = (module.name, module.version);
        lines.field("module", format_args!("name={name},ver={version},api=1,filters=0,usedby=[],using=[],options=[]"));
    }
}

pub(super) fn cluster(source: &mut InfoSource<'_>, lines: &mut Lines) {
    lines.field("cluster_enabled", u8::from(source.node.configuration().current().config.cluster.is_some()));
}

pub(super) fn actors(source: &mut InfoSource<'_>, lines: &mut Lines) {
    for ServiceFigures { service, running, backlog, restarts } in source.node.store().service_figures() {
        let Service { name, parent, policy } = service;
        let policy = match policy {
            Policy::Restart => "restart",
            Policy::Close => "close",
            Policy::StopNode => "stop",
        };
        lines.field(
            &format!("actor_{name}"),
            format_args!("parent={parent},policy={policy},running={running},backlog={backlog},restarts={restarts}"),
        );
    }
}
