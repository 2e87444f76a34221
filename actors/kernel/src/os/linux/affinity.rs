//! Pins threads to processors.

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use std::io;
use std::sync::OnceLock;

/// The processors of the process, once a thread is pinned.
static UNPINNED: OnceLock<CpuSet> = OnceLock::new();

/// Lets the calling thread run only on this processor.
pub fn pin_thread(processor: usize) -> io::Result<()> {
    if processor >= CpuSet::MAX_CPU {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let before = sched_getaffinity(None)?;
    UNPINNED.get_or_init(|| before);
    let mut only = CpuSet::new();
    only.set(processor);
    Ok(sched_setaffinity(None, &only)?)
}

/// A new thread inherits the processor of a pinned one, and would compete with it there. So each begins with this call.
pub fn unpin_thread() {
    if let Some(all) = UNPINNED.get() {
        let _ = sched_setaffinity(None, all);
    }
}
