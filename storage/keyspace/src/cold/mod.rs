//! Cold keys: with a storage engine, a database's tables are a cache of values, and of the pages of large collections.
//!
//! ```text
//!            load                change                 cut                  release
//!   cold  ─────────>  clean  ─────────────>  changed  ────────>  frozen  ─────────────>  clean
//!         <─────────
//!            drop
//! ```
//!
//! A cold key has no entry in memory. The engine holds every key as it was at the last checkpoint. A key that has changed since is
//! listed here, and stays in memory; if it is listed and has no entry, it was deleted.
//!
//! | file | subject |
//! | --- | --- |
//! | `tier` | what all shards share: the engine's newest view, and counters |
//! | `changes` | the lists of changed keys |
//! | `values`, `stub` | entries as records and back; the entry that stands for a large value on the disk |
//! | `large`, `stream_notes` | a value in memory that the engine has in parts, and its journal |
//! | `residence`, `dropping` | keys that come into memory; keys that leave it |
//! | `unread` | keys that were overwritten without a read |
//! | `outdated` | keys that lack a change, because its command in the log needed damaged data |
//! | `paging` | collections that go over to pages; loading and dropping those |
//! | `strings` | strings that go over to pages |
//! | `leftovers` | deletes the names that the removal of a range has left in a sorted set |
//! | `garbage` | deletes the pages that no tree has any more |
//! | `checkpoint`, `batch` | the cut, the encoding of its keys, and the records that they make |
//! | `stored_counts` | the records that count keys, and what stands in for a damaged one |
//! | `stored_prefixes` | the bytes under the prefixes of users with a limit |
//! | `listing` | walks over all keys |
//! | `export`, `paged_export`, `string_export` | the cold keys of a snapshot; a collection or a string in pages among them |
//! | `sampling` | due keys, and keys to evict from the disk |
//! | `recent_uses` | when keys were read that are on the disk |
//! | `series` | the labels of cold time series, and reading those for a query |
//! | `slices`, `runs` | a huge collection that is loaded from a file; one whose elements must be sorted first |
//! | `audit` | checks the records against each other |

mod audit;
mod batch;
mod changes;
mod checkpoint;
mod dropping;
mod export;
mod garbage;
mod large;
mod leftovers;
mod listing;
mod outdated;
mod paged_export;
mod paging;
mod recent_uses;
mod residence;
mod runs;
mod sampling;
mod series;
mod slices;
mod stored_counts;
mod stored_prefixes;
pub mod stream_notes;
mod string_export;
mod strings;
mod stub;
mod tier;
mod unread;
mod values;

pub use audit::audit_space;
pub use batch::{CheckpointBatch, SpaceSizes, next_space, range_of_space};
pub(crate) use changes::ChangedKeys;
pub use checkpoint::{EncodedChange, attach, cut};
pub use export::{ColdExport, Loss};
pub use garbage::collect_garbage;
pub use large::ValuePin;
pub use leftovers::LeftoverSweep;
pub use listing::{ListedKey, ScanPlace, read_checked};
pub use residence::{Fetch, Fetched, LoadError, Need};
pub use runs::{SortedKey, StoredRuns};
pub use sampling::{DueKeys, KeyUse, NamedKey, SampledKey};
pub use series::ColdSeries;
pub use simurgh_formats::engine::root::{EngineFormat, EngineMarker, Root};
pub use simurgh_values::paged::{LoadedPage, WantedPage};
pub use stored_prefixes::{PrefixScan, PrefixSums};
pub(crate) use stub::Stub;
pub use tier::{Backlog, Space, Tier, TierLimits};
pub use unread::UnreadKey;
pub(crate) use values::stored_bytes_of;
pub use values::{JournalReplay, Value};

use changes::ChangeSet;
use large::LargeValue;
use simurgh_formats::engine::counts::KeyCounts;
use simurgh_values::primitives::key_hash::Key;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use unread::UnreadKeys;

/// What one shard's part of a database knows beside its tables.
pub struct ColdKeys {
    tier: Arc<Tier>,
    /// `None` until the first checkpoint since the database was created or flushed.
    space: Option<Arc<Space>>,
    slots: Range<usize>,
    /// The keys that are not in memory, and those among `unread` that the engine has.
    pub counts: KeyCounts,
    /// Their number in each slot. Empty until there is one.
    by_slot: Vec<u32>,
    /// The keys that have changed since the last cut.
    changed: ChangeSet,
    /// The keys of the running checkpoint.
    frozen: ChangeSet,
    /// Frozen keys as they were at the cut, until the checkpoint takes them.
    encoded: Vec<EncodedChange>,
    unread: UnreadKeys,
    /// Keys that the engine is known to lack, by their hashes. Any of them may be forgotten.
    absent: BTreeMap<u64, Box<[u8]>>,
    /// The memory of `absent`, or more.
    absent_bytes: usize,
    /// Keys that are being read with no shard held, each with its ticket. A key that is loaded meanwhile loses the ticket.
    fetching: BTreeMap<u64, (Box<[u8]>, u64)>,
    /// The large values in memory that equal their parts and their journal.
    large: BTreeMap<Box<[u8]>, LargeValue>,
    /// The keys in memory that are in pages, and some that were.
    paged: BTreeSet<Box<[u8]>>,
    /// The last of those that was asked to drop pages.
    last_paged: Box<[u8]>,
    /// The hash of the key whose changes the running command will add to its journal.
    journaling: Option<u64>,
    /// The outdated keys that are or were in memory.
    outdated: BTreeSet<Box<[u8]>>,
    /// There is or was a stub or an outdated key among the entries.
    has_stubs: bool,
    /// The engine may have damaged keys that `counts` lacks, so only a read can tell that a key is absent.
    has_uncounted_keys: bool,
}

impl ColdKeys {
    pub fn new(tier: &Arc<Tier>, slots: Range<usize>) -> Box<Self> {
        Box::new(Self {
            tier: tier.clone(),
            space: None,
            slots,
            counts: KeyCounts::default(),
            by_slot: Vec::new(),
            changed: ChangeSet::default(),
            frozen: ChangeSet::default(),
            encoded: Vec::new(),
            unread: UnreadKeys::new(tier),
            absent: BTreeMap::new(),
            absent_bytes: 0,
            paged: BTreeSet::new(),
            last_paged: [].into(),
            fetching: BTreeMap::new(),
            large: BTreeMap::new(),
            journaling: None,
            outdated: BTreeSet::new(),
            has_stubs: false,
            has_uncounted_keys: false,
        })
    }

    /// The counts of the cold keys. This reads the old heads of unread keys.
    pub fn exact_counts(&self) -> KeyCounts {
        self.unread.surplus(None).fold(self.counts, |counts, surplus| counts.minus(surplus).unwrap_or(counts))
    }

    /// The same for whether there is no cold key. Nothing is read if there are more than could count twice.
    pub fn holds_no_key(&self) -> bool {
        self.counts.keys <= self.unread.len() && self.exact_counts().keys == 0
    }

    /// The same for the number of keys in a slot that the shard owns.
    pub fn len_of_slot(&self, slot: usize) -> usize {
        self.len_of_slot_at_most(slot).saturating_sub(self.unread.surplus(Some(slot)).count())
    }

    fn len_of_slot_at_most(&self, slot: usize) -> usize {
        self.by_slot.get(slot - self.slots.start).map_or(0, |count| *count as usize)
    }

    /// Whether a checkpoint has nothing to do with this database.
    pub fn is_unused(&self) -> bool {
        self.space.is_none() && self.changed.is_empty()
    }

    /// Whether memory knows more of the key than the engine.
    fn is_dirty(&self, key: &Key<'_>) -> bool {
        self.changed.contains(key) || self.frozen.contains(key)
    }
}
