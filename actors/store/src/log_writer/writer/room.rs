//! Keeps the log from taking the room that its own rewrite needs. `snapshotter/room.rs` has the rules.
//!
//! The writer measures by the bytes that it has written, because fast clients fill a small disk between two ticks of any timer.
//! Other programs may still take that room, or a long snapshot may hold the rewrite up. For those cases a small disk gets a reserve.

use super::AofWriter;
use crate::persistence::snapshotter::SnapshotJob;
use crate::persistence::snapshotter::room::{DiskRoom, STEP_BYTES_MAX};
use crate::persistence::{AofLocation, Store};
use simurgh_kernel::disk::{LogFile, Sync};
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
        let queued_bytes = if self.is_disk_small { self.store.log.queued_bytes() as u64 } else { 0 };
        self.sealer.position() + queued_bytes >= self.next_look
    }

    /// Asks for a rewrite if the room runs short. If it is nearly gone, replies wait for that rewrite.
    pub async fn look_at_room(&mut self) {
        let mut room = self.provide_room().await;
        if room.is_some_and(|room| room.is_tight()) {
            let _ = time::timeout(PATIENCE, until_rewritten(&self.store)).await;
            room = self.provide_room().await;
        }
        if self.must_leave_room(room) {
            self.leave_to_new_base(&ErrorKind::StorageFull.into()).await;
        }
    }

    /// Looks again before a sealed group is written, because it may have grown since the last look.
    #[cold]
    pub(super) async fn look_before_group(&mut self, group: &[u8]) {
        let mut room = DiskRoom::measure(&self.store, group.len() as u64).await;
        // A running rewrite soon makes room, unless it waits for this group.
        if self.must_leave_room(room) && self.cut.is_none() {
            let _ = time::timeout(PATIENCE, until_rewritten(&self.store)).await;
            room = DiskRoom::measure(&self.store, group.len() as u64).await;
        }
        self.is_disk_small = room.is_some_and(|room| room.is_small());
        if self.must_leave_room(room) {
            self.store.log.note_unwritten(group, self.sealer.position(), &self.store.layout.hasher);
            self.leave_to_new_base(&ErrorKind::StorageFull.into()).await;
        }
    }

    fn must_leave_room(&self, room: Option<DiskRoom>) -> bool {
        // A node that stops begins no rewrite.
        let may_leave = self.reserve.is_none() && self.file.is_some() && !self.store.shutdown.is_asked();
        may_leave && room.is_some_and(|room| room.is_last_chance())
    }

    /// Measures the room, and asks for the rewrite and makes the reserve that it calls for.
    async fn provide_room(&mut self) -> Option<DiskRoom> {
        let room = DiskRoom::measure(&self.store, 0).await;
        self.next_look = self.sealer.position() + room.map_or(STEP_BYTES_MAX, |room| room.step_bytes());
        self.is_disk_small = room.is_some_and(|room| room.is_small());
        let room = room?;
        if room.wants_rewrite() && !self.store.snapshots.status().is_active(SnapshotJob::Rewrite) {
            self.store.snapshots.rewrite_soon();
        }
        if self.reserve.as_ref().map_or(0, LogFile::length) < room.reserve_bytes() / 3 * 2 {
            self.reserve = make_reserve(&self.store, room.reserve_bytes()).await;
        }
        Some(room)
    }
}

/// Takes so many bytes of the disk until the file is closed, also by a crash.
async fn make_reserve(store: &Store, bytes: u64) -> Option<LogFile> {
    let path = AofLocation::of(store).path(&temporary_name("reserve"));
    let mut file = store.disk.create(&path).await.ok()?;
    store.disk.unlink(&path).await.ok()?;
    file.append(vec![0; usize::try_from(bytes).ok()?], Sync::No).await.result.ok()?;
    Some(file)
}

/// Waits for the end of a rewrite that is under way or about to begin, or until that rewrite needs the writer for its cut.
async fn until_rewritten(store: &Store) {
    while store.snapshots.status().expects_rewrite() && !store.log.is_cut() && !store.shutdown.is_asked() {
        time::sleep(POLL).await;
    }
}
