//! What the stream of changes is called for those who follow it: its id, and the one that it goes on from. Its offset is the log's
//! position, so it moves only while there is a log.

use simurgh_kernel::random;
use simurgh_storage::aof::lineage::{Lineage, ReplicationId};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A name that nobody else has.
pub(crate) fn fresh_id() -> ReplicationId {
    ReplicationId::of([random::entropy_u64(), random::entropy_u64(), random::entropy_u64()])
}

/// What the stream is called now.
#[derive(Debug)]
pub struct Replication(Mutex<Lineage>);

impl Replication {
    /// A stream that begins here.
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Lineage::new(fresh_id())))
    }

    fn lock(&self) -> MutexGuard<'_, Lineage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What it is called.
    #[must_use]
    pub fn lineage(&self) -> Lineage {
        self.lock().clone()
    }

    /// It goes on as this.
    pub(crate) fn set(&self, lineage: Lineage) {
        *self.lock() = lineage;
    }

    /// What comes from here on does not follow from what was told before: there were changes that are no part of the stream.
    pub(crate) fn begin_anew(&self) {
        self.set(Lineage::new(fresh_id()));
    }
}
