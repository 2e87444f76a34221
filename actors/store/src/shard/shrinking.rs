//! The background work of shrinking: learning tables, and the walks that shrink what should not be plain.
//!
//! `storage/keyspace/src/shrinking` has the decisions. A node without large kinds of keys does nothing here.

use super::context::ShardContext;
use super::defrag::{STEP_NS, rest};
use super::{Progress, ShardMailbox, ShardMessage};
use simurgh_kernel::{blocking, core, time};
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_storage::Shard;
use simurgh_storage::shrinking::{ShrinkCursor, ShrinkWork, Visit};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

const SECOND_NS: u64 = 1_000_000_000;
/// A key stays plain while it is used once in such a time.
const COOLING_NS: u64 = 10 * SECOND_NS;
/// A walk holds a shard for this long, and takes one part in so many of a processor.
const HOLD_NS: u64 = 250_000;
const CPU_PARTS: u64 = 5;
/// Behind a walk over all keys there is none for so many times its duration.
const PAUSE_FACTOR: u64 = 4;
/// A changed key may have become worth shrinking. All keys are visited again after as many changes as there are keys, or this many.
const CHANGES_MIN: u64 = 10_000;
/// Keys in heavy use may take this part of `maxmemory` beyond their shrunk forms. Without a limit they may take this part of what is
/// saved, and [`WARM_BYTES_MIN`].
const WARM_PARTS: usize = 16;
const WARM_BYTES_MIN: usize = 32 << 20;

/// Below this size, a lesson and its table take from the system about what they save. So a node that is written slowly waits for it, unless
/// that is more than one part in so many of `maxmemory`. A fast load would be far beyond it before its table is there.
const AWAITED_BYTES: usize = 4 << 20;
const AWAITED_PARTS: usize = 64;
/// Writes are slow after so many rounds of the timer in a row that had some, but at most so many.
const SLOW_ROUNDS: u32 = 3;
const SLOW_CHANGES_MAX: u64 = 1000;

/// Learns each table that is due, on another thread.
pub async fn learn(shards: Arc<ShardMailbox>) {
    let library = &shards.context.layout.library;
    loop {
        let lesson = std::future::poll_fn(|task| library.poll_lesson(task.waker())).await;
        // A lesson takes some megabytes for a moment, which must not evict keys or refuse writes.
        let _transient = shards.context.memory.transient.add_copy();
        let allocator = shards.context.memory.allocator;
        let learn = move || {
            let learned = lesson.learn();
            // Nothing else empties the cache of such a thread.
            allocator.inspect(|allocator| (allocator.empty_thread_cache)());
            learned
        };
        library.install(blocking::run(learn).await);
    }
}

/// The timer's state for shrinking.
#[derive(Debug, Default)]
pub struct ShrinkTimer {
    cooled_ns: u64,
    /// The count of changes at the start of the last walk over all keys.
    walked_changes: u64,
    walks: Arc<Walks>,
    pace: WritePace,
}

/// Tells slow and steady writes from a load.
#[derive(Debug, Default)]
struct WritePace {
    changes: u64,
    slow_rounds: u32,
}

impl WritePace {
    /// Takes the count of changes at a round. Returns the size of a database that the first lesson waits for.
    fn awaited_bytes(&mut self, changes: u64, max_memory_bytes: usize) -> usize {
        let new_changes = changes.wrapping_sub(std::mem::replace(&mut self.changes, changes));
        let is_slow = (1..=SLOW_CHANGES_MAX).contains(&new_changes);
        self.slow_rounds = if is_slow { SLOW_ROUNDS.min(self.slow_rounds + 1) } else { 0 };
        match max_memory_bytes {
            _ if self.slow_rounds < SLOW_ROUNDS => 0,
            0 => AWAITED_BYTES,
            max => AWAITED_BYTES.min(max / AWAITED_PARTS),
        }
    }
}

/// What a walk leaves for the timer.
#[derive(Debug, Default)]
struct Walks {
    is_running: AtomicBool,
    /// The next walk over all keys waits for this time.
    pause_end_ns: AtomicU64,
    keys: AtomicU64,
}

impl ShrinkTimer {
    /// Begins a walk if one is due. No data may be loading, because the walk would miss it.
    pub fn round(&mut self, shards: &Arc<ShardMailbox>) {
        let cx = &shards.context;
        let library = &cx.layout.library;
        let changes = cx.stats.changes.get();
        let max_memory_bytes = cx.configuration.current().config.max_memory_bytes as usize;
        library.await_database_of(self.pace.awaited_bytes(changes, max_memory_bytes));
        if library.has_tables() {
            library.set_warm_bytes_max(warm_bytes_max(cx));
        }
        if self.walks.is_running.load(Relaxed) {
            return;
        }
        let now_ns = time::monotonic_ns();
        let is_cooling = library.has_begun() && now_ns - self.cooled_ns >= COOLING_NS;
        let has_changed = changes.wrapping_sub(self.walked_changes) >= self.walks.keys.load(Relaxed).max(CHANGES_MIN);
        let for_changes = || (is_cooling && has_changed && library.has_busy_kinds()).then_some(Visit::ForBusyKinds);
        let is_paused = now_ns < self.walks.pause_end_ns.load(Relaxed);
        let visit = if is_paused { None } else { library.take_wish_for_walk().or_else(for_changes) };
        if is_cooling {
            self.cooled_ns = now_ns;
            library.tidy();
        }
        let cools = is_cooling && library.has_tables();
        if visit.is_some() {
            self.walked_changes = changes;
            library.begin_walk();
        }
        if visit.is_some() || cools {
            self.walks.is_running.store(true, Relaxed);
            core::spawn(walk(shards.clone(), ShrinkWork { cools, visit }, self.walks.clone()));
        }
    }
}

/// The memory that keys in heavy use may take. Where that would refuse writes, it is only a part of what is free.
fn warm_bytes_max(cx: &ShardContext) -> usize {
    let library = &cx.layout.library;
    let config = &cx.configuration.current().config;
    let max = config.max_memory_bytes as usize;
    if max == 0 {
        return WARM_BYTES_MIN + library.figures().saved_bytes / WARM_PARTS;
    }
    if config.max_memory_policy != MaxMemoryPolicy::NoEviction && !config.is_max_memory_implied {
        return max / WARM_PARTS;
    }
    let free = (max - max / WARM_PARTS).saturating_sub(cx.memory.used());
    if free == 0 { 0 } else { (library.warm_bytes() + free / 4).min(max / WARM_PARTS) }
}

async fn walk(shards: Arc<ShardMailbox>, work: ShrinkWork, walks: Arc<Walks>) {
    let cx = &shards.context;
    let began_ns = time::monotonic_ns();
    let mut walk = ShrinkWalk { cursor: ShrinkCursor::new(work), nanos: 0, keys: 0 };
    let mut index = 0;
    let mut owed_ns = 0;
    while index < cx.layout.shards && !cx.shutdown.is_asked() {
        if shards.ask_steps(index, 1, ShardMessage::Shrink(&mut walk)).await == Progress::Done {
            index += 1;
            walk.cursor = ShrinkCursor::new(work);
        }
        owed_ns += (walk.nanos * (CPU_PARTS - 1)).cast_signed();
        // A shard without work takes no time, and an idle node should not wake for each.
        if owed_ns >= HOLD_NS.cast_signed() {
            owed_ns = rest(owed_ns).await;
        }
    }
    if work.visit.is_some() {
        let now_ns = time::monotonic_ns();
        walks.pause_end_ns.store(now_ns + (now_ns - began_ns) * PAUSE_FACTOR, Relaxed);
        walks.keys.store(walk.keys, Relaxed);
        cx.memory.background_frees.fetch_add(1, Relaxed);
    }
    walks.is_running.store(false, Relaxed);
}

/// A walk over all shards.
pub struct ShrinkWalk {
    cursor: ShrinkCursor,
    /// The time of the last step.
    nanos: u64,
    /// The keys of the shards that are done.
    keys: u64,
}

impl ShrinkWalk {
    /// Returns whether the shard has more.
    pub(super) fn step(&mut self, cx: &ShardContext, shard: &mut Shard) -> bool {
        let began_ns = time::monotonic_ns();
        let mut steps = 0;
        let has_more = loop {
            steps += 1;
            let has_more = shard.shrink(&mut self.cursor);
            self.nanos = time::monotonic_ns() - began_ns + steps * STEP_NS;
            if !has_more || self.nanos >= HOLD_NS {
                break has_more;
            }
        };
        if cx.configuration.current().config.max_memory_bytes > 0 {
            cx.memory.publish(shard);
        }
        if !has_more {
            self.keys += shard.resident_keys() as u64;
        }
        has_more
    }
}

#[test]
fn only_slow_and_steady_writes_let_the_first_lesson_wait() {
    let awaited = |counts: [u64; 4], max_memory_bytes| {
        let mut pace = WritePace::default();
        counts.map(|changes| pace.awaited_bytes(changes, max_memory_bytes))
    };
    assert_eq!(awaited([200, 400, 600, 800], 0), [0, 0, 4 << 20, 4 << 20]);
    assert_eq!(awaited([200, 400, 600, 5000], 32 << 20), [0, 0, 512 << 10, 0]);
    assert_eq!(awaited([200, 400, 400, 600], 0), [0; 4]);
}
