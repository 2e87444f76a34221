//! Feeds systemd's watchdog for as long as every core runs its tasks.

use crate::supervision;
use simurgh_kernel::{core, time};
use simurgh_protocol::config::Config;
use simurgh_system::Running;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

const CHECKS_PER_TIMEOUT: u32 = 20;

/// Counts the calls of [`start`]. The rollback of an upgrade starts another node, whose task replaces the earlier one.
static GENERATION: AtomicU64 = AtomicU64::new(0);

/// Does nothing unless the unit has `WatchdogSec`. `WATCHDOG_PID` is ignored, because after `simurgh upgrade` another
/// process serves.
pub fn start(running: &Running, config: &Config) {
    let microseconds = std::env::var("WATCHDOG_USEC").ok().and_then(|text| text.parse().ok());
    let Some(timeout) = microseconds.filter(|&count| count > 0).map(Duration::from_micros) else { return };
    let (interval, config) = (timeout / CHECKS_PER_TIMEOUT, config.clone());
    let heartbeats = running.watch_cores(interval);
    let generation = GENERATION.fetch_add(1, Relaxed) + 1;
    core::spawn(running.node.store().supervisor().task(simurgh_system::services::WATCHDOG, async move {
        let (mut reported_ns, mut missed) = (None, 0_u32);
        while GENERATION.load(Relaxed) == generation {
            // A process without cores is the standby of an upgrade, and its rollback may take long.
            let (oldest_ns, thread) = heartbeats.oldest().unwrap_or((time::monotonic_ns(), "main"));
            if reported_ns.replace(oldest_ns) == Some(oldest_ns) {
                missed = missed.saturating_add(1);
            } else {
                missed = 0;
                supervision::notify(&config, "WATCHDOG=1\n");
            }
            if missed == CHECKS_PER_TIMEOUT / 2 {
                tracing::warn!(
                    "thread {thread} has run no other task for {:?}, and systemd ends the server after {timeout:?}. \
                     If a command or the disk may take this long, raise WatchdogSec",
                    timeout / 2
                );
            }
            time::sleep(interval).await;
        }
    }));
}
