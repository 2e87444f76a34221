//! Where in the log the keys of a shard have last changed, so that a read need not wait for the commits of other keys.

use crate::shard::Shard;

/// The bits of a key's place in the table. Keys that share a place wait for each other.
const PLACE_BITS: u32 = 7;

/// Only a node whose replies wait for a quorum fills the table.
#[derive(Debug, Default)]
pub(crate) struct KeyPositions {
    /// The last record that is not in the table, and so may have changed any key.
    any_key: u64,
    by_hash: Option<Box<[u64; 1 << PLACE_BITS]>>,
}

fn place_of(hash: u64) -> usize {
    (hash.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - PLACE_BITS)) as usize
}

impl Shard {
    /// The records up to `position` may have changed any key here.
    #[inline]
    pub fn note_records(&mut self, position: u64) {
        self.log_position = position;
        self.key_positions.any_key = position;
    }

    /// Beside [`Shard::log_position`]: a record up to `position` has changed the key with this hash.
    pub fn note_record_of(&mut self, hash: u64, position: u64) {
        self.key_positions.by_hash.get_or_insert_with(|| Box::new([0; _]))[place_of(hash)] = position;
    }

    /// What a read of only the key with this hash must wait for.
    #[must_use]
    #[inline]
    pub fn log_position_of(&self, hash: u64) -> u64 {
        let KeyPositions { any_key, by_hash } = &self.key_positions;
        by_hash.as_ref().map_or(*any_key, |positions| positions[place_of(hash)].max(*any_key))
    }
}
