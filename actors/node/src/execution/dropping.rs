//! With a storage engine, `maxmemory` bounds a cache: clean entries are dropped, and no key is lost. That is no change, so it goes
//! on during a pause and on a replica.

use crate::execution::chore::Chore;
use crate::node::Node;
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_storage::Shard;
use simurgh_storage::eviction::EvictionPolicy;
use simurgh_store::configuration::Live;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::StorageEngine;
use simurgh_store::shards::chores::ChoreKind;
use simurgh_store::shards::{ShardHold, hold_set};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A pass frees this share of the limit beyond what it must, so that not every request begins one.
const MARGIN_SHARE: usize = 256;
const MARGIN_BYTES_MAX: usize = 64 << 10;
/// Memory may exceed the limit by this share of it while a large shard is busy.
const AWAITED_SHARE: usize = 8;
/// Dropped values that wait for the thread that frees them may take this share of the limit.
const DISCARDED_SHARE: u64 = 4;
/// The steps in one hold of a shard.
const STEPS_PER_HOLD: usize = 4;
/// The most holds in one pass: about a millisecond.
const HOLDS_MAX: usize = 64;
/// After a pass that found no clean entry, the next waits this many times as long as it took.
const REST_FACTOR: u64 = 10;
/// A longer pass was interrupted.
const PASS_NS_MAX: u64 = 10_000_000;

/// Drops entries until memory is below `max`, or for about a millisecond. Returns whether it dropped any.
#[cold]
pub(super) fn drop_keys(node: &Arc<Node>, engine: &StorageEngine, live: &Live, max: usize) -> bool {
    let store = &node.store;
    let gauge = &store.memory;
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
        && in_vain <= store.layout.shards
    {
        // If all shards gave up equally much, one with a large collection would grow until the others were empty.
        let index = if in_vain == 0 {
            gauge.draw_shard_by_size()
        } else {
            gauge.next_shard.fetch_add(1, Relaxed) % store.layout.shards
        };
        let dropped = store.shards.try_hold_one(index).map(|mut held| drop_from(store, live, held.get(index)));
        if dropped.is_none() {
            // While a large shard is busy, the small ones keep their entries. A later pass takes the room from the large one.
            if busy.is_empty() {
                tolerated = tolerated.saturating_add(gauge.bytes_above_average(index).min(max / AWAITED_SHARE));
            }
            busy.insert(index);
        }
        (holds, in_vain) = if dropped == Some(true) { (holds + 1, 0) } else { (holds, in_vain + 1) };
    }
    let is_starved = gauge.used() > tolerated && holds < HOLDS_MAX;
    engine.is_starved.store(is_starved, Relaxed);
    if is_starved && holds == 0 {
        let end_ns = time::monotonic_ns();
        engine.drops_rest_until_ns.store(end_ns + (end_ns - begin_ns).min(PASS_NS_MAX) * REST_FACTOR, Relaxed);
    }
    if is_starved {
        let chore = Chore { kind: ChoreKind::Dropping, steps: usize::MAX, step: dropping_step };
        busy.iter().for_each(|index| chore.queue(node, index));
    }
    holds > 0
}

fn target_bytes(max: usize) -> usize {
    max - (max / MARGIN_SHARE).min(MARGIN_BYTES_MAX)
}

fn dropping_step(node: &Node, held: &mut ShardHold<'_>, index: usize) -> bool {
    let live = node.configuration.current();
    let max = live.config.max_memory_bytes as usize;
    max > 0 && node.store.memory.used() > target_bytes(max) && drop_from(&node.store, &live, held.get(index))
}

/// Drops a few entries of a held shard. Returns whether it found any.
fn drop_from(store: &Arc<Store>, live: &Live, shard: &mut Shard) -> bool {
    let is_lfu = live.config.max_memory_policy.is_lfu();
    let policy = if is_lfu { EvictionPolicy::AllkeysLfu } else { EvictionPolicy::AllkeysLru };
    let (terms, mut random) = store.eviction_terms(live, policy);
    let mut discarded = Vec::new();
    let step = || shard.drop_some(terms.samples, |access| terms.rank_access(access), &mut random, &mut discarded);
    let steps = if live.config.max_memory_bytes < 1 << 20 { 1 } else { STEPS_PER_HOLD };
    let dropped: usize = std::iter::repeat_with(step).take(steps).take_while(|count| *count > 0).sum();
    store.memory.publish(shard);
    // If the thread that frees values is behind, this thread frees them. Otherwise further loads would pile them up.
    let waiting_bytes = || store.memory.transient.usage(time::monotonic_ns()).discarded_bytes as u64;
    if !discarded.is_empty() && waiting_bytes() <= live.config.max_memory_bytes / DISCARDED_SHARE {
        store.discard(discarded);
    }
    dropped > 0
}

/// For `engine-drop-keys`: makes a checkpoint if a key has changed, and drops all clean entries.
pub(super) async fn drop_everything(store: &Arc<Store>) {
    let Some(engine) = &store.engine else { return };
    if engine.tier.backlog().keys > 0 || store.persistence.state().checkpoint.is_some() {
        store.checkpoint().await;
    }
    for index in 0..store.layout.shards {
        let mut held = hold_set(&store.shards, ShardSet::one(index)).await;
        held.get(index).drop_all(&mut Vec::new());
        store.memory.publish(held.get(index));
    }
}
