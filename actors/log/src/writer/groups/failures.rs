//! What the log writer does when the disk refuses.
//!
//! A failed write leaves nothing in the file, so the same bytes are tried again, and write commands are refused meanwhile. A failed
//! sync is never repeated, because the kernel may have dropped the pages and would report success (fsyncgate). If the disk is
//! full, the file is abandoned and a rewrite replaces it from memory. Any other failed sync stops the node.
//!
//! No reply is sent for a record that is not in a file. Reads of other keys go on (`log/unwritten.rs`).

use super::{AofWriter, append};
use crate::positions::event::WriterEvent;
use crate::positions::promise::Promise;
use crate::positions::stage::{AofEvent, AofStage};
use crate::writer::host::WriterReport;
use simurgh_kernel::disk::{Failure, Sync};
use simurgh_kernel::time;
use simurgh_protocol::sometimes;
use std::io::{self, ErrorKind};
use std::time::Duration;

/// How long before a failed write is tried again.
const RETRY: Duration = Duration::from_millis(500);
/// The same while the node stops, and how often it is tried then.
const RETRY_AT_STOP: Duration = Duration::from_millis(20);
const TRIES_AT_STOP: u32 = 10;

impl AofWriter {
    /// Appends a group. When this returns, the group is in the file or the writer has no file any more.
    pub(super) async fn append(&mut self, mut group: Vec<u8>, sync: Sync, wants_room: bool) {
        if self.is_disk_small && self.sealer.position() >= self.next_look {
            self.look_before_group(&group).await;
        }
        let mut tries_at_stop = 0;
        while let Some(file) = &mut self.file {
            let (done, room) = append(file, group, sync, wants_room && self.has_space).await;
            group = done.buffer;
            let failure = match done.result {
                Ok(()) => break,
                Err(Failure::Write(_)) if room > 0 => {
                    self.has_space = false;
                    continue;
                }
                Err(failure) => failure,
            };
            self.log.note_unwritten(&group, self.sealer.position(), self.host.hasher());
            let is_retried = matches!(failure, Failure::Write(_));
            match &failure {
                Failure::Write(error) => self.write_failed(error, group.len() as u64, &mut tries_at_stop).await,
                Failure::Sync(_) | Failure::Poisoned(_) => self.sync_failed(&failure).await,
            }
            if !self.log.status().refuses {
                self.log.forget_unwritten();
            }
            if !is_retried {
                break;
            }
        }
        if self.log.status().refuses && !self.log.status().is_stalled {
            self.accept_writes();
        }
        self.keep(group);
    }

    /// Waits for the next attempt, or gives the file up if it is no longer needed or the node stops.
    async fn write_failed(&mut self, error: &io::Error, group_bytes: u64, tries_at_stop: &mut u32) {
        if !self.log.status().stage.has_file() || *tries_at_stop == TRIES_AT_STOP {
            self.collect_sync(true).await;
            if let Some(file) = &mut self.file {
                // What did fit may still reach the disk. No promise depends on it.
                let _ = file.append(Vec::new(), Sync::Data).await;
            }
            return self.abandon_file(error);
        }
        if error.kind() == ErrorKind::StorageFull && self.finds_room_for_base(group_bytes).await {
            return self.leave_to_new_base(error).await;
        }
        if !self.log.status().refuses {
            let folder = self.host.folder();
            tracing::warn!(
                "The append-only file in {folder} cannot be written: {error}. Write commands are refused until it can; \
                 free space or repair the disk"
            );
        }
        self.refuse_writes(error);
        self.sync_written().await;
        // A shutdown waits for a cancelled rewrite, which must therefore not wait for this disk.
        self.cut.take_if(|cut| cut.is_needless());
        self.log.drop_needless_cut();
        let stops = self.log.status().is_closing;
        *tries_at_stop += u32::from(stops);
        time::sleep(if stops { RETRY_AT_STOP } else { RETRY }).await;
    }

    /// Writes no further records. Their replies wait for a new base, and write commands are refused until then.
    pub(super) async fn leave_to_new_base(&mut self, error: &io::Error) {
        tracing::info!("The disk has room for the data, but not for the latest records too. A new base will hold them");
        self.sync_written().await;
        self.abandon_file(error);
        self.host.report(WriterReport::RewriteNeeded);
    }

    /// Gives up the reserve. Returns whether the free space is enough for all data, and must not go to a refused group instead.
    async fn finds_room_for_base(&mut self, group_bytes: u64) -> bool {
        let had_reserve = self.reserve.release(u64::MAX);
        let room = self.host.measure_room(group_bytes).await;
        room.is_some_and(|room| (had_reserve || room.free_bytes < group_bytes) && room.wants_rewrite)
    }

    /// Syncs the groups before a refused one. They are acknowledged, and the usual sync would wait for as long as the disk is full.
    async fn sync_written(&mut self) {
        self.collect_sync(true).await;
        let written = self.log.kept(Promise::InForce);
        if let Some(file) = self.file.as_mut().filter(|_| self.synced < written) {
            match file.append(Vec::new(), Sync::Data).await.result {
                Ok(()) => self.synced = written,
                Err(Failure::Write(_)) => {}
                Err(failure @ (Failure::Sync(_) | Failure::Poisoned(_))) => self.sync_failed(&failure).await,
            }
        }
        if self.file.is_some() {
            self.announce_up_to(written);
        }
    }

    /// Abandons the file after a failed sync, or stops the node.
    pub(super) async fn sync_failed(&mut self, failure: &Failure) {
        let folder = self.host.folder();
        if self.log.status().is_in_group {
            self.host.note_failed_sync().await;
        }
        match failure {
            _ if !self.log.status().stage.has_file() => {
                tracing::warn!(
                    "The closed append-only file in {folder} may lack its last records ({failure}). Check the disk"
                );
                self.file = None;
            }
            Failure::Sync(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
                tracing::error!(
                    "The append-only file in {folder} cannot be synced: {error}. It will be rewritten from memory; free \
                     enough space for the whole data set"
                );
                self.abandon_file(error);
            }
            Failure::Write(_) | Failure::Sync(_) | Failure::Poisoned(_) => {
                if self.log.queued_bytes() > 0 {
                    sometimes!(SyncErrorInGroupCommit);
                }
                let why = format!(
                    "The append-only file in {folder} could not be synced ({failure}). Check the disk before a restart"
                );
                self.host.fail(why).await;
            }
        }
    }

    /// Closes a file that may lack records. If replies depend on it, they wait for a new base.
    fn abandon_file(&mut self, error: &io::Error) {
        self.file = None;
        let before = self.log.advance(AofEvent::FileLost);
        if before.has_file() {
            self.host.report(WriterReport::RewriteVoid);
        }
        if before == AofStage::On {
            sometimes!(FileAbandoned);
            self.refuse_writes(error);
        }
    }

    /// Ends a stall once a new base is installed or `appendonly` is off.
    pub(super) fn resume(&mut self, stage: AofStage) {
        if self.log.status().is_stalled && !stage.lacks_base() {
            self.log.tell_of_writer(WriterEvent::StallEnded, None);
            self.accept_writes();
            self.announce();
        }
    }

    fn refuse_writes(&self, error: &io::Error) {
        if !self.log.status().is_orphaned {
            self.host.report(WriterReport::Refuses(true));
            self.log.tell_of_writer(WriterEvent::Refused(error.to_string()), None);
        }
    }

    fn accept_writes(&self) {
        if !self.log.status().is_orphaned {
            sometimes!(Refusal);
            tracing::info!("The append-only file no longer holds up write commands");
            self.host.report(WriterReport::Refuses(false));
            self.log.tell_of_writer(WriterEvent::Accepted, None);
        }
    }
}
