//! A copy of data is never open to more users than its original, not even while it is written.

use super::folder::cannot;
use anyhow::{Context as _, Result};
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

const OWNER_OF_FILE: u32 = 0o600;
const OWNER_OF_FOLDER: u32 = 0o700;

/// A new folder that only its owner can enter until it is filled.
pub struct PrivateFolder {
    path: PathBuf,
    /// What the umask permits.
    usual_mode: u32,
}

impl PrivateFolder {
    pub fn create(path: &Path) -> Result<Self> {
        fs::create_dir_all(path).with_context(|| cannot("create", path))?;
        let usual_mode = path.metadata()?.mode();
        set_mode(path, OWNER_OF_FOLDER)?;
        Ok(Self { path: path.to_owned(), usual_mode })
    }

    /// Opens the folder as far as `original` is open. Without one, as far as the umask permits.
    pub fn open_like(&self, original: Option<&Path>) -> Result<()> {
        set_mode(&self.path, original.map_or(self.usual_mode, |original| narrowed(self.usual_mode, original)))
    }
}

/// Takes from `copy` the permissions that `original` does not give.
pub fn narrow_like(copy: &Path, original: &Path) -> Result<()> {
    set_mode(copy, narrowed(copy.metadata()?.mode(), original))
}

/// The mode for a new file that holds the data of `original`.
pub fn file_mode_like(original: &Path) -> u32 {
    narrowed(0o666, original)
}

/// The owner keeps every right, so that a server can start on the copy. An original that is gone gives no others.
fn narrowed(mode: u32, original: &Path) -> u32 {
    let others = original.metadata().map_or(0, |found| found.mode());
    mode & (others | OWNER_OF_FOLDER)
}

/// File systems such as FAT and SMB have no modes and refuse them. That is no reason to refuse a backup.
fn set_mode(path: &Path, mode: u32) -> Result<()> {
    use std::io::ErrorKind::{PermissionDenied, Unsupported};
    match fs::set_permissions(path, Permissions::from_mode((mode | OWNER_OF_FILE) & 0o7777)) {
        Err(error) if [PermissionDenied, Unsupported].contains(&error.kind()) => Ok(()),
        outcome => outcome.with_context(|| cannot("set the permissions of", path)),
    }
}
