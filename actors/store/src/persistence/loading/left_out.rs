//! The keys of missing types that `skip-missing-types` leaves out of a load.

use simurgh_storage::rdb::missing::MissingKey;
use std::collections::{BTreeMap, BTreeSet};

/// The log names at most this many keys of one load.
const LISTED_MAX: usize = 1000;
/// A file chooses the names of its types, so only this many are counted apart.
const TYPES_MAX: usize = 32;

/// What one load has left out.
#[derive(Debug, Default)]
pub(super) struct LeftOutKeys {
    listed: BTreeSet<(u32, String)>,
    /// The number of values and commands, by type.
    counts: BTreeMap<String, u64>,
}

impl LeftOutKeys {
    /// Notes a value or a command that is left out. A key is logged once.
    pub fn note(&mut self, database: u32, missing: MissingKey) {
        let MissingKey { key, mut type_name } = missing;
        if self.listed.len() < LISTED_MAX && self.listed.insert((database, key.clone())) {
            tracing::warn!("Left out the key '{key}' of database {database}, of the type {type_name}");
        }
        if self.counts.len() >= TYPES_MAX && !self.counts.contains_key(&type_name) {
            type_name = "other types".to_owned();
        }
        *self.counts.entry(type_name).or_default() += 1;
    }

    pub fn count(&self) -> u64 {
        self.counts.values().sum()
    }

    /// One warning for each type.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.counts.iter().map(|(type_name, count)| {
            format!(
                "skip-missing-types left out {count} value(s) or command(s) of {type_name}. The next save or rewrite \
                 replaces the file that has them, so keep a copy"
            )
        })
    }
}
