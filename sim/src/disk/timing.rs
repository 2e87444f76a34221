//! How long the calls of the simulated disk take, and who waits for them.

use std::time::Duration;

use simurgh_kernel::{core, time};

use super::{DiskState, Platter};
use crate::tally;

/// Longer than any life.
const HANG: Duration = Duration::from_secs(100_000);

/// The time of one call.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Delay {
    lasts: Duration,
    /// The other tasks of the caller's thread wait too.
    blocks: bool,
}

/// What decides the time of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallKind {
    Plain,
    /// A sync of a file or of a directory.
    Sync,
    /// A read or a deletion, which the real disk moves off a thread that serves clients.
    Movable,
}

impl Delay {
    /// A simulated sleep lasts a millisecond at least, so a call without a delay only lets other tasks run.
    pub async fn pass(self) {
        self.block_thread();
        if self.lasts.is_zero() { core::yield_now().await } else { time::sleep(self.lasts).await }
    }

    /// The whole wait of a caller that is not asynchronous.
    pub fn block_thread(self) {
        if self.blocks {
            #[cfg(madsim)]
            simurgh_kernel::simulation::threads::block(self.lasts);
        }
    }
}

impl Platter {
    /// From here on nothing that begins comes to an end, as long as this life lasts.
    pub fn hang(&self) {
        self.state().hangs_since_ns.get_or_insert(simurgh_kernel::time::monotonic_ns());
    }

    /// When the disk began to hang in this life.
    pub fn hangs_since_ns(&self) -> Option<u64> {
        self.state().hangs_since_ns
    }

    /// When the disk first failed in this life.
    pub fn first_failures_ns(&self) -> super::FirstFailures {
        self.state().first_failures_ns
    }

    /// Makes each sync take this much longer.
    pub fn set_sync_time(&self, time: Duration) {
        self.state().sync_time = time;
    }

    /// Whether syncs have been given a time, so that a judge can count them.
    pub fn has_sync_time(&self) -> bool {
        !self.state().sync_time.is_zero()
    }

    /// Whether operations that do not stall take no time.
    pub fn set_quick(&self, is_quick: bool) {
        self.state().is_quick = is_quick;
    }

    /// Whether a call stops all tasks of its thread, as a system call does.
    pub fn set_blocking(&self, is_blocking: bool) {
        self.state().is_blocking = is_blocking;
    }
}

impl DiskState {
    pub(super) fn delay(&mut self, kind: CallKind) -> Delay {
        crate::steering::steps::note();
        let sync_time = if kind == CallKind::Sync { self.sync_time } else { Duration::ZERO };
        let is_moved = kind == CallKind::Movable && simurgh_kernel::blocking::is_serving_thread();
        Delay { lasts: self.draw_time() + sync_time, blocks: self.is_blocking && !is_moved }
    }

    /// How long an operation takes.
    fn draw_time(&mut self) -> Duration {
        let usual = Duration::from_micros(self.random.between(20, 400));
        if self.hangs_since_ns.is_some() {
            tally::fired("S6");
            return HANG;
        }
        if self.random.chance(self.faults.stall_one_in) {
            let stall_ms_max = self.faults.stall_ms_max.max(1);
            let stall_ms = self.random.between(1, stall_ms_max);
            tally::fired("S6");
            if stall_ms > 1000 {
                tally::reach("the disk stalled for over a second");
            }
            return usual + Duration::from_millis(stall_ms);
        }
        if self.is_quick { Duration::ZERO } else { usual }
    }
}
