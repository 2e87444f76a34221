//! `repl-throttle-bytes`: slows writing clients down while a replica is too far behind.
//!
//! The stream begins an *episode* when a replica lacks more than it may, and ends it when none does. A client that has written during an
//! episode waits until that episode ends. So every writer gets a turn between two episodes, and readers never wait.

use crate::log::Log;
use simurgh_kernel::time;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The longest wait of a writer. An episode need not end: messages may fill the link. And a waiting connection does not notice that
/// its client has gone, and would count as idle for `timeout` after a second.
const WAIT_NS_MAX: u64 = 500_000_000;

/// The state of the throttle. It counts the beginnings and ends of episodes, so it is odd during one.
#[derive(Clone, Debug, Default)]
pub struct WriteThrottle(Arc<AtomicU64>);

impl WriteThrottle {
    /// Whether writers are held back now.
    pub fn is_engaged(&self) -> bool {
        self.episode().is_some()
    }

    #[inline]
    fn episode(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|count| count % 2 == 1)
    }

    /// The stream's lock is held.
    fn engage(&self, is_engaged: bool) {
        if is_engaged != self.is_engaged() {
            self.0.fetch_add(1, Relaxed);
        }
    }

    /// The wait of a client that has just written, if there is an episode.
    #[inline]
    pub fn wait_after_write(&self) -> Option<WriterWait> {
        self.episode().map(|episode| WriterWait { episode, until_ns: time::monotonic_ns() + WAIT_NS_MAX })
    }
}

/// A client that gets no reply and is not read from, because it has written during an episode.
#[derive(Clone, Copy, Debug)]
pub struct WriterWait {
    episode: u64,
    until_ns: u64,
}

impl WriterWait {
    pub fn is_over(&self, throttle: &WriteThrottle) -> bool {
        throttle.episode() != Some(self.episode) || time::monotonic_ns() >= self.until_ns
    }
}

/// A replica that writers are slowed down for.
#[derive(Debug)]
struct PacedReplica {
    client: u64,
    /// The offset up to which its link has taken the stream.
    offset: u64,
    /// How far it may be behind, if that is more than `repl-throttle-bytes`.
    ///
    /// After a full sync or a stall a replica can lack hundreds of megabytes. Writers must not stop until it has them. So it may stay
    /// where it is, and must gain one byte for every two that it takes.
    allowed_bytes: u64,
}

/// Decides when an episode begins and ends. `end` is always the stream's offset.
#[derive(Debug)]
pub(crate) struct Pacer {
    pub throttle: WriteThrottle,
    /// `repl-throttle-bytes`.
    limit_bytes: u64,
    replicas: Vec<PacedReplica>,
}

impl Pacer {
    pub fn new(limit_bytes: u64) -> Self {
        Self { throttle: WriteThrottle::default(), limit_bytes, replicas: Vec::new() }
    }

    /// The next write begins an episode, if one is due under the new limit.
    pub fn set_limit(&mut self, limit_bytes: u64) {
        self.limit_bytes = limit_bytes;
        self.throttle.engage(false);
    }

    /// The stream has grown.
    #[inline]
    pub fn note_end(&self, end: u64) {
        if !self.replicas.is_empty() {
            self.judge(end);
        }
    }

    fn judge(&self, end: u64) {
        let is_behind = |it: &PacedReplica| end.saturating_sub(it.offset) > it.allowed_bytes.max(self.limit_bytes);
        self.throttle.engage(self.limit_bytes > 0 && self.replicas.iter().any(is_behind));
    }

    fn note_replica(&mut self, client: u64, offset: Option<u64>, end: u64) {
        let before = self.replicas.iter().position(|it| it.client == client).map(|at| self.replicas.swap_remove(at));
        if let Some(offset) = offset {
            let behind = end.saturating_sub(offset);
            let allowed_bytes = before.map_or(behind, |before| {
                let gained = offset.saturating_sub(before.offset) / 2;
                before.allowed_bytes.saturating_sub(gained).min(behind + gained)
            });
            self.replicas.push(PacedReplica { client, offset, allowed_bytes });
        }
        self.judge(end);
    }
}

impl Log {
    /// Notes how far the link with this client id has taken the stream. With `None`, writers no longer wait for it.
    pub(super) fn pace_for(&self, client: u64, offset: Option<u64>) {
        let mut state = self.state();
        let end = state.head.offset;
        state.subscribers.pacer.note_replica(client, offset, end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_writer_waits_for_one_episode() {
        let throttle = WriteThrottle::default();
        assert!(throttle.wait_after_write().is_none());
        throttle.engage(true);
        let wait = WriterWait { until_ns: u64::MAX, ..throttle.wait_after_write().unwrap() };
        assert!(!wait.is_over(&throttle));
        assert!(WriterWait { until_ns: 0, ..wait }.is_over(&throttle));
        throttle.engage(false);
        throttle.engage(true);
        assert!(wait.is_over(&throttle), "it has slept through the gap between two episodes");
    }

    #[test]
    fn a_replica_that_is_far_behind_lets_writers_go_at_half_its_speed() {
        let (mut pacer, mut end) = (Pacer::new(100), 1000);
        for offset in (0..=500).step_by(10) {
            pacer.note_replica(1, Some(offset), end);
            while !pacer.throttle.is_engaged() {
                end += 1;
                pacer.note_end(end);
            }
        }
        assert_eq!(end, 1000 + 250 + 1);
        pacer.note_replica(1, None, end);
        assert!(!pacer.throttle.is_engaged());
    }
}
