//! Writes `cluster/state`. The file is replaced as a whole, by one write at a time.

use simurgh_cluster::group::STATE_FILE;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::{core, time};
use simurgh_store::persistence::write_new;
use std::sync::Arc;
use std::time::Duration;

const FOLDER: &str = "cluster";
const NEXT_STATE_FILE: &str = "cluster/state.new";
const SAVE_RETRY: Duration = Duration::from_millis(200);

type SaveError = Box<dyn std::error::Error + Send + Sync>;
/// A failure gives the bytes back.
type RefreshOutcome = Result<(), (SaveError, Vec<u8>)>;

pub(super) struct StateFile {
    disk: Arc<dyn Disk>,
    has_folder: bool,
    /// Tells of the end of a write in the background.
    refreshing: Option<oneshot::Receiver<RefreshOutcome>>,
    /// The newest bytes that are not written yet.
    waiting: Option<Vec<u8>>,
    has_warned: bool,
}

impl StateFile {
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk, has_folder: false, refreshing: None, waiting: None, has_warned: false }
    }

    /// Tries until the bytes are on the disk.
    pub async fn save(&mut self, bytes: Vec<u8>) {
        self.waiting = None;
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

    /// Writes in the background, unless newer bytes come first.
    pub fn refresh(&mut self, bytes: Vec<u8>) {
        self.waiting = Some(bytes);
        self.continue_refresh();
    }

    /// Begins the next write in the background once the last has ended, also if that has failed.
    pub fn continue_refresh(&mut self) {
        match self.refreshing.as_mut().map(oneshot::Receiver::try_recv) {
            Some(Err(oneshot::error::TryRecvError::Empty)) => return,
            Some(Ok(Ok(()))) => self.has_warned = false,
            Some(Ok(Err((error, bytes)))) => {
                if !std::mem::replace(&mut self.has_warned, true) {
                    tracing::warn!(
                        "Cannot update {STATE_FILE}: {error}. Until it can, this node may not notice if its append-only file \
                         is cut, and cannot take part in an election"
                    );
                }
                self.waiting.get_or_insert(bytes);
            }
            Some(Err(_)) | None => {}
        }
        self.refreshing = self.waiting.take().map(|bytes| {
            let (disk, (end, ended)) = (self.disk.clone(), oneshot::channel());
            core::spawn(async move {
                let _ = end.send(replace(disk.as_ref(), bytes.clone()).await.map_err(|error| (error, bytes)));
            });
            ended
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
