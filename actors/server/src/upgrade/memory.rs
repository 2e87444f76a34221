//! Whether a second copy of the data fits into memory. If it did not, the kernel might kill the process that serves.

use std::path::Path;

/// Fails if the machine, or a control group (version 2) of this process, has less than `needed` bytes available.
pub fn check_room(needed: u64) -> anyhow::Result<()> {
    let available = available(|path| std::fs::read_to_string(path).ok()).unwrap_or(u64::MAX);
    anyhow::ensure!(
        needed <= available,
        "a second copy of the data needs {} MiB of memory, and {} MiB are available. Free memory, or restart the server instead",
        needed >> 20,
        available >> 20
    );
    Ok(())
}

fn available(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let field = |path: &Path, name: &str| {
        read(path)?.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse::<u64>().ok())
    };
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let own = Path::new(groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default());
    let in_groups = own.ancestors().map(|group| Path::new("/sys/fs/cgroup").join(group)).filter_map(|group| {
        // The kernel frees cached files before it kills a process.
        let cached =
            ["active_file ", "inactive_file "].iter().filter_map(|name| field(&group.join("memory.stat"), name)).sum();
        let used = field(&group.join("memory.current"), "")?.saturating_sub(cached);
        Some(field(&group.join("memory.max"), "")?.saturating_sub(used))
    });
    in_groups.chain(field(Path::new("/proc/meminfo"), "MemAvailable:").map(|kibibytes| kibibytes << 10)).min()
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
    }
}
