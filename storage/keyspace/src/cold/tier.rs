//! What all shards share with a storage engine.

use super::recent_uses::RecentUses;
use super::values::JournalReplay;
use crate::key_sizes::{Bin, KeySizes};
use simurgh_engines::View;
use simurgh_formats::engine::keys::FIRST_SPACE;
use simurgh_formats::engine::root::EngineFormat;
use simurgh_protocol::config::Packing;
use simurgh_values::paged::Cuts;
use simurgh_values::primitives::key_hash::KeyHasher;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, Weak};

/// The settings that loading a key depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TierLimits {
    /// The size limits of packed collections.
    pub packing: Packing,
    /// `maxmemory`, or 0.
    pub memory_max: u64,
    /// The written bytes that make a checkpoint due.
    pub written_bytes_max: u64,
    /// `engine-drop-keys`: every collection that is not packed goes over to the smallest pages.
    pub has_smallest_pages: bool,
    /// `engine-max-size` is set, so that keys on the disk may be ranked for eviction.
    pub ranks_cold_keys: bool,
}

/// What the next checkpoint has to write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Changed keys.
    pub keys: u64,
    /// The memory that they took at their first change. It cannot be freed before the checkpoint.
    pub pinned_bytes: u64,
    /// The share of the largest value in that.
    pub largest_bytes: u64,
    /// The bytes of the commands that have changed them, or of what a command has added if that is more.
    pub written_bytes: u64,
}

/// The engine as shards see it.
pub struct Tier {
    view: RwLock<Arc<dyn View>>,
    pub(super) hasher: KeyHasher,
    limits: RwLock<Arc<TierLimits>>,
    pub(super) replay: JournalReplay,
    pub(super) recent_uses: RecentUses,
    next_id: AtomicU64,
    spaces: Mutex<Vec<Weak<Space>>>,
    changed_keys: AtomicU64,
    pinned_bytes: AtomicU64,
    largest_bytes: AtomicU64,
    written_bytes: AtomicU64,
    /// Some value has, or has had, a form that came with format 12, such as a string in pages.
    pub uses_format_12: AtomicBool,
    /// Some sorted set may need a sweep.
    pub has_leftovers_due: AtomicBool,
    /// Keys that were overwritten without a read, and are not settled yet.
    pub unread_keys: AtomicU64,
    /// The memory of the labels of all time series, cold or not.
    pub label_bytes: Arc<AtomicUsize>,
    /// Keys that were looked up in the engine.
    pub cold_reads: AtomicU64,
    /// Pages that were read.
    pub page_reads: AtomicU64,
    /// The keys, pages and steps of walks that were read while a shard was held.
    pub stalling_reads: AtomicU64,
    /// Reads that have failed.
    pub read_errors: AtomicU64,
    /// Entries that were dropped from memory.
    pub dropped_keys: AtomicU64,
}

impl std::fmt::Debug for Tier {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Tier")
    }
}

impl Tier {
    /// `random` seeds the numbers of spaces and large values, so that no run needs to know those of another.
    #[must_use]
    pub fn new(view: Arc<dyn View>, hasher: KeyHasher, limits: TierLimits, replay: JournalReplay, random: u64) -> Self {
        let recent_uses = RecentUses::default();
        if limits.ranks_cold_keys {
            recent_uses.enable(limits.memory_max);
        }
        Self {
            recent_uses,
            view: RwLock::new(view),
            hasher,
            limits: RwLock::new(Arc::new(limits)),
            replay,
            next_id: AtomicU64::new(FIRST_SPACE + (random >> 1)),
            spaces: Mutex::default(),
            changed_keys: AtomicU64::new(0),
            pinned_bytes: AtomicU64::new(0),
            largest_bytes: AtomicU64::new(0),
            written_bytes: AtomicU64::new(0),
            uses_format_12: AtomicBool::new(false),
            has_leftovers_due: AtomicBool::new(false),
            unread_keys: AtomicU64::new(0),
            label_bytes: Arc::default(),
            cold_reads: AtomicU64::new(0),
            page_reads: AtomicU64::new(0),
            stalling_reads: AtomicU64::new(0),
            read_errors: AtomicU64::new(0),
            dropped_keys: AtomicU64::new(0),
        }
    }

    /// The newest view. It is right for every key that is not listed as changed.
    #[must_use]
    pub fn view(&self) -> Arc<dyn View> {
        self.view.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Replaces the view. This must come before the shards release the keys of its batch.
    pub fn publish(&self, view: Arc<dyn View>) {
        let old = std::mem::replace(&mut *self.view.write().unwrap_or_else(PoisonError::into_inner), view);
        // Dropping a view may block, so the lock is given up first.
        drop(old);
    }

    pub fn limits(&self) -> Arc<TierLimits> {
        self.limits.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Follows a change of the configuration.
    pub fn set_limits(&self, limits: TierLimits) {
        if limits.ranks_cold_keys {
            self.recent_uses.enable(limits.memory_max);
        }
        *self.limits.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(limits);
    }

    /// The format of the next batch, once its changes are encoded.
    #[must_use]
    pub fn format(&self) -> EngineFormat {
        if self.uses_format_12.load(Relaxed) { EngineFormat::Twelve } else { EngineFormat::Eight }
    }

    /// A number that nothing else in the engine has.
    pub fn new_id(&self) -> u64 {
        self.next_id.fetch_add(1, Relaxed)
    }

    pub(super) fn open_space(&self, id: u64) -> Arc<Space> {
        let space = Arc::new(Space {
            id,
            due_from: AtomicI64::new(i64::MIN),
            data_bytes: AtomicU64::new(0),
            begun_cuts: AtomicU64::new(0),
            stored_cuts: AtomicU64::new(0),
            is_flushed: AtomicBool::new(false),
            lacks_labels: AtomicBool::new(false),
            cold_sizes: Mutex::default(),
        });
        let mut spaces = self.spaces.lock().unwrap_or_else(PoisonError::into_inner);
        spaces.retain(|space| space.strong_count() > 0);
        spaces.push(Arc::downgrade(&space));
        space
    }

    /// The spaces that a database still uses, also one that is being loaded or freed.
    #[must_use]
    pub fn used_spaces(&self) -> Vec<Arc<Space>> {
        self.spaces.lock().unwrap_or_else(PoisonError::into_inner).iter().filter_map(Weak::upgrade).collect()
    }

    /// Their numbers.
    #[must_use]
    pub fn used_space_ids(&self) -> BTreeSet<u64> {
        self.used_spaces().iter().map(|space| space.id).collect()
    }

    /// What has changed since the last cut.
    #[must_use]
    #[inline]
    pub fn backlog(&self) -> Backlog {
        Backlog {
            keys: self.changed_keys.load(Relaxed),
            pinned_bytes: self.pinned_bytes.load(Relaxed),
            largest_bytes: self.largest_bytes.load(Relaxed),
            written_bytes: self.written_bytes.load(Relaxed),
        }
    }

    /// Returns the backlog, and begins a new one.
    pub fn take_backlog(&self) -> Backlog {
        Backlog {
            keys: self.changed_keys.swap(0, Relaxed),
            pinned_bytes: self.pinned_bytes.swap(0, Relaxed),
            largest_bytes: self.largest_bytes.swap(0, Relaxed),
            written_bytes: self.written_bytes.swap(0, Relaxed),
        }
    }

    /// Adds to the backlog.
    #[inline]
    pub fn add_backlog(&self, more: Backlog) {
        if more.largest_bytes > self.largest_bytes.load(Relaxed) {
            self.largest_bytes.fetch_max(more.largest_bytes, Relaxed);
        }
        let sums = [
            (&self.changed_keys, more.keys),
            (&self.pinned_bytes, more.pinned_bytes),
            (&self.written_bytes, more.written_bytes),
        ];
        sums.into_iter().filter(|(_, amount)| *amount > 0).for_each(|(sum, amount)| _ = sum.fetch_add(amount, Relaxed));
    }
}

/// The records of one database. Its parts in all shards share this.
#[derive(Debug)]
pub struct Space {
    /// It prefixes the records.
    pub id: u64,
    /// No cold key is due before this time.
    pub(super) due_from: AtomicI64,
    pub(super) data_bytes: AtomicU64,
    pub(super) begun_cuts: AtomicU64,
    pub(super) stored_cuts: AtomicU64,
    is_flushed: AtomicBool,
    pub(super) lacks_labels: AtomicBool,
    cold_sizes: Mutex<KeySizes>,
}

impl Space {
    /// The size of the keys and values at the last checkpoint, or 0 after a flush.
    #[must_use]
    pub fn data_bytes(&self) -> u64 {
        if self.is_flushed.load(Relaxed) { 0 } else { self.data_bytes.load(Relaxed) }
    }

    /// A shard that has this space is held.
    pub(super) fn cuts(&self) -> Cuts {
        Cuts { space: self.id, begun: self.begun_cuts.load(Relaxed), stored: self.stored_cuts.load(Acquire) }
    }

    /// Notes a flush. The space lives on while its database is freed, or while a checkpoint writes to it.
    pub(crate) fn note_flush(&self) {
        self.is_flushed.store(true, Relaxed);
    }

    /// How many cold values are how large.
    pub fn cold_sizes(&self) -> MutexGuard<'_, KeySizes> {
        self.cold_sizes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn count_size(&self, bin: Option<Bin>, keys: i64) {
        bin.into_iter().for_each(|bin| self.cold_sizes().adjust(bin, keys));
    }
}
