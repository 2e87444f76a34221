//! Renames the snapshot that a folder had before its data moved into an engine. Checkpoints do not renew that file, so a Redis that is
//! started on the folder later would serve outdated keys without a warning.

use crate::persistence::DataFolder;
use std::io::ErrorKind;

const SUFFIX: &str = ".before-engine";

/// Comes behind the folder's first checkpoint, which has all that the snapshot has.
pub(super) async fn set_aside(folder: &DataFolder) {
    let has_saved = {
        let state = folder.snapshots.status();
        state.active.is_some() || state.saves.count + state.full_syncs.count > 0
    };
    if has_saved {
        return;
    }
    let snapshot = folder.configuration.current().config.names.db_file_name.clone();
    let aside = format!("{snapshot}{SUFFIX}");
    match folder.disk.rename(&snapshot, &aside).await {
        Ok(()) => tracing::info!(
            "The storage engine has the data now, so {snapshot} is renamed to {aside}. Delete it at will"
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => tracing::warn!(
            "{snapshot} is outdated from now on, and cannot be renamed: {error}. Delete it, or Redis would start on it"
        ),
    }
}
