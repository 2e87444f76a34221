//! The metrics of the links to replicas and to a primary.

use super::exposition::Exposition;
use super::info_fields::InfoFields;
use simurgh_node::Node;
use std::collections::BTreeMap;

/// Further replicas count only in `redis_connected_slaves`.
const REPLICAS_MAX: usize = 64;

pub(super) fn write(node: &Node, info: &InfoFields<'_>, page: &mut Exposition) {
    page.gauge("simurgh_change_stream_memory_bytes", "Memory of the backlog and of output for replicas.")
        .value(node.store().log().memory().backlog);
    replicas(info, page);
    // An arbiter never has a link, and must not set off the alert about a link that is down.
    if info.get("role") == "slave" && info.get("group_role") != "arbiter" {
        primary(info, page);
    }
}

fn replicas(info: &InfoFields<'_>, page: &mut Exposition) {
    // Two replicas may announce one address, and a page must not repeat a series.
    let lines = (0..REPLICAS_MAX).map_while(|index| replica(info.get(&format!("slave{index}"))));
    let replicas: BTreeMap<_, _> = lines.collect();
    page.gauge("redis_connected_slave_offset_bytes", "The offset that a replica has acknowledged.");
    replicas.iter().for_each(|(labels, (offset, _))| page.labelled(labels, offset));
    page.gauge("redis_connected_slave_lag_seconds", "Time since a replica's last acknowledgement.");
    replicas.iter().for_each(|(labels, (_, lag))| page.labelled(labels, lag));
}

type ReplicaLabels<'a> = [(&'static str, &'a str); 3];

/// Labels, offset and lag from a line of INFO. Fields are sought from the end, because the replica chooses the first.
fn replica(line: &str) -> Option<(ReplicaLabels<'_>, (u64, u64))> {
    let field = |name| line.rsplit(',').find_map(|pair| pair.strip_prefix(name));
    let labels = [("slave_ip", field("ip=")?), ("slave_port", field("port=")?), ("slave_state", field("state=")?)];
    Some((labels, (field("offset=")?.parse().ok()?, field("lag=")?.parse().ok()?)))
}

fn primary(info: &InfoFields<'_>, page: &mut Exposition) {
    let labels @ [host, port] = ["master_host", "master_port"].map(|name| (name, info.get(name)));
    page.gauge("redis_slave_info", "The primary.")
        .labelled(&[host, port, ("read_only", info.get("slave_read_only"))], 1);
    page.gauge("redis_master_link_up", "1 if the link to the primary is up.")
        .labelled(&labels, u8::from(info.get("master_link_status") == "up"));
    page.gauge("simurgh_replica_dropped_writes", "Commands of the primary that have failed since the last full sync.")
        .value(info.get("replica_dropped_writes"));
    for name in ["redis_master_last_io_seconds_ago", "redis_master_sync_in_progress", "redis_slave_repl_offset"] {
        let field = name.trim_start_matches("redis_");
        page.begin("gauge", name, format_args!("{field} of INFO.")).labelled(&labels, info.get(field));
    }
}
