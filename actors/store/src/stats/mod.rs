//! The node's counters for INFO. They are independent, so relaxed atomics suffice.

pub mod allocator;
pub mod command_log;
pub mod commands;
pub mod defrag;
pub mod durations;
pub mod heavy_keys;
pub mod hot_keys;
pub mod latency;
pub mod redaction;
pub mod samples;
pub mod slot_loads;
pub mod traces;

use crate::stats::command_log::CommandLogs;
use crate::stats::commands::{CommandStats, thread_number};
use crate::stats::defrag::DefragFigures;
use crate::stats::durations::DurationHistogram;
use crate::stats::hot_keys::HotKeys;
use crate::stats::latency::LatencyMonitor;
use crate::stats::samples::Samples;
use crate::stats::slot_loads::SlotLoads;
use crate::stats::traces::TraceStats;
use simurgh_kernel::core::{Turns, TurnsSoFar};
use simurgh_kernel::lock::Lock;
use simurgh_protocol::command::{Command, DataCommand};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// A counter.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds `amount`.
    #[inline]
    pub fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    /// The current count.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Overwrites the count.
    pub fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }
}

/// The lanes of a [`BusyCounter`] besides those of the cores. Surplus threads share one more.
const MORE_LANES: usize = 8;

/// A place where one thread counts, on a cache line of its own.
#[derive(Debug, Default)]
#[repr(align(64))]
struct CounterLane(AtomicU64);

/// A counter that every batch updates. Each thread has its own lane, which avoids atomic additions and shared cache
/// lines. Readers sum the lanes.
#[derive(Debug, Default)]
pub struct BusyCounter {
    lanes: Box<[CounterLane]>,
    shared_lane: CounterLane,
    /// The total at the last reset.
    before: AtomicU64,
}

impl BusyCounter {
    fn new(cores: usize) -> Self {
        Self { lanes: (0..cores + MORE_LANES).map(|_| CounterLane::default()).collect(), ..Self::default() }
    }

    /// Adds `amount` in this thread's lane.
    #[inline]
    pub fn add(&self, amount: u64) {
        if let Some(CounterLane(lane)) = self.lanes.get(thread_number()) {
            lane.store(lane.load(Ordering::Relaxed).wrapping_add(amount), Ordering::Relaxed);
        } else {
            self.shared_lane.0.fetch_add(amount, Ordering::Relaxed);
        }
    }

    fn sum(&self) -> u64 {
        let lanes = self.lanes.iter().chain([&self.shared_lane]);
        lanes.fold(0, |sum, lane| sum.wrapping_add(lane.0.load(Ordering::Relaxed)))
    }

    /// The sum of all lanes since the last reset.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.sum().wrapping_sub(self.before.load(Ordering::Relaxed))
    }

    /// Resets the count to zero.
    fn reset(&self) {
        self.before.store(self.sum(), Ordering::Relaxed);
    }
}

/// Counters of a node since its start, or since CONFIG RESETSTAT.
#[derive(Debug, Default)]
pub struct Stats {
    pub commands: CommandStats,
    pub command_logs: CommandLogs,
    pub samples: Samples,
    pub hot_keys: HotKeys,
    pub slot_loads: SlotLoads,
    pub traces: TraceStats,
    pub defrag: DefragFigures,
    pub aof_writes: DurationHistogram,
    pub aof_syncs: DurationHistogram,
    pub http_rejections: Counter,
    latency: Lock<LatencyMonitor>,
    /// The event loops of the cores, and last that of the listeners and the timer.
    pub turns: OnceLock<Vec<Arc<Turns>>>,
    pub total_connections_received: Counter,
    pub rejected_connections: Counter,
    pub total_commands_processed: BusyCounter,
    pub total_net_input_bytes: BusyCounter,
    pub total_net_output_bytes: BusyCounter,
    pub total_reads_processed: BusyCounter,
    pub total_writes_processed: BusyCounter,
    /// The part of `keyspace_hits` and `keyspace_misses` that the shards do not count.
    pub shared_hits: BusyCounter,
    pub shared_misses: BusyCounter,
    pub total_error_replies: Counter,
    pub evicted_clients: Counter,
    /// Writes for which CLIENT DURABILITY has waived the group's quorum.
    pub group_weakened_writes: Counter,
    /// How often this member has dropped the end of its log.
    pub group_log_cuts: Counter,
    /// The log has warned of such writes. CONFIG RESETSTAT does not clear this.
    pub has_warned_of_weakened_writes: AtomicBool,
    pub acl_access_denied_auth: Counter,
    /// Commands that a user was refused.
    pub acl_access_denied_cmd: Counter,
    /// Keys that a user was refused.
    pub acl_access_denied_key: Counter,
    /// Channels that a user was refused.
    pub acl_access_denied_channel: Counter,
    /// Databases that a user was refused.
    pub acl_access_denied_db: Counter,
    /// Requests and logins that a user's limits have refused.
    pub acl_limit_refusals: Counter,
    /// Client certificates that named no enabled user.
    pub acl_access_denied_tls_cert: Counter,
    pub client_query_buffer_limit_disconnections: Counter,
    pub client_output_buffer_limit_disconnections: Counter,
    pub sync_full: Counter,
    pub sync_partial_ok: Counter,
    pub sync_partial_err: Counter,
    pub total_net_repl_input_bytes: Counter,
    pub total_net_repl_output_bytes: Counter,
    pub unexpected_error_replies: Counter,
    /// Changes of the keyspace since the start: `rdb_changes_since_last_save`.
    pub changes: BusyCounter,
    pub lazyfreed_objects: Counter,
    /// Nanoseconds in the timer's rounds, including tasks that ran while it yielded.
    pub cron_ns: Counter,
    pub cron_rounds: AtomicU64,
    /// Nanoseconds that writing the log has taken.
    pub log_ns: Counter,
    /// Objects that are being freed in the background.
    pub lazyfree_pending: AtomicU64,
    /// Clients that queued at a busy shard.
    pub queued_at_shard: Counter,
    /// Connections that have moved to a less busy core.
    pub moved_connections: Counter,
    /// Requests that were sent to a worker thread.
    pub long_commands: Counter,
    /// The cores whose sockets use io_uring.
    pub rings: Counter,
}

impl Stats {
    /// `used_memory`: the `allocated` bytes without the latency histograms, which do not count against `maxmemory` either.
    pub fn used_memory(&self, allocated: usize) -> usize {
        allocated.saturating_sub(self.commands.histogram_bytes())
    }

    /// For a node with `cores` cores of connections.
    pub fn new(cores: usize) -> Self {
        Self {
            commands: CommandStats::new(cores),
            total_commands_processed: BusyCounter::new(cores),
            total_net_input_bytes: BusyCounter::new(cores),
            total_net_output_bytes: BusyCounter::new(cores),
            total_reads_processed: BusyCounter::new(cores),
            total_writes_processed: BusyCounter::new(cores),
            shared_hits: BusyCounter::new(cores),
            shared_misses: BusyCounter::new(cores),
            changes: BusyCounter::new(cores),
            ..Self::default()
        }
    }

    /// The event loop totals of all cores.
    #[must_use]
    pub fn turns_so_far(&self) -> TurnsSoFar {
        let Some((listeners, cores)) = self.turns.get().and_then(|all| all.split_last()) else {
            return TurnsSoFar::default();
        };
        // The runtime wakes that thread several times on the way to one tick of the timer, and Redis counts one cycle for it.
        let timer = TurnsSoFar { turns: self.cron_rounds.load(Ordering::Relaxed), ..listeners.so_far() };
        cores.iter().fold(timer, |sum, turns| sum.and(turns.so_far()))
    }

    /// An error is answered, or given to a script: its line, with the `-`.
    pub fn count_error(&self, line: &[u8]) {
        self.total_error_replies.add(1);
        if line.starts_with(b"-USERLIMIT ") {
            self.acl_limit_refusals.add(1);
        }
        self.commands.error(line);
    }

    /// Counts the failure of a blocked command.
    #[cold]
    pub fn failed_after_wait(&self, command: DataCommand, line: &[u8]) {
        self.count_error(line);
        self.commands.failed(Command::Data(command));
    }

    /// CONFIG RESETSTAT.
    pub fn reset(&self) {
        self.slot_loads.reset();
        self.defrag.reset();
        for counter in [
            &self.total_connections_received,
            &self.rejected_connections,
            &self.total_error_replies,
            &self.evicted_clients,
            &self.group_weakened_writes,
            &self.group_log_cuts,
            &self.acl_access_denied_auth,
            &self.acl_access_denied_cmd,
            &self.acl_access_denied_key,
            &self.acl_access_denied_channel,
            &self.acl_access_denied_db,
            &self.acl_limit_refusals,
            &self.acl_access_denied_tls_cert,
            &self.client_query_buffer_limit_disconnections,
            &self.client_output_buffer_limit_disconnections,
            &self.sync_full,
            &self.sync_partial_ok,
            &self.sync_partial_err,
            &self.total_net_repl_input_bytes,
            &self.total_net_repl_output_bytes,
            &self.unexpected_error_replies,
            &self.lazyfreed_objects,
        ] {
            counter.set(0);
        }
        for counter in [
            &self.total_commands_processed,
            &self.total_net_input_bytes,
            &self.total_net_output_bytes,
            &self.total_reads_processed,
            &self.total_writes_processed,
            &self.shared_hits,
            &self.shared_misses,
        ] {
            counter.reset();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_counter_has_what_all_threads_added_since_its_reset() {
        let counter = BusyCounter::new(2);
        counter.add(7);
        counter.reset();
        let add = || (0..100).for_each(|_| counter.add(1));
        std::thread::scope(|scope| (0..2 * MORE_LANES).for_each(|_| drop(scope.spawn(add))));
        assert_eq!(counter.get(), 200 * MORE_LANES as u64);
        counter.reset();
        assert_eq!(counter.get(), 0);
    }
}
