//! Starts a node: store, cores, listeners, log writer, snapshotter and timer.
//!
//! The binary and the simulator both call [`start_node`]. They differ only in the disk and in the kernel's runtime.

mod balance;
mod cold_eviction;
mod cold_removal;
mod cold_timer;
mod cron;
mod gathering;
pub mod handover;
mod liveness;
mod page_size;
pub mod preflight;
mod starting;
mod stop;

use crate::lifecycle::starting::StartingNode;
pub use crate::lifecycle::stop::Running;
use crate::sampling::CollectorError;
use simurgh_group::{GroupError, PreparedGroup};
use simurgh_kernel::disk::{DirectoryLock, Disk, LogFile};
use simurgh_kernel::net::tls::TlsError;
use simurgh_kernel::{core, random, time};
use simurgh_node::Node;
use simurgh_node::listening::{BindError, bind};
use simurgh_protocol::config::{Config, ConfigValues, LogLevel};
use simurgh_storage::Shard;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::seal::Sealer;
use simurgh_store::persistence::AofLocation;
use simurgh_store::persistence::engine::{EngineOpener, OpenedEngine, check_without_engine, open_engine};
use simurgh_store::persistence::loading::{PendingDefinitions, RecoveryError};
use simurgh_store::persistence::recovery::{RecoveredAof, load_checkpoint, load_snapshot, recover};
use simurgh_store::persistence::snapshotter::{discard_leftovers, discard_sync_files, flush_file_name};
use simurgh_store::shard::ShardMessage;
use simurgh_store::stats::allocator::Allocator;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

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
    /// Changes how much the process logs.
    pub set_log_level: Option<fn(LogLevel)>,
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
        let lock = lock_folder(options.disk.as_ref()).await?;
        let engine = open_configured_engine(&options).await?;
        let mut starting = StartingNode::new(options, None, engine)?;
        let group = PreparedGroup::at_start(&starting.node).await?;
        starting.listen(bind(&starting.config)?)?;
        let group = group.map(|group| group.start(&starting.node));
        on_listening();
        let aof = load_data(&starting.node, &starting.config).await.inspect_err(|_| {
        if starting.node.store.loading.is_member.load(Ordering::Relaxed) {
            tracing::warn!(
                "This node is in a group. If its files are damaged and the other nodes have the data, start it with an \
                 empty folder. Do not put a backup into this one"
            );
        }
    })?;
        if let Some(group) = group {
            group.note_loaded(&starting.node).await;
        }
        let running = starting.run(aof, lock);
        running.start_replication();
        Ok(running)
    })
}

/// Loads the data, from the append-only file if there is one, else from the last snapshot. Returns where records go on.
async fn load_data(node: &Arc<Node>, config: &Config) -> Result<(Option<LogFile>, Sealer), StartError> {
    node.store.snapshots.count_from(node.process.started_ms / 1000, node.process.started_ms / 1000);
    let started = time::monotonic_ns();
    let mut loaded = Shard::all(&node.store.layout);
    node.store.loading.started_ms.store(u64::try_from(time::wall_ms()).unwrap_or(0), Ordering::Relaxed);
    let (file, sealer, source) = if config.append_only {
        let RecoveredAof { file, sealer, earlier_bytes, manifest, stream } = recover(&node.store, &mut loaded).await?;
        node.store.stream.resume(stream);
        node.store.files.aof_earlier_size.store(earlier_bytes, Ordering::Relaxed);
        node.store.files.aof_base_size.store(earlier_bytes + file.length(), Ordering::Relaxed);
        *node.store.files.manifest() = Some(manifest);
        discard_leftovers(&node.store).await?;
        (Some(file), sealer, "append only file")
    } else {
        let found = if node.store.engine.as_ref().is_some_and(|engine| engine.root().is_some()) {
            Some(load_checkpoint(&node.store, &AofLocation::of(&node.store), &mut loaded).await?)
        } else {
            load_snapshot(&node.store, &mut loaded, PendingDefinitions::of(&node.store)).await?
        };
        let origin = found.map(|beside| {
            beside.definitions.install();
            beside.origin
        });
        let (origin, is_in_group) = (origin.unwrap_or_default(), node.store.commitment.is_in_group());
        node.store.stream.resume(if is_in_group { origin.after_snapshot_in_group() } else { origin.after_snapshot() });
        (None, Sealer::new(node.store.stream.head().offset, random::entropy_u64()), "disk")
    };
    // Removes the temporary file of an interrupted snapshot, if there is one.
    let _ = node.store.disk.unlink(&temporary_name(&config.names.db_file_name)).await;
    let _ = node.store.disk.unlink(&flush_file_name(&config.names.db_file_name)).await;
    discard_sync_files(&node.store).await;
    let keys: usize = loaded.iter().map(|shard| shard.keys()).sum();
    let mut held = node.store.shards.suspend().await;
    held.send(ShardMessage::Load(loaded));
    // The replicas of this primary still have the keys that expired while it was down, so the deletions join the stream.
    if file.is_none() && node.store.stream.has_backlog() && !node.configuration.current().config.import_mode {
        let mut expired = 0;
        held.send(ShardMessage::ExpireLoaded(&mut expired));
        node.store.loading.keys_expired.fetch_add(expired, Ordering::Relaxed);
        node.store.loading.keys_loaded.fetch_sub(expired, Ordering::Relaxed);
    }
    drop(held);
    let seconds = (time::monotonic_ns() - started) as f64 / 1e9;
    tracing::info!("DB loaded from {source}: {keys} keys in {seconds:.3} seconds");
    Ok((file, sealer))
}

/// The number of threads that serve clients: `threads`, or one for each processor.
#[must_use]
pub fn core_count(config: &Config) -> usize {
    if config.threads == 0 { core::available_cores() } else { config.threads as usize }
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

async fn lock_folder(disk: &dyn Disk) -> Result<DirectoryLock, StartError> {
    match disk.lock_directory("").await {
        Ok(lock) => Ok(lock),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(StartError::Locked),
        Err(error) => Err(StartError::Disk(error)),
    }
}
