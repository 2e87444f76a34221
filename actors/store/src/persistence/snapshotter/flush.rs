//! FLUSHALL with save points: the empty keyspace reaches the disk before the reply, so that a crash cannot bring the keys back.
//!
//! The snapshotter may be busy with a rewrite or a full sync for minutes. The client then writes this small file itself.

use super::{SnapshotJob, SnapshotMessage, keyless_snapshot};
use crate::news::Topic;
use crate::persistence::loading::disk_error;
use crate::persistence::{DataFolder, Store, write_new};
use simurgh_kernel::time;
use simurgh_log::AofStage;
use simurgh_storage::aof::manifest::temporary_name;
use std::time::Duration;

/// How long FLUSHALL waits for the save that it has scheduled. That save may also get the keys of other clients.
const SAVE_PATIENCE: Duration = Duration::from_secs(2);

/// The name under which the empty snapshot is written before it replaces `db_file_name`.
pub(crate) fn flush_file_name(db_file_name: &str) -> String {
    temporary_name(&format!("flush-{db_file_name}"))
}

impl Store {
    /// After FLUSHALL: cancels a running save, which would bring the data back, and schedules a new one if there are save points.
    /// Returns true if the reply must wait for [`Store::save_flush`].
    #[cold]
    pub fn flushed_all(&self) -> bool {
        let has_save_points = !self.configuration.current().config.save_points.is_empty();
        let stage = self.log.status().stage;
        // A restart would find the flush in no append-only file.
        let must_wait = has_save_points && (stage == AofStage::Off || stage.lacks_base());
        if let Some(engine) = &self.engine {
            self.snapshots.cancel(SnapshotJob::Save);
            engine.trust_eviction();
            engine.note_flush();
            return must_wait;
        }
        let snapshot = must_wait.then(|| keyless_snapshot(self, true));
        let mut unsaved = self.snapshots.unsaved_flush.lock();
        self.snapshots.status().running(SnapshotJob::Save).inspect(|active| active.plan.cancel());
        if must_wait {
            *unsaved = snapshot;
        }
        if has_save_points {
            self.snapshots.schedule(SnapshotJob::Save);
            self.snapshots.mailbox.send_once(SnapshotMessage::BeginDue);
        }
        has_save_points
    }

    /// Replaces the snapshot with an empty one, unless one from after the last FLUSHALL is there already. Returns the reason if a
    /// crash may still bring the keys back.
    pub async fn save_flush(&self) -> Result<(), String> {
        if self.engine.is_some() {
            // Another client's reload or change of `appendonly` may cancel a checkpoint.
            let is_stored = self.checkpoint().await || self.checkpoint().await;
            return if is_stored { Ok(()) } else { Err("the checkpoint has failed".to_owned()) };
        }
        // Redis has saved when it replies. The client's next SAVE or BGSAVE would be refused for a save that it has not asked for.
        let is_saving = || {
            let queue = self.snapshots.status();
            queue.is_active(SnapshotJob::Save) || (queue.save_scheduled && queue.may_cut() && queue.saves.is_ok())
        };
        let _ = time::timeout(SAVE_PATIENCE, self.news.until(Topic::State, || !is_saving())).await;
        let mut last = self.snapshots.last_snapshots.lock().await;
        let Some(snapshot) = self.snapshots.unsaved_flush.lock().take() else { return Ok(()) };
        let name = self.configuration.current().config.names.db_file_name.clone();
        let temporary = flush_file_name(&name);
        let replaced = async {
            write_new(self.disk.as_ref(), &temporary, snapshot.clone()).await?;
            last.replace(&DataFolder::of(self), &temporary, &name).await.map_err(disk_error(&name))
        };
        let Err(error) = replaced.await else { return Ok(()) };
        tracing::error!(
            "FLUSHALL could not be saved, so a crash may bring the keys back: {error}. Check the data folder's space and \
             permissions, then run BGSAVE"
        );
        // The FLUSHALL of another client may count on the same snapshot.
        self.snapshots.unsaved_flush.lock().get_or_insert(snapshot);
        // The file may not exist.
        let _ = self.disk.unlink(&temporary).await;
        Err(error.to_string())
    }
}
