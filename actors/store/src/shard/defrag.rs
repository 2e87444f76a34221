//! Active defragmentation: while the allocator wastes much, walks the shards and moves values out of sparsely used pages.
//!
//! It holds one shard for `active-defrag-cycle-us`, and then rests so that it takes its share of one processor.

use super::context::ShardContext;
use super::{Progress, ShardMailbox, ShardMessage};
use simurgh_kernel::{sim_hooks, time};
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_storage::Shard;
use simurgh_storage::defrag::DefragCursor;
use simurgh_storage::values::relocation::Relocation;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The rest behind a walk that has moved less than one allocation in [`FRUITLESS_SHARE`]. The waste is then not in the keyspace.
const FRUITLESS_REST: Duration = Duration::from_secs(10);
const FRUITLESS_SHARE: u64 = 100;
/// Keys that shrink leave holes. They are closed without `activedefrag` too, from this many bytes and this part of the memory on.
const SHRUNK_WASTE_BYTES_MIN: u64 = 2 << 20;
const SHRUNK_WASTE_PARTS: u64 = 8;
/// Once the data has settled, a walk delays no write. So the holes of any kind are then closed when they have grown by this much.
const SETTLED_WASTE_BYTES_MIN: u64 = 1 << 20;
const SETTLED_WASTE_PARTS: u64 = 32;
const UNASKED_EFFORT: u64 = 10;
/// The simulator's clock stands still during a hold, so there each step counts as this long.
pub(super) const STEP_NS: u64 = if sim_hooks::is_on() { 50_000 } else { 0 };

/// The share of a processor in percent for so much waste, if that is worth any.
fn effort_for(settings: &ConfigValues, used_bytes: u64, wasted_bytes: u64) -> Option<u64> {
    let number = |key| settings.number::<u64>(key);
    let (lower, upper) = (number(ConfigKey::ActiveDefragThresholdLower), number(ConfigKey::ActiveDefragThresholdUpper));
    let (least, most) = (number(ConfigKey::ActiveDefragCycleMin), number(ConfigKey::ActiveDefragCycleMax));
    let excess = (wasted_bytes * 100 / used_bytes.max(1)).checked_sub(lower)?;
    let more = (most.saturating_sub(least) * excess).checked_div(upper.saturating_sub(lower)).unwrap_or(most);
    (wasted_bytes >= number(ConfigKey::ActiveDefragIgnoreBytes)).then(|| (least + more).min(most))
}

/// Begins a walk if one is due. The timer calls this once a second.
pub fn begin_if_due(shards: &Arc<ShardMailbox>, has_just_settled: bool) {
    let cx = &shards.context;
    let settings = &cx.configuration.current().settings;
    if !is_wanted(shards, has_just_settled) || cx.stats.defrag.is_busy.load(Relaxed) {
        return;
    }
    // The simulator has no allocator, and moves everything all the time.
    let effort = cx.memory.allocator.map_or(Some(10), |allocator| {
        if cx.memory.holes.are_too_many() {
            return Some(settings.number::<u64>(ConfigKey::ActiveDefragCycleMax));
        }
        let figures = (allocator.figures)();
        let used_bytes = figures.handed_out() as u64;
        let wasted_bytes = (figures.active as u64).saturating_sub(used_bytes);
        if settings.on(ConfigKey::ActiveDefrag) {
            return effort_for(settings, used_bytes, wasted_bytes);
        }
        let is_due = if has_just_settled {
            let growth = SETTLED_WASTE_BYTES_MIN.max(used_bytes / SETTLED_WASTE_PARTS);
            has_grown(&cx.stats.defrag.least_settled_bytes, wasted_bytes, |least| least + growth)
        } else {
            let floor = SHRUNK_WASTE_BYTES_MIN.max(used_bytes / SHRUNK_WASTE_PARTS);
            has_grown(&cx.stats.defrag.least_wasted_bytes, wasted_bytes, |least| floor.max(least / 2 * 3))
        };
        is_due.then_some(UNASKED_EFFORT)
    });
    if let Some(effort) = effort {
        cx.stats.defrag.is_busy.store(true, Relaxed);
        simurgh_kernel::core::spawn(walk(shards.clone(), effort, has_just_settled));
    }
}

/// Whether the waste has reached the `bound` for its `least` value since the last walk. The same holes would otherwise call for one
/// walk after another.
fn has_grown(least: &AtomicU64, wasted_bytes: u64, bound: impl FnOnce(u64) -> u64) -> bool {
    let has_grown = wasted_bytes >= bound(least.fetch_min(wasted_bytes, Relaxed));
    if has_grown {
        least.store(wasted_bytes, Relaxed);
    }
    has_grown
}

/// In a container, holes would refuse writes or evict keys. So they are closed without `activedefrag` too, as they are with compression.
fn is_wanted(shards: &ShardMailbox, has_just_settled: bool) -> bool {
    let cx = &shards.context;
    let library = &cx.layout.library;
    cx.configuration.current().settings.on(ConfigKey::ActiveDefrag)
        || cx.memory.holes.are_too_many()
        || (cx.memory.allocator.is_some()
            && (library.has_tables() || (has_just_settled && library.is_on() && cx.layout.tier.is_none())))
}

async fn walk(shards: Arc<ShardMailbox>, effort: u64, has_just_settled: bool) {
    let cx = &shards.context;
    let relocation = Relocation::new(cx.memory.allocator.map_or(|_| true, |allocator| allocator.prepare_move));
    let mut walk = Defragmentation { relocation, cursor: DefragCursor::default(), nanos: 0 };
    cx.stats.defrag.begin(effort, time::monotonic_ns());
    let (mut index, mut owed_ns) = (0, 0);
    while index < cx.layout.shards && !cx.shutdown.is_asked() && is_wanted(&shards, has_just_settled) {
        if shards.ask_steps(index, 1, ShardMessage::Defragment(&mut walk)).await == Progress::Done {
            index += 1;
            walk.cursor = DefragCursor::default();
        }
        owed_ns = rest(owed_ns + (walk.nanos * (100 - effort) / effort).cast_signed()).await;
    }
    cx.stats.defrag.end(time::monotonic_ns());
    if walk.relocation.hits <= walk.relocation.misses / FRUITLESS_SHARE {
        time::sleep(FRUITLESS_REST).await;
    } else {
        cx.memory.background_frees.fetch_add(1, Relaxed);
    }
    cx.stats.defrag.is_busy.store(false, Relaxed);
}

/// Rests for the time that is owed. Returns what is owed then, which is negative because a timer is coarse.
pub(super) async fn rest(owed_ns: i64) -> i64 {
    const CREDIT_NS_MAX: i64 = 2_000_000;
    let began_ns = time::monotonic_ns();
    match u64::try_from(owed_ns) {
        Ok(nanos @ 1..) => time::sleep(Duration::from_nanos(nanos)).await,
        Ok(0) | Err(_) => simurgh_kernel::core::yield_now().await,
    }
    (owed_ns - (time::monotonic_ns() - began_ns).cast_signed()).max(-CREDIT_NS_MAX)
}

/// A walk over all shards.
pub struct Defragmentation {
    relocation: Relocation,
    cursor: DefragCursor,
    /// The time of the last step.
    nanos: u64,
}

impl Defragmentation {
    /// Returns whether the shard has more.
    pub(super) fn step(&mut self, cx: &ShardContext, shard: &mut Shard) -> bool {
        let settings = &cx.configuration.current().settings;
        let elements = settings.number(ConfigKey::ActiveDefragMaxScanFields);
        let ns_max = settings.number::<u64>(ConfigKey::ActiveDefragCycleUs) * 1000;
        let Relocation { hits, misses, .. } = self.relocation;
        let began_ns = time::monotonic_ns();
        if let Some(allocator) = cx.memory.allocator {
            (allocator.set_moving)(true);
        }
        let mut steps = 0;
        let has_more = loop {
            steps += 1;
            let has_more = shard.defragment(&mut self.cursor, elements, &mut self.relocation);
            self.nanos = time::monotonic_ns() - began_ns + steps * STEP_NS;
            if !has_more || self.nanos >= ns_max {
                break has_more;
            }
        };
        if let Some(allocator) = cx.memory.allocator {
            (allocator.set_moving)(false);
        }
        cx.stats.defrag.hits.add(self.relocation.hits - hits);
        cx.stats.defrag.misses.add(self.relocation.misses - misses);
        cx.stats.defrag.key_hits.add(std::mem::take(&mut self.cursor.key_hits));
        cx.stats.defrag.key_misses.add(std::mem::take(&mut self.cursor.key_misses));
        cx.stats.note_latency(&cx.configuration, "active-defrag-cycle", self.nanos);
        has_more
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_effort_rises_with_the_waste_between_the_thresholds() {
        let effort = |used: u64, wasted: u64| effort_for(&ConfigValues::default(), used << 20, wasted << 20);
        assert_eq!([effort(10, 99), effort(2000, 199)], [None, None]);
        assert_eq!([effort(2000, 200), effort(2000, 1100), effort(2000, 9000)], [Some(1), Some(13), Some(25)]);
    }
}
