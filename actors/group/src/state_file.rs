//! Writes `cluster/state` on a thread of its own, so that a disk which hangs does not stop the group's thread.
//!
//! The file is replaced as a whole. Of the contents that come during a write, only the newest is written. A reserve gives a full
//! disk the room for the next contents, so the node goes on voting and learns of elections.

use simurgh_cluster::group::{GROUP_FOLDER, GroupEvent, STATE_FILE};
use simurgh_kernel::disk::{Disk, Reserve};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::Notify;
use simurgh_kernel::time;
use simurgh_kernel::time::monotonic_ms;
use simurgh_store::control::group::GroupHandle;
use simurgh_store::persistence::write_new;
use std::sync::Arc;
use std::time::Duration;

/// The reserve has room for so many files, each with a block to spare. Another writer may take the room of one.
const RESERVED_FILES: u64 = 4;
const BLOCK_BYTES: u64 = 4096;
const SAVE_RETRY: Duration = Duration::from_millis(200);

type SaveError = Box<dyn std::error::Error + Send + Sync>;

/// How far the writes have come.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SaveProgress {
    /// The numbers of the last save that was asked for, and of the last that is on the disk.
    pub asked: u64,
    pub written: u64,
    /// The last attempt has failed.
    pub is_failing: bool,
    waiting_since_ms: i64,
    writing_since_ms: Option<i64>,
    last_write_ms: u64,
}

impl SaveProgress {
    pub fn is_saving(self) -> bool {
        self.written < self.asked
    }

    /// Whether actions wait for a write that has failed.
    pub fn fails_awaited(self) -> bool {
        self.is_saving() && self.is_failing
    }

    /// For how long a save has waited, and no write has ended.
    pub fn waited_ms(self) -> u64 {
        if self.is_saving() { ms_since(self.waiting_since_ms) } else { 0 }
    }

    /// How long the last write took, or the present one if that is longer.
    pub fn write_ms(self) -> u64 {
        self.last_write_ms.max(self.writing_since_ms.map_or(0, ms_since))
    }
}

fn ms_since(then_ms: i64) -> u64 {
    monotonic_ms().abs_diff(then_ms)
}

#[derive(Default)]
struct Mailbox {
    /// The newest contents that are not written yet.
    waiting: Option<Vec<u8>>,
    progress: SaveProgress,
}

#[derive(Default)]
pub(super) struct StateFile {
    mailbox: Lock<Mailbox>,
    asked: Notify,
    written: Notify,
}

impl StateFile {
    pub fn progress(&self) -> SaveProgress {
        self.mailbox.lock().progress
    }

    /// Begins a write that actions wait for.
    pub fn save(&self, bytes: Vec<u8>) {
        let Mailbox { waiting, progress } = &mut *self.mailbox.lock();
        if !progress.is_saving() {
            progress.waiting_since_ms = monotonic_ms();
        }
        progress.asked += 1;
        *waiting = Some(bytes);
        self.asked.notify_one();
    }

    /// Begins a write that nothing waits for.
    pub fn refresh(&self, bytes: Vec<u8>) {
        self.mailbox.lock().waiting = Some(bytes);
        self.asked.notify_one();
    }

    pub async fn until_saved(&self) {
        while self.progress().is_saving() {
            self.written.notified().await;
        }
    }

    /// The task of the file's thread. It tries until the contents are on the disk.
    pub async fn keep_writing(self: Arc<Self>, disk: Arc<dyn Disk>, group: Arc<GroupHandle>) {
        // Whether the failure that was logged last has held up a save.
        let mut logged = None;
        let mut reserve = Reserve::default();
        loop {
            let Some((bytes, before)) = self.begin_write() else {
                self.asked.notified().await;
                continue;
            };
            let room_bytes = bytes.len() as u64 + BLOCK_BYTES;
            let mut written = write_state(disk.as_ref(), bytes.clone(), before.written == 0).await;
            if written.is_err() && reserve.release(room_bytes) {
                written = write_state(disk.as_ref(), bytes.clone(), before.written == 0).await;
            }
            let Err(error) = written else {
                logged = None;
                self.note_written(before.asked);
                if before.is_saving() {
                    group.tell(GroupEvent::DataChanged);
                }
                reserve.fill(disk.as_ref(), &format!("{STATE_FILE}.reserve"), RESERVED_FILES * room_bytes).await;
                continue;
            };
            if logged.replace(before.is_saving()) != Some(before.is_saving()) {
                log_failure(&error, before.is_saving());
            }
            self.note_failure(bytes);
            time::sleep(SAVE_RETRY).await;
        }
    }

    fn begin_write(&self) -> Option<(Vec<u8>, SaveProgress)> {
        let mut mailbox = self.mailbox.lock();
        let bytes = mailbox.waiting.take()?;
        mailbox.progress.writing_since_ms = Some(monotonic_ms());
        Some((bytes, mailbox.progress))
    }

    fn note_written(&self, number: u64) {
        let progress = &mut self.mailbox.lock().progress;
        progress.written = number;
        progress.is_failing = false;
        progress.waiting_since_ms = monotonic_ms();
        progress.last_write_ms = progress.writing_since_ms.take().map_or(0, ms_since);
        self.written.notify_one();
    }

    fn note_failure(&self, bytes: Vec<u8>) {
        let mut mailbox = self.mailbox.lock();
        mailbox.waiting.get_or_insert(bytes);
        mailbox.progress.is_failing = true;
    }
}

fn log_failure(error: &SaveError, is_awaited: bool) {
    if is_awaited {
        tracing::error!("Cannot write {STATE_FILE}: {error}. This node takes no part in its group until it can");
    } else {
        tracing::warn!(
            "Cannot update {STATE_FILE}: {error}. Until it can, this node may not notice if its append-only file is cut, and \
             cannot take part in an election"
        );
    }
}

async fn write_state(disk: &dyn Disk, bytes: Vec<u8>, is_first: bool) -> Result<(), SaveError> {
    if is_first {
        disk.create_directory(GROUP_FOLDER).await?;
    }
    replace(disk, STATE_FILE, bytes).await
}

/// Replaces a file of the folder `cluster` in one step.
pub(super) async fn replace(disk: &dyn Disk, path: &str, bytes: Vec<u8>) -> Result<(), SaveError> {
    let next = format!("{path}.new");
    write_new(disk, &next, bytes).await?;
    disk.rename(&next, path).await?;
    Ok(disk.sync_directory(GROUP_FOLDER).await?)
}
