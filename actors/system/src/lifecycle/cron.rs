//! The timer task: expires keys in bounded steps, closes idle clients, enforces limits across clients, and balances the cores.

use crate::lifecycle::balance::Balancer;
use crate::lifecycle::container::ContainerWatch;
use crate::lifecycle::idle::close_idle;
use crate::lifecycle::page_size::PageSize;
use crate::lifecycle::unused_memory::UnusedMemory;
use simurgh_admin::import;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::execution::eviction::keep_room;
use simurgh_node::observers::NO_CLIENT;
use simurgh_script_registry::engines::tidy_engines;
use simurgh_store::shard::local_expiries::LocalKey;
use simurgh_store::shard::prefixes::PrefixCount;
use simurgh_store::shard::shrinking::ShrinkTimer;
use simurgh_store::shard::{Effort, ShardMessage, defrag, expiry};
use simurgh_store::stats::samples::Sample;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

#[derive(Default)]
struct CronState {
    rounds: u64,
    /// The monotonic second of the last round.
    second: u64,
    /// The estimate of memory when the allocator was last asked.
    sampled_memory: usize,
    prefix_count: Arc<PrefixCount>,
    local_expiry_cursor: Option<LocalKey>,
    balancer: Balancer,
    page_size: PageSize,
    unused_memory: UnusedMemory,
    container: ContainerWatch,
    shrinking: ShrinkTimer,
}

/// Makes `hz` rounds a second, and one while the node is idle.
pub(super) async fn run(node: Arc<Node>) {
    let mut state = CronState::default();
    state.page_size.choose(&node);
    loop {
        round(&node, &mut state).await;
    }
}

async fn round(node: &Arc<Node>, state: &mut CronState) {
    let hz = u64::from(node.configuration().current().config.hz.max(1));
    let idleness = node.store().idleness();
    idleness.pause(Duration::from_micros(1_000_000 / hz)).await;
    idleness.note_round();
    if has_work_without_requests(node) {
        idleness.note_work();
    }
    let began_ns = time::monotonic_ns();
    let is_new_second = std::mem::replace(&mut state.second, began_ns / 1_000_000_000) != state.second;
    state.rounds += 1;
    node.stats().cron_rounds.fetch_add(1, Relaxed);
    if !node.store().shutdown().is_asked() && !node.debug().cron_paused.load(Relaxed) {
        sample(node);
        state.page_size.choose(node);
        state.unused_memory.give_back(node, began_ns);
        if let Some(cores) = node.cores().get() {
            let busy_poll = Duration::from_micros(node.configuration().current().config.busy_poll_microseconds);
            cores.iter().for_each(|core| core.set_busy_poll(busy_poll));
            state.balancer.tick(node, cores);
        }
        sample_memory(node, is_new_second, &mut state.sampled_memory);
        import::end_if_abandoned(node).await;
        let shards = node.store().shards();
        expiry::round(shards, &mut state.local_expiry_cursor).await;
        keep_room(node).await;
        let counted = (state.rounds % node.store().layout().shards as u64) as usize;
        shards.tell(counted, ShardMessage::RenewFigures, Effort::steps(1)).await;
        if !node.store().loading().is_loading() {
            state.prefix_count.advance(shards).await;
            state.shrinking.round(shards);
        }
        node.clients().enforce_limits(&node.configuration().current());
        if node.observers().tracking.is_active() {
            node.observers().shrink_table(&node.configuration().current().config, b"", NO_CLIENT);
        }
        if is_new_second || node.store().memory().holes.are_too_many() {
            defrag::begin_if_due(shards, state.unused_memory.has_just_settled(began_ns));
        }
        if is_new_second {
            expiry::round_of_producers(shards).await;
            close_idle(node);
            if node.store().log().status().refuses {
                node.clients().close_migrations();
            }
            state.container.look(node, state.second);
            tidy_scripting(node);
            node.migration_sockets().close_unused();
        }
    }
    node.stats().cron_ns.add(time::monotonic_ns() - began_ns);
}

/// Expiry speaks for itself, because only the shards know when it is due.
fn has_work_without_requests(node: &Node) -> bool {
    let (store, live) = (node.store(), node.configuration().current());
    store.loading().is_loading()
        || store.pause().is_active()
        || ((store.log().has_backlog() || store.replication().is_replica()) && !store.log().status().is_in_group)
        || store.is_engine_behind()
        || store.snapshots().status().checkpoint.is_some()
        || (!live.prefixes.is_empty() && !live.are_prefixes_counted.load(Relaxed))
        || (1..store.memory().used() as u64).contains(&live.config.max_memory_bytes)
}

/// Samples the rates and peaks for INFO.
fn sample(node: &Node) {
    let (stats, turns) = (node.stats(), node.stats().turns_so_far());
    node.stats().samples.take(Sample {
        at_ms: (time::monotonic_ns() / 1_000_000) as i64,
        commands: stats.total_commands_processed.get(),
        input: stats.total_net_input_bytes.get(),
        output: stats.total_net_output_bytes.get(),
        replication: (stats.total_net_repl_input_bytes.get(), stats.total_net_repl_output_bytes.get()),
        turns: turns.turns,
        busy_ns: turns.busy_ns,
    });
}

/// Notes the peak of memory. Asking the allocator costs as much as a hundred requests, so it happens once a second, and in
/// between only while the keyspace grows.
fn sample_memory(node: &Node, is_due: bool, last_estimate: &mut usize) {
    let (gauge, estimate) = (node.store().memory(), node.store().memory().used());
    if (is_due || estimate > *last_estimate + *last_estimate / 32)
        && let Some(bytes) = gauge.allocated_bytes()
    {
        node.stats()
            .samples
            .note_memory(bytes.saturating_sub(node.stats().commands.histogram_bytes()), time::wall_ms() / 1000);
        *last_estimate = estimate;
    }
}

/// Each core has engines of its own.
fn tidy_scripting(node: &Arc<Node>) {
    for core in
        node.cores().get().into_iter().flat_map(|cores| cores.iter()).filter(|_| node.scripting().engines.has_any())
    {
        let node = node.clone();
        core.spawn(async move { tidy_engines(node.scripting()) });
    }
}
