//! The manifest of the log on the disk: read, and replaced in one step.

use crate::persistence::Store;
use crate::persistence::recovery::RecoveryError;
use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_storage::aof::manifest::{Manifest, manifest_name, temporary_name};
use std::io;

/// Where the log's files are.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    pub folder: String,
    pub prefix: String,
}

impl Place {
    /// Of this node.
    pub fn of(store: &Store) -> Self {
        let live = store.configuration.current();
        Self { folder: live.config.append_dir_name.clone(), prefix: live.config.append_file_name.clone() }
    }

    /// The path of a file.
    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.folder)
    }
}

/// The manifest in force, or else the one that an earlier run has left. Creates the folder, which may also have been deleted since.
pub(crate) async fn current_manifest(store: &Store, place: &Place) -> Result<Manifest, RecoveryError> {
    let created = store.disk.create_directory(&place.folder).await;
    created.map_err(|error| RecoveryError::Disk { path: place.folder.clone(), error })?;
    if let Some(manifest) = store.persistence.state().manifest.clone() {
        return Ok(manifest);
    }
    let path = place.path(&manifest_name(&place.prefix));
    match store.disk.read(&path).await {
        Ok(bytes) => Manifest::parse(&bytes).map_err(|error| RecoveryError::Manifest { path, error }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Manifest::default()),
        Err(error) => Err(RecoveryError::Disk { path, error }),
    }
}

/// The reason for stopping the node after [`Installed::Unknown`].
pub(crate) fn manifest_unsynced(error: &RecoveryError) -> String {
    format!("The manifest of the append-only file could not be synced ({error}). Check the disk before a restart")
}

/// Marks the folder as about to get a new manifest. Must precede a base that no manifest names yet: by this mark a start tells
/// a crash from a lost manifest. The mark is the temporary manifest, so [`install_manifest`] removes it in the same step.
pub(crate) async fn announce_manifest(disk: &dyn Disk, place: &Place) -> io::Result<()> {
    disk.create(&place.path(&temporary_name(&manifest_name(&place.prefix)))).await?;
    disk.sync_directory(&place.folder).await
}

/// Whether a new manifest is in force.
pub(crate) enum Installed {
    /// It is, whatever happens.
    Yes,
    /// It is not, and the one before it is.
    No(RecoveryError),
    /// It is for now. Which one a power loss would leave, nobody knows.
    Unknown(RecoveryError),
}

/// Switches to a new manifest in one step: written and synced beside, renamed over, and the directory synced.
pub(crate) async fn install_manifest(disk: &dyn Disk, place: &Place, manifest: &Manifest) -> Installed {
    let path = place.path(&manifest_name(&place.prefix));
    let temporary = place.path(&temporary_name(&manifest_name(&place.prefix)));
    let failed = |error| RecoveryError::Disk { path: path.clone(), error };
    if let Err(error) = write_new(disk, &temporary, manifest.format()).await {
        return Installed::No(error);
    }
    // The files that the manifest names must be there before the manifest is.
    if let Err(error) = disk.sync_directory(&place.folder).await {
        return Installed::No(failed(error));
    }
    if let Err(error) = disk.rename(&temporary, &path).await {
        return Installed::No(failed(error));
    }
    match disk.sync_directory(&place.folder).await {
        Ok(()) => Installed::Yes,
        Err(error) => Installed::Unknown(failed(error)),
    }
}

/// Writes a whole new file, and syncs it.
pub(crate) async fn write_new(disk: &dyn Disk, path: &str, bytes: Vec<u8>) -> Result<LogFile, RecoveryError> {
    let failed = |error| RecoveryError::Disk { path: path.to_owned(), error };
    let mut file = disk.create(path).await.map_err(failed)?;
    let done = file.append(bytes, Sync::Data).await;
    done.result.map_err(|failure| failed(io::Error::other(failure.to_string())))?;
    Ok(file)
}
