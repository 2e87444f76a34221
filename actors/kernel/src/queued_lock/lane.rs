//! The byte that says whether one lock is held.
//!
//! ```text
//! IDLE <──hold, release──> HELD        any thread, by one compare-and-swap
//!   ^                       ^
//!   └───────> WATCHED <─────┘          only under the queue's mutex
//! ```
//!
//! A watched lock changes hands only through the queue. A reader turns IDLE into SHARED, and leaves it so. A shared lock is taken
//! like an idle one, but its new owner must outwait the readers.

use crate::spin::atomic::AtomicU8;
use std::sync::atomic::Ordering;

const IDLE: u8 = 0;
const HELD: u8 = 1;
const WATCHED: u8 = 2;
const SHARED: u8 = 3;

/// The lanes of all locks.
pub(super) trait Lanes {
    fn lane(&self, index: usize) -> &Lane;

    /// Blocks until no reader uses a lock that is no longer shared.
    fn outwait_readers(&self, index: usize);
}

/// Whether a lock is idle, shared, held, or watched by the queue.
pub(super) struct Lane {
    state: AtomicU8,
}

impl Lane {
    pub fn new() -> Self {
        Self { state: AtomicU8::new(IDLE) }
    }

    /// Begins to bring the lane's cache line to this processor, for writing.
    #[inline]
    pub fn prefetch(&self) {
        simurgh_processor::prefetch::prefetch_for_writing(self);
    }

    #[inline]
    pub fn hold(&self) -> bool {
        self.state.compare_exchange(IDLE, HELD, Ordering::Acquire, Ordering::Relaxed).is_ok()
    }

    /// Tries so many times to take a lock that was busy. A watched lock ends the tries, because others come first.
    pub fn hold_within(&self, spins: u32, outwait_readers: impl FnOnce()) -> bool {
        for _ in 0..=spins {
            match self.state.load(Ordering::Relaxed) {
                IDLE if self.hold() => return true,
                SHARED if self.state.compare_exchange(SHARED, HELD, Ordering::SeqCst, Ordering::Relaxed).is_ok() => {
                    outwait_readers();
                    return true;
                }
                WATCHED => break,
                _ => std::hint::spin_loop(),
            }
        }
        false
    }

    /// Whether a reader that has announced itself may use the lock. One that is shared already is not written to.
    #[inline]
    pub fn share(&self) -> bool {
        match self.state.load(Ordering::Acquire) {
            IDLE => matches!(
                self.state.compare_exchange(IDLE, SHARED, Ordering::SeqCst, Ordering::SeqCst),
                Ok(_) | Err(SHARED)
            ),
            state => state == SHARED,
        }
    }

    /// Whether a holder has the lock, and will release it without the queue.
    pub fn is_held(&self) -> bool {
        self.state.load(Ordering::Relaxed) == HELD
    }

    /// Releases the lock. Returns false if it is watched: the caller still holds it, and must give it to the queue.
    #[inline]
    pub fn release_if_unwatched(&self) -> bool {
        self.state.compare_exchange(HELD, IDLE, Ordering::Release, Ordering::Relaxed).is_ok()
    }

    #[inline]
    pub fn is_watched(&self) -> bool {
        self.state.load(Ordering::Relaxed) == WATCHED
    }

    /// Makes the lock watched. Returns true if it was idle or shared, and so belongs to the queue now.
    #[inline]
    pub fn watch(&self, outwait_readers: impl FnOnce()) -> bool {
        let before = self.state.swap(WATCHED, Ordering::SeqCst);
        if before == SHARED {
            outwait_readers();
        }
        matches!(before, IDLE | SHARED)
    }

    /// The queue gives up a lock that it owns, to a holder that will release it without the queue.
    #[inline]
    pub fn set_held(&self) {
        self.state.store(HELD, Ordering::Relaxed);
    }

    /// The queue gives up a lock that it owns, to nobody.
    #[inline]
    pub fn set_idle(&self) {
        self.state.store(IDLE, Ordering::Release);
    }
}
