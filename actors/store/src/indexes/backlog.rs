//! How far the indexes are behind the keys, and when writers wait for them. A writer waits after its commit, with no shard held.

use super::applied::Totals;
use simurgh_kernel::condition;
use simurgh_kernel::sync::Notify;
use simurgh_protocol::knobs::Knob;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

/// A query waits for the whole queue, so this also bounds its delay: to about a tenth of a second.
const QUEUED_BYTES_MAX: usize = 4 << 20;
/// The queue takes memory, and its documents soon take several times as much. So it gets at most this share of `maxmemory`.
const MEMORY_SHARE: usize = 64;
/// Each query compares its vector with all pending ones, which takes a millisecond for this many.
const PENDING_VECTORS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub struct Backlog {
    queued_bytes: AtomicUsize,
    /// `maxmemory`, or 0.
    memory_max: AtomicUsize,
    /// How many clients wait for an empty queue.
    drainers: AtomicUsize,
    /// The queued documents that were gone, since the start.
    removals: AtomicU64,
    pending_vectors: AtomicUsize,
    unlinked_vectors: AtomicUsize,
    failures: AtomicU64,
    applied_ticket: AtomicU64,
    /// The vectors that were linked since the start, and how many of them waiting writers need.
    linked: AtomicU64,
    owed: AtomicU64,
    /// In a cluster: the flushes of database 0, and how many of them the map knows.
    pub(super) flushes: AtomicU64,
    reported_flushes: AtomicU64,
    progress: Notify,
}

impl Backlog {
    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Relaxed)
    }

    pub fn pending_vectors(&self) -> usize {
        self.pending_vectors.load(Relaxed)
    }

    /// The pending vectors, and those of the indexes that wait for their hints.
    pub fn unlinked_vectors(&self) -> usize {
        self.unlinked_vectors.load(Relaxed)
    }

    /// How often the present indexes have refused a document.
    pub fn failures(&self) -> u64 {
        self.failures.load(Relaxed)
    }

    /// The number of the last flush, if the map does not know it yet.
    pub fn unreported_flush(&self) -> Option<u64> {
        Some(self.flushes.load(Relaxed)).filter(|last| *last != self.reported_flushes.load(Relaxed))
    }

    pub(super) fn removals(&self) -> u64 {
        self.removals.load(Relaxed)
    }

    pub fn set_memory_max(&self, bytes: usize) {
        self.memory_max.store(bytes, Relaxed);
    }

    pub(super) fn note_queued(&self, bytes: usize, removals: usize) {
        self.queued_bytes.fetch_add(bytes, Relaxed);
        self.removals.fetch_add(removals as u64, Relaxed);
    }

    pub(super) fn note_applied(&self, bytes: usize) {
        self.queued_bytes.fetch_sub(bytes, Relaxed);
    }

    pub(super) fn note_linked(&self, vectors: usize) {
        self.linked.fetch_add(vectors as u64, Relaxed);
    }

    /// Ends each step.
    pub(super) fn note_step(&self, ticket: u64, totals: Totals) {
        self.applied_ticket.store(ticket, Relaxed);
        self.pending_vectors.store(totals.pending_vectors, Relaxed);
        self.unlinked_vectors.store(totals.unlinked_vectors, Relaxed);
        self.failures.store(totals.failures, Relaxed);
        self.progress.notify_waiters();
    }

    /// Until the result is dropped, the queue is full unless it is empty.
    pub(super) fn hold_back_writers(&self) -> Drainer<'_> {
        self.drainers.fetch_add(1, Relaxed);
        Drainer(self)
    }

    pub fn is_queue_full(&self) -> bool {
        if self.drainers.load(Relaxed) > 0 {
            return self.queued_bytes() > 0;
        }
        let bytes_max = match self.memory_max.load(Relaxed) {
            0 => QUEUED_BYTES_MAX,
            memory_max => QUEUED_BYTES_MAX.min(memory_max / MEMORY_SHARE),
        };
        self.queued_bytes() > Knob::IndexQueue.or(bytes_max)
    }

    fn has_many_pending(&self) -> bool {
        self.pending_vectors() > Knob::PendingVectors.or(PENDING_VECTORS_MAX)
    }

    pub(super) fn awaits_links(&self) -> bool {
        self.has_many_pending() && self.owed.load(Relaxed) > self.linked.load(Relaxed)
    }

    /// What a client waits for that has just changed so many documents, of which so many have vector fields.
    pub(super) fn wait_after(&self, documents: usize, with_vectors: usize) -> Option<IndexWait> {
        if with_vectors > 0 && self.has_many_pending() {
            self.owed.fetch_max(self.linked.load(Relaxed), Relaxed);
            let links = self.owed.fetch_add(with_vectors as u64, Relaxed) + with_vectors as u64;
            return Some(IndexWait::Links(links));
        }
        (documents > 0 && self.is_queue_full()).then_some(IndexWait::Queue)
    }

    /// The map of the cluster knows so many flushes, or cannot be told for now.
    pub fn note_reported(&self, flushes: u64) {
        self.reported_flushes.fetch_max(flushes, Relaxed);
        self.progress.notify_waiters();
    }

    fn is_over(&self, wait: IndexWait) -> bool {
        match wait {
            IndexWait::Queue => !self.is_queue_full(),
            IndexWait::Links(links) => {
                !self.is_queue_full() && (self.linked.load(Relaxed) >= links || !self.has_many_pending())
            }
            IndexWait::Ticket(ticket) => self.applied_ticket.load(Relaxed) >= ticket,
            IndexWait::Flush(number) => self.reported_flushes.load(Relaxed) >= number,
        }
    }

    /// Waits until the indexes have caught up far enough.
    pub async fn wait(&self, wait: IndexWait) {
        condition::until(&self.progress, || self.is_over(wait)).await;
    }
}

pub(super) struct Drainer<'a>(&'a Backlog);

impl Drop for Drainer<'_> {
    // Writers look again after the indexer's next step. None waits unless one is due.
    fn drop(&mut self) {
        self.0.drainers.fetch_sub(1, Relaxed);
    }
}

/// What a writer or a build waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexWait {
    /// Room in the queue.
    Queue,
    /// That, and so many linked vectors in all. So each write pays for its own.
    Links(u64),
    /// The event with this ticket is applied.
    Ticket(u64),
    /// In a cluster: the map knows of the flush with this number, so that the next FT.CREATE finds its name free.
    Flush(u64),
}
