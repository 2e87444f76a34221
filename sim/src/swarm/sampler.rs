//! Looks inside every node every few milliseconds. Two nodes at one offset of one stream must hold the same data, and no
//! node may evict a key while its data fits into `maxmemory`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use simurgh_kernel::{rehearsal, time};
use simurgh_system::facts::HistoryOffered;

use super::contents::Contents;
use super::fleet::Fleet;
use crate::tally;
use crate::world::Finding;

const PERIOD: Duration = Duration::from_millis(3);

/// Checks each node's evictions until the timeline is over.
pub async fn watch_evictions(fleet: Arc<Fleet>) {
    let world = &fleet.world;
    while !fleet.state().is_over && world.findings().is_empty() {
        time::sleep(PERIOD).await;
        for node in world.nodes.iter() {
            let Some(figures) = node.server().map(|server| server.store.memory.figures()) else { continue };
            if figures.evicted_keys > 0 {
                tally::reach("keys were evicted");
            }
            if figures.unused_bytes_max > 0 {
                world
                    .find(Finding::Broken, format!("node {} is out of memory with room left: {figures:?}", node.index));
            }
        }
    }
}

/// The ids under which primaries begin a full sync. Such an id may begin and end between two looks.
fn watch_offered_ids() -> mpsc::Receiver<String> {
    let (sender, ids) = mpsc::channel();
    rehearsal::set_judge(move |fact| {
        if let Some(HistoryOffered { id, is_by_primary: true }) = fact.downcast_ref() {
            // The receiver is gone once the timeline is over.
            let _ = sender.send(id.clone());
        }
    });
    ids
}

/// Compares the nodes until the timeline is over.
pub async fn compare_nodes(fleet: Arc<Fleet>) {
    let world = &fleet.world;
    let mut first_seen: BTreeMap<(String, u64), (usize, Contents)> = BTreeMap::new();
    let mut primaries_ids = BTreeSet::new();
    let offered_ids = watch_offered_ids();
    let mut last_places = vec![None; world.nodes.len()];
    for looks in (0_u64..).take_while(|_| !fleet.state().is_over && world.findings().is_empty()) {
        time::sleep(PERIOD).await;
        let servers = world.nodes.iter().filter_map(|node| node.server().map(|server| (node, server.status(), server)));
        let servers: Vec<_> = servers.collect();
        primaries_ids
            .extend(servers.iter().filter(|(_, status, _)| !status.is_replica).map(|(_, status, _)| status.id.clone()));
        primaries_ids.extend(offered_ids.try_iter());
        for (node, status, server) in servers {
            // Data without a history is at offset 0, which is rare otherwise.
            if status.is_link_up && status.offset == 0 && !primaries_ids.contains(&status.id) {
                world.find(Finding::Broken, format!("node {} follows a history that no primary had", node.index));
            }
            let place = (status.id, status.offset);
            // A replica is also read again at the same offset now and then, because it must not change by itself.
            let is_due = status.is_replica && !world.is_healed() && looks.is_multiple_of(4);
            if !status.has_backlog || !is_due && last_places[node.index].as_ref() == Some(&place) {
                continue;
            }
            let Some((_, contents)) = Contents::read(&server) else { continue };
            last_places[node.index] = Some(place.clone());
            let Some((other, earlier)) = first_seen.get(&place) else {
                first_seen.insert(place, (node.index, contents));
                continue;
            };
            tally::reach("two nodes were compared at one offset");
            let now_ms = world.nodes.iter().map(|node| node.clock().ms + 1).max();
            let difference = earlier.difference(&contents, None);
            if let Some(difference) = difference.or_else(|| earlier.record_difference(&contents, now_ms?)) {
                let index = node.index;
                world.find(Finding::Broken, format!("nodes {other} and {index} differ at {place:?}: {difference}"));
            }
        }
    }
}
