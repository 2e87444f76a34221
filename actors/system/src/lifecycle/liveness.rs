//! Finds cores that have stopped running their tasks.

use super::stop::Running;
use crate::heartbeat;
use std::sync::Weak;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// For each watched core, its thread's name and the monotonic time of its last heartbeat. The time is dropped with the core.
pub struct CoreHeartbeats(Vec<(String, Weak<AtomicU64>)>);

impl CoreHeartbeats {
    /// The oldest heartbeat and its thread, or `None` once the node has stopped.
    pub fn oldest(&self) -> Option<(u64, &str)> {
        self.0.iter().filter_map(|(name, beat_ns)| Some((beat_ns.upgrade()?.load(Relaxed), name.as_str()))).min()
    }
}

impl Running {
    /// Starts a heartbeat on each core that serves or accepts clients. The threads for files have none, because a restart
    /// does not help against a slow disk.
    pub fn watch_cores(&self, interval: Duration) -> CoreHeartbeats {
        let cores = self.cores.iter().map(|core| ("core", core)).chain([("listen", &self.listeners)]);
        CoreHeartbeats(
            cores
                .map(|(name, core)| (format!("{name}-{}", core.index()), heartbeat::start(&self.node, core, interval)))
                .collect(),
        )
    }
}
