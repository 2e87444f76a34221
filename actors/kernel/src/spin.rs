//! What the kernel's locks are made of: atomics that the model check can replace, and a wait for a few instructions of another thread.

#[cfg(feature = "model-check")]
pub(crate) use shuttle::sync::{Mutex, MutexGuard, atomic};
#[cfg(not(feature = "model-check"))]
pub(crate) use std::sync::{Mutex, MutexGuard, atomic};

/// Blocks the thread until `is_done`. The awaited thread must not wait for anything itself, but it may have lost its processor.
#[inline]
pub(crate) fn until(mut is_done: impl FnMut() -> bool) {
    let mut round = 0_u32;
    while !is_done() {
        pause(round);
        round = round.saturating_add(1);
    }
}

#[cfg(not(any(madsim, feature = "model-check")))]
#[cold]
#[allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]
fn pause(round: u32) {
    match round {
        0..256 => std::hint::spin_loop(),
        256..288 => std::thread::yield_now(),
        _ => std::thread::sleep(std::time::Duration::from_micros(20)),
    }
}

#[cfg(feature = "model-check")]
fn pause(_round: u32) {
    shuttle::thread::yield_now();
}

#[cfg(madsim)]
fn pause(_round: u32) {
    panic!("a simulated thread was stopped where others must spin for it");
}
