//! All that a snapshot or a checkpoint may reach: the shards, to read them, and the files, to replace them.
//!
//! The private fields serve only the methods below. So neither actor can load or drop data, run a script, or stop the node in order.

use crate::control::idleness::Idleness;
use crate::control::pause::Pause;
use crate::control::shutdown::Shutdown;
use crate::indexes::Indexes;
use crate::memory::gauge::Gauge;
use crate::news::News;
use crate::persistence::engine::StorageEngine;
use crate::persistence::loading::LoadProgress;
use crate::persistence::{DataFolder, Replacement, Store};
use crate::shard::ShardMailbox;
use crate::stats::Stats;
use simurgh_log::LogEvent;
use simurgh_script_registry::Scripting;
use simurgh_search::Catalog;
use std::sync::Arc;

pub(crate) struct SnapshotHandles {
    pub folder: DataFolder,
    pub shards: Arc<ShardMailbox>,
    pub engine: Option<Arc<StorageEngine>>,
    pub memory: Arc<Gauge>,
    pub news: Arc<News>,
    pub idleness: Arc<Idleness>,
    pub hash_seed: u64,
    scripting: Arc<Scripting>,
    indexes: Arc<Indexes>,
    stats: Arc<Stats>,
    loading: Arc<LoadProgress>,
    replacement: Arc<Replacement>,
    shutdown: Arc<Shutdown>,
    pause: Arc<Pause>,
}

impl SnapshotHandles {
    pub fn of(store: &Store) -> Self {
        Self {
            folder: DataFolder::of(store),
            shards: store.shards.clone(),
            engine: store.engine.clone(),
            memory: store.memory.clone(),
            news: store.news.clone(),
            idleness: store.idleness.clone(),
            hash_seed: store.hash_seed(),
            scripting: store.scripting.clone(),
            indexes: store.indexes.clone(),
            stats: store.stats.clone(),
            loading: store.loading.clone(),
            replacement: store.replacement.clone(),
            shutdown: store.shutdown.clone(),
            pause: store.pause.clone(),
        }
    }

    /// The source of each function library.
    pub fn libraries(&self) -> Vec<Arc<[u8]>> {
        self.scripting.libraries().all().map(|library| library.source.clone().into()).collect()
    }

    /// The definitions of indexes.
    pub fn catalog(&self) -> Catalog {
        self.indexes.index_set().catalog.clone()
    }

    /// The changes of the keyspace since the start.
    pub fn changes(&self) -> u64 {
        self.stats.changes.get()
    }

    /// Whether the node's start has not ended yet.
    pub fn is_loading(&self) -> bool {
        self.loading.is_loading()
    }

    pub fn is_unloaded(&self) -> bool {
        self.replacement.is_unloaded()
    }

    /// Whether a snapshot would replace the only copy of the data with nothing.
    pub fn has_data_only_in_files(&self) -> bool {
        self.replacement.has_data_only_in_files()
    }

    pub fn is_stopping(&self) -> bool {
        self.shutdown.is_asked()
    }

    /// Whether a stop is being prepared. It may still be called off.
    pub fn is_draining(&self) -> bool {
        self.shutdown.drain.running().is_some()
    }

    /// Whether no more records will be appended.
    pub fn are_connections_gone(&self) -> bool {
        self.shutdown.connections_gone()
    }

    /// Refuses writes until a restart, because the files that they would continue are gone.
    pub fn orphan_log(&self, why: String) {
        self.pause.note_log_refusal(true);
        self.folder.log.tell(LogEvent::Orphaned(why));
    }
}
