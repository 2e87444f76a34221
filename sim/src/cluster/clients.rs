//! Clients that follow `MOVED` and `ASK`. Each learns of a new owner only from a redirect, so they meet former owners.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::{core, time};
use simurgh_protocol::resp::decode::Value;

use super::tags::{SimCluster, TAGS, key_of, waiter_of};
use crate::client::{SimClient, redirected_to, try_ask};
use crate::group::DATABASE;
use crate::random::SeededRandom;
use crate::recording;

/// A client waits this long for a frozen node, which is longer than any pause.
const PATIENCE_MS: u64 = 6000;
/// So many names that a lease is seldom set again before a migration has ended.
const LEASES: u64 = 64;

/// Starts the clients of each tag.
pub fn start(cluster: &Arc<SimCluster>) {
    for tag in 0..TAGS.len() {
        let random = |name: &str| SeededRandom::of(cluster.nodes.world.options.seed, &format!("{name} of {tag}"));
        // Two databases, so that the changes of a migration need their SELECTs.
        let (number, shared) = (tag as u64, || cluster.clone());
        core::spawn(recording::named("writer", number, use_journal(shared(), tag, true, random("writer"))));
        core::spawn(recording::named("reader", number, use_journal(shared(), tag, false, random("reader"))));
        core::spawn(recording::named("leases", number, keep_leases(shared(), tag, random("leases"))));
        core::spawn(recording::named("waiter", number, wait_for_items(shared(), tag)));
    }
}

/// Sends a request. If it is answered with `ASK`, sends it to the named node.
async fn ask_owner(cluster: &SimCluster, client: &mut SimClient, request: &str) -> Option<Value> {
    let reply = try_ask(client, request, PATIENCE_MS).await?;
    let Some(node) = redirected_to("ASK", &reply) else { return Some(reply) };
    let mut visitor = cluster.nodes.world.with_quorum(SimClient::of(node).in_database(DATABASE));
    try_ask(&mut visitor, &format!("ASKING;{request}"), PATIENCE_MS).await
}

/// Returns false once the clients must end. They never rest altogether, because much happens while the workloads do.
async fn think(cluster: &SimCluster, random: &mut SeededRandom) -> bool {
    let world = &cluster.nodes.world;
    time::sleep(Duration::from_millis(random.below(if world.is_resting() { 300 } else { 20 }))).await;
    !world.is_stopping() && !world.is_healed()
}

async fn use_journal(cluster: Arc<SimCluster>, tag: usize, appends: bool, mut random: SeededRandom) {
    let (mut client, key) = (cluster.nodes.world.client_in(DATABASE), key_of(tag, "journal"));
    let mut count = 0_u64;
    while think(&cluster, &mut random).await {
        count += 1;
        let (entry, least) = (format!("{count},"), cluster.state().journals[tag].length());
        let request = if appends { format!("APPEND {key} {entry}") } else { format!("GET {key}") };
        let reply = ask_owner(&cluster, &mut client, &request).await;
        cluster.nodes.world.trace.note("journal", format_args!("{request} gives {:.40}", format!("{reply:?}")));
        let heard = cluster.state().journals[tag].hear(reply, &entry, least);
        heard.err().into_iter().for_each(|what| cluster.nodes.find(format!("I16: {request}: {what}")));
    }
}

/// Sets keys that are about to expire, and then keeps or deletes them. A target must not decide that for itself.
async fn keep_leases(cluster: Arc<SimCluster>, tag: usize, mut random: SeededRandom) {
    let mut client = cluster.nodes.world.hasty_client_in(1);
    while think(&cluster, &mut random).await {
        let (key, ms) = (key_of(tag, &format!("lease{}", random.below(LEASES))), random.between(5, 60));
        try_ask(&mut client, &format!("SET {key} 1 PX {ms}"), PATIENCE_MS).await;
        time::sleep(Duration::from_millis(random.below(ms))).await;
        try_ask(&mut client, &format!("{} {key}", random.pick(&["PERSIST", "PERSIST", "DEL"])), PATIENCE_MS).await;
    }
}

/// Waits without a time limit for the items that the ending pushes.
async fn wait_for_items(cluster: Arc<SimCluster>, tag: usize) {
    let (world, request) = (&cluster.nodes.world, format!("BLPOP {} 0", key_of(tag, "queue")));
    let mut client = world.hasty_client_in(DATABASE).greeting(&format!("CLIENT SETNAME {}", waiter_of(tag)));
    while !world.is_stopping() {
        if let Ok(Value::Array(_)) = client.ask(&request).await {
            cluster.state().pops[tag] += 1;
        }
        time::sleep(Duration::from_millis(100)).await;
    }
}
