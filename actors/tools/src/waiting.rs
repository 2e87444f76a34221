//! Waits for a state of another process, which can only be asked again and again.

use anyhow::Result;
use simurgh_kernel::time;
use std::time::Duration;

/// The time since a reading of [`time::monotonic_ns`].
pub fn time_since(start_ns: u64) -> Duration {
    Duration::from_nanos(time::monotonic_ns().saturating_sub(start_ns))
}

/// Repeats `attempt`, with pauses between, until it succeeds. After `limit`, returns its last error.
pub async fn retry<T>(limit: Duration, pause: Duration, mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let start_ns = time::monotonic_ns();
    loop {
        let outcome = attempt().await;
        if outcome.is_ok() || time_since(start_ns) >= limit {
            return outcome;
        }
        time::sleep(pause).await;
    }
}
