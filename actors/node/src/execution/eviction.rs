//! Evicts keys to make room for the next command.
//!
//! Eviction runs before a command takes its shards. It visits the idle shards in turn and holds each for one key, or for one
//! step of the gauge. It spares a shard whose keys are hotter than those of the others (`recent_ranks.rs`).
//! If most shards with keys to evict are busy, a command that needs memory waits for them.
//! `maxmemory-eviction-tenacity` limits the time of a pass; the next command or the timer continues it. As in Redis,
//! commands are refused only when no key can be evicted.

use crate::client::state::Room;
use crate::execution::chore::Chore;
use crate::execution::dropping::drop_keys;
use crate::node::Node;
use simurgh_kernel::core;
use simurgh_kernel::time;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{ShardSet, sometimes};
use simurgh_storage::eviction::{Eviction, EvictionPolicy, Victim};
use simurgh_storage::{Random, Shard};
use simurgh_store::configuration::Live;
use simurgh_store::persistence::engine::StorageEngine;
use simurgh_store::shards::ShardHold;
use simurgh_store::shards::chores::ChoreKind;
use simurgh_store::shards::gauge::Stock;
use simurgh_store::shards::recent_ranks::VISITS;
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::sync::atomic::Ordering::{self, Relaxed};

/// The most steps that a busy shard gets in one round of the timer. They are few, so that all shards give up about as much.
const QUEUED_STEPS: usize = 4;
/// A step frees at least this much, so that not every write to a full cache begins a pass.
const AHEAD_BYTES_PER_MEBIBYTE: usize = 256;
const AHEAD_BYTES_MAX: usize = 4 << 10;
/// A step takes at most one in so many keys of a shard. Further samples would find the same keys, while other shards have colder ones.
const STEP_SHARE: usize = 32;
/// After so many spared shards in a row the next one evicts, because other cores may keep the standard high.
const SPARED_MAX: usize = 4 * VISITS;
/// Keys evicted between two clock readings.
const CLOCK_STEP: usize = 8;
/// The simulator's clock stands still during a pass, so there each step counts as this long.
const STEP_NS: u64 = if simurgh_kernel::rehearsal::is_on() { 20_000 } else { 0 };

/// Checks the memory limit and evicts keys from idle shards if needed. No shard may be held.
#[inline]
pub fn make_room(node: &Arc<Node>, live: &Live) {
    find_room(node, live, Search::ByPublishedStock);
}

/// As [`make_room`], for a request that is refused without room.
#[inline]
pub(super) fn make_room_for_growth(node: &Arc<Node>, live: &Live) -> Room {
    find_room(node, live, Search::EveryIdleShard)
}

/// Where a pass looks for keys. What the shards have published may be outdated for a moment after `maxmemory` is set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Search {
    ByPublishedStock,
    EveryIdleShard,
}

#[inline]
fn find_room(node: &Arc<Node>, live: &Live, search: Search) -> Room {
    let max = live.config.max_memory_bytes as usize;
    match &node.store.engine {
        Some(engine) if max > 0 => {
            keep_cache(node, engine, live, max);
            Room::Enough
        }
        None if must_evict(node, live) => evict(node, live, search),
        Some(_) | None => Room::Enough,
    }
}

/// With a storage engine no key is evicted for memory. Returns whether entries were dropped.
fn keep_cache(node: &Arc<Node>, engine: &StorageEngine, live: &Live, max: usize) -> bool {
    let is_over = node.store.exceeds_memory(max);
    if !is_over && engine.is_starved.load(Relaxed) {
        engine.is_starved.store(false, Relaxed);
    }
    is_over && drop_keys(node, engine, live, max)
}

#[inline]
fn must_evict(node: &Node, live: &Live) -> bool {
    let max = live.config.max_memory_bytes as usize;
    max > 0
        && node.store.exceeds_memory(max)
        && !is_eviction_off(node, live)
        && !node.store.loading.is_loading.load(Ordering::Acquire)
}

/// Continues eviction from the timer, in bounded steps.
pub async fn keep_room(node: &Arc<Node>) {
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
        if !must_evict(node, &live) {
            return;
        }
        match evict(node, &live, Search::EveryIdleShard) {
            Room::Enough | Room::Unknown => core::yield_now().await,
            Room::None => return,
            Room::Awaited(_) => {
                let chore = Chore { kind: ChoreKind::Eviction, steps: QUEUED_STEPS, step: eviction_step };
                return (0..node.store.layout.shards).for_each(|index| chore.queue(node, index));
            }
        }
    }
}

fn eviction_step(node: &Node, held: &mut ShardHold<'_>, index: usize) -> bool {
    let live = node.configuration.current();
    must_evict(node, &live) && Pass::begin(node, &live).is_some_and(|mut pass| pass.evict_from(held, index))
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
pub fn is_eviction_off(node: &Node, live: &Live) -> bool {
    node.store.pause.is_active() || (node.store.replication.is_replica() && live.config.replication.ignores_max_memory)
}

#[cold]
fn evict(node: &Node, live: &Live, search: Search) -> Room {
    run_pass(node, live, |pass| pass.evict_from_next(search))
}

/// For a request that has found no room and then waited for its shards. Their holder may have freed memory, or added keys to evict.
#[cold]
pub(super) fn room_after_wait(node: &Node, waits: u8) -> Room {
    let live = node.configuration.current();
    if !must_evict(node, &live) {
        return Room::Enough;
    }
    let has_keys = |pass: Pass<'_>| {
        (0..node.store.layout.shards).any(|index| node.store.memory.has_stock(index, pass.least_stock))
    };
    // The keys of a slot that is arriving count as stock, and no search finds them. So the searches are bounded.
    if waits < u8::MAX && Pass::begin(node, &live).is_some_and(has_keys) { Room::Unknown } else { Room::None }
}

/// The further shards that a request asks for with [`Room::Awaited`]. If one shard made all the room, it would lose its best keys too.
#[cold]
pub(super) fn shards_to_evict_from(node: &Node, live: &Live, awaited: usize) -> ShardSet {
    let store = &node.store;
    let least = least_stock(policy_of(live));
    let long = store.shards.held_for_long();
    // A request avoids long holds, unless it must wait for one anyway, as for a script that has all shards.
    let shards = if long.has(awaited) { store.shards.all() } else { store.shards.all() - long };
    shards.iter().filter(|index| store.memory.has_stock(*index, least)).collect()
}

/// Evicts from the held shards in turn, from `first` on. The result is unknown if they have run out of keys.
#[cold]
pub(super) fn evict_awaited(node: &Node, held: &mut ShardHold<'_>, first: usize) -> Room {
    sometimes!(AwaitedEviction);
    let live = node.configuration.current();
    if !must_evict(node, &live) {
        return Room::Enough;
    }
    let mut next = first;
    run_pass(node, &live, |pass| {
        for index in (next..node.store.layout.shards).chain(0..next) {
            if held.has(index) && pass.evict_from(held, index) {
                next = index + 1;
                node.store.memory.next_shard.store(next, Relaxed);
                return Continue(());
            }
        }
        // The keys of a slot that is arriving count as stock, but cannot be evicted.
        Break(if Stock::of(held.get(first)) >= pass.least_stock { Room::None } else { Room::Unknown })
    })
}

fn policy_of(live: &Live) -> EvictionPolicy {
    EvictionPolicy::parse(live.config.max_memory_policy.name()).unwrap_or_default()
}

/// What a shard must have for the policy to find a key.
fn least_stock(policy: EvictionPolicy) -> Stock {
    if policy.is_volatile() { Stock::ExpiringKeys } else { Stock::Keys }
}

/// Repeats `step` for as long as it evicts, until there is room or the pass has had its time.
fn run_pass(node: &Node, live: &Live, mut step: impl FnMut(&mut Pass<'_>) -> ControlFlow<Room>) -> Room {
    let gauge = &node.store.memory;
    let max = live.config.max_memory_bytes as usize;
    let Some(mut pass) = Pass::begin(node, live) else {
        gauge.note_full(max);
        return Room::None;
    };
    let began_ns = time::monotonic_ns();
    let end_ns = began_ns.saturating_add(patience_ns(live.config.max_memory_eviction_tenacity));
    let clock_step = if gauge.step_bytes(max) > 0 { 1 } else { Knob::EvictionStep.or(CLOCK_STEP) };
    let mut steps = 0;
    let room = loop {
        let outcome = step(&mut pass);
        if gauge.used() <= max {
            break Room::Enough;
        }
        if let Break(room) = outcome {
            break room;
        }
        if pass.spared > 0 {
            continue;
        }
        steps += 1;
        if steps % clock_step == 0 && time::monotonic_ns() + steps as u64 * STEP_NS > end_ns {
            break Room::Enough;
        }
    };
    node.stats.note_latency(&node.configuration, "eviction-cycle", time::monotonic_ns() - began_ns);
    if room == Room::None {
        gauge.note_full(max);
    }
    room
}

/// A shard with a long hold is not, unless most shards have one.
fn is_worth_awaiting(node: &Node, index: usize) -> bool {
    let long = node.store.shards.held_for_long();
    !long.has(index) || long.iter().count() > node.store.layout.shards / 2
}

/// One pass of eviction.
struct Pass<'a> {
    node: &'a Node,
    live: &'a Live,
    terms: Eviction<'a>,
    least_stock: Stock,
    random: Random,
    /// By how many the busy shards that it has passed over exceed those that it has evicted from.
    skipped: usize,
    /// The shards that it has spared since its last eviction.
    spared: usize,
}

impl<'a> Pass<'a> {
    /// Returns nothing if the settings allow no eviction.
    fn begin(node: &'a Node, live: &'a Live) -> Option<Self> {
        let policy = policy_of(live);
        if policy == EvictionPolicy::NoEviction || live.config.import_mode {
            return None;
        }
        let (terms, random) = node.store.eviction_terms(live, policy);
        node.store.memory.recent_ranks.begin_pass(terms.now_ms);
        Some(Self { node, live, terms, least_stock: least_stock(policy), random, skipped: 0, spared: 0 })
    }

    /// Evicts from the next idle shard that has a key for it. Breaks if there is no such shard.
    fn evict_from_next(&mut self, search: Search) -> ControlFlow<Room> {
        let store = &self.node.store;
        let first = store.memory.next_shard.fetch_add(1, Relaxed) % store.layout.shards;
        let mut busy = Vec::new();
        for index in (first..store.layout.shards).chain(0..first) {
            let has_stock = store.memory.has_stock(index, self.least_stock);
            if !has_stock && search == Search::ByPublishedStock {
                continue;
            }
            let Some(mut held) = store.shards.try_hold_one(index) else {
                if has_stock {
                    busy.push(index);
                    self.skipped += 1;
                    // The few idle shards must not make all the room.
                    if self.skipped > store.layout.shards / 2 && is_worth_awaiting(self.node, index) {
                        break;
                    }
                }
                continue;
            };
            if is_eviction_off(self.node, self.live) {
                return Break(Room::Enough);
            }
            if self.evict_from(&mut held, index) {
                self.skipped = self.skipped.saturating_sub(1);
                if index != first {
                    store.memory.next_shard.store(index + 1, Relaxed);
                }
                return Continue(());
            }
        }
        let Some(first_busy) = busy.first() else { return Break(Room::None) };
        let long = store.shards.held_for_long();
        let awaited = busy.iter().find(|index| !long.has(**index)).unwrap_or(first_busy);
        Break(Room::Awaited(*awaited as u16))
    }

    /// Evicts one key from the held shard `index`, or one step of the gauge, unless it spares the shard. Returns false if it finds no key.
    fn evict_from(&mut self, held: &mut ShardHold<'_>, index: usize) -> bool {
        if Stock::of(held.get(index)) < self.least_stock {
            self.node.store.memory.publish(held.get(index));
            return false;
        }
        let Some(first) = self.terms.nominate(held.get(index), &mut self.random) else { return false };
        let least_rank = self.least_rank(&first, held.get(index));
        if first.rank < least_rank {
            self.spared += 1;
            return true;
        }
        self.spared = 0;
        self.evict_step(held, index, first, least_rank)
    }

    /// The rank from which the keys of a shard go, if `best` is its best candidate.
    fn least_rank(&self, best: &Victim, shard: &Shard) -> u64 {
        let store = &self.node.store;
        if store.layout.shards == 1 {
            return 0;
        }
        let standard = store.memory.recent_ranks.standard_after(best.rank, self.terms.keys_of(shard));
        self.terms.near(if self.spared < SPARED_MAX { standard } else { best.rank })
    }

    fn evict_step(&mut self, held: &mut ShardHold<'_>, index: usize, first: Victim, least_rank: u64) -> bool {
        let node = self.node;
        let gauge = &node.store.memory;
        let max = self.live.config.max_memory_bytes as usize;
        let ahead = ((max >> 20) * AHEAD_BYTES_PER_MEBIBYTE).min(AHEAD_BYTES_MAX);
        let wanted = gauge.step_bytes(max).min(gauge.used().saturating_sub(max)).max(ahead);
        let has_evicted = node.change_in_background(self.live, held, index, |shard, effects| {
            let (began_ns, mut keys, mut freed) = (time::monotonic_ns(), 0, 0);
            let (mut next, keys_max) = (Some(first), (self.terms.keys_of(shard) / STEP_SHARE) as u64);
            while let Some(bytes) = next.take().and_then(|victim| self.terms.evict_victim(shard, &victim, effects)) {
                (keys, freed) = (keys + 1, freed + bytes);
                if freed < wanted && keys < keys_max {
                    next = self.terms.nominate(shard, &mut self.random).filter(|victim| victim.rank >= least_rank);
                }
            }
            node.stats.note_latency(&node.configuration, "eviction-del", time::monotonic_ns() - began_ns);
            if keys > 0 {
                gauge.note_eviction(keys, max);
            }
            if effects.has_news() && node.observers.has_listeners() {
                gauge.grace.ask();
            }
            keys > 0
        });
        if has_evicted && node.store.indexes.is_fed() {
            node.store.indexes.note_eviction(gauge);
        }
        has_evicted
    }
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
