//! A node's storage engine: the base of its append-only file, and the home of its cold keys.
//!
//! | file | subject |
//! | --- | --- |
//! | `opening` | opens the engine, and completes a checkpoint that a crash has interrupted |
//! | `closing` | releases it for an upgrade |
//! | `writer` | the one way by which batches reach the engine |
//! | `checkpointer` | the actor that stores the changed keys, and deletes dead spaces |
//! | `pace` | when a checkpoint is due, and when writes wait for it |
//! | `grace` | puts a checkpoint off after a flush, so that the flush can be undone |
//! | `fetch` | reads cold keys with no shard held |
//! | `fetch_pages` | the same for the pages of collections |
//! | `loads` | what a request has loaded, and the budget for that |
//! | `always_resident` | the memory that cannot become cold |
//! | `quotas` | counts cold keys for the `maxmemory` of users |
//! | `leftovers` | sweeps the names that the removal of a range has left in a sorted set |
//! | `recount` | reads the old heads of keys that were overwritten without a read |
//! | `disk_space` | compactions, and the reserve of the disk |
//! | `spill` | moves keys to the engine while a file is loaded |

mod always_resident;
pub mod checkpointer;
mod closing;
mod disk_space;
mod fetch;
mod fetch_pages;
mod grace;
mod leftovers;
mod loads;
mod old_snapshot;
mod opening;
mod pace;
mod quotas;
mod recount;
mod spill;
mod writer;

pub use always_resident::AlwaysResident;
pub(super) use checkpointer::Checkpoint;
pub use fetch::{fetch_one, fetch_pinned, fetch_small};
pub use fetch_pages::{WantedValues, fetch_pages, page_terms};
pub use leftovers::LeftoverSweeper;
pub use loads::Loads;
pub use opening::{ENGINE_FOLDER, EngineOpener};
pub use opening::{OpenedEngine, check_without_engine, open_engine};
pub use quotas::StoredQuotas;
pub use recount::ExactCounts;
pub(crate) use spill::{spill, spill_bytes, spill_run, whole_bytes_max};

use crate::memory::reservation::MemoryPool;
use crate::shard::eviction::evicts_alike;
use checkpointer::CheckpointMessage;
use fetch::LoadTurns;
use simurgh_engines::{Engine, EngineKind};
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::lock::Lock;
use simurgh_protocol::config::Config;
use simurgh_storage::cold::{Backlog, Loss, PrefixSums, Root, Tier, TierLimits};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use writer::EngineWriter;

/// The engine of a store.
pub struct StorageEngine {
    /// Whether the engine had files in its folder at the start. One in memory has none.
    pub(in crate::persistence) has_folder: bool,
    pub kind: EngineKind,
    pub tier: Arc<Tier>,
    engine: Lock<Arc<dyn Engine>>,
    writer: simurgh_kernel::sync::Mutex<EngineWriter>,
    state: Lock<EngineState>,
    load_turns: LoadTurns,
    load_budget: Arc<MemoryPool>,
    /// The bytes under users' prefixes. Its prefixes change only while no batch is on its way.
    prefix_sums: Lock<PrefixSums>,
    /// The mean size of the keys in the last fetch.
    fetched_key_bytes: AtomicU64,
    /// How many [`ExactCounts`] live.
    exact_counters: Arc<AtomicU64>,
    /// COMPACT has been sent, and the compaction has not begun.
    wants_compaction: AtomicBool,
    /// The disk has less room than the reserve.
    is_disk_short: AtomicBool,
    /// Set by a tool whose snapshot leaves damaged keys out, and collects them here.
    pub(in crate::persistence) losses: Lock<Option<Vec<Loss>>>,
    checkpointer: Mailbox<CheckpointMessage>,
    /// Memory is full, and no clean entry is left to drop.
    pub is_starved: AtomicBool,
    /// Until then, no request looks for entries to drop.
    pub drops_rest_until_ns: AtomicU64,
    /// The data exceeds `engine-max-size`, and eviction does not help.
    is_full: AtomicBool,
    /// A round of eviction is running.
    is_evicting: AtomicBool,
    /// The data exceeds `engine-max-size` by a quarter, so that writes wait for such a round.
    is_far_too_large: AtomicBool,
    /// The last checkpoint has failed.
    is_failing: AtomicBool,
    /// The backlog that a running checkpoint has taken at its cut.
    taken_backlog: Lock<Backlog>,
    pub figures: Arc<EngineFigures>,
}

#[derive(Default)]
struct EngineState {
    /// That of the last checkpoint whose manifest was installed.
    root: Option<Arc<Root>>,
    /// Someone waits for the next checkpoint.
    is_wanted: bool,
    /// A user's limit needs newer figures. That can wait for whatever else puts checkpoints off.
    has_outdated_quota: bool,
    /// When the first flush since the last cut was noticed, in monotonic time.
    flushed_ns: Option<u64>,
    /// Why the last checkpoint has failed.
    failure: String,
}

impl EngineState {
    /// Whether no checkpoint is awaited that would free space.
    fn is_settled(&self) -> bool {
        !self.is_wanted && self.flushed_ns.is_none()
    }
}

/// Counters for INFO and the metrics.
#[derive(Debug, Default)]
pub struct EngineFigures {
    /// What the engine's files took when that was last asked.
    pub disk_bytes: AtomicU64,
    /// The room on the disk below which writes that add data are refused.
    pub reserve_bytes: AtomicU64,
    /// The bytes of all batches.
    pub written_bytes: AtomicU64,
    pub last_checkpoint_keys: AtomicU64,
    pub last_checkpoint_bytes: AtomicU64,
    pub last_checkpoint_ms: AtomicU64,
    /// Writes that have waited for a checkpoint.
    pub delayed_writes: AtomicU64,
}

fn limits_of(config: &Config) -> TierLimits {
    TierLimits {
        packing: config.packing.clone(),
        memory_max: config.max_memory_bytes,
        written_bytes_max: pace::written_bytes_max(config),
        has_smallest_pages: config.engine_drops_keys,
        ranks_cold_keys: config.engine_max_bytes > 0,
    }
}

impl StorageEngine {
    fn disk(&self) -> Arc<dyn Engine> {
        self.engine.lock().clone()
    }

    /// `None` before the first checkpoint.
    pub fn root(&self) -> Option<Arc<Root>> {
        self.state.lock().root.clone()
    }

    /// Passes on what CONFIG SET may have changed.
    pub fn follow(&self, config: &Config) {
        self.tier.set_limits(limits_of(config));
    }

    /// Follows CONFIG SET. A new policy or limit gives eviction another chance before writes are refused.
    pub fn follow_change(&self, before: &Config, config: &Config) {
        self.follow(config);
        if !evicts_alike(before, config) {
            self.is_full.store(false, Relaxed);
            self.review_size(config);
        }
    }

    /// Asks for a checkpoint, whatever has changed.
    pub fn want_checkpoint(&self) {
        self.state.lock().is_wanted = true;
        self.checkpointer.send_once(CheckpointMessage::BeginDue);
    }

    /// The size of all keys and values at the last checkpoint. Data that is being loaded beside them does not count.
    pub fn data_bytes(&self) -> u64 {
        self.data_spaces().values().sum()
    }

    /// The spaces that have that data, each with its size.
    fn data_spaces(&self) -> BTreeMap<u64, u64> {
        let (mut spaces, Some(root)) = (self.tier.used_spaces(), self.root()) else { return BTreeMap::new() };
        spaces.retain(|space| space.data_bytes() > 0 && root.spaces.values().any(|id| *id == space.id));
        spaces.iter().map(|space| (space.id, space.data_bytes())).collect()
    }
}
