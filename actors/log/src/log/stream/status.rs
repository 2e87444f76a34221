//! What the rest of the node reads of the stream and the buffer. Each value is taken under their one lock.

use super::StreamHead;
use crate::log::Log;
use std::ops::RangeInclusive;

/// The stream and the buffer of the append-only file at one moment.
#[derive(Clone, Debug)]
pub struct StreamStatus {
    /// The head, with a position of the file from which a restart would find exactly this id and offset. `None` if the
    /// files name no stream that could be continued.
    pub marked_head: Option<StreamHead>,
    /// The position after the last record.
    pub end: u64,
    /// A position whose group holds the last mark.
    pub position_after_mark: u64,
    /// Bytes that wait to be written.
    pub queued_bytes: usize,
    /// The offsets from which a replica can continue in memory.
    pub backlog_offsets: Option<RangeInclusive<u64>>,
    /// If the file follows the stream byte for byte: the lowest offset from which it may have no gap.
    pub verbatim_from: Option<u64>,
    /// The lowest offset from which a replica that needs the new names of renamed commands can read every command.
    pub new_names_from: u64,
    /// The commands of the primary that have failed here since the last full sync.
    pub dropped_writes: u64,
    /// The bytes come from a primary, so this node adds none of its own.
    pub is_relay: bool,
    /// An upgrade is under way.
    pub is_mirrored: bool,
    /// A start from a snapshot that is cut now may ask for, or grant, a partial sync.
    pub is_continuable: bool,
}

/// The memory of the log, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct LogMemory {
    /// The buffers of the append-only file.
    pub buffers: usize,
    /// The backlog, and what is on its way to a mirror.
    pub backlog: usize,
    /// The part of `backlog` that is kept only for slow replicas.
    pub for_replicas: usize,
    /// The buffers into which readers have copied the stream.
    pub readers: usize,
}

impl LogMemory {
    pub fn total(self) -> usize {
        self.buffers + self.backlog + self.readers
    }
}

impl Log {
    pub fn head(&self) -> StreamHead {
        self.state().head
    }

    /// As [`StreamStatus::marked_head`], but also `None` while another thread has the stream. Appending a large value takes long.
    pub fn marked_head_unless_busy(&self) -> Option<StreamHead> {
        let state = self.stream.try_lock()?;
        state.marks_id.then(|| state.marked_head())
    }

    pub fn stream(&self) -> StreamStatus {
        let state = self.state();
        StreamStatus {
            marked_head: state.marks_id.then(|| state.marked_head()),
            end: state.file.end,
            position_after_mark: state.file.position_after_mark(),
            queued_bytes: state.file.bytes.len(),
            backlog_offsets: state.subscribers.offsets(),
            verbatim_from: state.verbatim.as_ref().map(|_| state.gap_end),
            new_names_from: state.naming.as_ref().map_or(0, |naming| naming.original_up_to),
            dropped_writes: state.dropped_writes,
            is_relay: state.is_relay,
            is_mirrored: state.mirror.is_some(),
            is_continuable: state.subscribers.has_backlog() && state.marks_id,
        }
    }

    pub fn memory(&self) -> LogMemory {
        let state = self.state();
        let backlog = state.subscribers.memory()
            + state.insertions.memory()
            + state.before_cut.as_ref().map_or(0, |before| before.bytes.capacity())
            + state.mirror.as_ref().map_or(0, |mirror| mirror.memory());
        LogMemory {
            buffers: self.buffer_memory(),
            backlog: if self.wants_records() { backlog } else { 0 },
            for_replicas: state.subscribers.excess_bytes() as usize,
            readers: state.subscribers.memory_of_readers(),
        }
    }
}
