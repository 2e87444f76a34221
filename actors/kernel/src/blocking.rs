//! Calls that may block for long, such as a name lookup or a read from a network file system. On a thread that serves
//! clients, such a call would stop all of them.
//!
//! ```
//! use simurgh_kernel::{blocking, core};
//!
//! let caller = std::thread::current().id();
//! let worker = core::run(blocking::run(|| std::thread::current().id()))?;
//! assert_ne!(caller, worker);
//! # std::io::Result::Ok(())
//! ```

#[cfg(not(madsim))]
use std::cell::Cell;

#[cfg(madsim)]
pub use crate::simulation::threads::{is_serving_thread, mark_serving_thread};
#[cfg(not(madsim))]
pub use crate::workers::compute;

#[cfg(not(madsim))]
thread_local! {
    static IS_SERVING: Cell<bool> = const { Cell::new(false) };
}

/// Runs `call` on another thread, while the caller's core goes on. The call runs to its end even if the future is dropped.
#[cfg(not(madsim))]
pub async fn run<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_boxed(Box::new(|| Box::new(call()))).await.map_err(tokio::task::JoinError::try_into_panic) {
        Ok(result) => *result.downcast().expect("the call returns this type"),
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The core is stopping, and drops this task next.
        Err(Err(_)) => std::future::pending().await,
    }
}

#[cfg(not(madsim))]
type AnyResult = Box<dyn std::any::Any + Send>;

/// Not generic, because tokio's code for a task would be compiled again for each call.
#[cfg(not(madsim))]
#[expect(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]
fn spawn_boxed(call: Box<dyn FnOnce() -> AnyResult + Send>) -> tokio::task::JoinHandle<AnyResult> {
    tokio::task::spawn_blocking(call)
}

/// Runs `call` on another simulated thread, after the core's other tasks have had a turn.
#[cfg(madsim)]
pub async fn run<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    crate::core::yield_now().await;
    crate::simulation::threads::run_aside(call).await
}

/// As [`run`], for a read from a device. In the simulator some of these take milliseconds, so that other requests overtake them.
pub async fn read<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    let result = run(call).await;
    #[cfg(madsim)]
    if crate::random::entropy_u64().is_multiple_of(4) {
        crate::time::sleep(std::time::Duration::from_micros(crate::random::entropy_u64() % 20_000)).await;
    }
    result
}

/// Runs `work` after some time in which the node's other tasks go on.
#[cfg(madsim)]
pub async fn compute<T: Send + 'static, F: FnOnce() -> T + Send + 'static>(work: F) -> T {
    let moment = std::time::Duration::from_micros(100);
    crate::time::sleep(moment).await;
    let result = crate::simulation::threads::run_aside(work).await;
    crate::time::sleep(moment).await;
    result
}

/// Declares that the calling thread serves clients. The real disk then reads and deletes its files on other threads.
#[cfg(not(madsim))]
pub fn mark_serving_thread() {
    IS_SERVING.set(true);
}

/// Whether the calling thread serves clients.
#[cfg(not(madsim))]
#[must_use]
pub fn is_serving_thread() -> bool {
    IS_SERVING.get()
}

/// As [`run`] on a thread that serves clients. Any other thread makes the call itself.
#[cfg(not(madsim))]
pub(crate) async fn run_if_serving<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    if IS_SERVING.get() { run(call).await } else { call() }
}
