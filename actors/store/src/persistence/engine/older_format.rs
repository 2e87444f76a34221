//! A folder of an earlier release stays as it is until its first batch. So the old process of an upgrade can take it back until then.

use super::StorageEngine;
use crate::persistence::Store;
use std::sync::atomic::Ordering::Relaxed;

impl StorageEngine {
    pub(super) fn has_older_format(&self) -> bool {
        self.has_older_format.load(Relaxed)
    }

    /// Whether a batch would end the probation of an upgrade.
    pub(super) fn keeps_older_format(&self, store: &Store) -> bool {
        self.has_older_format() && store.configuration.mirror().is_some()
    }

    /// Comes before each batch.
    pub(super) fn leave_older_format(&self, store: &Store) {
        if self.has_older_format.swap(false, Relaxed) {
            tracing::info!("The storage engine moves to a newer format, which earlier releases cannot open");
            store.configuration.mirror().into_iter().for_each(|mirror| mirror.format_changes());
        }
    }
}
