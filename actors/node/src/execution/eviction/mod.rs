//! Evicts keys to make room for the next command.
//!
//! Eviction runs before a command takes its shards. It visits the idle shards in turn and holds each for one key, or for one
//! step of the gauge. It spares a shard whose keys are hotter than those of the others (`recent_ranks.rs`).
//! If most shards with keys to evict are busy, a command that needs memory waits for them.
//! `maxmemory-eviction-tenacity` limits the time of a pass; the next command or the timer continues it. As in Redis,
//! commands are refused only when no key can be evicted.

pub(super) mod dropping;

use crate::client::state::MemoryHeadroom;
use crate::execution::eviction::dropping::drop_keys;
use crate::node::Node;
use simurgh_kernel::{core, time};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{ShardSet, sometimes};
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::memory::gauge::Stock;
use simurgh_store::news::Topic;
use simurgh_store::persistence::engine::StorageEngine;
use simurgh_store::shard::Progress;
use simurgh_store::shard::eviction::{EvictionPass, is_eviction_off, least_stock};
use simurgh_store::shard::hold::ShardHold;
use simurgh_store::shard::{Effort, ShardMessage};
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The most steps that a busy shard gets in one round of the timer. They are few, so that all shards give up about as much.
const QUEUED_STEPS: usize = 4;
/// Keys evicted between two clock readings.
const CLOCK_STEP: usize = 8;
/// The simulator's clock stands still during a pass, so there each step counts as this long.
const STEP_NS: u64 = if simurgh_kernel::sim_hooks::is_on() { 20_000 } else { 0 };

/// Checks the memory limit and evicts keys from idle shards if needed. No shard may be held.
#[inline]
pub fn make_room(node: &Arc<Node>, live: &ActiveSettings) {
    find_room(node, live, Search::ByPublishedStock);
}

/// As [`make_room`], for a request that is refused without room.
#[inline]
pub(super) fn make_room_for_growth(node: &Arc<Node>, live: &ActiveSettings) -> MemoryHeadroom {
    let room = find_room(node, live, Search::EveryIdleShard);
    let is_full = node.store.memory().is_full_of_holes(live.config.max_memory_bytes as usize);
    if is_full && room == MemoryHeadroom::Enough { MemoryHeadroom::None } else { room }
}

/// Where a pass looks for keys. What the shards have published may be outdated for a moment after `maxmemory` is set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Search {
    ByPublishedStock,
    EveryIdleShard,
}

#[inline]
fn find_room(node: &Arc<Node>, live: &ActiveSettings, search: Search) -> MemoryHeadroom {
    let max = live.config.max_memory_bytes as usize;
    match node.store.engine() {
        Some(engine) if max > 0 => {
            keep_cache(node, engine, max);
            MemoryHeadroom::Enough
        }
        None if must_evict(node, live) => evict(node, live, search),
        Some(_) | None => MemoryHeadroom::Enough,
    }
}

/// With a storage engine no key is evicted for memory. Returns whether entries were dropped.
fn keep_cache(node: &Arc<Node>, engine: &StorageEngine, max: usize) -> bool {
    let is_over = node.store.exceeds_memory(max);
    if !is_over && engine.is_starved.load(Relaxed) {
        engine.is_starved.store(false, Relaxed);
        node.store.news().announce(Topic::Engine);
    }
    is_over && drop_keys(node, engine, max)
}

#[inline]
fn must_evict(node: &Node, live: &ActiveSettings) -> bool {
    let max = live.config.max_memory_bytes as usize;
    max > 0
        && node.store.exceeds_memory(max)
        && !is_eviction_off(&node.store.shards().context, live)
        && !node.store.loading().is_loading()
}

/// Continues eviction from the timer, in bounded steps.
pub async fn keep_room(node: &Arc<Node>) {
    while !node.store.shutdown().is_asked() {
        // The limit may be raised between two steps.
        let live = node.configuration.current();
        let max = live.config.max_memory_bytes as usize;
        if max == 0 {
            node.store.engine().into_iter().for_each(|engine| engine.is_starved.store(false, Relaxed));
            return node.store.memory().rest();
        }
        if let Some(engine) = node.store.engine() {
            if !keep_cache(node, engine, max) {
                return;
            }
            core::yield_now().await;
            continue;
        }
        if !must_evict(node, &live) {
            return;
        }
        match evict(node, &live, Search::EveryIdleShard) {
            MemoryHeadroom::Enough | MemoryHeadroom::Unknown => core::yield_now().await,
            MemoryHeadroom::None => return,
            MemoryHeadroom::Awaited(_) => {
                let queue =
                    |index| node.store.shards().queue(index, ShardMessage::MakeRoom, Effort::steps(QUEUED_STEPS));
                return (0..node.store.layout().shards).for_each(queue);
            }
        }
    }
}

/// For how long a pass may last, in nanoseconds, by `maxmemory-eviction-tenacity`.
fn patience_ns(tenacity: u32) -> u64 {
    match tenacity {
        0..=10 => 50_000 * u64::from(tenacity),
        11..=99 => (500_000.0 * 1.15f64.powi(tenacity as i32 - 10)) as u64,
        _ => u64::MAX,
    }
}

#[cold]
fn evict(node: &Node, live: &ActiveSettings, search: Search) -> MemoryHeadroom {
    let mut skipped = 0;
    run_pass(node, live, |pass| evict_from_next(node, pass, &mut skipped, search))
}

/// For a request that has found no room and then waited for its shards. Their holder may have freed memory, or added keys to evict.
#[cold]
pub(super) fn room_after_wait(node: &Node, waits: u8) -> MemoryHeadroom {
    let live = node.configuration.current();
    if !must_evict(node, &live) {
        return MemoryHeadroom::Enough;
    }
    let has_keys = |pass: EvictionPass<'_>| {
        (0..node.store.layout().shards).any(|index| node.store.memory().has_stock(index, pass.least_stock))
    };
    // The keys of a slot that is arriving count as stock, and no search finds them. So the searches are bounded.
    if waits < u8::MAX && EvictionPass::begin(&node.store.shards().context, &live).is_some_and(has_keys) {
        MemoryHeadroom::Unknown
    } else {
        MemoryHeadroom::None
    }
}

/// The further shards that a request asks for with [`MemoryHeadroom::Awaited`]. If one shard made all the room, it would lose its best keys too.
#[cold]
pub(super) fn shards_to_evict_from(node: &Node, live: &ActiveSettings, awaited: usize) -> ShardSet {
    let store = &node.store;
    let least = least_stock(live.config.max_memory_policy);
    let long = node.locks.held_for_long();
    // A request avoids long holds, unless it must wait for one anyway, as for a script that has all shards.
    let shards = if long.has(awaited) { node.locks.all() } else { node.locks.all() - long };
    shards.iter().filter(|index| store.memory().has_stock(*index, least)).collect()
}

/// Evicts from the held shards in turn, from `first` on. The result is unknown if they have run out of keys.
#[cold]
pub(super) fn evict_awaited(node: &Node, held: &mut ShardHold<'_>, first: usize) -> MemoryHeadroom {
    sometimes!(AwaitedEviction);
    let live = node.configuration.current();
    if !must_evict(node, &live) {
        return MemoryHeadroom::Enough;
    }
    let mut next = first;
    run_pass(node, &live, |pass| {
        for index in (next..node.store.layout().shards).chain(0..next) {
            if held.has(index)
                && node.store.shards().handle(held, index, &mut ShardMessage::Evict(pass)) == Progress::More
            {
                next = index + 1;
                node.store.memory().next_shard.store(next, Relaxed);
                return Continue(());
            }
            if pass.is_over {
                return Break(MemoryHeadroom::Enough);
            }
        }
        // The keys of a slot that is arriving count as stock, but cannot be evicted.
        Break(if Stock::of(held.get(first)) >= pass.least_stock {
            MemoryHeadroom::None
        } else {
            MemoryHeadroom::Unknown
        })
    })
}

/// Repeats `step` for as long as it evicts, until there is room or the pass has had its time.
fn run_pass(
    node: &Node,
    live: &ActiveSettings,
    mut step: impl FnMut(&mut EvictionPass<'_>) -> ControlFlow<MemoryHeadroom>,
) -> MemoryHeadroom {
    let gauge = node.store.memory();
    let max = live.config.max_memory_bytes as usize;
    let Some(mut pass) = EvictionPass::begin(&node.store.shards().context, live) else {
        gauge.note_full(max);
        return MemoryHeadroom::None;
    };
    let began_ns = time::monotonic_ns();
    let end_ns = began_ns.saturating_add(patience_ns(live.config.max_memory_eviction_tenacity));
    let clock_step = if gauge.step_bytes(max) > 0 { 1 } else { Knob::EvictionStep.or(CLOCK_STEP) };
    let mut steps = 0;
    let room = loop {
        let outcome = step(&mut pass);
        if gauge.used() <= max {
            break MemoryHeadroom::Enough;
        }
        if let Break(room) = outcome {
            break room;
        }
        if pass.spared > 0 {
            continue;
        }
        steps += 1;
        if steps % clock_step == 0 && time::monotonic_ns() + steps as u64 * STEP_NS > end_ns {
            break MemoryHeadroom::Enough;
        }
    };
    node.stats.note_latency(&node.configuration, "eviction-cycle", time::monotonic_ns() - began_ns);
    if room == MemoryHeadroom::None {
        gauge.note_full(max);
    }
    room
}

/// A shard with a long hold is not, unless most shards have one.
fn is_worth_awaiting(node: &Node, index: usize) -> bool {
    let long = node.locks.held_for_long();
    !long.has(index) || long.iter().count() > node.store.layout().shards / 2
}

/// Evicts from the next idle shard that has a key for it. Breaks if there is no such shard.
///
/// `skipped` says by how many the busy shards that the pass has met exceed those that it has evicted from.
fn evict_from_next(
    node: &Node,
    pass: &mut EvictionPass<'_>,
    skipped: &mut usize,
    search: Search,
) -> ControlFlow<MemoryHeadroom> {
    let store = &node.store;
    let first = store.memory().next_shard.fetch_add(1, Relaxed) % store.layout().shards;
    let mut busy = Vec::new();
    for index in (first..store.layout().shards).chain(0..first) {
        let has_stock = store.memory().has_stock(index, pass.least_stock);
        if !has_stock && search == Search::ByPublishedStock {
            continue;
        }
        let Some(progress) = store.shards().try_ask(index, &mut ShardMessage::Evict(pass)) else {
            if has_stock {
                busy.push(index);
                *skipped += 1;
                // The few idle shards must not make all the room.
                if *skipped > store.layout().shards / 2 && is_worth_awaiting(node, index) {
                    break;
                }
            }
            continue;
        };
        if pass.is_over {
            return Break(MemoryHeadroom::Enough);
        }
        if progress == Progress::More {
            *skipped = skipped.saturating_sub(1);
            if index != first {
                store.memory().next_shard.store(index + 1, Relaxed);
            }
            return Continue(());
        }
    }
    let Some(first_busy) = busy.first() else { return Break(MemoryHeadroom::None) };
    let long = node.locks.held_for_long();
    let awaited = busy.iter().find(|index| !long.has(**index)).unwrap_or(first_busy);
    Break(MemoryHeadroom::Awaited(*awaited as u16))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenacity_is_the_time_of_a_pass() {
        assert_eq!(patience_ns(0), 0);
        assert_eq!(patience_ns(10), 500_000);
        assert!((570_000..=580_000).contains(&patience_ns(11)));
        assert!(patience_ns(99) > 100_000_000_000, "minutes");
        assert_eq!(patience_ns(100), u64::MAX);
    }
}
