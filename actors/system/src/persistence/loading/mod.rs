//! Loading: from files to the keyspace, on all cores.
//!
//! ```text
//! disk ─> reader: finds entries and records ─┬─> queue ─> worker 0: builds what belongs to shards 0, W, 2W, ...
//!          and the shard of each              └─> queue ─> worker 1: builds what belongs to shards 1, W+1, ...
//! ```
//!
//! | file | what |
//! | --- | --- |
//! | `files` | reads files, checks sums, hands out what is in them, tells how far it has come |
//! | `crew` | the workers as the reader sees them: batches, queues, and all shards in one hand when a record needs them |
//! | `worker` | builds entries, runs records |
//! | `scripts` | runs the scripts that Redis before 7.0 wrote into its files |
//! | `skipped` | counts commands that failed and keys that were empty |
//! | `error` | why data does not load |
//!
//! A shard has one worker and a worker one queue, so a key's changes come in the order of the file. Queues are short: what is read
//! ahead is bounded, and the disk waits for the slowest worker.

mod crew;
mod error;
mod files;
mod scripts;
mod skipped;
mod worker;

pub(crate) use crew::Crew;
pub use error::RecoveryError;
pub(crate) use error::disk_error;
pub(crate) use files::{Functions, Loaded, Loader, PIECE};

use crate::configuration::Live;
use simurgh_storage::Layout;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// How far loading has come.
#[derive(Debug, Default)]
pub struct Loading {
    pub is_loading: AtomicBool,
    pub started_ms: AtomicU64,
    pub read_bytes: AtomicU64,
    pub total_bytes: AtomicU64,
    pub keys_loaded: AtomicU64,
    pub keys_expired: AtomicU64,
}

/// What all who load need to know.
#[derive(Debug)]
pub(crate) struct Ground {
    /// Slots, shards, databases.
    pub layout: Layout,
    /// The configuration, as it was when loading began.
    pub live: Arc<Live>,
    /// Where random numbers begin.
    pub seed: u64,
    /// What handlers read, without the limits on clients: those may have been lowered since a write was acknowledged.
    storage: simurgh_storage::HandlerSettings,
    skipped: skipped::Skipped,
}

impl Ground {
    /// Of a node.
    pub fn of(store: &crate::persistence::Store) -> Arc<Self> {
        let live = store.configuration.current();
        let storage =
            simurgh_storage::HandlerSettings { bulk_max: simurgh_storage::LENGTH_MAX as u64, ..live.storage.clone() };
        Arc::new(Self { layout: store.layout.clone(), live, seed: store.seed, storage, skipped: Default::default() })
    }
}
