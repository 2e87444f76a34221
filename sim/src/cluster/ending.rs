//! What must hold once all faults have ended: no migration is left, every key is whole, and only its owner stores it.

use std::time::Duration;

use simurgh_cluster::group::ClusterMap;
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;

use super::tags::{SimCluster, TAGS, key_of};
use crate::audit::Contents;
use crate::client::{SimClient, try_ask};
use crate::group::{DATABASE, compare_copies};
use crate::world::Finding;

/// How often the end is tried, 100 ms apart. A pause or a restart may still be under way at first.
const ROUNDS: usize = 600;

pub async fn judge(cluster: &SimCluster) {
    let world = &cluster.nodes.world;
    world.heal();
    let mut clients: Vec<SimClient> = TAGS.iter().map(|_| world.client_in(DATABASE)).collect();
    let mut missing = "a write";
    for _ in 0..ROUNDS {
        if !cluster.nodes.until_whole().await {
            return;
        }
        match look(cluster, &mut clients).await {
            Ok(()) => return,
            Err(what) => missing = what,
        }
        time::sleep(Duration::from_millis(100)).await;
    }
    world.find(Finding::Stuck, format!("the healed cluster does not get to {missing}"));
}

/// The error names what is not there yet.
async fn look(cluster: &SimCluster, clients: &mut [SimClient]) -> Result<(), &'static str> {
    for (tag, client) in clients.iter_mut().enumerate() {
        look_at_tag(cluster, tag, client).await?;
    }
    if cluster.state().pops.contains(&0) {
        return Err("serving its blocked clients");
    }
    // The map is read last, because an order that a cut has held back can still begin a migration.
    let map = cluster.state().map.clone().ok_or("a map")?;
    if map.running_migrations().next().is_some() || map.groups.values().any(|group| !group.leftovers.is_empty()) {
        return Err("the end of all migrations");
    }
    look_at_places(cluster, &map)
}

/// Asks twice if the first reply is a redirect.
async fn ask(client: &mut SimClient, command: &str) -> Result<Value, &'static str> {
    for _ in 0..2 {
        match try_ask(client, command, 1000).await {
            None | Some(Value::Error(_)) => {}
            Some(reply) => return Ok(reply),
        }
    }
    Err("serving all slots")
}

async fn look_at_tag(cluster: &SimCluster, tag: usize, client: &mut SimClient) -> Result<(), &'static str> {
    if cluster.state().pops[tag] == 0 {
        ask(client, &format!("RPUSH {} item", key_of(tag, "queue"))).await?;
    }
    let (key, least) = (key_of(tag, "journal"), cluster.state().journals[tag].length());
    let reply = ask(client, &format!("GET {key}")).await?;
    let heard = cluster.state().journals[tag].hear(Some(reply), "", least);
    heard.err().into_iter().for_each(|what| cluster.nodes.find(format!("I16: {key} in the end: {what}")));
    Ok(())
}

fn look_at_places(cluster: &SimCluster, map: &ClusterMap) -> Result<(), &'static str> {
    for group in map.groups.values() {
        let nodes: Option<Vec<usize>> = group.nodes.iter().map(|node| cluster.index_of(*node)).collect();
        let nodes = nodes.ok_or("all its nodes")?;
        compare_copies(&cluster.nodes, &nodes)?;
        let server = cluster.nodes.world.nodes[nodes[0]].server().ok_or("all its nodes")?;
        let (_, mut strays) = Contents::read(&server).ok_or("a moment without work")?;
        strays.retain(|key| !group.slots.contains(HashSlot::of_key(key)));
        if let Some(stray) = strays.difference(&Contents::default(), None) {
            cluster.nodes.find(format!("I16: node {} keeps a key of another group: {stray}", nodes[0]));
        }
    }
    Ok(())
}
