//! Limits on clients that any thread may enforce: `client-output-buffer-limit` and `maxmemory-clients`.

use crate::registry::Clients;
use crate::registry::line::line;
use crate::registry::shared::ClientShared;
use simurgh_kernel::time;
use simurgh_protocol::config::{Config, OutputLimit};
use simurgh_protocol::sometimes;
use simurgh_store::configuration::ActiveSettings;
use std::sync::atomic::Ordering::Relaxed;

/// Output that may wait for a client that has never authenticated.
const OUTPUT_UNAUTHENTICATED: u64 = 1024;

/// The output limit of a client.
pub fn output_limit(
    config: &Config,
    is_monitor: bool,
    is_subscriber: bool,
    has_ever_authenticated: bool,
) -> OutputLimit {
    let limits = &config.client_output_buffer_limits;
    let normal = limits.normal;
    if !has_ever_authenticated {
        return OutputLimit { hard_bytes: OUTPUT_UNAUTHENTICATED, ..normal };
    }
    let is_unlimited = normal.hard_bytes == 0 && normal.soft_bytes == 0;
    if is_subscriber || (is_monitor && is_unlimited) { limits.pubsub } else { normal }
}

/// Whether pending output exceeds the limit. `since` is when it passed the soft limit, or 0.
fn is_exceeded(limit: &OutputLimit, waiting: u64, since: &mut i64, now_ms: i64) -> bool {
    if limit.hard_bytes > 0 && waiting > limit.hard_bytes {
        return true;
    }
    if limit.soft_bytes == 0 || waiting <= limit.soft_bytes {
        *since = 0;
        return false;
    }
    if *since == 0 {
        *since = now_ms.max(1);
    }
    let seconds = i64::try_from(limit.soft_seconds).unwrap_or(i64::MAX);
    (now_ms - *since) / 1000 > seconds
}

impl Clients {
    /// Records that a client is closed for exceeding its output limit.
    pub fn note_output_cut(&self, shared: &ClientShared) {
        if shared.is_output_cut.swap(true, Relaxed) {
            return;
        }
        sometimes!(OutputLimit);
        self.stats.client_output_buffer_limit_disconnections.add(1);
        tracing::warn!("Client {} scheduled to be closed ASAP for overcoming of output buffer limits.", line(shared));
    }

    /// Records that a client is closed for `maxmemory-clients`.
    pub fn note_eviction(&self, shared: &ClientShared) {
        tracing::info!("Evicting client: {}", line(shared));
        self.stats.evicted_clients.add(1);
    }

    pub fn may_stay(&self, live: &ActiveSettings, shared: &ClientShared) -> bool {
        let (is_monitor, is_known) = (shared.is_monitor.load(Relaxed), shared.has_ever_authenticated.load(Relaxed));
        let limit = output_limit(&live.config, is_monitor, shared.subscriptions.any(), is_known);
        let waiting = shared.output.load(Relaxed) + shared.inbox.pushed() as u64;
        let mut since = shared.over_soft_since_ms.load(Relaxed);
        let exceeded = is_exceeded(&limit, waiting, &mut since, time::wall_ms());
        shared.over_soft_since_ms.store(since, Relaxed);
        if exceeded {
            self.note_output_cut(shared);
        }
        !exceeded
    }

    /// Subtracts a closed client's memory from the total.
    pub(crate) fn uncount_memory(&self, shared: &ClientShared) {
        let memory = shared.counted_memory.swap(0, Relaxed);
        self.memory.fetch_sub(memory as i64, Relaxed);
    }

    /// Closes the largest clients until all together are within the limit.
    #[cold]
    pub fn evict_clients(&self, max: i64) {
        let mut candidates = self.all();
        candidates
            .retain(|shared| !shared.no_evict.load(Relaxed) && !shared.is_link() && !shared.close_asap.load(Relaxed));
        // Sizes are compared by powers of two, so that the older of two similar clients goes first.
        candidates.sort_by_key(|shared| std::cmp::Reverse(shared.counted_memory.load(Relaxed).max(1).ilog2()));
        for shared in candidates {
            if self.memory.load(Relaxed) <= max {
                return;
            }
            self.note_eviction(&shared);
            shared.kill();
            self.uncount_memory(&shared);
        }
    }

    /// Ends the migrations to this node. On a failing log their replies would wait, and the source with them.
    pub fn close_migrations(&self) {
        for shared in self.all().iter().filter(|shared| shared.is_migration.load(Relaxed)) {
            if !shared.close_asap.load(Relaxed) {
                tracing::warn!("A migration to this node is given up, because the append-only file cannot be written");
                shared.kill();
            }
        }
    }

    /// Called by the timer, because a soft limit can expire, or a limit be lowered, while a client is idle.
    pub fn enforce_limits(&self, live: &ActiveSettings) {
        let max = live.clients_bytes_max;
        if max > 0 && self.memory.load(Relaxed) > max {
            self.evict_clients(max);
        }
        let (mut input_max, mut output_max, mut memory_bytes) = (0, 0, 0);
        for shared in self.all() {
            let buffers =
                [&shared.query_buffer, &shared.query_buffer_free, &shared.multi_memory, &shared.output_capacity];
            let pushed = shared.inbox.pushed();
            if !shared.is_replica.load(Relaxed) {
                memory_bytes += buffers.iter().map(|bytes| bytes.load(Relaxed)).sum::<u64>();
                memory_bytes += (shared.memory_beside() + pushed) as u64;
            }
            input_max = shared.query_buffer.load(Relaxed).max(input_max);
            output_max = shared.output.load(Relaxed).max(output_max);
            let is_waiting = shared.output.load(Relaxed) > 0 || pushed > 0;
            if is_waiting && !shared.close_asap.load(Relaxed) && !self.may_stay(live, &shared) {
                shared.kill();
            }
        }
        self.counts.memory_bytes.store(memory_bytes, Relaxed);
        self.counts.input_max.store(input_max, Relaxed);
        self.counts.output_max.store(output_max, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::config::ConfigValues;

    const LIMIT: OutputLimit = OutputLimit { hard_bytes: 1000, soft_bytes: 100, soft_seconds: 2 };

    #[test]
    fn the_hard_limit_cuts_at_once_and_the_soft_one_after_its_seconds() {
        let mut since = 0;
        assert!(!is_exceeded(&LIMIT, 1000, &mut since, 5_000));
        assert_eq!(since, 5_000);
        assert!(is_exceeded(&LIMIT, 1001, &mut since, 5_000));
        assert!(!is_exceeded(&LIMIT, 101, &mut since, 7_999));
        assert!(is_exceeded(&LIMIT, 101, &mut since, 8_000));
        assert!(!is_exceeded(&LIMIT, 100, &mut since, 8_000));
        assert_eq!(since, 0, "below the soft limit its time begins anew");
    }

    #[test]
    fn c2_output_before_authentication_is_limited_to_a_kibibyte() {
        let config = ConfigValues::default().config();
        let limit = output_limit(&config, false, false, false);
        assert!(!is_exceeded(&limit, 1024, &mut 0, 1));
        assert!(is_exceeded(&limit, 1025, &mut 0, 1));
        assert!(!is_exceeded(&output_limit(&config, false, false, true), u64::MAX, &mut 0, 1));
    }

    #[test]
    fn monitors_and_subscribers_have_a_limit_even_where_clients_have_none() {
        let config = ConfigValues::default().config();
        for (is_monitor, is_subscriber) in [(true, false), (false, true)] {
            let limit = output_limit(&config, is_monitor, is_subscriber, true);
            assert!(is_exceeded(&limit, (32 << 20) + 1, &mut 0, 1));
        }
    }
}
