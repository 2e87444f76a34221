//! The steps that every start shares, whether the data comes from the disk or from another process.

use super::cold_timer::ColdTimer;
use super::stop::Running;
use super::supervisor::supervise;
use super::{NodeOptions, StartError, core_count};
use simurgh_kernel::actor::{Actor, ActorCell, ActorStatus};
use simurgh_kernel::core::{Core, abort_on_panic};
use simurgh_kernel::disk::{DirectoryLock, LogFile};
use simurgh_kernel::net::{Address, Listener};
use simurgh_kernel::{blocking, time};
use simurgh_node::access::audit::AuditTrail;
use simurgh_node::access::tls::LoadedTls;
use simurgh_node::listening::{bind_http, close_unused};
use simurgh_node::{Node, NodeProcess};
use simurgh_protocol::config::{Config, IoBackend};
use simurgh_queries::Indexer;
use simurgh_replication::RoleActor;
use simurgh_storage::aof::seal::Sealer;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::{Checkpointer, OpenedEngine};
use simurgh_store::persistence::kept::KeptLog;
use simurgh_store::persistence::log_writer::{AofWriter, LogWriter, write_for};
use simurgh_store::persistence::snapshotter::Snapshotter;
use simurgh_store::stream::fresh_id;
use simurgh_store::stream::log::mode_of;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A node that has its threads and no data yet.
pub(super) struct StartingNode {
    pub node: Arc<Node>,
    /// The configuration before any client could change it.
    pub config: Config,
    cores: Arc<Vec<Core>>,
    listeners: Core,
    http_core: Option<Core>,
    log_core: Core,
    snapshot_core: Core,
    index_core: Core,
    /// With a storage engine, one for the checkpointer, which blocks on the disk, and one for the timer, which waits for shards.
    engine_cores: Vec<Core>,
}

impl StartingNode {
    /// With `earlier`, the node can take shards that were built for that store.
    pub fn new(
        options: NodeOptions,
        earlier: Option<&Store>,
        engine: Option<OpenedEngine>,
    ) -> Result<Self, StartError> {
        let NodeOptions { settings, config_file, disk, set_log_level, allocator, .. } = options;
        let mut config = settings.config();
        config.shards = earlier.map_or(config.shards, |earlier| earlier.layout.shards as u32);
        let core_count = core_count(&config);
        let tls = LoadedTls::load(&settings).map_err(StartError::Tls)?;
        let audit = AuditTrail::start(&settings).map_err(StartError::Audit)?;
        let mut store = Store::new(settings, &config, disk, allocator, core_count).map_err(StartError::Thread)?;
        if let Some(earlier) = earlier {
            store.set_hash_seed(earlier.hash_seed);
        }
        engine.into_iter().for_each(|engine| store.set_engine(engine));
        let (run_id, started_ms) = (fresh_id().as_str().to_owned(), time::wall_ms());
        let process = NodeProcess { run_id, started_ms, cores: core_count, config_file, set_log_level };
        let node = Arc::new(Node::new(store, process, audit));
        node.store.memory.startup.store(node.store.memory.allocated_bytes().unwrap_or(0), Ordering::Relaxed);
        let start = |name, index| Core::start(name, index).map_err(StartError::Thread);
        let cores = Arc::new((0..core_count).map(|index| start("core", index)).collect::<Result<Vec<_>, _>>()?);
        for core in cores.iter() {
            let (node, index) = (node.clone(), core.index());
            core.spawn(async {
                blocking::mark_serving_thread();
                // The first threads to ask get counters of their own, so the cores ask before any worker can.
                simurgh_store::stats::commands::thread_number();
            });
            if config.io_backend == IoBackend::Uring {
                core.spawn(start_ring(node.clone(), index));
            }
            // Without the relay, held replies would never be released.
            core.spawn(abort_on_panic(async move { node.store.log.relay(index).await }));
        }
        let listeners = start("listen", 0)?;
        // These are the only calls of `set`, so they cannot fail.
        let _ = node.cores.set(cores.clone());
        let _ = node.stats.turns.set(cores.iter().chain([&listeners]).map(Core::turns).collect());
        node.tls.replace(tls);
        let watched = node.clone();
        listeners.spawn(async move { watched.tls.watch_files(&watched.configuration).await });
        crate::sampling::start(&node, &listeners)?;
        let (log_core, snapshot_core, index_core) = (start("log", 0)?, start("snapshot", 0)?, start("index", 0)?);
        let engine_cores =
            if node.store.engine.is_some() { vec![start("engine", 0)?, start("engine", 1)?] } else { Vec::new() };
        Ok(Self { node, config, cores, listeners, http_core: None, log_core, snapshot_core, index_core, engine_cores })
    }

    /// Serves HTTP, and starts the supervisor with the timer and the listeners of `sockets`.
    pub async fn listen(&mut self, sockets: Vec<Listener>) -> Result<ActorCell, StartError> {
        let http_sockets = bind_http(&self.node.configuration.current().settings)?;
        close_unused()?;
        for address in sockets.iter().filter_map(|socket| socket.local_address().ok()) {
            match address {
                Address::Tcp(tcp) if tcp.port() == self.config.tls_port => {
                    tracing::info!("listening on {tcp} with TLS")
                }
                Address::Tcp(tcp) => tracing::info!("listening on {tcp}"),
                Address::Unix(path) => tracing::info!("listening on the Unix socket {path}"),
            }
        }
        self.http_core =
            crate::http::start(&self.node, &self.cores, &self.listeners, http_sockets).map_err(StartError::Thread)?;
        supervise(&self.node, sockets, &self.cores, &self.listeners).await
    }

    /// The shards have their data: starts the log writer on `file`, and the snapshotter.
    pub fn run(self, supervisor: ActorCell, (file, sealer): (Option<LogFile>, Sealer), lock: DirectoryLock) -> Running {
        let Self { node, config, cores, listeners, http_core, log_core, snapshot_core, index_core, engine_cores } =
            self;
        node.store.log.begin_at(sealer.position());
        node.store.log.set_mode(mode_of(&config));
        node.store.log.set_timestamps(config.aof_tells_time);
        let writing = Arc::new(simurgh_kernel::sync::Mutex::new(AofWriter::new(node.store.clone(), file, sealer)));
        spawn_supervised(&log_core, LogWriter, writing.clone(), supervisor.clone());
        for core in cores.iter() {
            core.spawn(abort_on_panic(write_for(writing.clone(), node.store.clone(), core.index())));
        }
        if let [checkpoint_core, timer_core] = &engine_cores[..] {
            spawn_supervised(checkpoint_core, Checkpointer, node.store.clone(), supervisor.clone());
            spawn_supervised(timer_core, ColdTimer, node.clone(), supervisor.clone());
        }
        spawn_supervised(&index_core, Indexer, node.clone(), supervisor.clone());
        snapshot_core.spawn(KeptLog::prune(node.store.clone()));
        spawn_supervised(&snapshot_core, Snapshotter, node.store.clone(), supervisor);
        node.store.loading.is_loading.store(false, Ordering::Release);
        node.listening.gate.open_after_loading();
        Running { node, cores, listeners, http_core, log_core, snapshot_core, index_core, engine_cores, writing, lock }
    }
}

/// Runs on a core before its first connection.
async fn start_ring(node: Arc<Node>, core: usize) {
    match simurgh_kernel::net::start_ring() {
        Ok(()) => node.stats.rings.add(1),
        Err(error) => tracing::warn!(
            "io-backend uring: the system refuses io_uring, so thread {core} uses epoll: {error}. It needs Linux 6.1, and a \
             container must allow it"
        ),
    }
}

fn spawn_supervised<A: Actor>(core: &Core, actor: A, arguments: A::Arguments, supervisor: ActorCell) {
    core.spawn(abort_on_panic(async move {
        let started = Actor::spawn_linked(None, actor, arguments, supervisor.clone()).await;
        // On a busy machine the supervisor can end before this thread runs. The task that waits for it stops the node.
        if supervisor.get_status() < ActorStatus::Draining {
            started.expect("an actor without a name starts");
        }
    }));
}

impl Running {
    /// The last step of a start.
    pub(super) fn start_replication(&self) {
        let supervisor = self.node.listening.supervisor().expect("the supervisor runs before the data is loaded");
        spawn_supervised(&self.cores[0], RoleActor, (self.node.clone(), simurgh_admin::dispatch), supervisor);
    }
}
