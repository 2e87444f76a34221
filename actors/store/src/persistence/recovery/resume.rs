//! Continues the append-only file that the previous process of an upgrade has just closed, without reading it.

use super::{RecoveryError, bytes_of, disk_error, read_manifest};
use crate::persistence::manifest_file::install_manifest;
use crate::persistence::{AofLocation, Store};
use simurgh_kernel::disk::LogFile;
use simurgh_log::{ClosedAof, StreamEvent};

/// Opens the last increment, and clears the manifest's record of an orderly stop.
pub async fn reopen(store: &Store, closed: &ClosedAof) -> Result<LogFile, RecoveryError> {
    let (disk, place) = (store.disk.as_ref(), AofLocation::of(store));
    let changed = |path: &str| disk_error(path)(std::io::Error::other("it has changed since the server wrote it"));
    let mut manifest = read_manifest(disk, &place).await?;
    let path = place.path(&manifest.increments().last().ok_or_else(|| changed(&place.folder))?.name);
    let file = disk.append(&path).await.map_err(disk_error(&path))?;
    if file.length() != closed.length {
        return Err(changed(&path));
    }
    let total = bytes_of(disk, manifest.data_files(), |name| place.path(name)).await?;
    manifest.set_end(None);
    install_manifest(disk, &place, &manifest).await.or_error()?;
    store.files.adopt(manifest, total.saturating_sub(closed.length), closed.base_bytes);
    if closed.has_timestamps {
        store.log.tell_stream(StreamEvent::TimestampsFound);
    }
    Ok(file)
}
