//! What the indexes count against `maxmemory`: their bytes, without those of the documents whose removal is in the queue.

use super::backlog::Backlog;
use crate::memory::gauge::Gauge;

/// The figures of the last step.
#[derive(Debug, Default)]
pub(super) struct Size {
    pub bytes: usize,
    pub documents: usize,
    pub applied_removals: u64,
    /// The part of `bytes` that counts as free.
    pub released_bytes: usize,
}

impl Size {
    /// A queued removal is taken to free the bytes of an average document.
    pub fn publish(&mut self, backlog: &Backlog, memory: &Gauge) {
        let queued = backlog.removals().saturating_sub(self.applied_removals).min(self.documents as u64);
        self.released_bytes = self.bytes / self.documents.max(1) * queued as usize;
        memory.publish_indexes(self.bytes - self.released_bytes);
    }
}
