//! A1: two nodes at one offset of one stream hold the same data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc;
use std::time::Duration;

use simurgh_kernel::{sim_hooks, time};
use simurgh_system::facts::HistoryOffered;

use super::{Contents, Way};
use crate::options::Course;
use crate::random::SeededRandom;
use crate::tally;
use crate::world::{Finding, SimWorld};

/// The ids under which primaries begin a full sync. Such an id may begin and end between two looks.
fn watch_offered_ids() -> mpsc::Receiver<String> {
    let (sender, ids) = mpsc::channel();
    sim_hooks::add_judge(move |fact| {
        if let Some(HistoryOffered { id, is_by_primary: true }) = fact.downcast_ref() {
            // The receiver is gone once the timeline is over.
            let _ = sender.send(id.clone());
        }
    });
    ids
}

/// Compares the nodes until the clients stop.
pub async fn watch(world: SimWorld) {
    let mut random = SeededRandom::of(world.options.seed, "audit of replicas");
    // A swarm is short. In the other courses, reading every offset would take most of the time.
    let is_swarm = world.options.course == Course::Swarm;
    let mut first_seen: BTreeMap<(String, u64), (usize, Contents)> = BTreeMap::new();
    let (mut primaries_ids, offered_ids) = (BTreeSet::new(), watch_offered_ids());
    let mut last_places = vec![None; world.nodes.len()];
    while !world.is_stopping() {
        time::sleep(Duration::from_millis(random.between(1, if is_swarm { 6 } else { 600 }))).await;
        let servers = world.nodes.iter().filter_map(|node| node.server().map(|server| (node, server.status(), server)));
        let servers: Vec<_> = servers.collect();
        primaries_ids.extend(servers.iter().filter(|it| !it.1.is_replica).map(|it| it.1.id.clone()));
        primaries_ids.extend(offered_ids.try_iter());
        for (node, status, server) in &servers {
            // Data without a history is at offset 0, which is rare otherwise.
            if is_swarm && status.is_link_up && status.offset == 0 && !primaries_ids.contains(&status.id) {
                world.find(Finding::Broken, format!("node {} follows a history that no primary had", node.index));
            }
            let place = (status.id.clone(), status.offset);
            let has_peer = servers.iter().filter(|it| (&it.1.id, it.1.offset) == (&place.0, place.1)).count() > 1;
            // A replica is also read again at the same offset now and then, because it must not change by itself.
            let is_due = last_places[node.index].as_ref() != Some(&place) || status.is_replica && random.chance(4);
            // A member whose batch has failed keeps a part of it, which no client sees, until it has loaded its files again.
            let is_shown = !(world.options.has_groups() && status.is_replica) || status.is_link_up;
            let Some((_, contents)) = (status.has_backlog && is_shown && is_due && (is_swarm || has_peer))
                .then(|| Contents::read(server))
                .flatten()
            else {
                continue;
            };
            last_places[node.index] = Some(place.clone());
            let Some((other, earlier)) = first_seen.get(&place) else {
                first_seen.insert(place, (node.index, contents));
                continue;
            };
            tally::reach("two nodes were compared at one offset");
            let now_ms = world.server_clock().latest_ms + 1;
            let difference = earlier.difference_from_copy(&contents, Way::Replica, None);
            if let Some(difference) = difference.or_else(|| earlier.record_difference(&contents, now_ms)) {
                let index = node.index;
                world.find(Finding::Broken, format!("A1: nodes {other} and {index} differ at {place:?}: {difference}"));
            }
        }
    }
}
