//! Notices a command that keeps its thread. The links on that thread fall silent, although nothing is wrong with the node.

use simurgh_kernel::core::Core;
use simurgh_kernel::time;
use std::sync::{Arc, Weak};

/// A task that was sent to a core.
#[derive(Default)]
struct Probe {
    /// The task holds the other end until it has run.
    waiting: Weak<()>,
    /// The thread's time on a processor when the task was last found waiting.
    running_ns: Option<u64>,
}

impl Probe {
    /// Whether the core has used a processor since the last look, and run no task. One that waits for a disk has not.
    fn look(&mut self, core: &Core) -> bool {
        if self.waiting.strong_count() == 0 {
            let token = Arc::new(());
            *self = Self { waiting: Arc::downgrade(&token), running_ns: None };
            core.spawn(async move { drop(token) });
            return false;
        }
        let before = std::mem::replace(&mut self.running_ns, core.times().map(|times| times.running_ns));
        before.is_some() && self.running_ns > before
    }
}

pub(super) struct CoreWatch {
    cores: Arc<Vec<Core>>,
    probes: Vec<Probe>,
    looks_at_ns: u64,
    busy_until_ns: u64,
}

impl CoreWatch {
    pub fn new(cores: Arc<Vec<Core>>) -> Self {
        let probes = cores.iter().map(|_| Probe::default()).collect();
        Self { cores, probes, looks_at_ns: 0, busy_until_ns: 0 }
    }

    /// Whether a core computes without a break, or did so within `stall_ms`. Members need that time to hear from it again.
    pub fn is_busy(&mut self, stall_ms: u64) -> bool {
        let now_ns = time::monotonic_ns();
        if now_ns >= self.looks_at_ns {
            self.looks_at_ns = time::monotonic_in((stall_ms / 6).cast_signed());
            for (probe, core) in self.probes.iter_mut().zip(self.cores.iter()) {
                if probe.look(core) {
                    self.busy_until_ns = time::monotonic_in(stall_ms.cast_signed());
                }
            }
        }
        now_ns < self.busy_until_ns
    }
}
