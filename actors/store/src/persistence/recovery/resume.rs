//! Continues the append-only file that the previous process of an upgrade has just closed, without reading it.

use super::{RecoveryError, bytes_of, disk_error, read_manifest};
use crate::persistence::{AofLocation, ManifestInstalled, Store, install_manifest};
use simurgh_kernel::disk::LogFile;
use simurgh_storage::aof::seal::Sealer;
use std::sync::atomic::Ordering::Relaxed;

/// The end of an append-only file that is closed, synced and complete.
#[derive(Clone, Copy, Debug)]
pub struct ClosedAof {
    pub sealer: Sealer,
    /// The length of the last increment.
    pub length: u64,
    /// `aof_base_size`, from which growth is measured.
    pub base_bytes: u64,
    pub has_timestamps: bool,
}

impl ClosedAof {
    /// Opens the last increment, and clears the manifest's record of an orderly stop.
    pub async fn reopen(&self, store: &Store) -> Result<LogFile, RecoveryError> {
        let (disk, place) = (store.disk.as_ref(), AofLocation::of(store));
        let changed = |path: &str| disk_error(path)(std::io::Error::other("it has changed since the server wrote it"));
        let mut manifest = read_manifest(disk, &place).await?;
        let path = place.path(&manifest.increments().last().ok_or_else(|| changed(&place.folder))?.name);
        let file = disk.append(&path).await.map_err(disk_error(&path))?;
        if file.length() != self.length {
            return Err(changed(&path));
        }
        let total = bytes_of(disk, manifest.data_files(), |name| place.path(name)).await?;
        manifest.set_end(None);
        if let ManifestInstalled::No(error) | ManifestInstalled::Unknown(error) =
            install_manifest(disk, &place, &manifest).await
        {
            return Err(error);
        }
        store.persistence.aof_earlier_size.store(total.saturating_sub(self.length), Relaxed);
        store.persistence.aof_base_size.store(self.base_bytes, Relaxed);
        store.persistence.state().manifest = Some(manifest);
        if self.has_timestamps {
            store.log.continue_timestamps();
        }
        Ok(file)
    }
}
