//! Starts a node: store, cores, listeners, log writer, snapshotter and timer.
//!
//! The binary and the simulator both call [`start_node`]. They differ only in the disk and in the kernel's runtime.

mod balance;
mod cold_eviction;
mod cold_removal;
mod cold_timer;
pub mod container;
mod cron;
mod gathering;
pub mod handover;
mod idle;
mod liveness;
pub mod page_size;
pub mod preflight;
mod starting;
mod stop;
mod unused_memory;

use crate::lifecycle::starting::StartingNode;
pub use crate::lifecycle::stop::Running;
use crate::sampling::CollectorError;
use simurgh_group::{GroupError, PreparedGroup};
use simurgh_kernel::core;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::net::tls::TlsError;
use simurgh_node::listening::{BindError, bind};
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_store::persistence::engine::{EngineOpener, OpenedEngine, check_without_engine, open_engine};
use simurgh_store::persistence::loading::RecoveryError;
use simurgh_store::persistence::{AofLocation, load_at_start};
use simurgh_store::stats::allocator::Allocator;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

/// The result of a function that starts actors. As an `async fn`, it would be compiled again by the calling crate, with all those actors.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The inputs for starting a node.
pub struct NodeOptions {
    /// The configuration.
    pub settings: ConfigValues,
    /// Where CONFIG REWRITE writes, if there is such a file.
    pub config_file: Option<String>,
    /// The data folder.
    pub disk: Arc<dyn Disk>,
    /// Changes what the process logs.
    pub configure_log: Option<fn(&Config)>,
    /// The allocator's statistics. Without them, only the keyspace's bytes count.
    pub allocator: Option<Allocator>,
    /// Opens the storage engine, if the settings name one.
    pub open_engine: EngineOpener,
}

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum StartError {
    #[error("the data folder is in use by another server; stop that one, or set another dir")]
    Locked,
    #[error("cannot lock the data folder: {0}. Check its owner and permissions")]
    Disk(io::Error),
    #[error(
        "cannot start a thread: {0}. Raise the limits of open files, processes and address space (ulimit -n, -u, -v), or lower threads"
    )]
    Thread(io::Error),
    #[error("Failed to configure TLS: {0}")]
    Tls(TlsError),
    #[error("cannot write the audit file {0}. Set audit-file to a name in a folder that this user may write")]
    Audit(io::Error),
    #[error(transparent)]
    Group(#[from] GroupError),
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    Collector(#[from] CollectorError),
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
}

/// Starts a node: clients wait while little data loads, and get LOADING while much does.
///
/// # Errors
/// [`StartError`].
pub async fn start_node(options: NodeOptions) -> Result<Running, StartError> {
    start_node_with(options, Box::new(|| ())).await
}

/// As [`start_node`]; `on_listening` runs when the folder is locked and the sockets are bound, before data is loaded.
pub fn start_node_with<'a>(
    options: NodeOptions,
    on_listening: Box<dyn FnOnce() + Send + 'a>,
) -> BoxFuture<'a, Result<Running, StartError>> {
    Box::pin(async move {
        let lock = options.disk.lock_directory("").await.map_err(|error| {
            if error.kind() == io::ErrorKind::WouldBlock { StartError::Locked } else { StartError::Disk(error) }
        })?;
        let engine = open_configured_engine(&options).await?;
        let mut starting = StartingNode::new(options, None, engine)?;
        let group = PreparedGroup::at_start(&starting.node).await?;
        let node = starting.node.clone();
        let mut listen = || starting.listen(bind(&starting.config)?);
        let group = match group {
            Some(group) => Some(group.start(&node, listen).await?),
            None => listen().map(|()| None)?,
        };
        on_listening();
        let (store, started_s) = (starting.node.store(), starting.node.process().started_ms / 1000);
        store.snapshots().count_from(started_s, started_s);
        let aof = load_at_start(store, &starting.config).await?;
        if let Some(group) = group {
            group.note_loaded(&starting.node).await?;
        }
        let running = starting.run(aof, lock);
        running.start_replication();
        Ok(running)
    })
}

/// The number of threads that serve clients, for a node that starts now.
#[must_use]
pub fn core_count(config: &Config) -> usize {
    config.thread_count(core::available_cores(), simurgh_kernel::process::container_memory_limit())
}

async fn open_configured_engine(options: &NodeOptions) -> Result<Option<OpenedEngine>, RecoveryError> {
    let (config, disk) = (options.settings.config(), options.disk.as_ref());
    let place = AofLocation::in_config(&config);
    let Some(kind) = config.storage_engine.and_then(|name| name.parse().ok()) else {
        return if config.append_only { Ok(None) } else { check_without_engine(disk, &place).await.map(|()| None) };
    };
    let opened = open_engine((kind, options.open_engine.clone()), &config, disk, &place).await?;
    match opened.root().map(|root| root.is_for_cluster) {
        Some(is_for_cluster) if is_for_cluster != config.cluster.is_some() => {
            Err(RecoveryError::EngineMode { is_for_cluster })
        }
        Some(_) | None => Ok(Some(opened)),
    }
}
