//! Notices that somebody has deleted the append-only file. The system lets the writer go on, and a restart would find none of its writes.
//!
//! A rewrite brings the log back, but not the files of a storage engine. Without those, writes are refused and the data is saved.

use super::{SnapshotHandles, SnapshotJob};
use crate::persistence::DataFolder;
use crate::persistence::engine::ENGINE_FOLDER;
use simurgh_kernel::time;
use simurgh_log::AofStage;
use std::io::ErrorKind;

const LOOK_NS: u64 = 1_000_000_000;

#[derive(Default)]
pub(super) struct DeletionWatch {
    next_look_ns: u64,
    /// The file that the last look has missed, and whether that is logged.
    missing: Option<(String, bool)>,
}

impl DeletionWatch {
    /// Schedules a rewrite if the increment that is being written is gone.
    pub async fn look(&mut self, handles: &SnapshotHandles) {
        let now_ns = time::monotonic_ns();
        if now_ns < self.next_look_ns {
            return;
        }
        self.next_look_ns = now_ns + LOOK_NS;
        let earlier = self.missing.take();
        if is_engine_gone(handles).await {
            return;
        }
        let Some(path) = missing_increment(&handles.folder).await else { return };
        let earlier = earlier.filter(|(missing, _)| *missing == path);
        // One miss proves nothing: a member that cuts its log back deletes increments itself.
        if let Some((_, is_logged)) = earlier {
            if !is_logged {
                tracing::error!("{path} has been deleted or moved. The append-only file is written anew from memory");
            }
            handles.folder.snapshots.schedule(SnapshotJob::Rewrite);
        }
        self.missing = Some((path, earlier.is_some()));
    }
}

/// The path of the increment that is being written, if that is gone.
pub(in crate::persistence) async fn missing_increment(folder: &DataFolder) -> Option<String> {
    if folder.log.status().stage != AofStage::On {
        return None;
    }
    let last_name = || Some(folder.files.manifest().as_ref()?.increments().last()?.name.clone());
    let name = last_name()?;
    let path = folder.location().path(&name);
    let is_missing = folder.disk.length(&path).await.is_err_and(|error| error.kind() == ErrorKind::NotFound);
    // A checkpoint or a rewrite may have replaced it meanwhile.
    (is_missing && last_name()? == name).then_some(path)
}

/// Whether the folder of the storage engine has been deleted. Writes are refused from then on, until a restart.
pub(in crate::persistence) async fn is_engine_gone(handles: &SnapshotHandles) -> bool {
    if !handles.engine.as_ref().is_some_and(|engine| engine.has_folder) {
        return false;
    }
    if handles.folder.log.status().is_orphaned {
        return true;
    }
    let folder = handles.folder.location().path(ENGINE_FOLDER);
    let is_gone = match handles.folder.disk.list(&folder).await {
        Ok(names) => names.is_empty(),
        Err(error) => error.kind() == ErrorKind::NotFound,
    };
    if is_gone {
        tracing::error!(
            "{folder} has been deleted or moved. Writes are refused, and the data is saved to a snapshot. Then restart the \
             server"
        );
        handles.orphan_log(format!("{folder} has been deleted or moved"));
        handles.folder.snapshots.schedule(SnapshotJob::Save);
    }
    is_gone
}
