//! Evicts keys to make room for the next command.
//!
//! Eviction runs before a command takes its shards. It visits the idle shards in turn and holds each for one key, or for one
//! step of the gauge.
//! `maxmemory-eviction-tenacity` limits the time of a pass; the next command or the timer continues it. As in Redis,
//! commands are refused only when no key can be evicted.

use crate::client::state::Room;
use crate::configuration::Live;
use crate::execution::dropping::drop_keys;
use crate::node::Node;
use crate::persistence::engine::StorageEngine;
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::time;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::Random;
use simurgh_storage::eviction::{Eviction, EvictionPolicy};
use std::sync::atomic::Ordering::{self, Relaxed};

/// A pass ends after this many rounds in which every shard was busy or had no evictable key.
const BUSY_ROUNDS: usize = 64;
/// Keys evicted between two clock readings.
const CLOCK_STEP: usize = 8;
/// The simulator's clock stands still during a pass, so there each step counts as this long.
const STEP_NS: u64 = if simurgh_kernel::rehearsal::is_on() { 20_000 } else { 0 };

/// Checks the memory limit and evicts keys if needed. No shard may be held.
#[inline]
pub(crate) fn make_room(node: &Node, live: &Live) -> Room {
    let max = live.config.max_memory_bytes as usize;
    match &node.store.engine {
        Some(engine) if max > 0 => {
            keep_cache(node, engine, live, max);
            Room::Enough
        }
        None if max > 0 && must_evict(node, live, max) => evict(node, live, max),
        Some(_) | None => Room::Enough,
    }
}

/// With a storage engine no key is evicted for memory. Returns whether entries were dropped.
fn keep_cache(node: &Node, engine: &StorageEngine, live: &Live, max: usize) -> bool {
    let is_over = node.store.exceeds_memory(max);
    if !is_over && engine.is_starved.load(Relaxed) {
        engine.is_starved.store(false, Relaxed);
    }
    is_over && drop_keys(&node.store, engine, live, max)
}

#[inline]
fn must_evict(node: &Node, live: &Live, max: usize) -> bool {
    node.store.exceeds_memory(max)
        && !is_eviction_off(node, live)
        && !node.store.loading.is_loading.load(Ordering::Acquire)
}

/// Continues eviction from the timer, in bounded steps.
pub(crate) async fn keep_room(node: &Node) {
    while !node.store.shutdown.is_asked() {
        // The limit may be raised between two steps.
        let live = node.configuration.current();
        let max = live.config.max_memory_bytes as usize;
        if max == 0 {
            node.store.engine.iter().for_each(|engine| engine.is_starved.store(false, Relaxed));
            return node.store.memory.rest();
        }
        if let Some(engine) = &node.store.engine {
            if !keep_cache(node, engine, &live, max) {
                return;
            }
            core::yield_now().await;
            continue;
        }
        let evicted_before = node.store.eviction_figures().evicted_keys;
        if !must_evict(node, &live, max) || evict(node, &live, max) == Room::None {
            return;
        }
        // The shards may stay busy for long, as behind a script, so the next tick tries again.
        if node.store.eviction_figures().evicted_keys == evicted_before {
            return;
        }
        core::yield_now().await;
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

/// A pause or a new role begins with all shards held, so this is final only while a shard is held.
pub(crate) fn is_eviction_off(node: &Node, live: &Live) -> bool {
    node.store.pause.is_active() || (node.store.replication.is_replica() && live.config.replication.ignores_max_memory)
}

#[cold]
fn evict(node: &Node, live: &Live, max: usize) -> Room {
    // The source of a migration has settings of its own, which are meant for its commands only.
    if live.storage.is_migrating {
        return evict(node, &node.configuration.current(), max);
    }
    let policy = EvictionPolicy::parse(live.config.max_memory_policy.name()).unwrap_or_default();
    let gauge = &node.store.memory;
    if policy == EvictionPolicy::NoEviction || live.config.import_mode {
        gauge.note_full(max);
        return Room::None;
    }
    let pass = gauge.passes.fetch_add(1, Relaxed);
    let mut random = Random::new(node.store.seed ^ pass.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let terms = Eviction {
        policy,
        samples: live.config.max_memory_samples as usize,
        access: live.storage.access,
        now_ms: time::wall_ms(),
        hasher: &node.store.layout.hasher,
        events: live.storage.events,
    };
    let began_ns = time::monotonic_ns();
    let end = began_ns.saturating_add(patience_ns(live.config.max_memory_eviction_tenacity));
    let (mut without, mut busy) = (0, 0);
    let clock_step = if gauge.step_bytes(max) > 0 { 1 } else { Knob::EvictionStep.or(CLOCK_STEP) };
    for step in 1.. {
        match evict_from_next(node, live, &terms, &mut random) {
            Asked::Evicted => (without, busy) = (0, 0),
            Asked::Nothing => without += 1,
            Asked::Busy => busy += 1,
        }
        if gauge.used() <= max {
            break;
        }
        if without >= node.store.layout.shards && busy == 0 {
            node.stats.note_latency(&node.configuration, "eviction-cycle", time::monotonic_ns() - began_ns);
            gauge.note_full(max);
            return Room::None;
        }
        let is_too_busy = busy > 0 && without + busy >= node.store.layout.shards * BUSY_ROUNDS;
        if is_too_busy || (step % clock_step == 0 && time::monotonic_ns() + step as u64 * STEP_NS > end) {
            break;
        }
    }
    node.stats.note_latency(&node.configuration, "eviction-cycle", time::monotonic_ns() - began_ns);
    Room::Enough
}

/// The result of trying to evict from one shard.
enum Asked {
    Evicted,
    /// The shard has no evictable key.
    Nothing,
    Busy,
}

fn evict_from_next(node: &Node, live: &Live, terms: &Eviction<'_>, random: &mut Random) -> Asked {
    let gauge = &node.store.memory;
    let index = gauge.next_shard.fetch_add(1, Relaxed) % node.store.layout.shards;
    let Some(mut held) = node.store.shards.try_hold_one(index) else { return Asked::Busy };
    if is_eviction_off(node, live) {
        return Asked::Busy;
    }
    let _guard = AbortOnUnwind::new();
    let max = live.config.max_memory_bytes as usize;
    let wanted = gauge.step_bytes(max).min(gauge.used().saturating_sub(max));
    node.change_in_background(live, &mut held, index, |shard, effects| {
        let (began_ns, mut keys, mut freed) = (time::monotonic_ns(), 0, 0);
        while (keys == 0 || freed < wanted)
            && let Some(bytes) = terms.evict_one(shard, random, effects)
        {
            (keys, freed) = (keys + 1, freed + bytes);
        }
        node.stats.note_latency(&node.configuration, "eviction-del", time::monotonic_ns() - began_ns);
        if keys == 0 {
            return Asked::Nothing;
        }
        gauge.note_eviction(keys, max);
        Asked::Evicted
    })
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
