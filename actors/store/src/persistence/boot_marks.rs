//! `cluster/boot-ID`: empty files by which a start knows whether the log may lack records that the node has acknowledged.
//!
//! A node marks the present boot of its machine before it acknowledges records that are not synced, and an orderly stop removes that
//! mark. The page cache outlives a process, so a start that finds only the same mark has lost nothing. Any other mark is *stale*.

use simurgh_cluster::group::GROUP_FOLDER;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::{process, random};
use std::io;

const PREFIX: &str = "boot-";

fn path_of(name: &str) -> String {
    format!("{GROUP_FOLDER}/{name}")
}

fn own_name() -> String {
    format!("{PREFIX}{}", process::boot_id())
}

/// The names of the stale marks. On a system that tells no boot from the next, each is stale.
pub async fn find_stale(disk: &dyn Disk) -> io::Result<Vec<String>> {
    let mut names = disk.list(GROUP_FOLDER).await?;
    let own = own_name();
    names.retain(|name| name.starts_with(PREFIX) && (*name != own || own == PREFIX));
    Ok(names)
}

/// Marks the present boot.
pub async fn set(disk: &dyn Disk) -> io::Result<()> {
    disk.create_directory(GROUP_FOLDER).await?;
    disk.create(&path_of(&own_name())).await?;
    disk.sync_directory(GROUP_FOLDER).await
}

/// Makes the own mark stale, if there is one. A new name needs no room, which the disk may lack.
pub(crate) async fn spoil(disk: &dyn Disk) {
    let stale = format!("{PREFIX}failed-{:016x}", random::entropy_u64());
    let _ = disk.rename(&path_of(&own_name()), &path_of(&stale)).await;
}

/// Removes marks that a start has found, once the node has caught up. One that stays only makes the next start careful.
pub async fn remove_stale(disk: &dyn Disk, names: &[String]) {
    let own = own_name();
    for name in names.iter().filter(|name| **name != own) {
        let _ = disk.unlink(&path_of(name)).await;
    }
}

/// Removes the own mark, once the log is closed and synced.
pub async fn remove_own(disk: &dyn Disk) {
    if own_name() != PREFIX && disk.unlink(&path_of(&own_name())).await.is_ok() {
        let _ = disk.sync_directory(GROUP_FOLDER).await;
    }
}
