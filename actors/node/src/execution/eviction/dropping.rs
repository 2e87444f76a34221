//! With a storage engine, `maxmemory` bounds a cache: clean entries are dropped, and no key is lost. That is no change, so it goes
//! on during a pause and on a replica.

use crate::node::Node;
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_store::news::Topic;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::StorageEngine;
use simurgh_store::shard::Progress;
use simurgh_store::shard::eviction::target_bytes;
use simurgh_store::shard::{Effort, ShardMessage};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Memory may exceed the limit by this share of it while a large shard is busy.
const AWAITED_SHARE: usize = 8;
/// The most holds in one pass: about a millisecond.
const HOLDS_MAX: usize = 64;
/// After a pass that found no clean entry, the next waits this many times as long as it took.
const REST_FACTOR: u64 = 10;
/// A longer pass was interrupted.
const PASS_NS_MAX: u64 = 10_000_000;

/// Drops entries until memory is below `max`, or for about a millisecond. Returns whether it dropped any.
#[cold]
pub(super) fn drop_keys(node: &Arc<Node>, engine: &StorageEngine, max: usize) -> bool {
    let store = &node.store;
    let gauge = store.memory();
    let begin_ns = time::monotonic_ns();
    if begin_ns < engine.drops_rest_until_ns.load(Relaxed) {
        return false;
    }
    let (mut holds, mut in_vain) = (0, 0);
    let mut busy = ShardSet::EMPTY;
    // A request's pages are pinned only until it has run. Others need not make room for them meanwhile.
    let mut tolerated = max.saturating_add(engine.pinned_load_bytes());
    while gauge.used() > target_bytes(if in_vain == 0 { max } else { tolerated })
        && holds < HOLDS_MAX
        && in_vain <= store.layout().shards
    {
        // If all shards gave up equally much, one with a large collection would grow until the others were empty.
        let index = if in_vain == 0 {
            gauge.draw_shard_by_size()
        } else {
            gauge.next_shard.fetch_add(1, Relaxed) % store.layout().shards
        };
        let dropped = store.shards().try_ask(index, &mut ShardMessage::DropClean);
        if dropped.is_none() {
            // While a large shard is busy, the small ones keep their entries. A later pass takes the room from the large one.
            if busy.is_empty() {
                tolerated = tolerated.saturating_add(gauge.bytes_above_average(index).min(max / AWAITED_SHARE));
            }
            busy.insert(index);
        }
        (holds, in_vain) = if dropped == Some(Progress::More) { (holds + 1, 0) } else { (holds, in_vain + 1) };
    }
    let is_starved = gauge.used() > tolerated && holds < HOLDS_MAX;
    if engine.is_starved.swap(is_starved, Relaxed) != is_starved {
        // A checkpoint stops waiting for its commit once writes need it.
        store.news().announce(if is_starved { Topic::Log } else { Topic::Engine });
    }
    if is_starved && holds == 0 {
        let end_ns = time::monotonic_ns();
        engine.drops_rest_until_ns.store(end_ns + (end_ns - begin_ns).min(PASS_NS_MAX) * REST_FACTOR, Relaxed);
    }
    if is_starved {
        busy.iter().for_each(|index| store.shards().queue(index, ShardMessage::MakeRoom, Effort::steps(usize::MAX)));
    }
    holds > 0
}

/// For `engine-drop-keys`: makes a checkpoint if a key has changed, and drops all clean entries.
pub(crate) async fn drop_everything(store: &Arc<Store>) {
    let Some(engine) = store.engine() else { return };
    if engine.tier.backlog().keys > 0 || store.snapshots().status().checkpoint.is_some() {
        store.checkpoint().await;
    }
    store.shards().ask_all(ShardMessage::DropAllClean).await;
}
