//! The figures of active defragmentation, for INFO.

use super::Counter;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

#[derive(Debug, Default)]
pub struct DefragFigures {
    /// A walk runs, or rests behind its end.
    pub is_busy: AtomicBool,
    /// The share of a processor that the running walk takes, in percent. 0 if there is none.
    pub effort: AtomicU64,
    /// The least waste that was seen since the last walk that shrunk keys have called for.
    pub least_wasted_bytes: AtomicU64,
    /// The same for the walks over settled data.
    pub least_settled_bytes: AtomicU64,
    began_ns: AtomicU64,
    /// The duration of all walks that have ended.
    pub ended_ns: Counter,
    /// Allocations that were moved, and that were left.
    pub hits: Counter,
    pub misses: Counter,
    /// The same for keys.
    pub key_hits: Counter,
    pub key_misses: Counter,
}

impl DefragFigures {
    pub fn begin(&self, effort: u64, now_ns: u64) {
        self.began_ns.store(now_ns, Relaxed);
        self.effort.store(effort, Relaxed);
    }

    pub fn end(&self, now_ns: u64) {
        self.ended_ns.add(self.current_ns(now_ns));
        self.effort.store(0, Relaxed);
    }

    /// For how long the walk has been running.
    pub fn current_ns(&self, now_ns: u64) -> u64 {
        if self.effort.load(Relaxed) == 0 { 0 } else { now_ns.saturating_sub(self.began_ns.load(Relaxed)) }
    }

    /// CONFIG RESETSTAT.
    pub fn reset(&self) {
        for counter in [&self.ended_ns, &self.hits, &self.misses, &self.key_hits, &self.key_misses] {
            counter.set(0);
        }
    }
}
