//! The memory of a node's queries together.
//!
//! A query begins with a small part of its limit. If that is not enough, it waits for a larger part of the node's pool and starts again.
//! So many large queries take turns, and small ones never wait for them.

use crate::access::Failure;
use crate::attempt::timed_out;
use crate::slices::Pace;
use simurgh_kernel::sync::OwnedSemaphorePermit;
use simurgh_node::Node;
use simurgh_store::indexes::POOL_PARTS;

/// Each further attempt gets this many times as much.
const GROWTH: u32 = 8;
const BYTES_LEAST: usize = 64 << 10;

/// What one query may take for now.
pub(crate) struct Quota {
    /// The limit of one query, which is also the size of the pool.
    bytes_max: usize,
    parts: u32,
    /// The first part is not taken from the pool.
    permit: Option<OwnedSemaphorePermit>,
}

impl Quota {
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, parts: 1, permit: None }
    }

    pub fn bytes(&self) -> usize {
        let share = (self.bytes_max as u64 * u64::from(self.parts) / u64::from(POOL_PARTS)) as usize;
        share.max(BYTES_LEAST).min(self.bytes_max)
    }

    pub fn can_grow(&self) -> bool {
        self.parts < POOL_PARTS
    }

    /// Gives its parts back first, or two queries could wait for each other.
    pub fn grow(&mut self, node: &Node, pace: &Pace) -> Result<(), Failure> {
        (self.permit, self.parts) = (None, (self.parts * GROWTH).min(POOL_PARTS));
        let waiting = node.store.indexes.pool.clone().acquire_many_owned(self.parts);
        self.permit = Some(pace.wait(waiting).ok_or_else(timed_out)?.expect("the pool is never closed"));
        Ok(())
    }
}
