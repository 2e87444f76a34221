//! Everything that differs between Linux and macOS. Linux is for production, and macOS for development.
//!
//! `linux/` and `macos/` have the same files and the same functions. Where macOS has an equivalent, it is used. An optimisation
//! that it lacks is skipped, and a feature that it lacks refuses.
//!
//! | file | subject | on macOS |
//! | --- | --- | --- |
//! | `affinity` | pinning threads to processors | refuses |
//! | `figures` | memory, processor time, the system's limits | from `sysctl` and libproc; no times of single threads |
//! | `files` | network file systems, the page cache, long paths of sockets | files stay cached; a socket's path has at most 103 bytes |
//! | `neighbours` | the other processes that work in a folder | from libproc |
//! | `pages` | huge pages, giving pages back | no huge pages |
//! | `programs` | sealed programs and orphans, for an upgrade | refuses |
//! | `ring`, `log_ring` | io_uring | refuses |
//! | `secrecy` | the command line and core dumps | no core dump is written |
//! | `sockets` | accepting, and flags for sending | several calls in place of one; inherited listeners are refused |
//!
//! Syncing a file is not here: on macOS the standard library uses `F_FULLFSYNC`, which also empties the disk's cache.
#![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Simurgh runs on Linux, and on macOS for development. On Windows, use WSL 2 or a container.");

#[cfg_attr(target_os = "linux", path = "linux/mod.rs")]
#[cfg_attr(target_os = "macos", path = "macos/mod.rs")]
mod system;

pub(crate) use system::{affinity, log_ring, pages, ring};
pub use system::{figures, files, neighbours, programs, secrecy, sockets};

use std::io;
use std::mem::MaybeUninit;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// False on macOS.
pub const IS_LINUX: bool = cfg!(target_os = "linux");

/// Fails on macOS, with a message that names `feature`.
pub fn require_linux(feature: &str) -> io::Result<()> {
    if IS_LINUX { Ok(()) } else { Err(needs_linux(feature)) }
}

fn needs_linux(feature: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, format!("{feature} needs Linux, and this is macOS"))
}

/// The numbers of a file's device and inode. Two paths to one file have the same.
fn identity(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|found| (found.dev(), found.ino()))
}

/// The longest part of `bytes` that begins and ends at the border of a page.
fn whole_pages(bytes: &mut [MaybeUninit<u8>]) -> &mut [MaybeUninit<u8>] {
    // A multiple of every size of ordinary pages.
    const PAGE_BYTES_MAX: usize = 64 << 10;
    let unaligned = bytes.as_ptr().align_offset(PAGE_BYTES_MAX).min(bytes.len());
    let length = (bytes.len() - unaligned) / PAGE_BYTES_MAX * PAGE_BYTES_MAX;
    &mut bytes[unaligned..][..length]
}

/// The result of a call that returns -1 and sets `errno` when it fails.
pub(crate) fn checked(result: libc::c_int) -> io::Result<libc::c_int> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_tells_its_name_and_memory() {
        assert!(figures::resident_bytes() > 100_000);
        assert!(figures::machine_memory() > figures::resident_bytes());
        assert!(figures::name_and_release().starts_with(if IS_LINUX { "Linux " } else { "Darwin " }));
    }
}
