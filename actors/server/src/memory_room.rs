//! Whether the data, or a second copy of it, fits into memory. If it did not, the kernel might kill the process that serves.

use simurgh_protocol::config::Config;
use std::path::{Path, PathBuf};

/// Warnings about limits of memory that cannot hold.
pub fn warnings(config: &Config) -> Vec<String> {
    let (most, mut found) = (config.max_memory_bytes, Vec::new());
    if let Some(limit) = container_limit(|path| std::fs::read_to_string(path).ok()).filter(|limit| most > *limit) {
        found.push(format!(
            "maxmemory is {most} bytes, but the container may use only {limit}. The kernel would kill the server before it \
             evicts keys or refuses writes. Lower maxmemory to about three quarters of that"
        ));
    }
    if config.storage_engine.is_some() && (1..=config.engine_cache_bytes).contains(&most) {
        found.push("engine-cache-size is part of maxmemory, and leaves nothing of it for keys. Lower it".to_owned());
    }
    found
}

/// The folders of this process's control group (version 2), and of those around it.
fn control_groups(read: impl Fn(&Path) -> Option<String>) -> Vec<PathBuf> {
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let own = Path::new(groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default());
    own.ancestors().map(|group| Path::new("/sys/fs/cgroup").join(group)).collect()
}

fn container_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let of_version_1 = PathBuf::from("/sys/fs/cgroup/memory/memory.limit_in_bytes");
    let files = control_groups(&read).into_iter().map(|group| group.join("memory.max")).chain([of_version_1]);
    files.filter_map(|file| read(&file)?.trim().parse().ok()).min()
}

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
    let in_groups = control_groups(&read).into_iter().filter_map(|group| {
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
        assert_eq!(container_limit(|path| Some(files.iter().find(|file| path == file.0)?.1.into())), Some(1000));
    }
}
