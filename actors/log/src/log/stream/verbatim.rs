//! In a group, the append-only file holds the stream byte for byte: with its PINGs and messages, and on members too. So each node
//! can serve the others from its files, also after a promotion or a restart.
//!
//! Messages may come faster than a disk takes them, so they have an allowance. Beyond it they are left out, and the files cannot
//! supply that part of the stream.

use super::StreamState;
use crate::log::Log;
use crate::log::buffer::StreamBefore;
use crate::positions::promise::FsyncMode;
use simurgh_kernel::time;

const BURST_BYTES: u64 = 16 << 20;
const BYTES_PER_MS: u64 = 2 << 10;

/// The bytes of messages that the file may still take.
#[derive(Debug, Default)]
pub(crate) struct MessageAllowance {
    used_bytes: u64,
    used_at_ms: u64,
}

impl MessageAllowance {
    fn take(&mut self, bytes: u64, now_ms: u64) -> bool {
        let regained = now_ms.saturating_sub(self.used_at_ms).saturating_mul(BYTES_PER_MS);
        self.used_bytes = self.used_bytes.saturating_sub(regained);
        self.used_at_ms = now_ms;
        let fits = self.used_bytes + bytes <= BURST_BYTES;
        if fits {
            self.used_bytes += bytes;
        }
        fits
    }
}

impl StreamState {
    /// `None` unless the file follows the stream byte for byte.
    #[inline]
    pub(super) fn before(&self) -> Option<StreamBefore> {
        (self.verbatim.is_some() && self.marks_id)
            .then(|| StreamBefore { mark: self.mark(), must_select: self.must_select })
    }

    /// Gives the file the stream's last bytes. If they `change` data, that has the core which waits for them, and the time.
    pub(super) fn write_verbatim(
        &mut self,
        log: &Log,
        change: Option<(usize, i64)>,
        bytes: &[u8],
        before: &StreamBefore,
    ) {
        let mark = self.mark();
        if let Some((core, now_ms)) = change {
            self.head.file_position =
                log.add_records(&mut self.file, core, now_ms, |file| file.add_verbatim(bytes, before, mark));
        } else {
            self.file.add_verbatim(bytes, before, mark);
            log.note_fill(&self.file);
        }
    }

    /// The file has not got the stream's last bytes.
    pub(super) fn note_gap(&mut self) {
        self.gap_end = self.head.offset;
    }

    /// Whether the file takes so many bytes that change no data.
    pub(super) fn has_room_for(&mut self, log: &Log, bytes: usize) -> bool {
        let takes = |allowance: &mut MessageAllowance| {
            bytes == 0 || (!log.status().refuses && allowance.take(bytes as u64, time::monotonic_ns() / 1_000_000))
        };
        log.status().mode != FsyncMode::Off && self.verbatim.as_mut().is_some_and(takes)
    }
}

impl Log {
    /// The node has entered a group. If commands that enter the stream are renamed, the file keeps their original names instead.
    pub(super) fn log_verbatim(&self) {
        let mut state = self.state();
        state.verbatim = state.naming.is_none().then(MessageAllowance::default);
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn an_allowance_that_is_used_up_returns_with_time() {
        let mut allowance = MessageAllowance::default();
        assert!(allowance.take(BURST_BYTES, 5));
        assert!(!allowance.take(1, 5));
        assert!(allowance.take(BYTES_PER_MS, 6));
        assert!(!allowance.take(BURST_BYTES + 1, 1_000_000));
    }
}
