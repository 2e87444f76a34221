//! How records enter the buffer of the append-only file.
//!
//! Most commits take no lock: their records are the next bytes of both the stream and the file, and are copied into the buffer's
//! window (`AppendLock`). The stream learns of them when its lock is next taken, at the latest by their write. Replicas lose no
//! time by that, because they wait for the same write. A commit takes the lock if it needs a SELECT, a timestamp or a larger
//! buffer, and always on a replica, in a group and during an upgrade.

use super::buffer::AofBuffer;
use super::stream::StreamState;
use super::{CONGESTED_BYTES, Log};
use crate::positions::promise::FsyncMode;
use simurgh_kernel::append_lock::{Appendable, Offer};
use simurgh_protocol::{planted, sometimes};
use simurgh_storage::Effects;
use simurgh_storage::aof::seal::TIME_UNKNOWN;
use std::sync::atomic::Ordering;

/// What records must share with those before them in order to need no further line.
#[inline]
fn tag_of(database: usize, second: u64) -> u64 {
    (database as u64) << u32::BITS | u64::from(second as u32)
}

impl Appendable for StreamState {
    fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.file.bytes
    }

    fn offer(&self) -> Option<Offer> {
        let is_plain = !self.is_relay && self.verbatim.is_none() && self.naming.is_none() && self.mirror.is_none();
        // Only an append with the lock notices congestion.
        if self.file.bytes.len() > CONGESTED_BYTES {
            return None;
        }
        let database = self.file.database.filter(|database| is_plain && self.has_selected(*database))?;
        Some(Offer { tag: tag_of(database, self.file.second), position: self.file.end })
    }

    fn note_appended(&mut self, bytes: usize, appends: u64) {
        self.head.offset += bytes as u64;
        self.head.last_write = self.head.offset;
        self.subscribers.push(&self.file.bytes[self.file.bytes.len() - bytes..], self.head.offset);
        self.file.note_added(bytes as u64, self.mark(), true);
        self.file.appends += appends;
        self.head.file_position = self.file.end;
    }
}

impl Log {
    /// Whether changes must be encoded, for the append-only file or for replicas. This is switched on with all shards held.
    #[inline]
    pub fn records_changes(&self) -> bool {
        self.status().mode != FsyncMode::Off || self.wants_records()
    }

    /// Adds what this node's commands changed, while their shards are held. Returns the position in the append-only file.
    pub fn append(&self, core: usize, effects: &Effects, now_ms: i64) -> u64 {
        self.try_append(core, effects, now_ms).unwrap_or_else(|| self.append_locked(core, effects, now_ms))
    }

    /// Adds records to the stream and the file without a lock, if that is possible. Returns the position after them.
    #[inline]
    fn try_append(&self, core: usize, effects: &Effects, now_ms: i64) -> Option<u64> {
        planted!(SplitTransaction, return None);
        let (database, records) = effects.only_run()?;
        let status = self.status();
        let delays_replicas = status.refuses || (status.mode == FsyncMode::Deferred && self.has_backlog());
        if status.mode == FsyncMode::Off || delays_replicas {
            return None;
        }
        AofBuffer::assert_whole(effects, records);
        let tag = tag_of(database, self.timestamp(now_ms).unwrap_or(TIME_UNKNOWN));
        let end = self.stream.try_append(tag, records)?;
        sometimes!(UnlockedCommit);
        self.ask_for_write(core);
        Some(end)
    }

    /// Lets `add` add records while their shards are held, and returns the position after them. `core` will wait for that position.
    #[inline]
    pub(super) fn add_records(
        &self,
        buffer: &mut AofBuffer,
        core: usize,
        now_ms: i64,
        add: impl FnOnce(&mut AofBuffer),
    ) -> u64 {
        buffer.stamp(self.timestamp(now_ms));
        add(buffer);
        buffer.appends += 1;
        self.note_fill(buffer);
        self.ask_for_write(core);
        buffer.end
    }

    /// The same for records that stand for the writes of many seconds up to `now_ms`. A restore refuses to stop among those seconds.
    pub(super) fn add_undated(
        &self,
        buffer: &mut AofBuffer,
        core: usize,
        now_ms: i64,
        add: impl FnOnce(&mut AofBuffer),
    ) -> u64 {
        // After a restart the file may end with a timestamp that the buffer does not know.
        buffer.second = buffer.second.max(TIME_UNKNOWN + 1);
        buffer.stamp(None);
        add(buffer);
        self.add_records(buffer, core, now_ms, |_| {})
    }

    #[inline]
    fn timestamp(&self, now_ms: i64) -> Option<u64> {
        self.has_timestamps.load(Ordering::Relaxed).then(|| u64::try_from(now_ms).unwrap_or(0) / 1000)
    }

    /// Follows each growth of the buffer.
    #[inline]
    pub(super) fn note_fill(&self, buffer: &AofBuffer) {
        self.capacity.store(buffer.bytes.capacity() as u64, Ordering::Relaxed);
        if buffer.bytes.len() > CONGESTED_BYTES {
            self.is_congested.store(true, Ordering::Relaxed);
        }
    }
}
