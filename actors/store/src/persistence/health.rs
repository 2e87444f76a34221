//! A view of the store that changes nothing, for those who report on a node's data.

use super::Store;
use super::engine::StorageEngine;
use super::loading::LoadProgress;
use super::replacement::Replacement;
use super::snapshotter::Snapshots;
use crate::memory::gauge::Gauge;
use crate::shard::ShardMailbox;
use crate::stats::Stats;
use simurgh_log::Log;
use simurgh_protocol::config::Config;
use std::sync::Arc;

/// Whether the data is there and can be stored, and how much there is.
pub struct DataHealth {
    shards: Arc<ShardMailbox>,
    memory: Arc<Gauge>,
    stats: Arc<Stats>,
    log: Arc<Log>,
    snapshots: Arc<Snapshots>,
    engine: Option<Arc<StorageEngine>>,
    loading: Arc<LoadProgress>,
    replacement: Arc<Replacement>,
}

impl DataHealth {
    pub fn of(store: &Store) -> Self {
        Self {
            shards: store.shards.clone(),
            memory: store.memory.clone(),
            stats: store.stats.clone(),
            log: store.log.clone(),
            snapshots: store.snapshots.clone(),
            engine: store.engine.clone(),
            loading: store.loading.clone(),
            replacement: store.replacement.clone(),
        }
    }

    /// Whether the node's start has not ended yet.
    pub fn is_loading(&self) -> bool {
        self.loading.is_loading()
    }

    /// Whether this member's data is only in its files.
    pub fn is_unloaded(&self) -> bool {
        self.replacement.is_unloaded()
    }

    /// Whether the append-only file refuses writes, or waits for a base after a failed try to write one.
    pub fn does_log_fail(&self) -> bool {
        let status = self.log.status();
        status.refuses || (status.stage.lacks_base() && self.snapshots.status().rewrites.failures > 0)
    }

    /// Whether writes are refused because snapshots or checkpoints fail.
    pub fn do_snapshots_fail(&self, config: &Config) -> bool {
        match &self.engine {
            Some(engine) => engine.refusal(config).is_some(),
            None => self.snapshots.stops_writes(config),
        }
    }

    /// The number of keys that the timer's last visits have found.
    pub fn keys(&self) -> u64 {
        self.shards.context.last_visits.keys()
    }

    /// `used_memory` of INFO.
    pub fn memory_bytes(&self) -> u64 {
        let measured = self.memory.allocated_bytes().map(|allocated| self.stats.used_memory(allocated));
        measured.unwrap_or_else(|| self.memory.used()) as u64
    }

    /// The commands that have run since the start.
    pub fn commands(&self) -> u64 {
        self.stats.total_commands_processed.get()
    }
}
