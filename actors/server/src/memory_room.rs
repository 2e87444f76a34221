//! Whether the data, or a second copy of it, fits into memory. If it did not, the kernel might kill the process that serves.

use simurgh_kernel::os::figures;
use simurgh_protocol::config::Config;

/// Warnings about limits of memory that cannot hold.
pub fn warnings(config: &Config) -> Vec<String> {
    let (most, mut found) = (config.max_memory_bytes, Vec::new());
    if let Some(limit) = figures::container_memory_limit().filter(|limit| most > *limit) {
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

/// Fails if the machine, or a control group (version 2) of this process, has less than `needed` bytes available.
pub fn check_room(needed: u64) -> anyhow::Result<()> {
    let available = figures::available_memory().unwrap_or(u64::MAX);
    anyhow::ensure!(
        needed <= available,
        "a second copy of the data needs {} MiB of memory, and {} MiB are available. Free memory, or restart the server instead",
        needed >> 20,
        available >> 20
    );
    Ok(())
}
