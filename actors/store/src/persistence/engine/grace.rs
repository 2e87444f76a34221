//! After a flush, the last checkpoint and its log still hold the data, and `simurgh restore` can bring it back. The next checkpoint
//! ends that. So for a while, neither the flush nor a save point begins one. New writes and operators still do.

use super::StorageEngine;
use crate::persistence::DataFolder;
use simurgh_kernel::time;
use simurgh_log::AofStage;
use simurgh_protocol::knobs::Knob;
use std::sync::atomic::Ordering::Relaxed;

/// Files up to this size cost so little that they stay for this long, unless `engine-flush-grace` is longer or 0.
const SMALL_BYTES: u64 = 64 << 20;
const SMALL_GRACE_SECONDS: u64 = 300;

/// What flushes since the last cut mean for the next checkpoint.
pub(super) enum FlushGrace {
    NoFlush,
    Lasts,
    Over,
}

impl StorageEngine {
    /// Asks for a checkpoint at the end of the grace. Further flushes do not prolong it.
    pub fn note_flush(&self) {
        self.state.lock().flushed_ns.get_or_insert_with(time::monotonic_ns);
    }

    pub(super) fn flush_grace(&self, folder: &DataFolder) -> FlushGrace {
        // This finds FLUSHDB, and a flush that a start has replayed.
        let used = self.tier.used_space_ids();
        if self.root().is_some_and(|root| root.spaces.values().any(|space| !used.contains(space))) {
            self.note_flush();
        }
        let Some(flushed_ns) = self.state.lock().flushed_ns else { return FlushGrace::NoFlush };
        let is_logged = folder.log.status().stage == AofStage::On && !folder.log.status().refuses;
        let seconds = folder.configuration.current().config.engine_flush_grace_seconds;
        let is_small = seconds > 0 && self.figures.disk_bytes.load(Relaxed) <= SMALL_BYTES;
        let grace_ms = 1000 * if is_small { seconds.max(SMALL_GRACE_SECONDS) } else { seconds };
        let is_recent = time::monotonic_ns().saturating_sub(flushed_ns) / 1_000_000 < Knob::FlushGrace.or(grace_ms);
        if is_logged && is_recent && !self.is_failing() { FlushGrace::Lasts } else { FlushGrace::Over }
    }

    /// Ends the grace if the disk has less room than the engine takes, because the flush may be meant to make room.
    pub(super) fn review_grace(&self, folder: &DataFolder, free_bytes: u64) {
        if self.state.lock().flushed_ns.is_none() || folder.log.status().may_be_cut {
            return;
        }
        if free_bytes < self.figures.disk_bytes.load(Relaxed) || self.is_disk_short() {
            self.want_checkpoint();
        }
    }
}
