//! The parts of a node that the handlers of a shard use.

use super::census::LastVisits;
use super::local_expiries::LocalExpiries;
use crate::configuration::{ActiveSettings, Configuration};
use crate::control::debug::DebugSwitches;
use crate::control::idleness::Idleness;
use crate::control::pause::Pause;
use crate::control::shutdown::Shutdown;
use crate::indexes::Indexes;
use crate::memory::gauge::Gauge;
use crate::memory::reaper::Reaper;
use crate::role::Replication;
use crate::stats::Stats;
use simurgh_storage::{Effects, Layout, Random, Shard, Shards};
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

pub struct ShardContext {
    pub(crate) layout: Layout,
    pub(crate) configuration: Arc<Configuration>,
    pub(crate) memory: Arc<Gauge>,
    pub(crate) reaper: Reaper,
    pub(crate) stats: Arc<Stats>,
    pub(crate) indexes: Arc<Indexes>,
    pub(crate) replication: Arc<Replication>,
    pub(crate) pause: Arc<Pause>,
    pub(crate) shutdown: Arc<Shutdown>,
    pub debug: Arc<DebugSwitches>,
    pub idleness: Idleness,
    pub last_visits: LastVisits,
    pub local_expiries: LocalExpiries,
    /// `None` in an offline tool.
    pub(crate) committer: Option<Weak<dyn Committer>>,
    /// Seeds every random generator of the node.
    pub(crate) seed: u64,
}

impl ShardContext {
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
        committer.commit_change(live, &mut effects, shards, index);
        result
    }
}
