//! Paces the syncs and frames of a group's primary while processors are short.
//!
//! A primary sends and syncs each write as soon as it can, so that disks and network work side by side. That makes many small
//! batches, and each costs every node a sync. Where threads wait for processors, it is faster to let a batch gather until the
//! one before it is committed. Elsewhere that would only add a round trip to each write.

use super::Log;
use crate::positions::promise::Promise;
use simurgh_kernel::time;
use std::time::Duration;

/// The longest wait for a commit.
const PATIENCE: Duration = Duration::from_millis(1);
/// After this many waits without any commit, the members are away and no batch waits for them.
const MISSES_MAX: u32 = 8;

/// The waits of one task that begins batches.
#[derive(Debug, Default)]
pub struct Pacer {
    committed: u64,
    misses: u32,
}

impl Pacer {
    /// Waits on `core` until the next batch may follow one that ends at `position`.
    pub async fn after(&mut self, log: &Log, core: usize, position: u64) {
        let committed = log.kept(Promise::Quorum);
        if std::mem::replace(&mut self.committed, committed) != committed {
            self.misses = 0;
        }
        if log.status().is_paced() && committed < position && self.misses < MISSES_MAX {
            self.misses += 1;
            let _ = time::timeout(PATIENCE, log.until_kept(core, Some(Promise::Quorum), position)).await;
        }
    }
}
