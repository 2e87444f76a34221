//! Loading: from files to the keyspace, on all cores.
//!
//! ```text
//! disk ─> reader: finds entries and records ─┬─> queue ─> worker 0: builds what belongs to shards 0, W, 2W, ...
//!          and the shard of each              └─> queue ─> worker 1: builds what belongs to shards 1, W+1, ...
//! ```
//!
//! | file | what |
//! | --- | --- |
//! | `files` | reads files, checks sums, reports progress |
//! | `files/sorting` | sorts a huge collection for a storage engine |
//! | `appended` | records that another server has appended to our file |
//! | `attachment` | takes the keys of an engine's checkpoint |
//! | `pool` | the workers' batches and queues |
//! | `worker` | builds entries, runs records |
//! | `refit` | when data that has come out too large is shrunk anew |
//! | `cache` | drops the cold keys that records have read |
//! | `origin` | where the loaded data stands in the change stream |
//! | `scripts` | runs the scripts that Redis before 7.0 wrote into its files |
//! | `definitions` | holds function libraries and index definitions until loading has succeeded |
//! | `progress` | how far loading has come, for INFO |
//! | `delay` | `key-load-delay` |
//! | `skipped` | what is left out, and the verdict on it |
//! | `error` | why data does not load |
//!
//! Each shard has one worker and each worker one queue, so a key's changes keep the order of the file. Short queues bound the
//! read-ahead.

mod appended;
mod attachment;
mod cache;
mod definitions;
mod delay;
mod error;
mod files;
mod origin;
mod pool;
mod progress;
mod refit;
mod scripts;
mod skipped;
mod worker;

use appended::Appended;
pub use definitions::PendingDefinitions;
pub use error::RecoveryError;
pub(crate) use error::{disk_error, length_of, write_error};
pub(crate) use files::PIECE;
pub use files::{LoadedData, Loader};
pub(crate) use origin::StreamOrigin;
pub(crate) use pool::WorkerPool;
pub use progress::{LoadFigures, LoadProgress};

use crate::configuration::ActiveSettings;
use crate::memory::transient::CopyGuard;
use crate::verdict::Accepted;
use simurgh_kernel::lock::Lock;
use simurgh_storage::Layout;
use simurgh_storage::aof::replay::AofRecord;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Keys, each with its database.
type KeySet = BTreeSet<(u32, Vec<u8>)>;

/// What the reader and the workers share.
#[derive(Debug)]
pub(crate) struct LoadContext {
    /// Slots, shards, databases.
    pub layout: Layout,
    /// The configuration, as it was when loading began.
    pub live: Arc<ActiveSettings>,
    /// The seed of the workers' random numbers.
    pub seed: u64,
    /// What handlers read, without the limits on clients: those may have been lowered since a write was acknowledged.
    storage: simurgh_storage::HandlerSettings,
    skipped: skipped::SkippedItems,
    /// Set in a salvage: the keys of the records that were left out because one of their keys is damaged.
    outdated_keys: Option<Lock<KeySet>>,
    /// Keeps what is loaded from evicting the data that it is to replace.
    copy: CopyGuard,
}

impl LoadContext {
    /// Takes the store's current configuration.
    pub fn of(store: &crate::persistence::Store) -> Arc<Self> {
        let live = store.configuration.current();
        let storage =
            simurgh_storage::HandlerSettings { bulk_max: simurgh_storage::LENGTH_MAX as u64, ..live.storage.clone() };
        let copy = store.memory.transient.add_copy();
        let is_first_start = store.loading.is_loading() && !store.loading.is_member.load(Relaxed);
        Arc::new(Self {
            layout: store.layout.clone(),
            live,
            seed: store.shards.context.seed,
            storage,
            skipped: skipped::SkippedItems::new(is_first_start && store.layout.hasher.is_for_cluster()),
            outdated_keys: store
                .engine
                .as_ref()
                .filter(|engine| engine.losses.lock().is_some())
                .map(|_| Lock::default()),
            copy,
        })
    }

    /// Leaves out a command that cannot be replayed, if all losses are accepted.
    fn skip_unknown(&self, record: &AofRecord<'_>, path: &str) -> Result<(), RecoveryError> {
        if Accepted::by(&self.live.settings) == Accepted::All {
            self.skipped.unknown_command(record.database, &record.arguments);
            return Ok(());
        }
        let name = record.arguments.at(0);
        let name = name[..name.len().min(128)].escape_ascii().to_string();
        Err(RecoveryError::UnknownCommand { path: path.to_owned(), name, offset: record.offset })
    }
}
