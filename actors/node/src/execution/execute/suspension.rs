//! Tells the task that resumes a fiber which shards the fiber keeps while it is suspended.

use simurgh_protocol::ShardSet;
use std::cell::Cell;

thread_local! {
    /// On its way from [`note_wait`] to the task that resumes the fiber.
    static WAITING_HOLD: Cell<ShardSet> = const { Cell::new(ShardSet::EMPTY) };
}

/// Names the shards that the running fiber keeps while it is suspended, so that their waiters give way.
pub fn note_wait(held: ShardSet) {
    WAITING_HOLD.set(held);
}

/// The shards of the fiber that has just been suspended on this thread.
pub(crate) fn take_waiting_hold() -> ShardSet {
    WAITING_HOLD.take()
}
