//! Bounds how long a connection keeps its core while it has more requests to run.

use simurgh_kernel::{core, time};

/// No batch begins later in a turn than this. The runtime counts reads and not time, so one turn could take seconds.
const TURN_NS_MAX: u64 = 1_000_000;

/// The time since a connection last let the other tasks of its core run.
#[derive(Debug, Default)]
pub(super) struct ConnectionTurn {
    /// The cycle counter before the turn's first batch.
    began: Option<u64>,
}

impl ConnectionTurn {
    /// Whether a batch may begin at `ticks`. The first batch of a turn always may.
    #[inline]
    pub fn admits_batch(&mut self, ticks: u64) -> bool {
        match self.began {
            Some(began) => time::ticks_to_ns(began, ticks) < TURN_NS_MAX,
            None => {
                self.began = Some(ticks);
                true
            }
        }
    }

    /// Ends the turn, and waits for the next.
    pub async fn pass(&mut self) {
        self.end();
        core::yield_to_sockets().await;
    }

    /// The connection waits for an event.
    #[inline]
    pub fn end(&mut self) {
        self.began = None;
    }
}
