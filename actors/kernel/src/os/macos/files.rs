//! Folders, and the files and sockets in them.

use crate::os::identity;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

/// Whether the folder is on a file system that other hosts may share.
pub(crate) fn may_be_shared(folder: &Path) -> bool {
    rustix::fs::statfs(folder).is_ok_and(|found| found.f_flags & libc::MNT_LOCAL.cast_unsigned() == 0)
}

/// macOS has no call for this, so the pages stay.
pub(crate) fn drop_cached(_path: &Path) -> io::Result<()> {
    Ok(())
}

/// The path of a socket in `folder`. It may have 103 bytes, so a long one works only from inside the folder.
pub fn socket_path(folder: &Path, _opened: &File, name: &str) -> PathBuf {
    if identity(folder) == identity(Path::new(".")) { name.into() } else { folder.join(name) }
}
