//! The memory of a node's queries together.
//!
//! A query begins with a small part of its limit. If that is not enough, it waits for a larger part of the node's pool and starts again.
//! So many large queries take turns, and small ones never wait for them.

use simurgh_store::indexes::POOL_PARTS;
use simurgh_store::memory::reservation::{MemoryPool, Reservation};
use std::sync::Arc;

/// Each further attempt gets this many times as much.
const GROWTH: u32 = 8;
const BYTES_LEAST: usize = 64 << 10;
/// A part may have this many times its even share of its coordinator's memory.
const SKEW_MAX: usize = 2;

/// What a coordinator with a quota of `bytes` offers each of so many groups.
pub(crate) fn offer(bytes: usize, groups: usize) -> usize {
    bytes.min((bytes / groups.max(1)).saturating_mul(SKEW_MAX))
}

/// What one query may take for now.
pub(crate) struct Quota {
    /// The limit of one query, which is also the size of the pool.
    bytes_max: usize,
    parts: u32,
    /// The first part is not taken from the pool.
    reservation: Option<Reservation>,
}

impl Quota {
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, parts: 1, reservation: None }
    }

    pub fn bytes(&self) -> usize {
        let share = (self.bytes_max as u64 * u64::from(self.parts) / u64::from(POOL_PARTS)) as usize;
        share.max(BYTES_LEAST).min(self.bytes_max)
    }

    pub fn can_grow(&self) -> bool {
        self.parts < POOL_PARTS
    }

    /// Waits for a larger part of `pool`. It gives its parts back first, or two queries could wait for each other.
    pub async fn grown(self, pool: Arc<MemoryPool>) -> Self {
        drop(self.reservation);
        let parts = (self.parts * GROWTH).min(POOL_PARTS);
        let mut reservation = pool.reservation();
        reservation.grow_in_turn(parts.into(), POOL_PARTS.into()).await;
        Self { bytes_max: self.bytes_max, parts, reservation: Some(reservation) }
    }
}
