//! What the system's scheduler knows: how long a thread has run and waited, and how long the processors were idle.
//!
//! The figures come from `/proc`. On macOS and in the simulator there are none.

/// The times of one thread since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThreadTimes {
    /// On a processor.
    pub running_ns: u64,
    /// Ready to run, while other threads had the processor.
    pub waiting_ns: u64,
}

#[cfg(not(madsim))]
pub use crate::os::affinity::pin_thread;
#[cfg(not(madsim))]
pub(crate) use crate::os::figures::ThreadClock;
#[cfg(not(madsim))]
pub use crate::os::figures::idle_ns;

/// Fails, because simulated machines have no processors.
#[cfg(madsim)]
pub fn pin_thread(_processor: usize) -> std::io::Result<()> {
    Err(std::io::ErrorKind::Unsupported.into())
}

/// Simulated machines have no processors.
#[cfg(madsim)]
#[must_use]
pub fn idle_ns() -> Option<u64> {
    None
}
