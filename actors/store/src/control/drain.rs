//! The wait of a stop for its replicas. Stops that overlap share one wait, so they have one deadline and one SHUTDOWN ABORT ends all.

use simurgh_kernel::lock::Lock;
use simurgh_kernel::time::monotonic_ms;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// One wait for replicas.
#[derive(Debug)]
pub struct DrainWait {
    deadline_ms: i64,
    is_aborted: AtomicBool,
}

impl DrainWait {
    pub fn remaining_ms(&self) -> i64 {
        (self.deadline_ms - monotonic_ms()).max(0)
    }

    pub fn is_aborted(&self) -> bool {
        self.is_aborted.load(Ordering::Acquire)
    }
}

/// The running wait of a node, if there is one.
#[derive(Debug, Default)]
pub struct Drain(Lock<Option<Arc<DrainWait>>>);

impl Drain {
    pub fn running(&self) -> Option<Arc<DrainWait>> {
        self.0.lock().clone()
    }

    /// The running wait, or else a new one of `seconds`.
    pub(crate) fn join(&self, seconds: u64) -> Arc<DrainWait> {
        let deadline_ms = monotonic_ms().saturating_add_unsigned(seconds.saturating_mul(1000));
        self.0.lock().get_or_insert_with(|| Arc::new(DrainWait { deadline_ms, is_aborted: false.into() })).clone()
    }

    /// Returns false if no wait is running.
    pub(crate) fn abort(&self) -> bool {
        let mut running = self.0.lock();
        running.take().inspect(|wait| wait.is_aborted.store(true, Ordering::Release)).is_some()
    }

    /// Ends `wait`, so that it can no longer be aborted. Returns false if it was aborted before.
    pub(crate) fn finish(&self, wait: &Arc<DrainWait>) -> bool {
        self.0.lock().take_if(|running| Arc::ptr_eq(running, wait));
        !wait.is_aborted()
    }
}
