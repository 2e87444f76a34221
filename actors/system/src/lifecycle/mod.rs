//! Starts a node: store, cores, listeners, log writer, snapshotter and timer.
//!
//! The binary and the simulator both call [`Node::start`]. They differ only in the disk and in the kernel's runtime.

mod cron;
mod liveness;
mod prefix_count;
pub(crate) mod stop;
mod supervisor;

use crate::access::audit::AuditTrail;
use crate::access::tls::LoadedTls;
use crate::lifecycle::stop::Running;
use crate::lifecycle::supervisor::supervise;
use crate::listening::{BindError, bind, bind_http, close_unused};
use crate::node::{Node, NodeProcess};
use crate::persistence::Store;
use crate::persistence::loading::{PendingLibraries, RecoveryError};
use crate::persistence::log_writer::{AofWriter, LogWriter, SharedAofWriter, write_for};
use crate::persistence::recovery::{RecoveredAof, load_snapshot, recover};
use crate::persistence::snapshotter::Snapshotter;
use crate::replication::{follow_primaries, run_heartbeat};
use crate::sampling::CollectorError;
use crate::shards::hold_all;
use crate::stats::allocator::Allocator;
use crate::stream::fresh_id;
use crate::stream::log::mode_of;
use simurgh_kernel::actor::{Actor, ActorCell};
use simurgh_kernel::core::{self, Core, abort_on_panic};
use simurgh_kernel::disk::{DirectoryLock, Disk};
use simurgh_kernel::net::tls::TlsError;
use simurgh_kernel::{random, time};
use simurgh_protocol::config::{Config, ConfigValues, LogLevel};
use simurgh_storage::Shard;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::seal::Sealer;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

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
        "cannot start a thread: {0}. Raise the limits of open files and processes (ulimit -n, -u), or lower threads"
    )]
    Thread(io::Error),
    #[error("internal error, please report it: the listeners did not start: {0}")]
    Actor(String),
    #[error("Failed to configure TLS: {0}")]
    Tls(TlsError),
    #[error("cannot write the audit file {0}. Set audit-file to a name in a folder that this user may write")]
    Audit(io::Error),
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    Collector(#[from] CollectorError),
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
}

impl Node {
    /// Starts a node: clients wait while little data loads, and get LOADING while much does.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start(options: NodeOptions) -> Result<Running, StartError> {
        Self::start_with(options, || ()).await
    }

    /// As [`Node::start`]; `on_listening` runs when the folder is locked and the sockets are bound, before data is loaded.
    pub async fn start_with(options: NodeOptions, on_listening: impl FnOnce()) -> Result<Running, StartError> {
        let lock = lock_folder(options.disk.as_ref()).await?;
        let config = options.settings.config();
        let core_count = if config.threads == 0 { core::available_cores() } else { config.threads as usize };
        let NodeOptions { settings, config_file, disk, set_log_level, allocator } = options;
        let tls = LoadedTls::load(&settings).map_err(StartError::Tls)?;
        let audit = AuditTrail::start(&settings).map_err(StartError::Audit)?;
        let store = Store::new(settings, &config, disk, allocator, core_count).map_err(StartError::Thread)?;
        let (run_id, started_ms) = (fresh_id().as_str().to_owned(), time::wall_ms());
        let node = Arc::new(Self::new(
            store,
            NodeProcess { run_id, started_ms, cores: core_count, config_file, set_log_level },
            audit,
        ));
        node.store.memory.startup.store(node.store.memory.allocated_bytes().unwrap_or(0), Ordering::Relaxed);
        let cores: Result<Vec<Core>, _> = (0..core_count).map(|index| Core::start("core", index)).collect();
        let cores = Arc::new(cores.map_err(StartError::Thread)?);
        for core in cores.iter() {
            let (node, index) = (node.clone(), core.index());
            // Without the relay, held replies would never be released.
            core.spawn(abort_on_panic(async move { node.store.log.relay(index).await }));
        }
        let listeners = Core::start("listen", 0).map_err(StartError::Thread)?;
        // This is the only `set`, so it cannot fail.
        let _ = node.stats.turns.set(cores.iter().chain([&listeners]).map(Core::turns).collect());
        node.tls.replace(tls);
        let watched = node.clone();
        listeners.spawn(async move { watched.tls.watch_files(&watched.configuration).await });
        crate::sampling::start(&node, &listeners)?;
        let http_sockets = bind_http(&node.configuration.current().settings)?;
        let http_core = crate::http::start(&node, &cores, http_sockets).map_err(StartError::Thread)?;
        let supervisor = supervise(&node, bind(&config)?, &cores, &listeners).await?;
        close_unused()?;
        on_listening();
        node.store.persistence.state().last_save_s = node.process.started_ms / 1000;
        let (log_core, writing) = Self::load(&node, &config, supervisor.clone()).await?;
        for core in cores.iter() {
            core.spawn(abort_on_panic(write_for(writing.clone(), node.store.clone(), core.index())));
        }
        let snapshot_core = Core::start("snapshot", 0).map_err(StartError::Thread)?;
        let arguments = node.store.clone();
        snapshot_core.spawn(abort_on_panic(async move {
            let started = Actor::spawn_linked(None, Snapshotter, arguments, supervisor).await;
            started.expect("an actor without a name starts");
        }));
        node.store.loading.is_loading.store(false, Ordering::Release);
        cores[0].spawn(abort_on_panic(follow_primaries(node.clone(), crate::commands::dispatch)));
        listeners.spawn(abort_on_panic(run_heartbeat(node.clone())));
        Ok(Running { node, cores, listeners, http_core, log_core, snapshot_core, _lock: lock })
    }

    /// Loads the data, from the log if there is one, else from the last snapshot, and starts the log writer.
    async fn load(
        node: &Arc<Self>,
        config: &Config,
        supervisor: ActorCell,
    ) -> Result<(Core, SharedAofWriter), StartError> {
        let started = time::monotonic_ns();
        let mut loaded = Shard::all(&node.store.layout);
        node.store.loading.started_ms.store(u64::try_from(time::wall_ms()).unwrap_or(0), Ordering::Relaxed);
        let (file, sealer, source) = if config.append_only {
            let RecoveredAof { file, sealer, earlier_bytes, manifest, stream } =
                recover(&node.store, &mut loaded).await?;
            node.store.stream.resume(stream);
            node.store.persistence.aof_earlier_size.store(earlier_bytes, Ordering::Relaxed);
            node.store.persistence.aof_base_size.store(earlier_bytes + file.length(), Ordering::Relaxed);
            node.store.persistence.state().manifest = Some(manifest);
            crate::persistence::discard_leftovers(&node.store).await?;
            (Some(file), sealer, "append only file")
        } else {
            let found = load_snapshot(&node.store, &mut loaded, PendingLibraries::of(&node.store)).await?;
            let origin = found.map(|beside| {
                beside.functions.install();
                beside.origin
            });
            node.store.stream.resume(origin.unwrap_or_default().after_snapshot());
            (None, Sealer::new(node.store.stream.head().offset, random::entropy_u64()), "disk")
        };
        // Removes the temporary file of an interrupted snapshot, if there is one.
        let _ = node.store.disk.unlink(&temporary_name(&config.db_file_name)).await;
        crate::persistence::discard_sync_files(&node.store).await;
        let keys: usize = loaded.iter().map(|shard| shard.keys()).sum();
        let mut held = hold_all(&node.store.shards).await;
        for (index, shard) in loaded.into_iter().enumerate() {
            *held.get(index) = shard;
        }
        drop(held);
        let seconds = (time::monotonic_ns() - started) as f64 / 1e9;
        tracing::info!("DB loaded from {source}: {keys} keys in {seconds:.3} seconds");
        node.store.log.begin_at(sealer.position());
        node.store.log.set_mode(mode_of(config));
        node.store.log.set_timestamps(config.aof_tells_time);
        let log_core = Core::start("log", 0).map_err(StartError::Thread)?;
        let writing = Arc::new(simurgh_kernel::sync::Mutex::new(AofWriter::new(node.store.clone(), file, sealer)));
        let shared = writing.clone();
        log_core.spawn(abort_on_panic(async move {
            let started = Actor::spawn_linked(None, LogWriter, shared, supervisor).await;
            started.expect("an actor without a name starts");
        }));
        Ok((log_core, writing))
    }
}

async fn lock_folder(disk: &dyn Disk) -> Result<DirectoryLock, StartError> {
    match disk.lock_directory("").await {
        Ok(lock) => Ok(lock),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(StartError::Locked),
        Err(error) => Err(StartError::Disk(error)),
    }
}
