//! The mark of an append-only file that `CONFIG SET appendonly no` has left behind. A start refuses to load such a file.
//!
//! The mark is an empty file, so it fits on a full disk. It is named after the last increment, and counts only while the manifest
//! lists that increment. So a new base ends it in the same step in which that base comes into force. A base without an increment
//! was written while the file was still off, so beside it every mark counts.

use super::{AofLocation, DataFolder, Store};
use simurgh_kernel::disk::Disk;
use simurgh_storage::aof::manifest::Manifest;
use std::io;

const ENDING: &str = ".given-up";

/// The name of the mark that follows this file.
pub fn mark_name(file: &str) -> String {
    format!("{file}{ENDING}")
}

/// The paths of the marks, and for each whether it is about the files of `manifest`.
async fn marks(disk: &dyn Disk, place: &AofLocation, manifest: &Manifest) -> io::Result<Vec<(String, bool)>> {
    let increments = manifest.increments();
    let counts = |name: &str| increments.is_empty() || increments.iter().any(|increment| increment.name == name);
    let names = disk.list(&place.folder).await?;
    let own = names.iter().filter(|name| name.starts_with(&place.prefix));
    Ok(own.filter_map(|name| Some((place.path(name), counts(name.strip_suffix(ENDING)?)))).collect())
}

/// The path of a mark that says that the files of `manifest` are outdated.
pub(super) async fn find(disk: &dyn Disk, place: &AofLocation, manifest: &Manifest) -> io::Result<Option<String>> {
    if manifest.data_files().next().is_none() {
        return Ok(None);
    }
    Ok(marks(disk, place, manifest).await?.into_iter().find_map(|(path, counts)| counts.then_some(path)))
}

/// Deletes the marks of files that a new base has replaced, because a later increment may get the same name. A mark that still
/// counts is named after the base instead.
pub(super) async fn discard_spent(folder: &DataFolder, place: &AofLocation) {
    let Some(manifest) = folder.files.manifest().clone() else { return };
    let found = marks(folder.disk.as_ref(), place, &manifest).await.unwrap_or_default();
    let lone_base = manifest.base().filter(|_| manifest.increments().is_empty());
    let new_path = lone_base.map(|base| place.path(&mark_name(&base.name)));
    for (path, counts) in found {
        if let Some(new_path) = new_path.as_ref().filter(|new_path| **new_path != path) {
            let _ = folder.disk.rename(&path, new_path).await;
        } else if !counts {
            let _ = folder.disk.unlink(&path).await;
        }
    }
}

impl Store {
    /// Marks the files that are in force now. An engine needs no mark, because it starts on the same data with any `appendonly`.
    pub fn mark_log_given_up(&self) -> impl Future<Output = ()> + Send + use<> {
        let disk = self.disk.clone();
        let place = AofLocation::of(self);
        let last = self.files.manifest().as_ref().and_then(|manifest| manifest.increments().last().cloned());
        let last = last.filter(|_| self.engine.is_none());
        async move {
            let Some(last) = last else { return };
            let marked = async {
                disk.create(&place.path(&mark_name(&last.name))).await?;
                disk.sync_directory(&place.folder).await
            };
            if let Err(error) = marked.await {
                let folder = &place.folder;
                tracing::warn!("{folder} is outdated from now on, and cannot be marked so: {error}. Move it away");
            }
        }
    }
}
