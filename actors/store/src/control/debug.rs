//! The switches that DEBUG sets for tests.

use std::sync::atomic::{AtomicBool, AtomicU64};

/// All are off at the start.
#[derive(Debug, Default)]
pub struct DebugSwitches {
    /// The timer expires no keys (DEBUG SET-ACTIVE-EXPIRE 0).
    pub expiry_paused: AtomicBool,
    /// The timer does nothing (DEBUG PAUSE-CRON).
    pub cron_paused: AtomicBool,
    /// No batch begins before this monotonic time (DEBUG SLEEP).
    pub sleeps_until_ns: AtomicU64,
    /// Idle clients keep their reply buffers (DEBUG REPLYBUFFER RESIZING 0).
    pub keeps_reply_buffers: AtomicBool,
    /// Migrations send their changes, and do not raise their fence (DEBUG SLOTMIGRATION PREVENT-PAUSE).
    pub holds_migrations: AtomicBool,
}
