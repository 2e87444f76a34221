//! Writes `cluster/state`. The file is replaced as a whole, by one write at a time.

use crate::persistence::write_new;
use simurgh_cluster::group::STATE_FILE;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::{core, time};
use std::sync::Arc;
use std::time::Duration;

const FOLDER: &str = "cluster";
const NEXT_STATE_FILE: &str = "cluster/state.new";
const SAVE_RETRY: Duration = Duration::from_millis(200);

type SaveError = Box<dyn std::error::Error + Send + Sync>;

pub(super) struct StateFile {
    disk: Arc<dyn Disk>,
    has_folder: bool,
    /// Tells of the end of a write in the background.
    refreshing: Option<oneshot::Receiver<()>>,
}

impl StateFile {
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk, has_folder: false, refreshing: None }
    }

    /// Tries until the bytes are on the disk.
    pub async fn save(&mut self, bytes: Vec<u8>) {
        if let Some(refreshed) = self.refreshing.take() {
            let _ = refreshed.await;
        }
        let mut has_failed = false;
        while let Err(error) = self.try_save(bytes.clone()).await {
            if !std::mem::replace(&mut has_failed, true) {
                tracing::error!(
                    "Cannot write {STATE_FILE}: {error}. This node takes no part in its group until it can"
                );
            }
            time::sleep(SAVE_RETRY).await;
        }
    }

    /// Tries once, in the background. Does nothing while an earlier such write is under way.
    pub fn refresh(&mut self, bytes: Vec<u8>) {
        let is_busy = |ended: &mut oneshot::Receiver<()>| ended.try_recv() == Err(oneshot::error::TryRecvError::Empty);
        if self.refreshing.as_mut().is_some_and(is_busy) {
            return;
        }
        let (disk, (end, ended)) = (self.disk.clone(), oneshot::channel());
        self.refreshing = Some(ended);
        core::spawn(async move {
            if let Err(error) = replace(disk.as_ref(), bytes).await {
                tracing::debug!("Cannot refresh {STATE_FILE}: {error}");
            }
            let _ = end.send(());
        });
    }

    async fn try_save(&mut self, bytes: Vec<u8>) -> Result<(), SaveError> {
        if !self.has_folder {
            self.disk.create_directory(FOLDER).await?;
            self.has_folder = true;
        }
        replace(self.disk.as_ref(), bytes).await
    }
}

async fn replace(disk: &dyn Disk, bytes: Vec<u8>) -> Result<(), SaveError> {
    write_new(disk, NEXT_STATE_FILE, bytes).await?;
    disk.rename(NEXT_STATE_FILE, STATE_FILE).await?;
    Ok(disk.sync_directory(FOLDER).await?)
}
