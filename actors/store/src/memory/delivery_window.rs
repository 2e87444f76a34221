//! The time that the messages of an eviction get to leave the server.
//!
//! An evicted key is announced to each client that tracks it or listens to keyspace events. Those messages can be larger than the key.
//! If they counted against `maxmemory` at once, each eviction would cause a larger one.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const WINDOW_NS: u64 = 250_000_000;
const OVER: u64 = 0;
/// The time runs from the next reading, because a pass of eviction may be longer than the window.
const ASKED: u64 = u64::MAX;

/// While it lasts, the memory outside the keyspace counts with at most its earlier size.
#[derive(Debug, Default)]
pub struct DeliveryWindow {
    ends_at_ns: AtomicU64,
}

impl DeliveryWindow {
    /// Begins a window. One that is under way is not extended, so the limit also holds while eviction never pauses.
    pub fn ask(&self) {
        if self.ends_at_ns.load(Relaxed) == OVER {
            self.ends_at_ns.store(ASKED, Relaxed);
        }
    }

    pub(super) fn end(&self) {
        self.ends_at_ns.store(OVER, Relaxed);
    }

    /// Whether a reading at this time falls into a window.
    pub(super) fn covers(&self, now_ns: u64) -> bool {
        let ends_at_ns = match self.ends_at_ns.load(Relaxed) {
            OVER => return false,
            ASKED => now_ns + WINDOW_NS,
            ends_at_ns if now_ns < ends_at_ns => return true,
            _ => OVER,
        };
        self.ends_at_ns.store(ends_at_ns, Relaxed);
        ends_at_ns != OVER
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_ends_although_eviction_goes_on() {
        let window = DeliveryWindow::default();
        assert!(!window.covers(1));
        for (now_ns, is_covered) in [(5, true), (4 + WINDOW_NS, true), (5 + WINDOW_NS, false), (6 + WINDOW_NS, true)] {
            window.ask();
            assert_eq!(window.covers(now_ns), is_covered, "{now_ns}");
        }
    }
}
