//! Simulates contention. On one thread, a connection would never find a shard held. This task holds shards while other
//! tasks run, so that clients queue and return as they do between threads.

use simurgh_store::shard::hold::ShardHold;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::{core, time};
use simurgh_protocol::ShardSet;
use simurgh_system::Node;

use crate::options::Busy;
use crate::random::SeededRandom;

/// Holds shards until the node is asked to end.
pub async fn hold_now_and_then(node: Arc<Node>, busy: Busy, seed: u64) {
    let mut random = SeededRandom::of(seed, &format!("busy shards from {} on", time::monotonic_ns()));
    while busy.hold_us_max > 0 && !node.store().shutdown().is_asked() {
        time::sleep(Duration::from_micros(random.below(busy.pause_us_max))).await;
        let some = ShardSet::of_bits(random.bits() & random.bits()) & node.store().shards().all();
        let all = random.chance(8).then(|| node.store().shards().all());
        let Some(held) = try_hold(&node, all.unwrap_or(some)) else { continue };
        if random.chance(2) {
            for _ in 0..random.below(20) {
                core::yield_now().await;
            }
        } else {
            time::sleep(Duration::from_micros(random.below(busy.hold_us_max))).await;
        }
        drop(held);
    }
}

/// Keeps the shards of the node's present life busy for a while.
#[cfg(madsim)]
pub fn hold_for(node: &crate::world::SimNode, span: Duration, seed: u64) {
    if let Some(server) = node.server() {
        let holds = hold_now_and_then(server, Busy { hold_us_max: 5000, pause_us_max: 2000 }, seed);
        node.machine.spawn(time::timeout(span, holds));
    }
}

/// Takes these shards if they are idle, as a request would.
pub fn try_hold(node: &Node, shards: ShardSet) -> Option<ShardHold<'_>> {
    node.store().shards().simulated_locks()?.try_hold(shards)
}
