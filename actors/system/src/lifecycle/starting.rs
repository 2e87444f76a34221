//! The steps that every start shares, whether the data comes from the disk or from another process.

use super::stop::Running;
use super::{NodeOptions, StartError, cold_timer, core_count, cron};
use crate::listener::serve_sockets;
use simurgh_kernel::core::Core;
use simurgh_kernel::disk::{DirectoryLock, LogFile};
use simurgh_kernel::huge_pages::SmallPages;
use simurgh_kernel::net::{Address, Listener};
use simurgh_kernel::{blocking, processors, time};
use simurgh_log::fresh_id;
use simurgh_node::access::audit::AuditTrail;
use simurgh_node::access::last_guard;
use simurgh_node::access::tls::LoadedTls;
use simurgh_node::listening::{bind_http, close_unused};
use simurgh_node::{Node, NodeProcess};
use simurgh_protocol::config::{Config, IoBackend};
use simurgh_queries::start_indexer;
use simurgh_storage::aof::seal::Sealer;
use simurgh_store::news::Topic;
use simurgh_store::persistence::engine::{OpenedEngine, checkpointer};
use simurgh_store::persistence::{Store, snapshotter};
use simurgh_store::shard::shrinking;
use simurgh_store::{log_host, services};
use std::sync::Arc;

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
        let NodeOptions { settings, config_file, disk, configure_log, allocator, .. } = options;
        let mut config = settings.config();
        config.shards = earlier.map_or(config.shards, |earlier| earlier.layout().shards as u32);
        let core_count = core_count(&config);
        let tls = LoadedTls::load(&settings).map_err(StartError::Tls)?;
        last_guard::record(&settings);
        let mut store = Store::new(settings, &config, disk, allocator, core_count).map_err(StartError::Thread)?;
        let audit = AuditTrail::start(&store.configuration().current().settings, store.supervisor())
            .map_err(StartError::Audit)?;
        if let Some(earlier) = earlier {
            store.inherit_layout(earlier);
        }
        engine.into_iter().for_each(|engine| store.set_engine(engine));
        let (run_id, started_ms) = (fresh_id().as_str().to_owned(), time::wall_ms());
        let process = NodeProcess { run_id, started_ms, cores: core_count, config_file, configure_log };
        let node = Node::new(store, process, audit, simurgh_replication::role::new_owner);
        node.store().memory().measure_startup();
        let start = |name, index| Core::start(name, index).map_err(StartError::Thread);
        let cores = Arc::new((0..core_count).map(|index| start("core", index)).collect::<Result<Vec<_>, _>>()?);
        for core in cores.iter() {
            let index = core.index();
            core.spawn(async move {
                allocator.inspect(|allocator| (allocator.use_arena)(index));
                blocking::mark_serving_thread();
                // The first threads to ask get counters of their own, so the cores ask before any worker can.
                simurgh_store::stats::commands::thread_number();
            });
            if config.io_backend == IoBackend::Uring {
                core.spawn(start_ring(node.clone(), core.index()));
            }
        }
        pin_cores(&cores, &config);
        let listeners = start("listen", 0)?;
        node.cores().note_started(cores.clone());
        // This is the only call of `set`, so it cannot fail.
        let _ = node.stats().turns.set(cores.iter().chain([&listeners]).map(Core::turns).collect());
        node.tls().replace(tls);
        let supervisor = node.store().supervisor();
        listeners.spawn(supervisor.clone().run());
        let watch = |node: Arc<Node>| async move { node.tls().watch_files(node.configuration()).await };
        listeners.spawn(supervisor.restarting(services::TLS_WATCH, node.clone(), watch));
        crate::sampling::start(&node, &listeners)?;
        let (log_core, snapshot_core, index_core) = (start("log", 0)?, start("snapshot", 0)?, start("index", 0)?);
        let engine_cores =
            if node.store().engine().is_some() { vec![start("engine", 0)?, start("engine", 1)?] } else { Vec::new() };
        Ok(Self { node, config, cores, listeners, http_core: None, log_core, snapshot_core, index_core, engine_cores })
    }

    /// Serves HTTP, and starts the timer and the listeners of `sockets`.
    pub fn listen(&mut self, sockets: Vec<Listener>) -> Result<(), StartError> {
        let http_sockets = bind_http(&self.node.configuration().current().settings)?;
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
        self.http_core = crate::http::start(&self.node, &self.listeners, http_sockets).map_err(StartError::Thread)?;
        let (node, supervisor) = (&self.node, self.node.store().supervisor());
        self.listeners.spawn(supervisor.task(services::SOCKETS, serve_sockets(node.clone(), node.listening().begin())));
        self.listeners.spawn(supervisor.restarting(services::TIMER, node.clone(), cron::run));
        self.listeners.spawn(supervisor.restarting(services::LEARNER, node.store().shards().clone(), shrinking::learn));
        // The timer's first step chooses the size of pages. No huge page may come before it.
        let small_pages = SmallPages::begin();
        self.listeners.spawn(async move { drop(small_pages) });
        node.listening().add(sockets);
        Ok(())
    }

    /// The shards have their data: starts the log writer on `file`, and the snapshotter.
    pub fn run(self, (file, sealer): (Option<LogFile>, Sealer), lock: DirectoryLock) -> Running {
        let Self { node, config, cores, listeners, http_core, log_core, snapshot_core, index_core, engine_cores } =
            self;
        log_host::start_writer(node.store(), &config, (file, sealer), &log_core, &cores);
        if let [checkpoint_core, timer_core] = &engine_cores[..] {
            checkpointer::start(node.store(), checkpoint_core);
            timer_core.spawn(node.store().supervisor().restarting(services::COLD_TIMER, node.clone(), cold_timer::run));
        }
        start_indexer(&node, &index_core);
        snapshotter::start(node.store(), &snapshot_core);
        node.store().loading().end_start();
        node.store().news().announce(Topic::State);
        node.listening().switch.open_after_loading();
        let background = [log_core, snapshot_core, index_core].into_iter().chain(engine_cores).collect();
        Running { node, cores, listeners, http_core, background, lock }
    }
}

/// Follows `server-cpulist`. As in Redis, a list that does not fit the machine does not stop the start.
fn pin_cores(cores: &[Core], config: &Config) {
    let Some(listed) = &config.pinned_processors else {
        return tracing::warn!("server-cpulist is no list of processors such as 0-7:2,9, so no thread is pinned");
    };
    for (core, &processor) in cores.iter().zip(listed.iter().cycle()) {
        core.spawn(async move {
            if let Err(error) = processors::pin_thread(processor) {
                tracing::warn!(
                    "server-cpulist: a thread cannot be pinned to processor {processor}, so it runs on any: {error}"
                );
            }
        });
    }
}

/// Runs on a core before its first connection.
async fn start_ring(node: Arc<Node>, core: usize) {
    match simurgh_kernel::net::start_ring(true) {
        Ok(()) => node.stats().rings.add(1),
        Err(error) => tracing::warn!(
            "io-backend uring: the system refuses io_uring, so thread {core} uses epoll: {error}. It needs Linux 6.1, and a \
             container must allow it"
        ),
    }
}

impl Running {
    /// The last step of a start.
    pub(super) fn start_replication(&self) {
        simurgh_replication::start_role(&self.node, simurgh_admin::dispatch, &self.cores[0]);
    }
}
