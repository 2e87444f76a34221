//! Fits `maxclients` to the limit of open files, so that clients cannot take the descriptors that a snapshot needs.

use anyhow::Context as _;
use simurgh_kernel::service;
use simurgh_protocol::config::{ConfigKey, ConfigValues, IoBackend};

/// Descriptors for the standard streams, the background threads, the data files and the log.
const RESERVED: u64 = 52;
/// Descriptors for two event loops: one that serves clients and one that loads data.
const PER_THREAD: u64 = 8;
/// Descriptors of a storage engine beside its open tables, mostly for merges.
const PER_ENGINE: u64 = 64;
/// Descriptors of a listening socket.
const PER_ADDRESS: u64 = 2;
/// Descriptors for another node: messages and Pub/Sub in both directions, and a link or a migration.
const PER_NODE: u64 = 5;
/// A cluster grows by CLUSTER MEET, so room for so many nodes is kept in any case.
const CLUSTER_NODES_MIN: u64 = 32;

/// Descriptors for the HTTP port's thread, sockets and connections.
fn for_http(settings: &ConfigValues) -> u64 {
    if settings.number::<u16>(ConfigKey::HttpPort) == 0 {
        return 0;
    }
    let addresses = settings.words(ConfigKey::HttpBind).len() as u64;
    let connections: u64 = settings.number(ConfigKey::HttpMaxClients);
    // Up to half of them belong to the console, and also hold one end of a socket pair.
    PER_THREAD + addresses * PER_ADDRESS + connections + connections / 2
}

/// Descriptors for the threads of a group, and for the connections to its other nodes.
fn for_group(settings: &ConfigValues) -> u64 {
    let listed = settings.words(ConfigKey::GroupPeers).len() as u64;
    let nodes = if settings.on(ConfigKey::ClusterEnabled) { listed.max(CLUSTER_NODES_MIN) } else { listed };
    if nodes == 0 { 0 } else { 2 * PER_THREAD + nodes * PER_NODE }
}

/// Raises the limit as far as it goes, and lowers `maxclients` to what is left.
pub fn fit_clients(settings: &mut ConfigValues) -> anyhow::Result<()> {
    let config = settings.config();
    let threads = simurgh_system::core_count(&config) as u64;
    let per_thread = PER_THREAD + u64::from(config.io_backend != IoBackend::Epoll);
    let for_engine = config.storage_engine.map_or(0, |_| config.engine_open_files as u64 + PER_ENGINE);
    let reserved = RESERVED
        + threads * per_thread
        + config.names.bind.len() as u64 * PER_ADDRESS
        + for_http(settings)
        + for_group(settings)
        + for_engine;
    let wanted = reserved + u64::from(config.max_clients);
    let limit = service::raise_open_files(wanted).context("cannot read the limit of open files")?;
    let most = u32::try_from(limit.saturating_sub(reserved).max(1)).unwrap_or(u32::MAX);
    if limit < wanted {
        tracing::warn!(
            "maxclients is lowered from {} to {most}: the limit of open files is {limit}, and the server needs {reserved} itself. \
             Raise the limit to {wanted} with ulimit -n, or LimitNOFILE under systemd",
            config.max_clients
        );
    }
    settings.limit_clients(most);
    Ok(())
}
