//! Data that has left the keyspace and is not freed yet.

use crate::database::Database;
use simurgh_values::collection::Collection;

/// Removed data that is freed in the background.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "few exist, and only on their way to being freed")]
pub enum Discarded {
    /// All of a database.
    Database(Database),
    /// A large collection.
    Collection(Collection),
}

impl Discarded {
    /// The memory that freeing it gives back.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            Self::Database(database) => database.bytes(),
            Self::Collection(collection) => collection.bytes(),
        }
    }

    /// How many keys or collections it is.
    #[must_use]
    pub fn objects(&self) -> usize {
        match self {
            Self::Database(database) => database.entries.len,
            Self::Collection(_) => 1,
        }
    }
}
