//! macOS does not pin threads to processors.

use std::io;

/// Always fails.
pub fn pin_thread(_processor: usize) -> io::Result<()> {
    crate::os::require_linux("pinning a thread")
}

pub fn unpin_thread() {}
