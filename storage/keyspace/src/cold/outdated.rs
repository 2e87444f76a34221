//! Keys that lack a change, because the log's command for it needed damaged data.
//!
//! Such a key counts as damaged until a command deletes or replaces it, also where its records can be read. A value in pages keeps
//! those, so that a salvage still finds its sound elements. A stub takes the place of any other. A checkpoint marks the key's head.

use super::{ColdKeys, LoadError, Need};
use crate::database::Database;
use simurgh_engines::Error;
use simurgh_formats::engine::head::Head;
use simurgh_values::primitives::key_hash::Key;
use std::sync::atomic::Ordering::Relaxed;

/// The RDB type in a marked head. Neither a value in pages nor a lost one is read by its RDB type.
pub(super) const OUTDATED: u8 = u8::MAX;

pub(super) fn outdated() -> Error {
    Error::Damaged("the key lacks a change from the log, which needed damaged data".to_owned())
}

impl ColdKeys {
    pub(super) fn is_outdated(&self, key: &[u8]) -> bool {
        self.has_stubs && self.outdated.contains(key)
    }

    pub(super) fn note_outdated(&mut self, key: &[u8]) {
        self.outdated.insert(key.into());
        self.has_stubs = true;
    }

    /// The head as a checkpoint stores it.
    pub(super) fn mark<'a>(&self, head: Head<'a>) -> Head<'a> {
        if self.is_outdated(head.key) { Head { rdb_type: OUTDATED, ..head } } else { head }
    }
}

impl Database {
    pub(super) fn is_outdated(&self, key: &Key<'_>) -> bool {
        self.cold.as_ref().is_some_and(|cold| cold.is_outdated(key.bytes))
    }

    /// Makes every later read of the key fail. Returns false if it was outdated already.
    /// If the missing change `replaces` its value, nothing of that is worth a salvage.
    pub fn set_outdated(&mut self, key: &Key<'_>, replaces: bool) -> Result<bool, LoadError> {
        match self.load_without_pages(key, Need::Head) {
            Err(error) if !error.is_damage() => return Err(error),
            Err(_) if self.is_outdated(key) => return Ok(false),
            Err(_) => self.give_up(key),
            Ok(()) if !replaces && self.with_pages(key, |_, _| ()).is_some() => {
                let mut entry = self.resident(key).expect("it has pages");
                // This lists the key for the next checkpoint.
                entry.take_collection().into_iter().for_each(|collection| entry.put_collection(collection));
                // The missing change may have been PERSIST.
                entry.set_expiry(None);
            }
            Ok(()) => self.replace_by_lost_stub(key),
        }
        if let Some(cold) = &mut self.cold {
            // The mark belongs to format 12.
            cold.tier.uses_format_12.store(true, Relaxed);
            cold.note_outdated(key.bytes);
        }
        Ok(true)
    }
}
