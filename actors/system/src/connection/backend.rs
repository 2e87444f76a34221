//! `io-backend auto`: chooses between epoll and io_uring for each connection, by how it is used.
//!
//! A ring saves system calls if several connections are ready at once, and it costs two more copies. So a connection moves to its
//! core's ring while that core is busy with many others, and its own requests and replies are small.

use super::Connection;
use simurgh_kernel::{net, time};
use simurgh_node::Node;
use simurgh_node::registry::inbox::ConnectionMessage;
use simurgh_protocol::config::IoBackend;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A connection chooses after so many reads. One that ends sooner would not earn back its move.
const READS: u32 = 16;
/// A ring pays from so many reads of the core in a second, and for each read of the connection.
const CORE_RATE_MIN: u64 = 10_000;
const CONNECTIONS_MIN: u64 = 8;
/// The most bytes of a read and its replies.
const BYTES_MAX: u64 = 4096;
/// A connection leaves the ring only if it misses a bound by this factor, so that it does not go back and forth.
const SLACK: u64 = 4;

thread_local! {
    static CORE_READS: Cell<u32> = const { Cell::new(0) };
}

/// The counts at a connection's last choice. They wrap around.
#[derive(Debug, Default)]
pub(super) struct BackendChoice {
    pub wants_ring: bool,
    reads: u8,
    core_reads: u32,
    bytes: u32,
    micros: u32,
}

impl BackendChoice {
    /// Ends a period of [`READS`] reads, and begins the next.
    fn choose(&mut self, core_reads: u32, bytes: u32, micros: u32) {
        let growth = |count: &mut u32, now: u32| u64::from(now.wrapping_sub(std::mem::replace(count, now)));
        let core_reads = growth(&mut self.core_reads, core_reads);
        let bytes = growth(&mut self.bytes, bytes);
        let micros = growth(&mut self.micros, micros);
        let slack = if self.wants_ring { SLACK } else { 1 };
        self.wants_ring = core_reads * slack * 1_000_000 >= CORE_RATE_MIN * micros
            && core_reads * slack >= CONNECTIONS_MIN * u64::from(READS)
            && bytes <= BYTES_MAX * slack * u64::from(READS);
    }

    /// Another core has other counts, so the next read begins a period.
    pub fn restart(&mut self) {
        self.reads = 0;
    }
}

impl Connection {
    #[inline]
    pub(super) fn count_read(&mut self) {
        CORE_READS.set(CORE_READS.get().wrapping_add(1));
        if u32::from(self.backend.reads).is_multiple_of(READS) {
            self.choose_backend();
        }
        self.backend.reads += 1;
    }

    #[cold]
    fn choose_backend(&mut self) {
        let bytes = (self.shared.net_input.load(Relaxed) + self.out_total) as u32;
        let micros = (time::monotonic_ns() / 1000) as u32;
        let core_reads = CORE_READS.get();
        if std::mem::take(&mut self.backend.reads) == 0 {
            self.backend = BackendChoice { core_reads, bytes, micros, ..self.backend };
            return;
        }
        if self.client.as_ref().is_none_or(|client| client.live().config.io_backend != IoBackend::Auto) {
            return;
        }
        self.backend.choose(core_reads, bytes, micros);
        self.backend.wants_ring = self.backend.wants_ring && has_rings(&self.node);
        if self.backend.wants_ring != self.stream.is_on_ring() {
            self.shared.inbox.send(ConnectionMessage::Move(self.shared.core()));
        }
    }
}

/// Whether every core has a ring, as a move between cores needs. The first call starts them.
fn has_rings(node: &Arc<Node>) -> bool {
    node.cores().want_rings(|| {
        for index in 0..node.process().cores {
            let stats = node.stats().clone();
            node.core(index).spawn(async move {
                match net::start_ring(false) {
                    Ok(()) => stats.rings.add(1),
                    Err(error) => tracing::debug!("io-backend auto stays with epoll: {error}"),
                }
            });
        }
    });
    node.stats().rings.get() == node.process().cores as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wants_ring(is_on_ring: bool, connections: u32, core_rate: u32, bytes: u32) -> bool {
        let mut choice = BackendChoice { wants_ring: is_on_ring, ..BackendChoice::default() };
        choice.choose(READS * connections, READS * bytes, READS * connections * (1_000_000 / core_rate));
        choice.wants_ring
    }

    #[test]
    fn only_small_requests_among_many_on_a_busy_core_take_the_ring() {
        for is_on_ring in [false, true] {
            assert!(wants_ring(is_on_ring, 50, 40_000, 300));
            assert!(!wants_ring(is_on_ring, 1, 40_000, 300));
            assert!(!wants_ring(is_on_ring, 50, 1_000, 300));
            assert!(!wants_ring(is_on_ring, 50, 40_000, 100_000));
            assert_eq!(wants_ring(is_on_ring, 5, 8_000, 6_000), is_on_ring);
        }
    }
}
