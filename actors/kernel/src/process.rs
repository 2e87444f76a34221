//! Process figures for INFO, and access to configuration files outside the data folder. In the simulator the figures
//! are zero and writes fail.

use std::io;
use std::path::Path;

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

/// Bytes of memory that the process occupies.
#[must_use]
pub fn resident_bytes() -> u64 {
    source::resident_bytes()
}

/// Processor time used so far.
#[must_use]
pub fn cpu_times() -> CpuTimes {
    source::cpu_times()
}

/// Processor time of the thread that the process began with.
#[must_use]
pub fn main_thread_cpu_times() -> CpuTimes {
    source::main_thread_cpu_times()
}

/// The process and its machine.
#[must_use]
pub fn about() -> About {
    source::about()
}

/// The whole of a file, by its absolute path.
///
/// # Errors
/// The operating system's error.
pub fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    source::read_file(path)
}

/// Replaces a file in one step: written and synced beside, renamed over, and the folder synced.
///
/// # Errors
/// The operating system's error. The file is then unchanged.
pub fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    source::replace_file(path, bytes)
}

/// The value of a line like `VmRSS:     8572 kB`, in bytes.
#[cfg_attr(madsim, allow(dead_code, reason = "only a real process has one"))]
fn parse_kilobytes(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(not(madsim))]
mod source {
    //! Linux's `/proc` and file system.
    #![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

    use super::{About, CpuTimes, parse_kilobytes};
    use std::fs::{self, File};
    use std::io::{self, Read, Write};
    use std::path::Path;

    fn text(path: &str) -> String {
        fs::read_to_string(path).unwrap_or_default()
    }

    #[allow(unsafe_code)]
    pub fn resident_bytes() -> u64 {
        let mut line = [0; 128];
        let length = File::open("/proc/self/statm").and_then(|mut file| file.read(&mut line)).unwrap_or(0);
        let pages = str::from_utf8(&line[..length]).ok().and_then(|line| line.split(' ').nth(1)?.parse::<u64>().ok());
        // SAFETY: the call takes no pointer and changes nothing.
        let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
        pages.unwrap_or(0) * u64::try_from(page_bytes).unwrap_or(0)
    }

    /// User and system seconds of this process or of its children.
    #[allow(unsafe_code)]
    fn usage(subject: libc::c_int) -> (f64, f64) {
        // SAFETY: zeros are a valid `rusage`, and the call writes only to it.
        let usage = unsafe {
            let mut usage: libc::rusage = std::mem::zeroed();
            libc::getrusage(subject, &raw mut usage);
            usage
        };
        let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
        (seconds(usage.ru_utime), seconds(usage.ru_stime))
    }

    pub fn cpu_times() -> CpuTimes {
        let ((user, system), (children_user, children_system)) =
            (usage(libc::RUSAGE_SELF), usage(libc::RUSAGE_CHILDREN));
        CpuTimes { user, system, children_user, children_system }
    }

    #[allow(unsafe_code)]
    pub fn main_thread_cpu_times() -> CpuTimes {
        // Linux numbers a thread's clocks by the inverted thread id and these bits. The first thread has the id of the process.
        const TOTAL: libc::clockid_t = 4;
        const USER: libc::clockid_t = 5;
        let thread = !std::process::id().cast_signed() << 3;
        let [user, total] = [USER, TOTAL].map(|clock| {
            let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
            // SAFETY: the call writes only to `time`.
            unsafe { libc::clock_gettime(thread | clock, &raw mut time) };
            time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
        });
        CpuTimes { user, system: (total - user).max(0.0), ..CpuTimes::default() }
    }

    pub fn about() -> About {
        // After an upgrade the program is a file in memory, and the first argument names the installed one.
        let on_disk = std::env::current_exe().ok().filter(|path| !path.to_string_lossy().starts_with("/memfd:"));
        let executable = on_disk
            .or_else(|| std::env::args_os().next().map(Into::into))
            .map(|path| path.display().to_string())
            .unwrap_or_default();
        let (kind, release) = (text("/proc/sys/kernel/ostype"), text("/proc/sys/kernel/osrelease"));
        About {
            id: std::process::id(),
            executable,
            os: format!("{} {} {}", kind.trim(), release.trim(), std::env::consts::ARCH),
            machine_memory: parse_kilobytes(&text("/proc/meminfo"), "MemTotal").unwrap_or(0),
        }
    }

    pub fn read_file(path: &Path) -> io::Result<Vec<u8>> {
        fs::read(path)
    }

    pub fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
        let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?.to_string_lossy();
        let temporary = path.with_file_name(format!("{name}.{}.tmp", std::process::id()));
        let written = write_and_rename(path, &temporary, bytes);
        if written.is_err() {
            let _ = fs::remove_file(&temporary);
        }
        written
    }

    fn write_and_rename(path: &Path, temporary: &Path, bytes: &[u8]) -> io::Result<()> {
        let mut file = File::create(temporary)?;
        if let Ok(metadata) = fs::metadata(path) {
            file.set_permissions(metadata.permissions())?;
        }
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(temporary, path)?;
        match path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
            Some(folder) => File::open(folder)?.sync_all(),
            None => Ok(()),
        }
    }
}

#[cfg(madsim)]
mod source {
    //! A simulated node has no process.

    use super::{About, CpuTimes};
    use std::io;
    use std::path::Path;

    pub fn resident_bytes() -> u64 {
        0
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

    pub fn read_file(_path: &Path) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn replace_file(_path: &Path, _bytes: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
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
    fn sizes_are_read_by_their_whole_name() {
        let text = "VmPeak:\t  10 kB\nVmRSS:\t   8 kB\n";
        assert_eq!(parse_kilobytes(text, "VmRSS"), Some(8192));
        assert_eq!(parse_kilobytes(text, "Vm"), None);
        assert!(resident_bytes() > 100_000);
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
