//! The buffer of records as a queue to the log writer: its cuts, its size, and how the writer takes a group from it.

use super::buffer::{IncrementSwitch, RecordGroup};
use super::message::LogMessage;
use super::{CONGESTED_BYTES, Log};
use crate::positions::event::{LogEvent, WriterEvent};
use crate::positions::promise::{FsyncMode, Promise};
use crate::positions::stage::AofEvent;
use simurgh_kernel::condition;
use simurgh_storage::aof::seal::TIME_UNKNOWN;
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};

impl Log {
    /// A rewrite begins: sends later records to a new file, if `appendonly` is on. A first file gets `mode`. All shards are held.
    pub fn cut(&self, plan: &Arc<SnapshotPlan>, mode: FsyncMode) -> Option<IncrementSwitch> {
        let starts = self.advance(AofEvent::Cut).lacks_base();
        if !starts && self.status().mode == FsyncMode::Off {
            return None;
        }
        let switched = self.state().file.begin_cut(starts, plan.clone());
        self.writer.send_once(LogMessage::Cut);
        if starts {
            // The offset may not have counted the changes so far.
            self.begin_file();
            // Only after the cut: a file that lacks changes must not get the stream's current offset.
            self.tell(LogEvent::ModeSet(mode));
        }
        Some(switched)
    }

    /// Waits until the records so far and the stream's offset are written, or the disk refuses them.
    pub async fn flush(&self) {
        let position = self.state().file.position_after_mark();
        self.writer.send_once(LogMessage::Appended);
        let is_over = || self.kept(Promise::InForce) >= position || self.status().refuses;
        condition::until(self.observer.progress(), is_over).await;
    }

    /// Whether so much waits that connections should stop reading.
    #[inline]
    pub fn is_congested(&self) -> bool {
        self.is_congested.load(Relaxed)
    }

    /// Sets the position that recovery has reached.
    pub(crate) fn begin_at(&self, position: u64) {
        self.state().file.end = position;
        self.tell_of_writer(WriterEvent::Written { appended: position, written: position, synced: position }, None);
    }

    /// Takes the records for the current file, and leaves `spare` in their place.
    pub(crate) fn take(&self, spare: Vec<u8>) -> RecordGroup {
        if self.is_deferring.load(SeqCst) {
            self.is_deferring.store(false, SeqCst);
        }
        let buffer = &mut self.state().file;
        let taken = buffer.take(spare);
        if self.is_congested() && buffer.bytes.len() <= CONGESTED_BYTES {
            self.is_congested.store(false, Relaxed);
            self.observer.progress().notify_waiters();
        }
        self.capacity.store(buffer.bytes.capacity() as u64, Relaxed);
        self.capacity_taken.store(taken.group.capacity() as u64, Relaxed);
        taken
    }

    /// Drops the cut of a cancelled rewrite, which then stops waiting for the writer.
    pub(crate) fn drop_needless_cut(&self) {
        self.state().file.cut.take_if(|cut| cut.is_needless());
    }

    /// Whether a cut is waiting for the writer.
    pub(crate) fn is_cut(&self) -> bool {
        self.state().file.cut.is_some()
    }

    /// The number of appends so far.
    pub(crate) fn appends(&self) -> u64 {
        self.state().file.appends
    }

    /// Bytes that wait to be written.
    pub(crate) fn queued_bytes(&self) -> usize {
        self.state().file.bytes.len()
    }

    /// Whether the last records stand under a timestamp.
    pub(crate) fn ends_with_timestamps(&self) -> bool {
        self.state().file.second != TIME_UNKNOWN
    }

    /// Memory of the two buffers, in bytes.
    pub(crate) fn buffer_memory(&self) -> usize {
        let capacities = [&self.capacity, &self.capacity_taken].map(|bytes| bytes.load(Relaxed) as usize);
        capacities.into_iter().filter(|bytes| *bytes > 0).map(simurgh_storage::size_class).sum()
    }
}
