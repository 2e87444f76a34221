//! What a healed group may use: memory up to `maxmemory`, and at rest no growing number of tasks, sockets or bytes on disk.

use std::time::Duration;

use simurgh_kernel::net::wires;
use simurgh_kernel::time;

use super::clients::DATABASE;
use super::lasting::{PROBE, key_beside_probe};
use super::nodes::SimGroup;
use crate::client::{SimClient, try_ask};
use crate::random::SeededRandom;
use crate::world::SimNode;
use crate::{busy, tally};

const VALUE_BYTES: usize = 4000;
/// A write is admitted before its size is known, and a pass of eviction may end early.
const EXCESS_BYTES_MAX: usize = 3 * VALUE_BYTES;
/// What is counted, and by how much it may grow in a second. A primary's heartbeats leave marks in the log.
const RESOURCES: [(&str, usize); 3] = [("tasks", 0), ("sockets", 0), ("bytes on disk", 500)];

/// Each judge takes seconds of a timeline, so only some timelines get one.
pub async fn judge(group: &SimGroup) {
    let mut random = SeededRandom::of(group.world.options.seed, "resources");
    match random.below(4) {
        0 => judge_rest(group).await,
        1 => _ = judge_memory(group, &mut random).await,
        _ => {}
    }
}

/// In the order of [`RESOURCES`].
fn usage_of(node: &SimNode) -> [usize; 3] {
    [node.tasks(), wires::peers_of(node.address.ip()).len(), node.platter.used_bytes()]
}

/// Work that is under way raises a count once. A leak raises it in every second.
async fn judge_rest(group: &SimGroup) {
    let nodes = &group.world.nodes;
    let mut seconds: Vec<Vec<_>> = Vec::new();
    for _ in 0..5 {
        time::sleep(Duration::from_secs(1)).await;
        seconds.push(nodes.iter().map(usage_of).collect());
    }
    tally::reach("the growth of a group at rest was judged");
    for node in 0..nodes.len() {
        for (resource, (name, growth_max)) in RESOURCES.into_iter().enumerate() {
            let counts: Vec<usize> = seconds.iter().map(|usages| usages[node][resource]).collect();
            group.world.trace.note("rest", format_args!("node {node} has {counts:?} {name}"));
            if counts.windows(2).all(|pair| pair[1] > pair[0] + growth_max) {
                group.find(format!("the {name} of node {node} grow in each second at rest: {counts:?}"));
            }
        }
    }
}

/// Writes five times what fits, while shards are busy. No policy may evict the workloads' keys, which have no expiry.
///
/// `None` if there is nothing to judge: an engine drops keys only after a checkpoint.
async fn judge_memory(group: &SimGroup, random: &mut SeededRandom) -> Option<()> {
    let primary = &group.world.nodes[group.owners_of(PROBE.as_bytes())?.0];
    let server = primary.server().filter(|server| server.store().engine().is_none())?;
    let data_bytes = || server.store().memory().figures().data_bytes;
    let mut client = group.world.with_quorum(SimClient::of(primary.index).in_database(DATABASE));
    // The data is counted only while there is a limit.
    try_ask(&mut client, "CONFIG SET maxmemory 1gb", 1000).await?;
    time::sleep(Duration::from_secs(1)).await;
    let limit = data_bytes() + 4 * VALUE_BYTES;
    let policy = random.pick(&["noeviction", "volatile-lru", "volatile-ttl"]);
    let expiry = random.pick(&["", " EX 1000"]);
    try_ask(&mut client, &format!("CONFIG SET maxmemory {limit} maxmemory-policy {policy}"), 1000).await;
    busy::hold_for(primary, Duration::from_millis(300), random.bits());
    let filler = key_beside_probe(group, "filler");
    for key in 0..20 {
        try_ask(&mut client, &format!("SET {filler}{key} {}{expiry}", "x".repeat(VALUE_BYTES)), 1000).await;
    }
    tally::reach("a full primary was judged");
    let usage = format!("node {} holds {} bytes with maxmemory {limit} and {policy}", primary.index, data_bytes());
    group.world.trace.note("memory", &usage);
    if data_bytes() > limit + EXCESS_BYTES_MAX {
        group.find(usage);
    }
    try_ask(&mut client, "CONFIG SET maxmemory 0", 1000).await.map(drop)
}
