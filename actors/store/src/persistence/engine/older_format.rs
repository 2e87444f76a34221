//! A folder of an earlier release stays as it is until its first batch. So the old process of an upgrade can take it back until then.
//!
//! In a group whose upgrade from 0.3.0 is open, that may take days. Such a folder is written in format 6 meanwhile. Format 12
//! begins only with the first value that needs it, and not while an upgrade may go back.

use super::StorageEngine;
use crate::persistence::Store;
use simurgh_storage::cold::EngineFormat;
use std::sync::atomic::Ordering::Relaxed;

impl StorageEngine {
    pub(super) fn has_older_format(&self) -> bool {
        self.has_older_format.load(Relaxed)
    }

    /// Whether a batch would end the probation of an upgrade.
    pub(super) fn keeps_older_format(&self, store: &Store) -> bool {
        self.has_older_format() && store.configuration.mirror().is_some()
    }

    /// That of the next batch, once its changes are encoded.
    pub(super) fn format(&self) -> EngineFormat {
        if self.tier.uses_format_12.load(Relaxed) {
            EngineFormat::Twelve
        } else if self.tier.keeps_format_6.load(Relaxed) {
            EngineFormat::Six
        } else {
            EngineFormat::Eight
        }
    }

    /// Follows the group's version.
    pub fn keep_format_8(&self, may_go_back: bool) {
        self.tier.keeps_format_8.store(may_go_back, Relaxed);
    }

    pub fn set_probation(&self, is_on_probation: bool) {
        self.tier.is_on_probation.store(is_on_probation, Relaxed);
    }

    /// Goes on in format 6 if the folder has that. No key may have been loaded yet.
    pub fn keep_format_6(&self) {
        if self.has_older_format.swap(false, Relaxed) {
            self.tier.keeps_format_6.store(true, Relaxed);
            self.disk().keep_older_format(true);
            tracing::info!("The storage engine keeps the format of 0.3.0, without pages, until GROUP FINISH-UPGRADE");
        }
    }

    pub fn end_format_6(&self) {
        if self.tier.keeps_format_6.swap(false, Relaxed) {
            self.disk().keep_older_format(false);
            tracing::info!("The storage engine moves to a newer format, which 0.3.0 cannot open");
        }
    }

    /// Comes before each batch.
    pub(super) fn leave_older_format(&self, store: &Store) {
        if self.has_older_format.swap(false, Relaxed) {
            tracing::info!("The storage engine moves to a newer format, which earlier releases cannot open");
            store.configuration.mirror().into_iter().for_each(|mirror| mirror.format_changes());
        }
    }
}
