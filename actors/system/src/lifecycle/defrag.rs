//! Active defragmentation: while the allocator wastes much, walks the shards and moves values out of sparsely used pages.
//!
//! It holds one shard for `active-defrag-cycle-us`, and then rests so that it takes its share of one processor.

use simurgh_kernel::{rehearsal, time};
use simurgh_node::Node;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_storage::Shard;
use simurgh_storage::defrag::DefragCursor;
use simurgh_storage::values::relocation::Relocation;
use simurgh_store::shards::stint::Stint;
use simurgh_store::stats::allocator::Allocator;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The rest behind a walk that has moved less than one allocation in [`FRUITLESS_SHARE`]. The waste is then not in the keyspace.
const FRUITLESS_REST: Duration = Duration::from_secs(10);
const FRUITLESS_SHARE: u64 = 100;
/// The simulator's clock stands still during a hold, so there each step counts as this long.
const STEP_NS: u64 = if rehearsal::is_on() { 50_000 } else { 0 };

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
pub(super) fn begin_if_due(node: &Arc<Node>) {
    let settings = &node.configuration.current().settings;
    if !settings.on(ConfigKey::ActiveDefrag) || node.stats.defrag.is_busy.load(Relaxed) {
        return;
    }
    // The simulator has no allocator, and moves everything all the time.
    let effort = node.store.memory.allocator.map_or(Some(10), |allocator| {
        let figures = (allocator.figures)();
        effort_for(settings, figures.handed_out() as u64, figures.active.saturating_sub(figures.handed_out()) as u64)
    });
    if let Some(effort) = effort {
        node.stats.defrag.is_busy.store(true, Relaxed);
        simurgh_kernel::core::spawn(walk(node.clone(), effort));
    }
}

async fn walk(node: Arc<Node>, effort: u64) {
    let (figures, allocator) = (&node.stats.defrag, node.store.memory.allocator);
    let mut relocation = Relocation::new(allocator.map_or(|_| true, |allocator| allocator.is_sparse));
    figures.begin(effort, time::monotonic_ns());
    let (mut index, mut cursor, mut owed_ns) = (0, DefragCursor::default(), 0);
    while index < node.store.layout.shards && !node.store.shutdown.is_asked() {
        let live = node.configuration.current();
        if !live.settings.on(ConfigKey::ActiveDefrag) {
            break;
        }
        let (mut stint, before) = (Stint::new(&node.store.shards), (relocation.hits, relocation.misses));
        let shard = stint.hold(index).await.get(index);
        let (goes_on, nanos) = work_on(shard, &live.settings, allocator, &mut cursor, &mut relocation);
        stint.end();
        figures.hits.add(relocation.hits - before.0);
        figures.misses.add(relocation.misses - before.1);
        figures.key_hits.add(std::mem::take(&mut cursor.key_hits));
        figures.key_misses.add(std::mem::take(&mut cursor.key_misses));
        node.stats.note_latency(&node.configuration, "active-defrag-cycle", nanos);
        if !goes_on {
            (index, cursor) = (index + 1, DefragCursor::default());
        }
        owed_ns = rest(owed_ns + (nanos * (100 - effort) / effort).cast_signed()).await;
    }
    figures.end(time::monotonic_ns());
    if relocation.hits <= relocation.misses / FRUITLESS_SHARE {
        time::sleep(FRUITLESS_REST).await;
    }
    figures.is_busy.store(false, Relaxed);
}

/// Rests for the time that is owed. Returns what is owed then, which is negative because a timer is coarse.
async fn rest(owed_ns: i64) -> i64 {
    const CREDIT_NS_MAX: i64 = 2_000_000;
    let began_ns = time::monotonic_ns();
    match u64::try_from(owed_ns) {
        Ok(nanos @ 1..) => time::sleep(Duration::from_nanos(nanos)).await,
        Ok(0) | Err(_) => simurgh_kernel::core::yield_now().await,
    }
    (owed_ns - (time::monotonic_ns() - began_ns).cast_signed()).max(-CREDIT_NS_MAX)
}

/// One hold. Returns whether the shard has more, and the time that was taken.
fn work_on(
    shard: &mut Shard,
    settings: &ConfigValues,
    allocator: Option<Allocator>,
    cursor: &mut DefragCursor,
    relocation: &mut Relocation,
) -> (bool, u64) {
    let (began_ns, elements) = (time::monotonic_ns(), settings.number(ConfigKey::ActiveDefragMaxScanFields));
    let ns_max = settings.number::<u64>(ConfigKey::ActiveDefragCycleUs) * 1000;
    // From the thread's cache, a copy would get the place that the one before it has just left.
    allocator.iter().for_each(|allocator| (allocator.use_thread_cache)(false));
    let mut steps = 0;
    let outcome = loop {
        steps += 1;
        let goes_on = shard.defragment(cursor, elements, relocation);
        let nanos = time::monotonic_ns() - began_ns + steps * STEP_NS;
        if !goes_on || nanos >= ns_max {
            break (goes_on, nanos);
        }
    };
    allocator.iter().for_each(|allocator| (allocator.use_thread_cache)(true));
    outcome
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
