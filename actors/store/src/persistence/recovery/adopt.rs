//! An append-only file that begins with existing data. A snapshot is copied and stays; the single file of a server before Redis 7
//! is moved into the folder, as Redis 7 does. Either is loaded where it lies, and becomes the base only afterwards.

use super::{RecoveryError, copy_file, disk_error, length_of};
use crate::persistence::AofLocation;
use crate::persistence::manifest_file::{announce_manifest, install_manifest};
use simurgh_kernel::disk::Disk;
use simurgh_storage::aof::manifest::{BaseFormat, Manifest, ManifestFile, temporary_name};
use simurgh_storage::aof::whole::FileChecksum;

/// Where the base lies.
pub(super) enum BaseSource {
    /// In the folder of the append-only file, if there is one.
    Folder,
    /// In the data folder, as `appendfilename`.
    SingleFile,
    /// In the data folder, as this snapshot.
    Snapshot(String),
}

impl BaseSource {
    /// Looks for the base, and enters it into a manifest that has no files. Changes nothing on the disk.
    pub async fn find(
        disk: &dyn Disk,
        place: &AofLocation,
        snapshot: &str,
        manifest: &mut Manifest,
    ) -> Result<Self, RecoveryError> {
        let single = place.prefix.as_str();
        if manifest.data_files().next().is_some() {
            let is_half_moved = manifest.base().is_some_and(|base| base.name == single)
                && length_of(disk, &place.path(single)).await?.is_none()
                && length_of(disk, single).await?.is_some();
            return Ok(if is_half_moved { Self::SingleFile } else { Self::Folder });
        }
        let (source, base) = if length_of(disk, single).await?.is_some() {
            (Self::SingleFile, ManifestFile::first_base(single))
        } else if length_of(disk, snapshot).await?.is_some() {
            (Self::Snapshot(snapshot.to_owned()), manifest.next_base(single, BaseFormat::Rdb))
        } else {
            return Ok(Self::Folder);
        };
        *manifest = with_base(base)?;
        Ok(source)
    }

    /// Where a file of the manifest lies before [`BaseSource::adopt`].
    pub fn path(&self, place: &AofLocation, name: &str) -> String {
        match self {
            Self::Snapshot(path) => path.clone(),
            Self::SingleFile if name == place.prefix => name.to_owned(),
            Self::SingleFile | Self::Folder => place.path(name),
        }
    }

    /// Brings the base into the folder. `loaded` is what was read of it.
    pub async fn adopt(
        &self,
        disk: &dyn Disk,
        place: &AofLocation,
        manifest: &mut Manifest,
        loaded: FileChecksum,
    ) -> Result<(), RecoveryError> {
        match self {
            Self::Folder => {}
            Self::SingleFile => move_single_file(disk, place, manifest).await?,
            Self::Snapshot(name) => *manifest = with_base(copy_snapshot(disk, place, name, loaded).await?)?,
        }
        Ok(())
    }
}

fn with_base(base: ManifestFile) -> Result<Manifest, RecoveryError> {
    let (mut manifest, path) = (Manifest::default(), base.name.clone());
    manifest.replace_base(base, 1).map_err(|_| RecoveryError::Name { path })?;
    Ok(manifest)
}

async fn copy_snapshot(
    disk: &dyn Disk,
    place: &AofLocation,
    name: &str,
    loaded: FileChecksum,
) -> Result<ManifestFile, RecoveryError> {
    let base = Manifest::default().next_base(&place.prefix, BaseFormat::Rdb);
    let (path, temporary) = (place.path(&base.name), place.path(&temporary_name(&base.name)));
    tracing::info!("there is no append-only file yet: it begins with a copy of {name}, as {path}");
    if copy_file((disk, name), (disk, &temporary), 0..u64::MAX).await? != loaded {
        return Err(RecoveryError::Changed { path: name.to_owned() });
    }
    announce_manifest(disk, place).await.map_err(disk_error(&place.folder))?;
    disk.rename(&temporary, &path).await.map_err(disk_error(&path))?;
    Ok(ManifestFile { whole: Some(loaded), ..base })
}

/// The manifest comes first: after a crash between the two steps, the next start finishes the move.
async fn move_single_file(disk: &dyn Disk, place: &AofLocation, manifest: &Manifest) -> Result<(), RecoveryError> {
    let (name, path) = (place.prefix.as_str(), place.path(&place.prefix));
    tracing::info!("{name} is a single append-only file, as before Redis 7: it moves to {path} and becomes the base");
    install_manifest(disk, place, manifest).await.or_error()?;
    disk.rename(name, &path).await.map_err(disk_error(&path))?;
    disk.sync_directory(&place.folder).await.map_err(disk_error(&place.folder))?;
    disk.sync_directory("").await.map_err(disk_error(""))
}
