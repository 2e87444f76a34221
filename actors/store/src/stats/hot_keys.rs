//! The tracking session of HOTKEYS.
//!
//! Starting and stopping make all clients read the configuration again. They leave the short path only while a session runs.

use crate::configuration::Configuration;
use crate::stats::BusyCounter;
use crate::stats::heavy_keys::HeavyKeys;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::{process, time};
use std::sync::{Arc, OnceLock};

/// The options of HOTKEYS START.
#[derive(Clone, Copy, Debug)]
pub struct HotKeyOptions {
    pub tracks_cpu: bool,
    pub tracks_net: bool,
    pub count: usize,
    pub duration_ns: u64,
    /// One command in this many is sampled.
    pub ratio: u64,
}

/// Elapsed and processor time.
#[derive(Clone, Copy, Debug)]
pub struct SessionTimes {
    pub elapsed_ns: u64,
    pub user_seconds: f64,
    pub system_seconds: f64,
}

#[derive(Debug)]
pub struct HotKeySession {
    pub options: HotKeyOptions,
    pub started_ms: i64,
    started_ns: u64,
    cpu_before: process::CpuTimes,
    /// Set when the session stops.
    final_times: OnceLock<SessionTimes>,
    pub by_nanos: HeavyKeys,
    pub by_bytes: HeavyKeys,
    pub all_nanos: BusyCounter,
    pub all_bytes: BusyCounter,
    /// The bytes that were charged to keys.
    pub sampled_bytes: BusyCounter,
    /// The time that charging them took.
    pub overhead_ns: BusyCounter,
}

impl HotKeySession {
    fn new(options: HotKeyOptions) -> Self {
        Self {
            options,
            started_ms: time::wall_ms(),
            started_ns: time::monotonic_ns(),
            cpu_before: process::cpu_times(),
            final_times: OnceLock::new(),
            by_nanos: HeavyKeys::default(),
            by_bytes: HeavyKeys::default(),
            all_nanos: BusyCounter::default(),
            all_bytes: BusyCounter::default(),
            sampled_bytes: BusyCounter::default(),
            overhead_ns: BusyCounter::default(),
        }
    }

    fn elapsed_ns(&self) -> u64 {
        time::monotonic_ns() - self.started_ns
    }

    pub fn times(&self) -> SessionTimes {
        let cpu = process::cpu_times();
        self.final_times.get().copied().unwrap_or(SessionTimes {
            elapsed_ns: self.elapsed_ns().min(self.options.duration_ns),
            user_seconds: cpu.user - self.cpu_before.user,
            system_seconds: cpu.system - self.cpu_before.system,
        })
    }

    /// Also stops the session if its duration has passed, so no timer is needed.
    pub fn is_running(&self, configuration: &Configuration) -> bool {
        if self.final_times.get().is_none() && self.elapsed_ns() >= self.options.duration_ns {
            self.stop(configuration);
        }
        self.final_times.get().is_none()
    }

    pub fn stop(&self, configuration: &Configuration) {
        if self.final_times.set(self.times()).is_ok() {
            configuration.announce();
        }
    }
}

/// The latest session of a node.
#[derive(Debug, Default)]
pub struct HotKeys(Lock<Option<Arc<HotKeySession>>>);

impl HotKeys {
    pub fn latest(&self) -> Option<Arc<HotKeySession>> {
        self.0.lock().clone()
    }

    pub fn running(&self, configuration: &Configuration) -> Option<Arc<HotKeySession>> {
        self.latest().filter(|session| session.is_running(configuration))
    }

    /// Discards the results, and starts a session if there are `options`. Returns false if one is running.
    pub fn replace(&self, options: Option<HotKeyOptions>, configuration: &Configuration) -> bool {
        let mut latest = self.0.lock();
        if let Some(session) = &*latest {
            if session.is_running(configuration) {
                return false;
            }
            // Idle clients may refer to the session for long.
            session.by_nanos.clear();
            session.by_bytes.clear();
        }
        *latest = options.map(|options| Arc::new(HotKeySession::new(options)));
        configuration.announce();
        true
    }
}
