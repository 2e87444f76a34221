//! INFO replication. Sentinel reads these fields.

use super::{InfoSource, Lines};
use simurgh_cluster::group::FailoverRules;
use simurgh_cluster::role::Role;
use simurgh_kernel::time::seconds_since;
use simurgh_log::{Log, StreamHead};
use simurgh_store::role::{ReplicaStage, Upstream, UpstreamStage};

pub(super) fn replication(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (store, live) = (source.node.store(), source.node.configuration().current());
    // Read before the offset, because a further replica takes that offset to be at least this recent.
    let lag_ms = store.replication().lag_ms();
    let (config, peers, head) = (&live.config.replication, store.replication().peers(), store.log().head());
    lines.field("role", if peers.upstream.is_some() { "slave" } else { "master" });
    if let Some(upstream) = &peers.upstream {
        // Operators of a Redis Cluster wait for this line before they stop the primary.
        let cannot_take_over = FailoverRules::of(&live.config).is_patient()
            && source.node.group().view().is_some_and(|view| view.awaits_membership());
        link_to_primary(upstream, upstream.stage == UpstreamStage::Connected && !cannot_take_over, head.offset, lines);
        lines.field("master_current_sync_attempts", upstream.attempts.0);
        lines.field("master_total_sync_attempts", upstream.attempts.1);
        if let Some(seconds) = peers.uptime.up_seconds() {
            lines.field("master_link_up_since_seconds", seconds);
        }
        lines.field("total_disconnect_time_sec", peers.uptime.outages_ns() / 1_000_000_000);
        if config.read_lag_ms_max > 0 {
            lines.field("replica_lag_ms", lag_ms.unwrap_or(-1));
        }
        lines.field("replica_dropped_writes", store.log().stream().dropped_writes);
        if !upstream.refusal.is_empty() {
            lines.field("replica_refusal", &upstream.refusal);
        }
        lines.field("slave_priority", config.priority);
        lines.field("slave_read_only", u8::from(config.is_read_only));
        lines.field("replica_announced", u8::from(config.is_announced));
    }
    lines.field("connected_slaves", peers.replicas.len());
    if config.replicas_min > 0 {
        lines.field("min_slaves_good_slaves", peers.good(config.lag_seconds_max));
    }
    if config.throttle_bytes > 0 {
        lines.field("repl_throttling", u8::from(store.log().throttle.is_engaged()));
    }
    for (index, replica) in peers.replicas.values().enumerate() {
        let (state, lag) = match replica.stage {
            ReplicaStage::WaitsForSnapshot => ("wait_bgsave", 0),
            ReplicaStage::ReceivesFile => ("send_bulk", 0),
            ReplicaStage::Online => ("online", seconds_since(replica.heard_ns)),
        };
        let (host, port, offset) = (&replica.address.host, replica.address.port, replica.applied);
        lines.field(
            &format!("slave{index}"),
            format_args!("ip={host},port={port},state={state},offset={offset},lag={lag}"),
        );
    }
    // Valkey counts the replicas of its dual channel here.
    lines.field("replicas_waiting_psync", 0);
    let failover = match peers.role() {
        Role::Primary | Role::Replica(_) | Role::Idle => "no-failover",
        Role::Fenced(_) => "waiting-for-sync",
        Role::Handing { .. } => "failover-in-progress",
    };
    lines.field("master_failover_state", failover);
    history(&head, lines);
    backlog(store.log(), config.backlog_bytes, lines);
}

fn link_to_primary(upstream: &Upstream, is_up: bool, offset: u64, lines: &mut Lines) {
    let silent_seconds = seconds_since(upstream.heard_ns);
    lines.field("master_host", upstream.address.host.escape_debug());
    lines.field("master_port", upstream.address.port);
    lines.field("master_link_status", if is_up { "up" } else { "down" });
    lines.field("master_last_io_seconds_ago", if is_up { silent_seconds as i64 } else { -1 });
    lines.field("master_sync_in_progress", u8::from(matches!(upstream.stage, UpstreamStage::Sync { .. })));
    lines.field("slave_read_repl_offset", offset + upstream.pending);
    lines.field("slave_repl_offset", offset);
    if let UpstreamStage::Sync { read, total } = upstream.stage {
        let percent = if total == 0 { 0.0 } else { read as f64 * 100.0 / total as f64 };
        lines.field("master_sync_total_bytes", total);
        lines.field("master_sync_read_bytes", read);
        lines.field("master_sync_left_bytes", total.saturating_sub(read));
        lines.field("master_sync_perc", format_args!("{percent:.2}"));
        lines.field("master_sync_last_io_seconds_ago", silent_seconds);
    }
    if !is_up {
        lines.field(
            "master_link_down_since_seconds",
            upstream.lost_ns.map_or(-1, |lost_ns| seconds_since(lost_ns) as i64),
        );
    }
}

fn history(StreamHead { lineage, offset, .. }: &StreamHead, lines: &mut Lines) {
    lines.field("master_replid", lineage.id);
    lines.field("master_replid2", lineage.before.map_or_else(|| "0".repeat(40), |(id, _)| id.to_string()));
    lines.field("master_repl_offset", offset);
    lines.field("second_repl_offset", lineage.before.map_or(-1, |(_, offset)| i128::from(offset)));
}

fn backlog(log: &Log, size: u64, lines: &mut Lines) {
    let offsets = log.stream().backlog_offsets.map(std::ops::RangeInclusive::into_inner);
    lines.field("repl_backlog_active", u8::from(offsets.is_some()));
    lines.field("repl_backlog_size", size);
    lines.field("repl_backlog_first_byte_offset", offsets.map_or(0, |(start, _)| start + 1));
    lines.field("repl_backlog_histlen", offsets.map_or(0, |(start, end)| end - start));
}
