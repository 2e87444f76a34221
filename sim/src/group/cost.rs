//! Counts the trips and syncs of a request in a whole group, by making each take a known time.

use std::time::Duration;

use simurgh_kernel::net::faults::Faults;
use simurgh_kernel::net::wires;
use simurgh_kernel::time;
use simurgh_log::FsyncMode;

use super::clients::DATABASE;
use super::nodes::SimGroup;
use crate::client::try_ask;
use crate::tally;
use crate::world::SimNode;

/// One way between two machines. All other work together takes less.
const TRIP_MS: u64 = 20;
/// Longer than all trips together, so that a latency can be split into the two.
const SYNC_MS: u64 = 10 * TRIP_MS;
/// The fastest counts, because a request may queue behind the sync of a heartbeat.
const TRIES: usize = 8;

/// A write takes one round trip between nodes and one sync, and a read or query only the round trip. With `replicated`, a write
/// takes no sync and a read no trip. The client's own round trip is added.
pub async fn judge(group: &SimGroup) {
    let trip_ns = TRIP_MS * 1_000_000;
    wires::set_faults(Faults { latency_ns: trip_ns..trip_ns + 1, short_one_in: 0, ..Faults::default() });
    set_sync_time(group, Duration::from_millis(SYNC_MS));
    // In cluster mode a query has further trips.
    let has_query = group.world.options.has_search() && !group.world.options.has_cluster_mode();
    let options = &group.world.options;
    let is_replicated = options.has_replicated_group() && !options.asks_for_quorum();
    let read = if is_replicated { (2, 0) } else { (4, 0) };
    let query = has_query.then_some(("FT.SEARCH hashes *", read));
    // A node with `appendfsync always` syncs before it acknowledges.
    let syncs_each =
        |node: &SimNode| node.server().is_none_or(|it| it.store().log().status().mode == FsyncMode::Always);
    let write =
        if is_replicated { (!group.world.nodes.iter().any(syncs_each)).then_some((4, 0)) } else { Some((4, 1)) };
    let write = write.map(|expected| ("SET cost 1", expected));
    for (request, expected) in write.into_iter().chain([("GET cost", read)]).chain(query) {
        let Some(ms) = least_latency_ms(group, request).await else { continue };
        let (trips, syncs) = (ms % SYNC_MS / TRIP_MS, ms / SYNC_MS);
        tally::reach("the trips and syncs of a request were counted");
        if (trips, syncs) != expected {
            group.find(format!("{request} takes {trips} trips and {syncs} syncs, not {expected:?}"));
        }
    }
    set_sync_time(group, Duration::ZERO);
    wires::set_faults(Faults::default());
}

fn set_sync_time(group: &SimGroup, time: Duration) {
    for node in group.world.nodes.iter() {
        node.platter.set_quick(true);
        node.platter.set_sync_time(time);
    }
}

/// `None` if a late fault has disturbed the group.
async fn least_latency_ms(group: &SimGroup, request: &str) -> Option<u64> {
    let mut client = group.world.client_in(DATABASE);
    let mut least = u64::MAX;
    for _ in 0..TRIES {
        time::sleep(Duration::from_millis(2 * SYNC_MS)).await;
        let began_ns = time::monotonic_ns();
        try_ask(&mut client, request, 10 * SYNC_MS).await.filter(|_| group.is_whole())?;
        least = least.min((time::monotonic_ns() - began_ns) / 1_000_000);
    }
    Some(least)
}
