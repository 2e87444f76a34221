//! The data of a node: its shards in memory, their stream of changes, and their files.

use crate::configuration::{Configuration, Live};
use crate::control::pause::Pause;
use crate::control::shutdown::Shutdown;
use crate::indexes::Indexes;
use crate::persistence::Persistence;
use crate::persistence::engine::{OpenedEngine, StorageEngine};
use crate::persistence::loading::LoadProgress;
use crate::scripting::Scripting;
use crate::shards::gauge::{EvictionFigures, ExemptMemory, Gauge};
use crate::shards::{ShardHold, ShardLocks};
use crate::stats::Stats;
use crate::stats::allocator::Allocator;
use crate::stream::commitment::Commitment;
use crate::stream::log::{AofLog, CONGESTED_BYTES, FsyncMode};
use crate::stream::peers::Replication;
use crate::stream::{BacklogLimits, ChangeStream};
use simurgh_kernel::core::{self, Core};
use simurgh_kernel::disk::Disk;
use simurgh_kernel::queued_lock::{QueuedLocks, Tuning};
use simurgh_kernel::{random, time};
use simurgh_protocol::SHARDS_MAX;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::Tier;
use simurgh_storage::eviction::{Eviction, EvictionPolicy};
use simurgh_storage::{Discarded, KeyHasher, Layout, Random, Shard};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How many shards each thread gets, so that two threads seldom meet at one.
const SHARDS_PER_CORE: usize = 32;

/// For how long a busy shard is tried before a client queues there, which costs it its caches and a wake-up. One thread never tries.
const SPIN: Duration = Duration::from_micros(20);

/// From this many shards on, a hold costs less through the queue than lock by lock.
const WIDE_SHARDS: usize = 12;

/// All that loading and saving need. A store knows no client, so the offline tools use one without a node.
pub struct Store {
    /// The shards.
    pub shards: ShardLocks,
    /// The numbers of shards and databases, and the hash that places keys.
    pub layout: Layout,
    pub shards_per_core: usize,
    /// The secret of that hash. An upgrade passes it on, so that SCAN cursors stay valid.
    pub hash_seed: u64,
    pub memory: Gauge,
    pub stream: ChangeStream,
    pub log: AofLog,
    pub replication: Replication,
    pub commitment: Commitment,
    /// The data folder.
    pub disk: Arc<dyn Disk>,
    /// `None` if all data is in memory.
    pub engine: Option<StorageEngine>,
    pub persistence: Persistence,
    pub loading: LoadProgress,
    pub pause: Pause,
    /// The request to stop.
    pub shutdown: Shutdown,
    /// Function libraries are data too, and old append-only files contain scripts.
    pub scripting: Arc<Scripting>,
    pub indexes: Indexes,
    pub configuration: Arc<Configuration>,
    pub stats: Arc<Stats>,
    /// Seeds every random generator of the node.
    pub seed: u64,
    /// The thread that frees large values.
    reaper: Core,
}

impl std::fmt::Debug for Store {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Store")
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
        let layout = Layout {
            shards,
            databases: config.databases as usize,
            hasher: KeyHasher::for_mode(hash_seed, config.cluster.is_some()),
            tier: None,
        };
        let spins = if cores == 1 { 0 } else { core::spins_in(SPIN) };
        Ok(Self {
            shards: QueuedLocks::new(Shard::all(&layout), Tuning { spins, wide: Knob::WideHold.or(WIDE_SHARDS) }),
            layout,
            shards_per_core: shards / cores,
            hash_seed,
            memory: Gauge::new(shards, allocator),
            log: AofLog::new(cores),
            stream: ChangeStream::new(BacklogLimits::of(config), settings.renames()),
            replication: Replication::new(config.replication.primary.clone()),
            commitment: Commitment::default(),
            disk,
            engine: None,
            persistence: Persistence::default(),
            loading: LoadProgress { is_loading: AtomicBool::new(true), ..LoadProgress::default() },
            pause: Pause::default(),
            shutdown: Shutdown::default(),
            scripting: Arc::new(Scripting::new(seed)),
            indexes: Indexes::new(cores, config.cluster.is_some()),
            configuration: Arc::new(Configuration::new(settings)),
            stats: Arc::new(Stats::new(cores)),
            seed,
            reaper: Core::start("reaper", 0)?,
        })
    }

    /// Makes an empty store hash its keys as another one does.
    pub fn set_hash_seed(&mut self, seed: u64) {
        (self.hash_seed, self.layout.hasher) = (seed, KeyHasher::for_mode(seed, self.layout.hasher.is_for_cluster()));
    }

    /// Makes an empty store a cache over an engine.
    pub fn set_engine(&mut self, opened: OpenedEngine) {
        if let Some(root) = opened.root() {
            (self.hash_seed, self.layout.hasher) =
                (root.hash_seed, KeyHasher::for_mode(root.hash_seed, root.is_for_cluster));
        }
        let engine = opened.into_engine(&self.layout.hasher, &self.configuration.current().config);
        (self.layout.tier, self.engine) = (Some(engine.tier.clone()), Some(engine));
    }

    /// The storage engine as shards see it, if there is one.
    #[must_use]
    pub fn tier(&self) -> Option<&Arc<Tier>> {
        self.layout.tier.as_ref()
    }

    /// Asks for a checkpoint, whatever has changed. Does nothing without a storage engine.
    pub fn want_checkpoint(&self) {
        self.engine.iter().for_each(StorageEngine::want_checkpoint);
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

    /// Whether the append-only file waits for a base, and the last try to write one has failed.
    pub fn fails_to_write_base(&self) -> bool {
        self.log.stage().lacks_base() && self.persistence.state().rewrites.failures > 0
    }

    /// Whether writes are refused because the last snapshot has failed.
    pub fn is_stopped_by_failed_save(&self, config: &Config) -> bool {
        config.stop_writes_on_save_error && self.counts_on_snapshots(config) && self.persistence.save_failed()
    }

    /// Whether changes are encoded, for the append-only file or for replicas. This is switched on with all shards held.
    #[inline]
    pub fn records_changes(&self) -> bool {
        self.log.mode() != FsyncMode::Off || self.stream.wants_records()
    }

    /// Asks replicas to acknowledge now, unless such a request already follows `offset`.
    pub fn request_acks(&self, offset: u64) {
        let has_replicas = !self.replication.peers().replicas.is_empty();
        if has_replicas && self.replication.asked_at.fetch_max(offset + 1, Ordering::AcqRel) <= offset {
            self.stream.append_transient(&self.log, None, &[b"REPLCONF", b"GETACK", b"*"]);
        }
    }

    /// Whether more than `max` bytes are in use.
    #[inline]
    pub fn exceeds_memory(&self, max: usize) -> bool {
        self.memory.is_over(&self.shards, || self.exempt_memory(), max)
    }

    /// The memory of known size that does not count against `maxmemory`.
    pub fn exempt_memory(&self) -> ExemptMemory {
        ExemptMemory {
            buffer_bytes: self.log.memory()
                + self.stream.memory()
                + self.stream.memory_of_readers()
                + self.memory.large_replies.bytes()
                + self.scripting.engines.fixed_bytes(),
            histogram_bytes: self.stats.commands.histogram_bytes(),
            is_loading: self.loading.is_loading.load(Ordering::Acquire),
        }
    }

    /// The size of the data and the evictions so far. This holds no shard.
    #[must_use]
    pub fn eviction_figures(&self) -> EvictionFigures {
        self.memory.figures()
    }

    /// The terms of one pass that evicts or drops keys, and a generator of its own.
    pub fn eviction_terms(&self, live: &Live, policy: EvictionPolicy) -> (Eviction<'_>, Random) {
        let terms = Eviction {
            policy,
            samples: live.config.max_memory_samples as usize,
            access: live.storage.access,
            now_ms: time::wall_ms(),
            hasher: &self.layout.hasher,
            events: live.storage.events,
        };
        let pass = self.memory.passes.fetch_add(1, Ordering::Relaxed);
        (terms, Random::new(self.seed ^ pass.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
    }

    /// Tells the gauge the sizes of all shards, after their data was replaced.
    pub fn publish_sizes(&self, held: &mut ShardHold<'_>) {
        (0..self.layout.shards).for_each(|index| self.memory.publish(held.get(index)));
    }

    /// Whether the append-only file or a snapshot is so far behind that connections should stop reading.
    #[must_use]
    pub fn is_congested(&self) -> bool {
        self.log.is_congested() || self.persistence.handed_bytes() > CONGESTED_BYTES as u64
    }

    /// Whether changes that no client has asked for must wait: during a pause, and while the disk takes no more.
    pub fn puts_off_changes(&self) -> bool {
        self.pause.is_active() || self.log.refuses() || self.is_congested()
    }

    /// Frees removed values on another thread.
    pub fn discard(self: &Arc<Self>, discarded: Vec<Discarded>) {
        let objects = discarded.iter().map(Discarded::objects).sum::<usize>() as u64;
        self.stats.lazyfree_pending.fetch_add(objects, Ordering::Relaxed);
        let bytes = discarded.iter().map(Discarded::bytes).sum();
        self.memory.transient.add_discarded(bytes);
        let store = self.clone();
        self.reaper.spawn(async move {
            drop(discarded);
            store.memory.transient.remove_discarded(bytes);
            // Whoever sees none pending must see them all as freed.
            store.stats.lazyfreed_objects.add(objects);
            store.stats.lazyfree_pending.fetch_sub(objects, Ordering::Release);
        });
    }

    /// Drops something large on another thread.
    pub fn free_later(&self, garbage: impl Send + 'static) {
        self.reaper.spawn(async move { drop(garbage) });
    }

    /// Stops the node, so that it acknowledges nothing that may be lost.
    pub async fn fail(&self, why: &str) -> ! {
        tracing::error!("{why}; the server stops, so that nothing is acknowledged that may not be on the disk");
        core::abort_node()
    }
}
