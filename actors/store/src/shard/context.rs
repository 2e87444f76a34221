//! The parts of a node that the handlers of a shard use.

use super::census::LastVisits;
use super::local_expiries::LocalExpiries;
use crate::configuration::{ActiveSettings, Configuration};
use crate::control::debug::DebugSwitches;
use crate::control::idleness::Idleness;
use crate::control::pause::Pause;
use crate::control::shutdown::Shutdown;
use crate::facts::Removed;
use crate::indexes::Indexes;
use crate::memory::gauge::Gauge;
use crate::memory::reaper::Reaper;
use crate::role::Replication;
use crate::stats::Stats;
use simurgh_kernel::sim_hooks::report_fact;
use simurgh_storage::{Effects, Layout, Random, Shard, Shards};
use std::io;
use std::sync::{Arc, Weak};

/// Passes on what a message has changed. The node does that, because waiting commands and subscribers hear of it too.
pub trait Committer: Send + Sync {
    /// Tells storage which effects have a receiver.
    fn prepare(&self, effects: &mut Effects);

    /// Commits a change of the held shard `index`.
    fn commit_change(&self, live: &ActiveSettings, effects: &mut Effects, shards: &mut dyn Shards, index: usize);

    /// Whether a client tracks keys, or listens to keyspace events.
    fn has_listeners(&self) -> bool;
}

/// What the shards share with the rest of the store.
#[derive(Clone)]
pub(crate) struct SharedParts {
    pub configuration: Arc<Configuration>,
    pub memory: Arc<Gauge>,
    pub stats: Arc<Stats>,
    pub indexes: Arc<Indexes>,
    pub replication: Arc<Replication>,
    pub pause: Arc<Pause>,
    pub shutdown: Arc<Shutdown>,
    pub idleness: Arc<Idleness>,
}

/// Only shards see the shared parts here, so whoever may send a shard a message gets none of them by that.
pub struct ShardContext {
    pub(super) layout: Layout,
    pub(super) configuration: Arc<Configuration>,
    pub(super) memory: Arc<Gauge>,
    pub(super) reaper: Reaper,
    pub(super) stats: Arc<Stats>,
    pub(super) indexes: Arc<Indexes>,
    pub(super) replication: Arc<Replication>,
    pub(super) pause: Arc<Pause>,
    pub(super) shutdown: Arc<Shutdown>,
    pub debug: Arc<DebugSwitches>,
    pub(super) idleness: Arc<Idleness>,
    pub last_visits: LastVisits,
    pub local_expiries: LocalExpiries,
    /// `None` in an offline tool.
    pub(super) committer: Option<Weak<dyn Committer>>,
    /// Seeds every random generator of the node.
    pub(crate) seed: u64,
}

impl ShardContext {
    /// Fails if the reaper's thread cannot be started.
    pub(crate) fn new(layout: Layout, parts: SharedParts, seed: u64) -> io::Result<Self> {
        let SharedParts { configuration, memory, stats, indexes, replication, pause, shutdown, idleness } = parts;
        Ok(Self {
            reaper: Reaper::start(memory.clone(), stats.clone())?,
            last_visits: LastVisits::new(layout.shards),
            layout,
            configuration,
            memory,
            stats,
            indexes,
            replication,
            pause,
            shutdown,
            idleness,
            debug: Arc::default(),
            local_expiries: LocalExpiries::default(),
            committer: None,
            seed,
        })
    }

    pub(crate) fn set_layout(&mut self, layout: Layout) {
        self.layout = layout;
    }

    pub(crate) fn reaper(&self) -> &Reaper {
        &self.reaper
    }

    /// A generator of its own for each `number`.
    pub fn random_for(&self, number: u64) -> Random {
        Random::new(self.seed ^ number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    pub(super) fn committer(&self) -> Arc<dyn Committer> {
        self.committer.as_ref().and_then(Weak::upgrade).expect("only a node that runs changes keys")
    }

    /// Makes and commits a change of shard `index` that no client has asked for.
    pub(super) fn change<R>(
        &self,
        live: &ActiveSettings,
        shards: &mut dyn Shards,
        index: usize,
        change: impl FnOnce(&mut Shard, &mut Effects) -> R,
    ) -> R {
        let committer = self.committer();
        let mut effects = Effects::default();
        committer.prepare(&mut effects);
        effects.lazy_free = live.config.replication.lazy_free;
        let result = change(shards.shard(index), &mut effects);
        report_fact(|| Removed {
            records: effects.runs().map(|(database, records)| (database, records.to_vec())).collect(),
            policy: (live.config.max_memory_bytes > 0 || live.config.engine_max_bytes > 0)
                .then_some(live.config.max_memory_policy),
        });
        committer.commit_change(live, &mut effects, shards, index);
        result
    }
}
