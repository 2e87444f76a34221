//! A node, wired in one readable place: shards, cores, log, listeners, timers.
//!
//! [`Node::start`] is what `main` calls and what the simulator calls; the only differences are the disk that is handed in and
//! what the kernel's seam stands on.

use crate::ahead::Company;
use crate::bind::{Listening, bind};
use crate::client::Client;
use crate::clients::{ClientShared, Clients};
use crate::command_stats::CommandStats;
use crate::commands::acl_log::AclLog;
use crate::commands::commandlog::CommandLogs;
use crate::commands::latency::LatencyMonitor;
use crate::configuration::Configuration;
use crate::loading::Functions;
pub use crate::loading::Loading;
use crate::log::{CONGESTED_BYTES, Log, Mode};
use crate::log_writer::{LogWriter, SharedWriting, Writing, write_for};
use crate::memory::{Allocator, Gauge};
use crate::persistence::Persistence;
use crate::persistence::snapshotter::Snapshotter;
use crate::pubsub::PubSub;
pub use crate::recovery::RecoveryError;
use crate::recovery::{Recovered, load_snapshot, recover, stream_after};
use crate::replication::{Replication, fresh_id};
pub use crate::running::{Running, Shutdown};
use crate::samples::Samples;
use crate::stats::Stats;
use crate::supervisor::supervise;
use crate::tracking::Tracking;
use simurgh_kernel::actor::{Actor, ActorCell};
use simurgh_kernel::core::{self, Core, Turns, TurnsSoFar, abort_on_panic};
use simurgh_kernel::disk::{DirectoryLock, Disk};
use simurgh_kernel::mailbox::Mailboxes;
use simurgh_kernel::sync::Notify;
use simurgh_kernel::{random, time};
use simurgh_protocol::command::Renames;
use simurgh_protocol::config::{AppendFsync, Config, LogLevel, Settings};
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::seal::Sealer;
use simurgh_storage::{Discarded, KeyHasher, Layout, Shard};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

/// How many shards each thread gets, so that two threads seldom meet at one.
const SHARDS_PER_CORE: usize = 8;
/// How often a busy shard is tried before a client queues there. Nothing to gain where one thread does everything.
const SPINS: u32 = 200;

/// What a node is started with.
pub struct Options {
    /// The configuration.
    pub settings: Settings,
    /// Where CONFIG REWRITE writes, if there is such a file.
    pub config_file: Option<String>,
    /// The data folder.
    pub disk: Arc<dyn Disk>,
    /// Changes how much the process logs.
    pub set_log_level: Option<fn(LogLevel)>,
    /// The allocator, where there is one to ask. Without it the keyspace's count of bytes serves.
    pub allocator: Option<Allocator>,
}

/// A node.
pub struct Node {
    /// Forty hexadecimal digits, new at each start.
    pub run_id: String,
    /// What its stream of changes is called.
    pub replication: Replication,
    /// When it started, in milliseconds of Unix time.
    pub started_ms: i64,
    /// Where its random numbers begin.
    pub seed: u64,
    /// The configuration.
    pub configuration: Configuration,
    /// `rename-command`, which is fixed at the start.
    pub renames: Renames,
    /// Held by who changes the configuration or writes its file, so that one happens after the other.
    pub setting: Mutex<()>,
    /// Where CONFIG REWRITE writes.
    pub config_file: Option<String>,
    /// The data folder.
    pub disk: Arc<dyn Disk>,
    /// Slots, shards, databases.
    pub layout: Layout,
    /// The shards.
    pub shards: Mailboxes<Shard, Client>,
    pub(crate) company: Company,
    /// Number of cores that serve connections.
    pub cores: usize,
    /// What the loops of those have done, and behind them that of listeners and timers.
    pub turns: OnceLock<Vec<Arc<Turns>>>,
    /// The log.
    pub log: Log,
    /// The length of the file that the log is written to, in bytes.
    pub aof_size: AtomicU64,
    /// The length of the log's files before that one.
    pub aof_earlier_size: AtomicU64,
    /// The length of all of them at the start.
    pub aof_base_size: AtomicU64,
    /// Snapshots and rewrites.
    pub persistence: Persistence,
    pub(crate) log_closed: Notify,
    /// Who is connected.
    pub clients: Clients,
    pub(crate) listening: Listening,
    /// Who listens to what.
    pub pubsub: PubSub,
    /// Who is to hear of changed keys.
    pub tracking: Tracking,
    /// Counters.
    pub stats: Stats,
    /// Counters of each command.
    pub command_stats: CommandStats,
    /// What the timer notes.
    pub samples: Samples,
    /// COMMANDLOG, and SLOWLOG.
    pub command_logs: CommandLogs,
    /// ACL LOG.
    pub acl_log: Mutex<AclLog>,
    /// LATENCY.
    pub latency: Mutex<LatencyMonitor>,
    /// The clients that are MONITORs.
    pub monitors: Mutex<Vec<Arc<ClientShared>>>,
    /// How many there are, to be looked at without the lock.
    pub monitor_count: AtomicU64,
    /// Whether keys expire by themselves (DEBUG SET-ACTIVE-EXPIRE).
    pub expires_actively: AtomicBool,
    /// Whether the timer does nothing (DEBUG PAUSE-CRON).
    pub cron_paused: AtomicBool,
    /// Until when nothing is executed (DEBUG SLEEP), by the monotonic clock.
    pub stands_still_until_ns: AtomicU64,
    /// Whether clients give back the buffers of replies that have been sent (DEBUG REPLYBUFFER RESIZING).
    pub gives_replies_back: AtomicBool,
    /// Start-up.
    pub loading: Loading,
    /// Stopping.
    pub shutdown: Shutdown,
    /// Scripts.
    pub scripting: crate::scripting::Scripting,
    /// CLIENT PAUSE.
    pub pause: crate::commands::pause::Pause,
    pub(crate) set_log_level: Option<fn(LogLevel)>,
    /// The memory in use, and who must go when it is too much.
    pub memory: Gauge,
    /// The allocator, where there is one to ask.
    pub allocator: Option<Allocator>,
    reaper: Core,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Node({})", self.run_id)
    }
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
    #[error("Could not create server TCP listening socket {address}: {error}. {}", crate::bind::advice(.error))]
    Bind { address: String, error: io::Error },
    #[error(
        "Failed opening Unix socket {path}: {error}. Set unixsocket to an unused name in a folder that this user may write"
    )]
    UnixSocket { path: String, error: io::Error },
    #[error("Configured to not listen anywhere; set port and bind, or unixsocket")]
    NoAddress,
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
}

impl Node {
    /// Starts a node: clients wait while little data loads, and get LOADING while much does.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start(options: Options) -> Result<Running, StartError> {
        Self::start_with(options, || ()).await
    }

    /// As [`Node::start`]; `on_listening` runs when the folder is locked and the sockets are bound, before data is loaded.
    pub async fn start_with(options: Options, on_listening: impl FnOnce()) -> Result<Running, StartError> {
        let lock = lock_folder(options.disk.as_ref()).await?;
        let config = options.settings.config();
        let core_count = if config.threads == 0 { core::available_cores() } else { config.threads as usize };
        let node = Arc::new(Self::new(options, &config, core_count)?);
        node.memory.startup.store(node.allocated_bytes().unwrap_or(0), Ordering::Relaxed);
        let cores: Result<Vec<Core>, _> = (0..core_count).map(|index| Core::start("core", index)).collect();
        let cores = Arc::new(cores.map_err(StartError::Thread)?);
        for core in cores.iter() {
            let (node, index) = (node.clone(), core.index());
            // Without it replies that wait would wait for ever.
            core.spawn(abort_on_panic(async move { node.log.relay(index).await }));
        }
        let listeners = Core::start("listen", 0).map_err(StartError::Thread)?;
        // Nobody has set it before.
        let _ = node.turns.set(cores.iter().chain([&listeners]).map(Core::turns).collect());
        let supervisor = supervise(&node, bind(&config)?, &cores, &listeners).await?;
        on_listening();
        node.persistence.state().last_save_s = node.started_ms / 1000;
        let (log_core, writing) = Self::load(&node, &config, supervisor.clone()).await?;
        for core in cores.iter() {
            core.spawn(abort_on_panic(write_for(writing.clone(), node.clone(), core.index())));
        }
        let snapshot_core = Core::start("snapshot", 0).map_err(StartError::Thread)?;
        let arguments = node.clone();
        snapshot_core.spawn(abort_on_panic(async move {
            let started = Actor::spawn_linked(None, Snapshotter, arguments, supervisor).await;
            started.expect("an actor without a name starts");
        }));
        node.loading.is_loading.store(false, Ordering::Release);
        Ok(Running { node, cores, listeners, log_core, snapshot_core, _lock: lock })
    }

    pub(crate) fn new(options: Options, config: &Config, core_count: usize) -> Result<Self, StartError> {
        let seed = random::entropy_u64();
        let default_shards = if core_count == 1 { 1 } else { core_count * SHARDS_PER_CORE };
        let shard_count = if config.shards == 0 { default_shards } else { config.shards as usize };
        let shard_count = shard_count.min(simurgh_kernel::mailbox::MAILBOXES_MAX);
        let layout = Layout {
            shards: shard_count,
            databases: config.databases as usize,
            hasher: KeyHasher::new(random::entropy_u64()),
        };
        let spins = if core_count == 1 { 0 } else { SPINS };
        let capacity = config.max_clients as usize + 64;
        Ok(Self {
            replication: Replication::new(),
            run_id: fresh_id().as_str().to_owned(),
            started_ms: time::wall_ms(),
            seed,
            renames: options.settings.renames().clone(),
            configuration: Configuration::new(options.settings),
            setting: Mutex::new(()),
            config_file: options.config_file,
            disk: options.disk,
            shards: Mailboxes::new(Shard::all(&layout), capacity, spins),
            company: Company::default(),
            layout,
            cores: core_count,
            turns: OnceLock::new(),
            log: Log::new(core_count),
            aof_size: AtomicU64::new(0),
            aof_earlier_size: AtomicU64::new(0),
            aof_base_size: AtomicU64::new(0),
            persistence: Persistence::default(),
            log_closed: Notify::new(),
            clients: Clients::default(),
            listening: Listening::default(),
            pubsub: PubSub::default(),
            tracking: Tracking::default(),
            stats: Stats::default(),
            command_stats: CommandStats::new(core_count),
            samples: Samples::default(),
            command_logs: CommandLogs::default(),
            acl_log: Mutex::default(),
            latency: Mutex::default(),
            monitors: Mutex::default(),
            monitor_count: AtomicU64::new(0),
            expires_actively: AtomicBool::new(true),
            cron_paused: AtomicBool::new(false),
            stands_still_until_ns: AtomicU64::new(0),
            gives_replies_back: AtomicBool::new(true),
            loading: Loading { is_loading: AtomicBool::new(true), ..Loading::default() },
            shutdown: Shutdown::default(),
            scripting: crate::scripting::Scripting::default(),
            pause: crate::commands::pause::Pause::default(),
            set_log_level: options.set_log_level,
            memory: Gauge::new(shard_count),
            allocator: options.allocator,
            reaper: Core::start("reaper", 0).map_err(StartError::Thread)?,
        })
    }

    /// Loads the data, from the log if there is one, else from the last snapshot, and starts the log writer.
    async fn load(
        node: &Arc<Self>,
        config: &Config,
        supervisor: ActorCell,
    ) -> Result<(Core, SharedWriting), StartError> {
        let started = time::monotonic_ns();
        let mut loaded = Shard::all(&node.layout);
        node.loading.started_ms.store(u64::try_from(time::wall_ms()).unwrap_or(0), Ordering::Relaxed);
        let (file, sealer, source) = if config.append_only {
            let Recovered { file, sealer, earlier_bytes, manifest, lineage } = recover(node, &mut loaded).await?;
            node.replication.set(lineage);
            node.aof_earlier_size.store(earlier_bytes, Ordering::Relaxed);
            node.aof_base_size.store(earlier_bytes + file.length(), Ordering::Relaxed);
            node.persistence.state().manifest = Some(manifest);
            crate::persistence::discard_leftovers(node).await?;
            (Some(file), sealer, "append only file")
        } else {
            let found = load_snapshot(node, &mut loaded, Functions::of(node)).await?;
            let origin = found.and_then(|beside| {
                beside.functions.install();
                beside.origin
            });
            let offset = origin.as_ref().map_or(0, |(_, offset)| *offset);
            node.replication.set(stream_after(origin));
            (None, Sealer::new(offset, random::entropy_u64()), "disk")
        };
        // What a snapshot that was killed has left; nobody minds if there is none.
        let _ = node.disk.unlink(&temporary_name(&config.db_file_name)).await;
        let keys: usize = loaded.iter().map(|shard| shard.keys()).sum();
        let mut held = crate::shard::hold_all(node).await;
        for (index, shard) in loaded.into_iter().enumerate() {
            *held.get(index) = shard;
        }
        drop(held);
        let seconds = (time::monotonic_ns() - started) as f64 / 1e9;
        tracing::info!("DB loaded from {source}: {keys} keys in {seconds:.3} seconds");
        node.log.begin_at(sealer.position());
        node.log.set_mode(mode_of(config));
        node.log.set_tells_time(config.aof_tells_time);
        let log_core = Core::start("log", 0).map_err(StartError::Thread)?;
        let writing = Arc::new(simurgh_kernel::sync::Mutex::new(Writing::new(node.clone(), file, sealer)));
        let shared = writing.clone();
        log_core.spawn(abort_on_panic(async move {
            let started = Actor::spawn_linked(None, LogWriter, shared, supervisor).await;
            started.expect("an actor without a name starts");
        }));
        Ok((log_core, writing))
    }

    /// What the loops of all cores have done together.
    #[must_use]
    pub fn turns_so_far(&self) -> TurnsSoFar {
        self.turns.get().into_iter().flatten().fold(TurnsSoFar::default(), |sum, turns| sum.and(turns.so_far()))
    }

    /// Bytes in use by the allocator's count, where there is one.
    #[must_use]
    pub fn allocated_bytes(&self) -> Option<usize> {
        self.allocator.map(|allocator| (allocator.allocated)())
    }

    /// What allocates.
    #[must_use]
    pub fn allocator_name(&self) -> &'static str {
        if self.allocator.is_some() { "jemalloc" } else { "libc" }
    }

    /// Whether the log or a snapshot has fallen so far behind that nothing more should be read from clients.
    #[must_use]
    pub fn is_congested(&self) -> bool {
        self.log.backlog() > CONGESTED_BYTES || self.persistence.handed_bytes() > CONGESTED_BYTES as u64
    }

    /// Frees what was taken out of databases, off the path.
    pub(crate) fn discard(self: &Arc<Self>, discarded: Vec<Discarded>) {
        let objects = discarded.iter().map(Discarded::objects).sum::<usize>() as u64;
        self.stats.lazyfree_pending.fetch_add(objects, Ordering::Relaxed);
        let node = self.clone();
        self.reaper.spawn(async move {
            drop(discarded);
            node.stats.lazyfree_pending.fetch_sub(objects, Ordering::Relaxed);
            node.stats.lazyfreed_objects.add(objects);
        });
    }

    /// A connection has ended: its watches end, and its wait for a key.
    pub(crate) async fn leave(&self, mut client: Box<Client>) {
        if let Some(waiter) = client.abandon_wait() {
            self.forget_waiter(&waiter).await;
        }
        let shards = client.watch.shards();
        if shards == 0 {
            return;
        }
        let mut tries = 0;
        loop {
            if let Some(mut held) = self.shards.try_hold(shards) {
                return client.watch.end(&self.layout, &mut crate::shard::HeldShards(&mut held));
            }
            crate::shard::wait(&mut tries).await;
        }
    }

    /// Removes a client from the registry.
    pub(crate) fn forget_client(&self, shared: &Arc<ClientShared>) {
        self.clients.remove(shared.id);
        crate::memory::forget(self, shared);
        self.pubsub.unsubscribe_all(&self.layout.hasher, shared);
        self.tracking.end(shared);
        if shared.is_monitor.load(Ordering::Relaxed) {
            crate::commands::monitor::forget(self, shared);
        }
    }

    /// The node cannot go on: it stops here rather than acknowledge what may be lost. Recovery goes by what is on the disk.
    pub(crate) async fn fail(&self, why: &str) -> ! {
        tracing::error!("{why}; the server stops, so that nothing is acknowledged that may not be on the disk");
        core::abort_node()
    }
}

/// What replies promise, by `appendonly` and `appendfsync`.
pub(crate) fn mode_of(config: &Config) -> Mode {
    if !config.append_only {
        return Mode::Off;
    }
    match config.append_fsync {
        AppendFsync::Always => Mode::Always,
        AppendFsync::Write => Mode::Write,
        AppendFsync::EverySecond => Mode::EverySecond,
        AppendFsync::No => Mode::No,
    }
}

async fn lock_folder(disk: &dyn Disk) -> Result<DirectoryLock, StartError> {
    match disk.lock_directory("").await {
        Ok(lock) => Ok(lock),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(StartError::Locked),
        Err(error) => Err(StartError::Disk(error)),
    }
}
