//! Bases and increments that the manifest does not name.
//!
//! A crash leaves such files, and so does a lost or overwritten manifest. The temporary manifest tells the two apart:
//! it exists from before a new base gets its name until a manifest names that base (`announce_manifest`). After a crash
//! the files are set aside and the start goes on; otherwise it is refused.

use super::{RecoveryError, disk_error};
use crate::persistence::AofLocation;
use jiff::Timestamp;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::time;
use simurgh_storage::aof::manifest::{FileKind, Manifest, ManifestFile, manifest_name, temporary_name};
use simurgh_storage::aof::seal::{self, Annotation};
use simurgh_storage::rdb::front::{FRONT_BYTES, RdbAuxFields};
use std::io;

/// A file that the manifest does not name.
struct UnlistedFile {
    file: ManifestFile,
    may_hold_data: bool,
}

/// All such files of one `appendfilename`.
pub(crate) struct UnlistedFiles {
    files: Vec<UnlistedFile>,
    /// A new manifest was about to be written.
    is_announced: bool,
    /// A base was being written.
    has_partial_base: bool,
}

impl UnlistedFiles {
    /// Looks through the folder, which need not exist.
    pub async fn find(disk: &dyn Disk, place: &AofLocation, manifest: &Manifest) -> Result<Self, RecoveryError> {
        let names = match disk.list(&place.folder).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(disk_error(&place.folder))?,
        };
        let mut files = Vec::new();
        for name in &names {
            let Some(file) = data_file(name, &place.prefix).filter(|_| !manifest.names(name)) else { continue };
            let path = place.path(name);
            let front = disk.read_range(&path, 0, FRONT_BYTES).await.map_err(disk_error(&path))?;
            let is_start_line = matches!(seal::parse(&front), Annotation::Start(_));
            let is_empty = front.is_empty() || is_start_line || RdbAuxFields::read(&front).is_empty;
            files.push(UnlistedFile { may_hold_data: !is_empty && !file.is_engine(), file });
        }
        let has_partial_base = names.iter().any(|name| name.starts_with("temp-") && name.contains(".base."));
        Ok(Self {
            files,
            has_partial_base,
            is_announced: names.contains(&temporary_name(&manifest_name(&place.prefix))),
        })
    }

    /// Refuses files that are a data set of their own, newer than the manifest's. `folder` is for the message.
    pub fn check(&self, manifest: &Manifest, folder: String) -> Result<(), RecoveryError> {
        let newer: Vec<&UnlistedFile> = self.files.iter().filter(|found| is_newer(&found.file, manifest)).collect();
        let has_base = newer.iter().any(|found| found.file.kind == FileKind::Base);
        if self.is_announced || !newer.iter().any(|found| found.may_hold_data) {
            return Ok(());
        }
        let files = newer.iter().map(|found| found.file.name.as_str()).collect::<Vec<_>>().join(", ");
        if manifest.data_files().next().is_none() && (has_base || !self.has_partial_base) {
            return Err(RecoveryError::NoManifest { folder, files });
        }
        // A rewrite names its increment before it writes its base. So a base alone is an unfinished rewrite, of Redis for
        // example, and the increment of a rewrite that followed a failed one has no records yet.
        let may_be_retry = manifest.increments().len() > 1;
        let is_continued =
            |found: &&UnlistedFile| found.file.kind == FileKind::Increment && (found.may_hold_data || !may_be_retry);
        if has_base && newer.iter().any(is_continued) {
            Err(RecoveryError::OldManifest { folder, files })
        } else {
            Ok(())
        }
    }

    /// Moves the files that may hold data to a dated folder, and deletes the others.
    pub async fn set_aside(&self, disk: &dyn Disk, place: &AofLocation) -> Result<(), RecoveryError> {
        if self.files.is_empty() {
            return Ok(());
        }
        let suffix = free_suffix(disk, place).await?;
        for UnlistedFile { file, may_hold_data } in &self.files {
            let path = place.path(&file.name);
            if *may_hold_data {
                let moved = move_aside(disk, place, &file.name, &suffix).await.map_err(disk_error(&path))?;
                tracing::warn!(
                    "{path} is not in the manifest and was not loaded; a rewrite that did not finish leaves such files. It was \
                     moved to {moved}: delete it if no data is missing"
                );
            } else {
                disk.unlink(&path).await.map_err(disk_error(&path))?;
            }
        }
        disk.sync_directory(&place.folder).await.map_err(disk_error(&place.folder))
    }
}

/// The base or increment of `prefix` that has this name.
fn data_file(name: &str, prefix: &str) -> Option<ManifestFile> {
    if name == prefix {
        return Some(ManifestFile::first_base(name));
    }
    // Writes between `CONFIG SET appendonly yes` and the first base, as Redis and we name them.
    if name.starts_with(&temporary_name(&format!("{prefix}.")))
        && (name.ends_with(".incr") || name.ends_with(".incr.aof"))
    {
        return Some(ManifestFile { kind: FileKind::Increment, sequence: 0, ..ManifestFile::first_base(name) });
    }
    ManifestFile::from_name(name).filter(|(found, _)| *found == prefix).map(|(_, file)| file)
}

fn is_newer(file: &ManifestFile, manifest: &Manifest) -> bool {
    let named = if file.kind == FileKind::Base { manifest.base() } else { manifest.increments().last() };
    file.sequence > named.map_or(0, |named| named.sequence)
}

/// A dated ending that no name has yet, e.g. `.aside-20261224-230501`.
async fn free_suffix(disk: &dyn Disk, place: &AofLocation) -> Result<String, RecoveryError> {
    let mut names = disk.list("").await.map_err(disk_error(""))?;
    names.extend(disk.list(&place.folder).await.map_err(disk_error(&place.folder))?);
    let date = Timestamp::from_second(time::wall_ms() / 1000).unwrap_or_default().strftime("%Y%m%d-%H%M%S").to_string();
    let (mut suffix, mut number) = (format!(".aside-{date}"), 1);
    while names.iter().any(|name| name.ends_with(&suffix)) {
        number += 1;
        suffix = format!(".aside-{date}-{number}");
    }
    Ok(suffix)
}

/// Returns the new path. The file is renamed in place if the folder beside cannot take it: a full disk, another file system.
async fn move_aside(disk: &dyn Disk, place: &AofLocation, name: &str, suffix: &str) -> io::Result<String> {
    let (path, folder) = (place.path(name), format!("{}{suffix}", place.folder));
    let beside = format!("{folder}/{name}");
    if disk.create_directory(&folder).await.is_ok() && disk.rename(&path, &beside).await.is_ok() {
        return disk.sync_directory(&folder).await.map(|()| beside);
    }
    let renamed = format!("{path}{suffix}");
    disk.rename(&path, &renamed).await.map(|()| renamed)
}
