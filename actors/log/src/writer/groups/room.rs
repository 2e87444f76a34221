//! Keeps the log from taking the room that its own rewrite needs. The snapshotter has the rules.
//!
//! The writer measures by the bytes that it has written, because fast clients fill a small disk between two ticks of any timer.
//! Other programs may still take that room, or a long snapshot may hold the rewrite up. For those cases a small disk gets a reserve.

use super::AofWriter;
use crate::log::Log;
use crate::writer::host::{RoomAdvice, STEP_BYTES_MAX, WriterHost, WriterReport};
use simurgh_kernel::time;
use simurgh_storage::aof::manifest::temporary_name;
use std::io::ErrorKind;
use std::time::Duration;

/// The longest wait for a rewrite in one step. That rewrite, or a snapshot before it, may itself wait for the log.
const PATIENCE: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(2);

impl AofWriter {
    #[inline]
    pub fn is_look_due(&self) -> bool {
        let queued_bytes = if self.is_disk_small { self.log.queued_bytes() as u64 } else { 0 };
        self.sealer.position() + queued_bytes >= self.next_look
    }

    /// Asks for a rewrite if the room runs short. If it is nearly gone, replies wait for that rewrite.
    pub async fn look_at_room(&mut self) {
        let mut room = self.provide_room().await;
        if room.is_some_and(|room| room.is_tight) {
            let _ = time::timeout(PATIENCE, until_rewritten(&self.log, &*self.host)).await;
            room = self.provide_room().await;
        }
        if self.must_leave_room(room) {
            self.leave_to_new_base(&ErrorKind::StorageFull.into()).await;
        }
    }

    /// Looks again before a sealed group is written, because it may have grown since the last look.
    #[cold]
    pub(super) async fn look_before_group(&mut self, group: &[u8]) {
        let mut room = self.host.measure_room(group.len() as u64).await;
        // A running rewrite soon makes room, unless it waits for this group.
        if self.must_leave_room(room) && self.cut.is_none() {
            let _ = time::timeout(PATIENCE, until_rewritten(&self.log, &*self.host)).await;
            room = self.host.measure_room(group.len() as u64).await;
        }
        self.is_disk_small = room.is_some_and(|room| room.is_small);
        if self.must_leave_room(room) {
            self.log.note_unwritten(group, self.sealer.position(), self.host.hasher());
            self.leave_to_new_base(&ErrorKind::StorageFull.into()).await;
        }
    }

    fn must_leave_room(&self, room: Option<RoomAdvice>) -> bool {
        // A node that stops begins no rewrite.
        let may_leave = self.reserve.bytes() == 0 && self.file.is_some() && !self.host.is_stopping();
        may_leave && room.is_some_and(|room| room.is_last_chance)
    }

    /// Measures the room, and asks for the rewrite and makes the reserve that it calls for.
    async fn provide_room(&mut self) -> Option<RoomAdvice> {
        let room = self.host.measure_room(0).await;
        self.next_look = self.sealer.position() + room.map_or(STEP_BYTES_MAX, |room| room.step_bytes);
        self.is_disk_small = room.is_some_and(|room| room.is_small);
        let room = room?;
        if room.wants_rewrite && !self.host.rewrite().is_running {
            self.host.report(WriterReport::RewriteNeeded);
        }
        if self.reserve.bytes() < room.reserve_bytes / 3 * 2 {
            let path = format!("{}/{}", self.host.folder(), temporary_name("reserve"));
            self.reserve.fill(self.host.disk(), &path, room.reserve_bytes).await;
        }
        Some(room)
    }
}

/// Waits for the end of a rewrite that is under way or about to begin, or until that rewrite needs the writer for its cut.
async fn until_rewritten(log: &Log, host: &dyn WriterHost) {
    while host.rewrite().is_expected && !log.is_cut() && !host.is_stopping() {
        time::sleep(POLL).await;
    }
}
