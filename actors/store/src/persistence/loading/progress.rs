//! How far loading has come, at a start or in a full sync.

use simurgh_kernel::time;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};

#[derive(Debug, Default)]
pub struct LoadProgress {
    has_loaded: AtomicBool,
    started_ms: AtomicU64,
    read_bytes: AtomicU64,
    pub(in crate::persistence) total_bytes: AtomicU64,
    pub(in crate::persistence) keys_loaded: AtomicU64,
    pub(in crate::persistence) keys_expired: AtomicU64,
    /// The files are those of a node that has joined a group.
    pub(in crate::persistence) is_member: AtomicBool,
}

/// The figures of the running load, or else of the last one.
#[derive(Clone, Copy, Debug)]
pub struct LoadFigures {
    pub started_ms: u64,
    pub read_bytes: u64,
    /// 0 if it is unknown.
    pub total_bytes: u64,
    pub keys_loaded: u64,
    pub keys_expired: u64,
}

impl LoadProgress {
    /// Whether the node's start has not ended yet. Later loads do not count.
    #[inline]
    pub fn is_loading(&self) -> bool {
        !self.has_loaded.load(Acquire)
    }

    /// The node has its data, and the actors that look after it.
    pub fn end_start(&self) {
        self.has_loaded.store(true, Release);
    }

    /// The node has joined a group, so only what is sealed in its files counts.
    pub fn expect_member_files(&self) {
        self.is_member.store(true, Relaxed);
    }

    pub fn begin(&self, total_bytes: u64) {
        self.started_ms.store(u64::try_from(time::wall_ms()).unwrap_or(0), Relaxed);
        self.total_bytes.store(total_bytes, Relaxed);
        self.keys_loaded.store(0, Relaxed);
    }

    pub fn note_read(&self, bytes_so_far: u64) {
        self.read_bytes.store(bytes_so_far, Relaxed);
    }

    pub fn figures(&self) -> LoadFigures {
        LoadFigures {
            started_ms: self.started_ms.load(Relaxed),
            read_bytes: self.read_bytes.load(Relaxed),
            total_bytes: self.total_bytes.load(Relaxed),
            keys_loaded: self.keys_loaded.load(Relaxed),
            keys_expired: self.keys_expired.load(Relaxed),
        }
    }
}
