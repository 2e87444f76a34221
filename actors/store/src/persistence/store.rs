//! The data of a node: its shards in memory, their stream of changes, and their files.

use super::manifest_file::AofFiles;
use super::replacement::Replacement;
use super::snapshotter::Snapshots;
use crate::configuration::Configuration;
use crate::control::idleness::Idleness;
use crate::control::pause::Pause;
use crate::control::shutdown::Shutdown;
use crate::indexes::Indexes;
use crate::memory::gauge::{ExemptMemory, Gauge};
use crate::memory::reaper::Reaper;
use crate::news::{News, Topic};
use crate::persistence::engine::{OpenedEngine, StorageEngine};
use crate::persistence::loading::LoadProgress;
use crate::role::{AckRequests, Replication, RolePublisher};
use crate::services;
use crate::shard::context::{ShardContext, SharedParts};
use crate::shard::{ShardMailbox, ShardMessage};
use crate::stats::Stats;
use crate::stats::allocator::Allocator;
use simurgh_kernel::actor::{ServiceFigures, Supervisor};
use simurgh_kernel::disk::Disk;
use simurgh_kernel::queued_lock::Tuning;
use simurgh_kernel::{core, random, time};
use simurgh_log::{BacklogLimits, Log};
use simurgh_protocol::SHARDS_MAX;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_protocol::knobs::Knob;
use simurgh_script_registry::Scripting;
use simurgh_storage::cold::Tier;
use simurgh_storage::{KeyHasher, Layout};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// How many shards each thread gets, so that two threads seldom meet at one.
const SHARDS_PER_CORE: usize = 32;

/// For how long a busy shard is tried before a client queues there, which costs it its caches and a wake-up. One thread never tries.
const SPIN: Duration = Duration::from_micros(20);

/// From this many shards on, a hold costs less through the queue than lock by lock.
const WIDE_SHARDS: usize = 12;

/// All that loading and saving need. A store knows no client, so the offline tools use one without a node.
pub struct Store {
    pub(crate) shards: Arc<ShardMailbox>,
    pub(crate) layout: Layout,
    hash_seed: u64,
    pub(crate) memory: Arc<Gauge>,
    pub(crate) log: Arc<Log>,
    pub(crate) replication: Arc<Replication>,
    /// `None` once a node has taken it. A store without a node keeps the role of its configuration.
    role_publisher: Option<RolePublisher>,
    pub(super) acks: Arc<AckRequests>,
    pub(super) replacement: Arc<Replacement>,
    pub(crate) idleness: Arc<Idleness>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) engine: Option<Arc<StorageEngine>>,
    pub(crate) files: Arc<AofFiles>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) news: Arc<News>,
    pub(crate) supervisor: Arc<Supervisor>,
    pub(crate) loading: Arc<LoadProgress>,
    pub(crate) pause: Arc<Pause>,
    pub(crate) shutdown: Arc<Shutdown>,
    pub(crate) scripting: Arc<Scripting>,
    pub(crate) indexes: Arc<Indexes>,
    pub(crate) configuration: Arc<Configuration>,
    pub(crate) stats: Arc<Stats>,
}

/// The parts that other crates use. An actor takes its handles from here when it starts.
impl Store {
    #[inline]
    pub fn shards(&self) -> &Arc<ShardMailbox> {
        &self.shards
    }

    /// The numbers of shards and databases, and the hash that places keys.
    #[inline]
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    #[inline]
    pub fn memory(&self) -> &Arc<Gauge> {
        &self.memory
    }

    #[inline]
    pub fn log(&self) -> &Arc<Log> {
        &self.log
    }

    #[inline]
    pub fn replication(&self) -> &Arc<Replication> {
        &self.replication
    }

    #[inline]
    pub fn acks(&self) -> &Arc<AckRequests> {
        &self.acks
    }

    #[inline]
    pub fn replacement(&self) -> &Arc<Replacement> {
        &self.replacement
    }

    /// Whether the timers may sleep.
    #[inline]
    pub fn idleness(&self) -> &Arc<Idleness> {
        &self.idleness
    }

    /// The data folder.
    #[inline]
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// `None` if all data is in memory.
    #[inline]
    pub fn engine(&self) -> Option<&StorageEngine> {
        self.engine.as_deref()
    }

    #[inline]
    pub fn files(&self) -> &Arc<AofFiles> {
        &self.files
    }

    #[inline]
    pub fn snapshots(&self) -> &Snapshots {
        &self.snapshots
    }

    #[inline]
    pub fn news(&self) -> &Arc<News> {
        &self.news
    }

    #[inline]
    pub fn supervisor(&self) -> &Arc<Supervisor> {
        &self.supervisor
    }

    #[inline]
    pub fn loading(&self) -> &LoadProgress {
        &self.loading
    }

    #[inline]
    pub fn pause(&self) -> &Arc<Pause> {
        &self.pause
    }

    /// The request to stop.
    #[inline]
    pub fn shutdown(&self) -> &Arc<Shutdown> {
        &self.shutdown
    }

    /// Function libraries are data too, and old append-only files contain scripts.
    #[inline]
    pub fn scripting(&self) -> &Arc<Scripting> {
        &self.scripting
    }

    #[inline]
    pub fn indexes(&self) -> &Arc<Indexes> {
        &self.indexes
    }

    #[inline]
    pub fn configuration(&self) -> &Arc<Configuration> {
        &self.configuration
    }

    #[inline]
    pub fn stats(&self) -> &Arc<Stats> {
        &self.stats
    }
}

impl Store {
    /// An empty store for `cores` threads, marked as loading. Fails if a thread cannot be started.
    pub fn new(
        settings: ConfigValues,
        config: &Config,
        disk: Arc<dyn Disk>,
        allocator: Option<Allocator>,
        cores: usize,
    ) -> io::Result<Self> {
        let seed = random::entropy_u64();
        let default_shards = if cores == 1 { 1 } else { (cores * SHARDS_PER_CORE).min(SHARDS_MAX) };
        let shards = if config.shards == 0 { default_shards } else { config.shards as usize };
        let hash_seed = random::entropy_u64();
        let layout =
            Layout::new(shards, config.databases as usize, KeyHasher::for_mode(hash_seed, config.cluster.is_some()));
        layout.library.set_mode(config.packing.shrinking);
        let spins = if cores == 1 { 0 } else { core::spins_in(SPIN) };
        let memory = Arc::new(Gauge::new(shards, allocator));
        let stats = Arc::new(Stats::new(cores));
        let news = Arc::<News>::default();
        let log = Arc::new(Log::new(BacklogLimits::of(config), settings.renames(), cores, news.clone()));
        let role_publisher = RolePublisher::new(config.replication.primary.clone());
        let parts = SharedParts {
            memory,
            stats,
            configuration: Arc::new(Configuration::new(settings, news.clone())),
            indexes: Arc::new(Indexes::new(cores, config.cluster.is_some())),
            replication: role_publisher.published().clone(),
            pause: Arc::new(Pause::new(news.clone())),
            shutdown: Arc::new(Shutdown::new(news.clone())),
            idleness: Arc::new(Idleness::new(news.clone())),
        };
        let context = ShardContext::new(layout.clone(), parts.clone(), seed)?;
        let tuning = Tuning { spins, readers: cores, wide: Knob::WideHold.or(WIDE_SHARDS) };
        Ok(Self {
            shards: Arc::new(ShardMailbox::new(context, tuning)),
            layout,
            hash_seed,
            memory: parts.memory,
            acks: Arc::new(AckRequests::new(log.clone(), parts.replication.clone())),
            log,
            replication: parts.replication,
            role_publisher: Some(role_publisher),
            replacement: Arc::default(),
            idleness: parts.idleness,
            disk,
            engine: None,
            files: Arc::default(),
            snapshots: Arc::new(Snapshots::new(news.clone())),
            news,
            supervisor: Supervisor::new(services::ALL),
            loading: Arc::default(),
            pause: parts.pause,
            shutdown: parts.shutdown,
            scripting: Arc::new(Scripting::new(seed)),
            indexes: parts.indexes,
            configuration: parts.configuration,
            stats: parts.stats,
        })
    }

    /// The shards of a store that nobody shares yet.
    pub fn unshared_shards(&mut self) -> &mut ShardMailbox {
        Arc::get_mut(&mut self.shards).expect("no task has the shards before it has the store")
    }

    /// The right to change the role. Only the node's constructor has `&mut self`, so no other code gets it.
    pub fn take_role_publisher(&mut self) -> RolePublisher {
        self.role_publisher.take().expect("a store has one node")
    }

    /// The secret of the hash that places keys. An upgrade passes it on, so that SCAN cursors stay valid.
    pub fn hash_seed(&self) -> u64 {
        self.hash_seed
    }

    /// Frees large values on a thread of its own.
    pub fn reaper(&self) -> &Reaper {
        self.shards.context.reaper()
    }

    /// Makes an empty store hash its keys as another one does.
    pub fn set_hash_seed(&mut self, seed: u64) {
        (self.hash_seed, self.layout.hasher) = (seed, KeyHasher::for_mode(seed, self.layout.hasher.is_for_cluster()));
        self.share_layout();
    }

    /// Makes an empty store ready for the keys of `earlier`: it hashes them alike, and knows what was learned of them.
    pub fn inherit_layout(&mut self, earlier: &Self) {
        self.layout.library = earlier.layout.library.clone();
        self.layout.library.set_mode(self.configuration.current().config.packing.shrinking);
        self.set_hash_seed(earlier.hash_seed);
    }

    /// Makes an empty store a cache over an engine.
    pub fn set_engine(&mut self, opened: OpenedEngine) {
        if let Some(root) = opened.root() {
            (self.hash_seed, self.layout.hasher) =
                (root.hash_seed, KeyHasher::for_mode(root.hash_seed, root.is_for_cluster));
        }
        let engine = opened.into_engine(&self.layout.hasher, &self.configuration.current().config);
        self.layout.tier = Some(engine.tier.clone());
        self.engine = Some(Arc::new(engine));
        self.share_layout();
    }

    fn share_layout(&mut self) {
        let layout = self.layout.clone();
        self.unshared_shards().context.set_layout(layout);
    }

    /// The storage engine as shards see it, if there is one.
    #[must_use]
    pub fn tier(&self) -> Option<&Arc<Tier>> {
        self.layout.tier.as_ref()
    }

    /// Asks for a checkpoint, whatever has changed. Does nothing without a storage engine.
    pub fn want_checkpoint(&self) {
        if let Some(engine) = &self.engine {
            engine.want_checkpoint();
        }
    }

    /// Releases the storage engine of a store that does not run, if it has one.
    pub async fn close_engine(&self) {
        if let Some(engine) = &self.engine {
            engine.close().await;
        }
    }

    /// Whether save points write snapshots. With a storage engine they make checkpoints.
    pub fn counts_on_snapshots(&self, config: &Config) -> bool {
        self.engine.is_none() && !config.save_points.is_empty()
    }

    /// Whether writes are refused because the last snapshot has failed.
    #[inline]
    pub fn is_stopped_by_failed_save(&self, config: &Config) -> bool {
        self.engine.is_none() && self.snapshots.stops_writes(config)
    }

    /// Whether more than `max` bytes are in use.
    #[inline]
    pub fn exceeds_memory(&self, max: usize) -> bool {
        let now_ns = time::monotonic_ns();
        if self.memory.is_stale(now_ns) {
            self.read_memory(max, now_ns);
        }
        self.memory.used() > max
    }

    /// The first reading also asks the idle shards. A busy shard is published by its holder.
    #[cold]
    fn read_memory(&self, max: usize, now_ns: u64) {
        if !self.memory.is_primed() {
            (0..self.layout.shards).for_each(|index| _ = self.shards.try_ask(index, &mut ShardMessage::PublishSize));
        }
        let pages_before = self.memory.page_bytes();
        let figures = self.memory.read(&|| self.exempt_memory(), &|| self.shards.has_long_hold(), max, now_ns);
        match self.configuration.current().settings.container.zip(figures) {
            Some((container, figures)) => self.memory.note_pages(container, pages_before, figures, max, now_ns),
            None => self.memory.holes.forget(),
        }
    }

    /// The memory of known size that does not count against `maxmemory`.
    pub fn exempt_memory(&self) -> ExemptMemory {
        ExemptMemory {
            buffer_bytes: self.log.memory().total()
                + self.memory.large_replies.bytes()
                + self.indexes.exempt_bytes()
                + self.scripting.engines.fixed_bytes(),
            histogram_bytes: self.stats.commands.histogram_bytes(),
            is_loading: self.loading.is_loading(),
        }
    }

    /// Whether the append-only file or a snapshot is so far behind that connections should stop reading.
    #[must_use]
    pub fn is_congested(&self) -> bool {
        self.log.is_congested() || self.snapshots.is_congested()
    }

    /// Whether changes that no client has asked for must wait: during a pause, and while the disk takes no more.
    pub fn puts_off_changes(&self) -> bool {
        self.pause.is_active() || self.log.status().refuses || self.is_congested()
    }

    /// Waits until changes need not be [put off](Store::puts_off_changes), and no checkpoint is overdue.
    pub async fn until_ready_for_changes(&self) {
        self.pause.over().await;
        self.news.until(Topic::Log, || !self.log.status().refuses && !self.is_congested()).await;
        self.news.until(Topic::Engine, || !self.is_engine_behind()).await;
    }

    pub fn is_engine_behind(&self) -> bool {
        self.engine.as_ref().is_some_and(|engine| engine.is_behind(&self.configuration.current().config))
    }

    /// The actors and tasks that run or have run. The backlog of the shards is that of their one mailbox.
    pub fn service_figures(&self) -> Vec<ServiceFigures> {
        let (running, backlog) = (self.layout.shards as u64, self.shards.backlog() as u64);
        let shards = ServiceFigures { service: services::SHARD, running, backlog, restarts: 0 };
        [shards].into_iter().chain(self.supervisor.figures()).collect()
    }
}
