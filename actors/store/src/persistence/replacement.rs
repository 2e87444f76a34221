//! How memory and files differ while a replica's data is being replaced, by a full sync or from its own files.

use super::Store;
use super::old_data::SharedOldData;
use crate::shard::AllShards;
use simurgh_kernel::lock::Lock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};

/// How far a replacement of the data has come.
#[derive(Debug, Default)]
pub struct Replacement {
    /// A snapshot has replaced the data, and the append-only file does not hold it yet.
    awaits_base: AtomicBool,
    /// Held while `awaits_base` is compared with the log, so that the flag of a newer sync is not cleared.
    comparing_base: Lock<()>,
    /// `repl-diskless-load` has dropped the data for a snapshot that is not loaded yet. The files still have that data.
    is_flushed: AtomicBool,
    /// A member has dropped its data from memory. Its files and its stream are as before.
    is_unloaded: AtomicBool,
    old_data: SharedOldData,
}

impl Replacement {
    /// Returns whether the data was unloaded before.
    pub(super) fn set_unloaded(&self, is_unloaded: bool) -> bool {
        self.is_unloaded.swap(is_unloaded, AcqRel)
    }

    /// Whether this member's data is only in its files.
    pub fn is_unloaded(&self) -> bool {
        self.is_unloaded.load(Acquire)
    }

    /// Whether a snapshot would replace the only copy of the data with nothing.
    pub(super) fn has_data_only_in_files(&self) -> bool {
        self.is_unloaded() || self.is_flushed.load(Acquire)
    }

    /// A primary serves what it has, so no sync is awaited any more.
    pub fn give_up(&self, _all: &AllShards<'_>) {
        self.is_flushed.store(false, Release);
        self.old_data.set_absent(false);
    }
}

impl Store {
    /// What clients get while a snapshot loads.
    #[inline]
    pub fn old_data(&self) -> &SharedOldData {
        &self.replacement.old_data
    }

    /// Whether this member's data is only in its files.
    pub fn is_unloaded(&self) -> bool {
        self.replacement.is_unloaded()
    }

    /// Whether the data was dropped for a snapshot that is not loaded yet.
    pub fn is_flushed(&self) -> bool {
        self.replacement.is_flushed.load(Acquire)
    }

    /// Whether INFO and the probes show the node as loading.
    pub fn shows_as_loading(&self) -> bool {
        self.loading.is_loading() || self.old_data().is_hidden() || self.is_unloaded()
    }

    /// Forgets what was known of the data that is about to be replaced. `is_flush` if no snapshot takes its place yet.
    pub fn forget_data(&self, _all: &AllShards<'_>, is_flush: bool) {
        self.replacement.is_flushed.store(is_flush, Release);
        if !is_flush {
            self.old_data().set_absent(false);
        }
        self.shards.context.local_expiries.clear();
    }

    /// Begins the append-only file anew, because it holds other data than memory does.
    pub(super) fn renew_base(&self, all: &AllShards<'_>) {
        let _alone = self.replacement.comparing_base.lock();
        self.disable_aof(all);
        self.enable_aof(all);
        self.await_base();
    }

    /// The data has come from another process, and no append-only file holds it.
    pub fn await_base(&self) {
        self.replacement.awaits_base.store(true, Release);
    }

    /// The check of the request path. Only [`Store::awaits_base`] notices that the base is whole.
    #[inline]
    pub fn may_await_base(&self) -> bool {
        self.replacement.awaits_base.load(Acquire)
    }

    /// Whether the append-only file still holds the data from before a full sync.
    pub fn awaits_base(&self) -> bool {
        if self.may_await_base() {
            let _alone = self.replacement.comparing_base.lock();
            self.replacement.awaits_base.store(self.log.status().stage.lacks_base(), Release);
        }
        self.may_await_base()
    }
}
