//! How the log tells the rest of the node that something has changed.

use simurgh_cluster::group::{EpochStart, LogPlace};
use simurgh_kernel::sync::Notify;
use std::pin::Pin;

/// What the node answers when the log must wait for it.
pub type HostFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The node around a log.
pub trait LogObserver: Send + Sync {
    /// The stage or the refusal has changed. This must also notify [`LogObserver::progress`].
    fn note_state(&self);

    /// The log notifies all who wait here when a position has moved, or congestion has ended.
    fn progress(&self) -> &Notify;

    /// Only a simulated log calls this.
    fn report(&self, fact: LogFact);
}

/// What the simulator's judges learn from the log.
#[derive(Clone, Copy, Debug)]
pub enum LogFact {
    /// The append-only file is synced up to this position.
    Synced(u64),
    /// A primary has committed its epoch up to this place.
    Committed(LogPlace),
    /// The same, as a position in its own file.
    FileCommitted(EpochStart, u64),
    /// A majority has written a primary's epoch up to this place, and has not synced it.
    Replicated(LogPlace),
    /// The primary of this epoch lets the replies of reads go.
    ReadsConfirmed(u64),
}
