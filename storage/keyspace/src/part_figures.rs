//! What INFO shows of one shard's part of a database, in one cache line.
//!
//! Hundreds of shards may each have a part of hundreds of databases. Reading all those takes milliseconds, so a shard keeps these
//! figures for its parked databases, which cannot change.

use crate::database::Database;
use crate::key_sizes::FewSizes;

/// The figures of a part that has keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartFigures {
    /// The number of the database.
    pub number: usize,
    /// As in [`Database::counts_at_most`].
    pub keys: usize,
    /// The keys with an expiry.
    pub expiring: usize,
    /// The hashes that have expiring fields.
    pub hashes_expiring: usize,
    /// `None` if only the database has all sizes: in a whole histogram, or in its storage engine.
    pub sizes: Option<FewSizes>,
}

impl PartFigures {
    /// `None` for a part without keys.
    #[must_use]
    pub fn of(number: usize, database: &Database) -> Option<Self> {
        if database.is_empty() {
            return None;
        }
        let counts = database.counts_at_most();
        let sizes = database.sizes().few().filter(|_| !database.has_engine());
        Some(Self {
            number,
            keys: counts.keys,
            expiring: counts.expiring,
            hashes_expiring: counts.hashes_expiring,
            sizes,
        })
    }
}
