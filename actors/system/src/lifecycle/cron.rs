//! The timer task: expires keys in bounded steps, closes idle clients, enforces limits across clients, and balances the cores.

use crate::lifecycle::balance::Balancer;
use crate::lifecycle::page_size::PageSize;
use crate::lifecycle::prefix_count::PrefixCount;
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::execution::chore::Chore;
use simurgh_node::execution::eviction::keep_room;
use simurgh_node::observers::NO_CLIENT;
use simurgh_protocol::knobs::Knob;
use simurgh_store::scripting::engines::tidy_engines;
use simurgh_store::shards::ShardHold;
use simurgh_store::shards::chores::ChoreKind;
use simurgh_store::stats::samples::Sample;
use simurgh_store::stream::peers::LocalKey;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Keys or hash fields to expire before the shard is released.
const EXPIRE_STEP: usize = 64;
/// Each shard gets so many steps in a round, even after the round's time is up.
const EXPIRE_STEPS_MIN: usize = 16;
/// The time of all rounds in a second, times `active-expire-effort`.
const EXPIRE_NS_PER_SECOND: u64 = 500_000_000;
/// Steps for the producers' records of one shard in one second.
const PRODUCER_STEPS: usize = 1024;

/// The timer task.
pub(crate) struct Cron;

/// Messages of the timer.
pub(crate) enum CronMessage {
    /// `hz` times a second.
    Tick,
}

pub(crate) struct CronState {
    node: Arc<Node>,
    rounds: u64,
    /// The estimate of memory when the allocator was last asked.
    sampled_memory: usize,
    prefix_count: PrefixCount,
    local_expiry_cursor: Option<LocalKey>,
    balancer: Balancer,
    page_size: PageSize,
}

impl Actor for Cron {
    type Msg = CronMessage;
    type State = CronState;
    type Arguments = Arc<Node>;

    async fn pre_start(&self, myself: ActorRef<CronMessage>, node: Arc<Node>) -> Result<CronState, ActorProcessingErr> {
        myself.cast(CronMessage::Tick)?;
        let mut page_size = PageSize::default();
        page_size.choose(&node);
        Ok(CronState {
            node,
            rounds: 0,
            sampled_memory: 0,
            prefix_count: PrefixCount::default(),
            local_expiry_cursor: None,
            balancer: Balancer::default(),
            page_size,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<CronMessage>,
        CronMessage::Tick: CronMessage,
        state: &mut CronState,
    ) -> Result<(), ActorProcessingErr> {
        let node = &state.node;
        let hz = u64::from(node.configuration.current().config.hz.max(1));
        time::sleep(Duration::from_micros(1_000_000 / hz)).await;
        let began_ns = time::monotonic_ns();
        state.rounds += 1;
        node.stats.cron_rounds.fetch_add(1, Relaxed);
        if !node.store.shutdown.is_asked() && !node.debug.cron_paused.load(Relaxed) {
            sample(node);
            state.page_size.choose(node);
            if let Some(cores) = node.cores.get() {
                let busy_poll = Duration::from_micros(node.configuration.current().config.busy_poll_microseconds);
                cores.iter().for_each(|core| core.set_busy_poll(busy_poll));
                state.balancer.tick(node, cores);
            }
            sample_memory(node, state.rounds.is_multiple_of(hz), &mut state.sampled_memory);
            expire(node, &mut state.local_expiry_cursor).await;
            keep_room(node).await;
            renew_census(node, state.rounds);
            state.prefix_count.advance(node).await;
            node.clients.enforce_limits(&node.configuration.current());
            if node.observers.tracking.is_active() {
                node.observers.shrink_table(&node.configuration.current().config, b"", NO_CLIENT);
            }
            if state.rounds.is_multiple_of(hz) {
                expire_producers(node).await;
                close_idle(node);
                tidy_scripting(node);
                super::defrag::begin_if_due(node);
                node.store.replication.idle_sockets.close_unused();
            }
        }
        node.stats.cron_ns.add(time::monotonic_ns() - began_ns);
        Ok(myself.cast(CronMessage::Tick)?)
    }
}

/// Samples the rates and peaks for INFO.
fn sample(node: &Node) {
    let (stats, turns) = (&node.stats, node.stats.turns_so_far());
    node.stats.samples.take(Sample {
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
    let (gauge, estimate) = (&node.store.memory, node.store.memory.used());
    if (is_due || estimate > *last_estimate + *last_estimate / 32)
        && let Some(bytes) = gauge.allocated_bytes()
    {
        node.stats
            .samples
            .note_memory(bytes.saturating_sub(node.stats.commands.histogram_bytes()), time::wall_ms() / 1000);
        *last_estimate = estimate;
    }
}

/// Counts one shard in each round.
fn renew_census(node: &Arc<Node>, round: u64) {
    let step = |node: &Node, held: &mut ShardHold<'_>, index: usize| {
        node.last_visits.renew(held.get(index));
        false
    };
    let index = (round % node.store.layout.shards as u64) as usize;
    Chore { kind: ChoreKind::Census, steps: 1, step }.step_or_queue(node, index);
}

/// Whether a timer may remove expired keys now.
pub(super) fn may_expire(node: &Node) -> bool {
    !node.debug.expiry_paused.load(Relaxed)
        && !node.store.pause.is_active()
        && !node.configuration.current().config.import_mode
}

/// Removes expired keys from every shard. Time bounds a round, so its pace does not depend on the number of shards.
async fn expire(node: &Arc<Node>, local_cursor: &mut Option<LocalKey>) {
    if !may_expire(node) {
        return;
    }
    node.expire_local_keys(local_cursor).await;
    let live = node.configuration.current();
    let round_ns =
        EXPIRE_NS_PER_SECOND * u64::from(live.config.active_expire_effort) / u64::from(live.config.hz.max(1));
    let (end_ns, mut shard, mut steps) = (time::monotonic_ns() + round_ns, 0, 0);
    let step = move |node: &Node, held: &mut ShardHold<'_>, index: usize| {
        steps = if std::mem::replace(&mut shard, index) == index { steps + 1 } else { 1 };
        may_expire(node)
            && expire_step(node, held, index)
            && (steps < EXPIRE_STEPS_MIN || time::monotonic_ns() < end_ns)
    };
    let nanos = Chore { kind: ChoreKind::Expiry, steps: usize::MAX, step }.sweep(node).await;
    node.stats.note_latency(&node.configuration, "expire-cycle", nanos);
}

/// Removes the keys and fields that expired while a primary was down. Its replicas still have them, so the deletions join the stream.
pub(super) fn expire_after_snapshot(node: &Node, held: &mut ShardHold<'_>) {
    let (store, live) = (&node.store, node.configuration.current());
    if !store.stream.has_backlog() || live.config.import_mode {
        return;
    }
    for index in 0..store.layout.shards {
        let before = held.get(index).stats.expired;
        while expire_step(node, held, index) {}
        let expired = held.get(index).stats.expired - before;
        store.loading.keys_expired.fetch_add(expired, Relaxed);
        store.loading.keys_loaded.fetch_sub(expired, Relaxed);
    }
}

pub(super) fn expire_step(node: &Node, held: &mut ShardHold<'_>, index: usize) -> bool {
    // A pause or a new role may have begun since the last step.
    if node.store.replication.is_replica() || node.store.pause.is_active() {
        return false;
    }
    let live = node.configuration.current();
    let (now_ms, hasher, events) = (time::wall_ms(), &node.store.layout.hasher, live.storage.events);
    node.change_in_background(&live, held, index, |shard, effects| {
        let step = Knob::ExpiryStep.or(EXPIRE_STEP);
        let are_keys_due = simurgh_storage::expiry::expire_cycle(shard, now_ms, step, events, effects);
        let are_fields_due = simurgh_storage::hash::expire_fields(shard, hasher, now_ms, step, events, effects);
        are_keys_due || are_fields_due
    })
}

/// Removes the expired records of streams' producers. Nothing is logged for that, so a replica does it too.
async fn expire_producers(node: &Arc<Node>) {
    let step = |node: &Node, held: &mut ShardHold<'_>, index: usize| {
        !node.store.pause.is_active() && expire_producers_step(node, held, index)
    };
    Chore { kind: ChoreKind::ProducerExpiry, steps: PRODUCER_STEPS, step }.sweep(node).await;
}

pub(super) fn expire_producers_step(node: &Node, held: &mut ShardHold<'_>, index: usize) -> bool {
    let (shard, step) = (held.get(index), Knob::ExpiryStep.or(EXPIRE_STEP));
    let is_more_due = simurgh_storage::expire_producers(shard, &node.store.layout.hasher, time::wall_ms(), step);
    node.store.memory.publish(shard);
    is_more_due
}

/// Each core has engines of its own.
fn tidy_scripting(node: &Arc<Node>) {
    for core in node.cores.get().into_iter().flat_map(|cores| cores.iter()).filter(|_| node.scripting.engines.has_any())
    {
        let node = node.clone();
        core.spawn(async move { tidy_engines(&node.scripting) });
    }
}

/// Closes clients that have been idle for longer than `timeout`.
fn close_idle(node: &Node) {
    let config = node.configuration.current();
    let timeout_ms = i64::from(config.config.timeout_seconds) * 1000;
    if timeout_ms == 0 {
        return;
    }
    let now_ms = time::wall_ms();
    for client in node.clients.all() {
        if client.awaits_server.load(Relaxed) {
            client.last_interaction_ms.store(now_ms, Relaxed);
        }
        let is_idle = !client.waits() && now_ms - client.last_interaction_ms.load(Relaxed) > timeout_ms;
        // The source of a migration may wait long for its turn to make a snapshot.
        let is_between_nodes = client.is_link() || client.is_migration.load(Relaxed);
        if is_idle && !is_between_nodes && !client.is_monitor.load(Relaxed) && !client.subscriptions.any() {
            client.kill();
        }
    }
}
