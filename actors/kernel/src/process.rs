//! Process figures for INFO, and access to configuration files outside the data folder. In the simulator the figures
//! are zero and writes fail.
#![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

pub use source::{
    about, anonymous_bytes, boot_id, container_memory_limit, cpu_times, main_thread_cpu_times, resident_bytes,
};

/// Processor time in seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct CpuTimes {
    /// User time of the process.
    pub user: f64,
    /// System time of the process.
    pub system: f64,
    /// User time of finished children.
    pub children_user: f64,
    /// System time of finished children.
    pub children_system: f64,
}

/// Facts about the machine and the process.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct About {
    /// Number of the process.
    pub id: u32,
    /// Path of the program.
    pub executable: String,
    /// Name and version of the operating system, and the processor's family.
    pub os: String,
    /// Memory of the machine, in bytes.
    pub machine_memory: u64,
}

/// The whole of a file, by its absolute path.
///
/// # Errors
/// The operating system's error.
pub fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    if cfg!(madsim) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    fs::read(path)
}

/// Replaces a file in one step: written and synced beside, renamed over, and the folder synced.
///
/// # Errors
/// The operating system's error. The file is then unchanged.
pub fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if cfg!(madsim) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?.to_string_lossy();
    let temporary = path.with_file_name(format!("{name}.{}.tmp", std::process::id()));
    let written = write_and_rename(path, &temporary, bytes);
    if written.is_err() {
        let _ = fs::remove_file(&temporary);
    }
    written
}

fn write_and_rename(path: &Path, temporary: &Path, bytes: &[u8]) -> io::Result<()> {
    // A crash may have left this name, and process ids repeat in containers.
    let _ = fs::remove_file(temporary);
    let mut file = crate::file_mode::create_like(temporary, path)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(temporary, path)?;
    match path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        Some(folder) => File::open(folder)?.sync_all(),
        None => Ok(()),
    }
}

#[cfg(not(madsim))]
mod source {
    //! The figures of the operating system.

    use super::{About, CpuTimes};
    use crate::os::figures;
    use nix::sys::resource::{UsageWho, getrusage};
    use nix::sys::time::{TimeVal, TimeValLike};

    /// A text that changes whenever the machine starts. It is empty if the system does not tell.
    pub fn boot_id() -> String {
        figures::boot_id()
    }

    /// Bytes of memory that the process occupies.
    pub fn resident_bytes() -> u64 {
        figures::resident_bytes()
    }

    /// The part of [`resident_bytes`] that belongs to no file.
    pub fn anonymous_bytes() -> u64 {
        figures::anonymous_bytes()
    }

    /// The bytes beyond which the kernel kills the process, if a container has less than the machine.
    pub fn container_memory_limit() -> Option<u64> {
        figures::container_memory_limit()
    }

    /// Processor time of the thread that the process began with.
    pub fn main_thread_cpu_times() -> CpuTimes {
        figures::main_thread_cpu_times()
    }

    /// User and system seconds of this process or of its children.
    fn usage(subject: UsageWho) -> (f64, f64) {
        let seconds = |time: TimeVal| time.num_microseconds() as f64 / 1e6;
        getrusage(subject).map_or((0.0, 0.0), |usage| (seconds(usage.user_time()), seconds(usage.system_time())))
    }

    /// Processor time used so far.
    pub fn cpu_times() -> CpuTimes {
        let (user, system) = usage(UsageWho::RUSAGE_SELF);
        let (children_user, children_system) = usage(UsageWho::RUSAGE_CHILDREN);
        CpuTimes { user, system, children_user, children_system }
    }

    /// The process and its machine.
    pub fn about() -> About {
        // After an upgrade the program is a file in memory, and the first argument names the installed one.
        let on_disk = std::env::current_exe().ok().filter(|path| !path.to_string_lossy().starts_with("/memfd:"));
        let executable = on_disk
            .or_else(|| std::env::args_os().next().map(Into::into))
            .map(|path| path.display().to_string())
            .unwrap_or_default();
        About {
            id: std::process::id(),
            executable,
            os: format!("{} {}", figures::name_and_release(), std::env::consts::ARCH),
            machine_memory: figures::machine_memory(),
        }
    }
}

#[cfg(madsim)]
mod source {
    //! A simulated node has no process.
    #![allow(missing_docs, reason = "the real functions document these")]

    use super::{About, CpuTimes};

    pub fn boot_id() -> String {
        crate::simulation::power_cuts().to_string()
    }

    pub fn resident_bytes() -> u64 {
        0
    }

    pub fn anonymous_bytes() -> u64 {
        0
    }

    pub fn container_memory_limit() -> Option<u64> {
        None
    }

    pub fn cpu_times() -> CpuTimes {
        CpuTimes::default()
    }

    pub fn main_thread_cpu_times() -> CpuTimes {
        CpuTimes::default()
    }

    pub fn about() -> About {
        About::default()
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn processor_time_grows_with_work() {
        let total = |times: CpuTimes| times.user + times.system;
        let before = total(cpu_times());
        assert!((0..10_000_000).any(|_| total(cpu_times()) > before + 0.001));
    }

    #[test]
    fn a_file_is_replaced_whole() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("redis.conf");
        replace_file(&path, b"one").expect("written");
        replace_file(&path, b"two").expect("written");
        assert_eq!(read_file(&path).expect("it is there"), b"two");
        let missing = folder.path().join("none").join("redis.conf");
        assert!(replace_file(&missing, b"x").is_err());
        assert_eq!(folder.path().read_dir().expect("it is there").count(), 1);
    }
}
