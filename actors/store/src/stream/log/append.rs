//! How records enter the buffer of the append-only file.

use super::buffer::{AofBuffer, StreamBefore};
use super::{AofLog, CONGESTED_BYTES};
use simurgh_storage::Effects;
use simurgh_storage::aof::mark::StreamMark;
use std::sync::atomic::Ordering;

impl AofLog {
    /// Adds records while their shards are held, and returns the position after them. `core` will wait for that position.
    pub(in crate::stream) fn append(
        &self,
        core: usize,
        effects: &Effects,
        now_ms: i64,
        mark: StreamMark,
        is_own: bool,
        before: Option<&StreamBefore>,
    ) -> u64 {
        self.add_change(core, now_ms, |buffer| {
            if let Some(before) = before {
                buffer.align(before);
            }
            buffer.add(effects, mark, is_own);
        })
    }

    /// Adds bytes of the stream as they are. If they `change` data, it has the core that waits for them, and the time.
    pub(in crate::stream) fn append_verbatim(
        &self,
        change: Option<(usize, i64)>,
        bytes: &[u8],
        before: &StreamBefore,
        mark: StreamMark,
    ) -> u64 {
        if let Some((core, now_ms)) = change {
            return self.add_change(core, now_ms, |buffer| buffer.add_verbatim(bytes, before, mark));
        }
        let mut buffer = self.buffer.lock();
        buffer.add_verbatim(bytes, before, mark);
        self.note_fill(&buffer);
        buffer.end
    }

    #[inline]
    fn add_change(&self, core: usize, now_ms: i64, add: impl FnOnce(&mut AofBuffer)) -> u64 {
        let end = {
            let mut buffer = self.buffer.lock();
            buffer
                .stamp(self.has_timestamps.load(Ordering::Relaxed).then(|| u64::try_from(now_ms).unwrap_or(0) / 1000));
            add(&mut buffer);
            self.fill.appends.store(self.fill.appends.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
            self.note_fill(&buffer);
            buffer.end
        };
        if self.refuses() {
            // An expiry must not hold up reads until the writer's next attempt.
            self.attempted.fetch_max(end, Ordering::AcqRel);
        }
        self.waiting[core].tell();
        end
    }

    #[inline]
    fn note_fill(&self, buffer: &AofBuffer) {
        self.fill.capacity.store(buffer.bytes.capacity() as u64, Ordering::Relaxed);
        self.fill.queued_bytes.store(buffer.bytes.len() as u64, Ordering::Relaxed);
        if buffer.bytes.len() > CONGESTED_BYTES {
            self.is_congested.store(true, Ordering::Relaxed);
        }
    }
}
