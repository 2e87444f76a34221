//! What `/proc` and the control groups know of this process and its machine.

use crate::process::CpuTimes;
use crate::processors::ThreadTimes;
use nix::time::{ClockId, clock_gettime};
use rustix::thread::{CpuSet, gettid, sched_getaffinity};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A monotonic clock that counts the time of a suspension.
pub(crate) const SUSPENSION_CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;

fn text(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// The value of a line like `VmRSS:     8572 kB`, in bytes.
fn parse_kilobytes(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

pub(crate) fn resident_bytes() -> u64 {
    resident_and_shared_bytes().0
}

pub(crate) fn anonymous_bytes() -> u64 {
    let (resident, shared) = resident_and_shared_bytes();
    resident.saturating_sub(shared)
}

fn resident_and_shared_bytes() -> (u64, u64) {
    let mut line = [0; 128];
    let length = File::open("/proc/self/statm").and_then(|mut file| file.read(&mut line)).unwrap_or(0);
    let line = str::from_utf8(&line[..length]).unwrap_or_default();
    let pages = |field| line.split(' ').nth(field).and_then(|count| count.parse::<u64>().ok()).unwrap_or(0);
    let page_bytes = super::pages::page_bytes();
    (pages(1) * page_bytes, pages(2) * page_bytes)
}

pub(crate) fn machine_memory() -> u64 {
    parse_kilobytes(&text("/proc/meminfo"), "MemTotal").unwrap_or(0)
}

pub(crate) fn name_and_release() -> String {
    format!("{} {}", text("/proc/sys/kernel/ostype").trim(), text("/proc/sys/kernel/osrelease").trim())
}

pub(crate) fn boot_id() -> String {
    text("/proc/sys/kernel/random/boot_id").trim().to_owned()
}

/// The hard limit of open files is never above what the system grants.
pub(crate) fn open_files_max() -> u64 {
    u64::MAX
}

pub(crate) fn main_thread_cpu_times() -> CpuTimes {
    // Linux numbers a thread's clocks by the inverted thread id and these bits. The first thread has the id of the process.
    const TOTAL: libc::clockid_t = 4;
    const USER: libc::clockid_t = 5;
    let thread = !std::process::id().cast_signed() << 3;
    let [user, total] = [USER, TOTAL].map(|clock| {
        let time = clock_gettime(ClockId::from_raw(thread | clock));
        time.map_or(0.0, |time| Duration::from(time).as_secs_f64())
    });
    CpuTimes { user, system: (total - user).max(0.0), ..CpuTimes::default() }
}

/// The tightest limit of memory among the control groups of this process, if that is less than the machine has.
pub(crate) fn container_memory_limit() -> Option<u64> {
    container_limit(|path| fs::read_to_string(path).ok())
}

/// The bytes that the machine and each control group of this process can still give.
pub fn available_memory() -> Option<u64> {
    available(|path| fs::read_to_string(path).ok())
}

/// The names that one version of control groups gives to its figures of memory.
struct MemoryController {
    /// In `/proc/self/cgroup`.
    name: &'static str,
    root: &'static str,
    limit: &'static str,
    usage: &'static str,
    /// The lines of `memory.stat` that count cached files.
    cached: [&'static str; 2],
}

const CONTROLLERS: [MemoryController; 2] = [
    MemoryController {
        name: "memory",
        root: "/sys/fs/cgroup/memory",
        limit: "memory.limit_in_bytes",
        usage: "memory.usage_in_bytes",
        cached: ["total_active_file ", "total_inactive_file "],
    },
    MemoryController {
        name: "",
        root: "/sys/fs/cgroup",
        limit: "memory.max",
        usage: "memory.current",
        cached: ["active_file ", "inactive_file "],
    },
];

impl MemoryController {
    /// The folders of this process's control group, and of those around it. In a container, the root may be its own group.
    fn folders(&self, memberships: &str) -> Vec<PathBuf> {
        let own = memberships.lines().find_map(|line| {
            let (names, path) = line.split_once(':')?.1.split_once(":/")?;
            names.split(',').any(|name| name == self.name).then_some(path)
        });
        Path::new(own.unwrap_or_default()).ancestors().map(|group| Path::new(self.root).join(group)).collect()
    }
}

/// The control groups of this process, in both versions.
fn control_groups(read: impl Fn(&Path) -> Option<String>) -> Vec<(&'static MemoryController, PathBuf)> {
    let memberships = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let groups_of = |controller: &'static MemoryController| {
        controller.folders(&memberships).into_iter().map(move |folder| (controller, folder))
    };
    CONTROLLERS.iter().flat_map(groups_of).collect()
}

fn container_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let groups = control_groups(&read).into_iter();
    let limit =
        groups.filter_map(|(controller, folder)| read(&folder.join(controller.limit))?.trim().parse().ok()).min()?;
    // Version 1 writes a huge number for "no limit".
    (limit < parse_kilobytes(&read(Path::new("/proc/meminfo"))?, "MemTotal")?).then_some(limit)
}

fn available(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let field = |path: &Path, name: &str| {
        read(path)?.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse::<u64>().ok())
    };
    let in_groups = control_groups(&read).into_iter().filter_map(|(controller, folder)| {
        // The kernel frees cached files before it kills a process.
        let cached = controller.cached.iter().filter_map(|name| field(&folder.join("memory.stat"), name)).sum();
        let used = field(&folder.join(controller.usage), "")?.saturating_sub(cached);
        Some(field(&folder.join(controller.limit), "")?.saturating_sub(used))
    });
    in_groups.chain(field(Path::new("/proc/meminfo"), "MemAvailable:").map(|kibibytes| kibibytes << 10)).min()
}

/// `/proc/stat` counts hundredths of a second.
const NS_PER_TICK: u64 = 10_000_000;

/// Reads the times of one thread, from any thread.
#[derive(Debug)]
pub(crate) struct ThreadClock {
    path: String,
}

impl ThreadClock {
    pub fn of_this_thread() -> Self {
        Self { path: format!("/proc/self/task/{}/schedstat", gettid().as_raw_nonzero()) }
    }

    pub fn read(&self) -> Option<ThreadTimes> {
        let text = fs::read_to_string(&self.path).ok()?;
        let mut numbers = text.split(' ').map_while(|word| word.parse().ok());
        Some(ThreadTimes { running_ns: numbers.next()?, waiting_ns: numbers.next()? })
    }
}

/// The idle time of all processors that the caller may use, since the system's start.
#[must_use]
pub fn idle_ns() -> Option<u64> {
    let allowed = sched_getaffinity(None).ok()?;
    let text = fs::read_to_string("/proc/stat").ok()?;
    let processors = text.lines().filter_map(idle_ticks);
    let usable = processors.filter(|(number, _)| *number < CpuSet::MAX_CPU && allowed.is_set(*number));
    usable.map(|(_, ticks)| ticks.saturating_mul(NS_PER_TICK)).reduce(u64::saturating_add)
}

/// The number and the idle time in the line of one processor. Time in which it waits for a disk is idle too.
fn idle_ticks(line: &str) -> Option<(usize, u64)> {
    let mut words = line.strip_prefix("cpu")?.split(' ');
    let number = words.next()?.parse().ok()?;
    let idle: u64 = words.nth(3)?.parse().ok()?;
    Some((number, idle.saturating_add(words.next()?.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_limit_counts_and_cached_files_are_free() {
        let files = [
            ("/proc/meminfo", "MemTotal: 99 kB\nMemAvailable:   8 kB\n"),
            ("/proc/self/cgroup", "0::/slice/unit\n"),
            ("/sys/fs/cgroup/slice/unit/memory.max", "max\n"),
            ("/sys/fs/cgroup/slice/unit/memory.current", "1\n"),
            ("/sys/fs/cgroup/slice/memory.max", "1000\n"),
            ("/sys/fs/cgroup/slice/memory.current", "900\n"),
            ("/sys/fs/cgroup/slice/memory.stat", "anon 870\ninactive_file 10\nactive_file 20\n"),
        ];
        let with = |count: usize| available(|path| Some(files[..count].iter().find(|file| path == file.0)?.1.into()));
        assert_eq!([with(0), with(4), with(7)], [None, Some(8192), Some(130)]);
        assert_eq!(container_limit(|path| Some(files.iter().find(|file| path == file.0)?.1.into())), Some(1000));
    }

    #[test]
    fn version_1_limits_too_and_its_huge_number_is_no_limit() {
        let files = [
            ("/proc/meminfo", "MemTotal: 99 kB\nMemAvailable:   8 kB\n"),
            ("/proc/self/cgroup", "5:cpu,cpuacct:/other\n4:memory:/pod/server\n0::/\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("/sys/fs/cgroup/memory/pod/memory.limit_in_bytes", "1000\n"),
            ("/sys/fs/cgroup/memory/pod/memory.usage_in_bytes", "900\n"),
            ("/sys/fs/cgroup/memory/pod/memory.stat", "active_file 1\ntotal_inactive_file 10\ntotal_active_file 20\n"),
        ];
        let first = |count: usize| move |path: &Path| Some(files[..count].iter().find(|file| path == file.0)?.1.into());
        assert_eq!([container_limit(first(3)), container_limit(first(6))], [None, Some(1000)]);
        assert_eq!(available(first(6)), Some(130));
    }

    #[test]
    fn sizes_are_read_by_their_whole_name() {
        let text = "VmPeak:\t  10 kB\nVmRSS:\t   8 kB\n";
        assert_eq!(parse_kilobytes(text, "VmRSS"), Some(8192));
        assert_eq!(parse_kilobytes(text, "Vm"), None);
    }

    #[test]
    fn only_the_lines_of_single_processors_count() {
        assert_eq!(idle_ticks("cpu12 1 2 3 400 50 6 7 8 0 0"), Some((12, 450)));
        assert_eq!(idle_ticks("cpu  1 2 3 400 50 6 7 8 0 0"), None);
        assert_eq!(idle_ticks("ctxt 5"), None);
    }
}
