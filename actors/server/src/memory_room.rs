//! Whether the data, or a second copy of it, fits into memory. If it did not, the kernel might kill the process that serves.

use simurgh_kernel::core::available_cores;
use simurgh_kernel::os::figures;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_system::{container_memory, core_count};

/// Makes the container's limit of memory bound `maxmemory`, and logs the defaults that follow from the limits.
pub fn fit_container(settings: &mut ConfigValues) {
    settings.container = container_memory(&settings.config());
    let config = settings.config();
    let threads = core_count(&config);
    if threads < (Config { chosen_memory_bytes: 0, ..config.clone() }).thread_count(available_cores(), None) {
        tracing::info!("only {threads} threads serve clients, because memory is limited. Set threads to have more");
    }
    if let Some(container) = settings.container.filter(|_| config.is_max_memory_implied) {
        tracing::info!(
            "the container may use {} bytes, so the server acts as with maxmemory {}, and evicts nothing",
            container.limit_bytes,
            config.max_memory_bytes
        );
    }
}

/// Warnings about limits of memory that cannot hold.
pub fn warnings(config: &Config) -> Vec<String> {
    let mut found = Vec::new();
    let chosen = config.max_memory_bytes;
    let container = container_memory(config);
    let most = container.map_or(chosen, |container| container.bound(chosen));
    if let Some(container) = container.filter(|_| most < chosen) {
        found.push(format!(
            "maxmemory is {chosen} bytes, but the container may use only {}. So the server uses {most}, which fits beside \
             its threads. {} would leave room for its buffers too",
            container.limit_bytes, container.room_bytes
        ));
    }
    if config.storage_engine.is_some() && (1..=config.engine_cache_bytes).contains(&most) {
        found.push("engine-cache-size is part of maxmemory, and leaves nothing of it for keys. Lower it".to_owned());
    }
    found
}

/// Fails if the machine, or a control group of this process, has less than `needed` bytes available.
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
