//! Folders, and the files and sockets in them.

use rustix::fs::{Advice, fadvise};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

/// Whether the folder is on a file system that other hosts may share.
pub(crate) fn may_be_shared(folder: &Path) -> bool {
    is_shared(&fs::read_to_string("/proc/self/mounts").unwrap_or_default(), folder)
}

/// Whether the mount table (`/proc/self/mounts`) puts a folder on a file system that other hosts may share.
fn is_shared(mounts: &str, directory: &Path) -> bool {
    let above = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        let (point, kind) = (fields.next()?.replace("\\040", " "), fields.next()?);
        directory.starts_with(&point).then_some((point.len(), kind))
    });
    let nearest = above.max_by_key(|(length, _)| *length);
    nearest.is_some_and(|(_, kind)| ["nfs", "cifs", "smb", "9p", "fuse."].iter().any(|name| kind.starts_with(name)))
}

/// Takes the written pages of a file out of the page cache.
pub(crate) fn drop_cached(path: &Path) -> io::Result<()> {
    Ok(fadvise(File::open(path)?, 0, None, Advice::DontNeed)?)
}

/// The path of a socket in a folder whose own path may be too long for that. It is valid while `opened`, the folder, is open.
pub fn socket_path(_folder: &Path, opened: &File, name: &str) -> PathBuf {
    format!("/proc/self/fd/{}/{name}", opened.as_raw_fd()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_mount_says_whether_a_folder_is_shared() {
        let mounts = "/dev/a / ext4 rw 0 0\nhost:/x /my\\040data nfs4 rw 0 0\n/dev/b /my\\040data/local xfs rw 0 0\n";
        for (folder, expected) in [("/my data/db", true), ("/my data/local/db", false), ("/my database", false)] {
            assert_eq!(is_shared(mounts, Path::new(folder)), expected, "{folder}");
        }
    }
}
