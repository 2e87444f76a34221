//! Sets a replica's data aside before a full sync replaces it with a history that lacks it. It may be the last copy.
//!
//! The copy is a snapshot of the memory, so it is the same with any files or engine. Of several copies the first, the largest and
//! the latest stay. So a primary that returns empty again and again cannot push the valuable one out.

use super::Store;
use super::snapshotter::output::failed;
use super::snapshotter::{SnapshotError, SnapshotTarget, SyncSnapshot, SyncTransfer, sync_file_name};
use crate::news::Topic;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::time;
use simurgh_storage::snapshot::RdbDialect;

const NAME_START: &str = "replica.kept-";
const NAME_END: &str = ".rdb";
/// No client has this id, so its temporary file is free. A start deletes such files.
const NO_CLIENT: u64 = u64::MAX;

#[derive(Clone, Copy)]
struct KeptCopy {
    /// Rises with each copy, whatever the clock does.
    number: u64,
    bytes: u64,
}

fn name_of(number: u64) -> String {
    format!("{NAME_START}{number}{NAME_END}")
}

/// Oldest first.
async fn find_copies(disk: &dyn Disk) -> std::io::Result<Vec<KeptCopy>> {
    let mut copies: Vec<KeptCopy> = Vec::new();
    for name in disk.list("").await? {
        let digits = name.strip_prefix(NAME_START).and_then(|rest| rest.strip_suffix(NAME_END));
        if let Some(number) = digits.and_then(|digits| digits.parse().ok()) {
            let at = copies.partition_point(|copy| copy.number < number);
            copies.insert(at, KeptCopy { number, bytes: disk.length(&name).await? });
        }
    }
    Ok(copies)
}

/// Deletes the copies that the latest one makes too many. `earlier` are all others.
async fn prune(disk: &dyn Disk, earlier: &[KeptCopy], latest_bytes: u64) {
    let largest = earlier.iter().rev().max_by_key(|copy| copy.bytes).filter(|copy| copy.bytes >= latest_bytes);
    for copy in earlier.iter().skip(1).filter(|copy| largest.is_none_or(|largest| largest.number != copy.number)) {
        let name = name_of(copy.number);
        if disk.unlink(&name).await.is_ok() {
            tracing::warn!("{name} is deleted: only the first, the largest and the latest of these copies stay");
        }
    }
}

impl Store {
    /// Whether there is a key, a library or an index.
    pub fn has_any_data(&self, keys: usize) -> bool {
        keys > 0 || self.scripting.libraries().all().next().is_some() || !self.indexes.index_set().catalog.is_empty()
    }

    /// Writes the data durably to a file of its own, and returns the file's name. There is none for an empty data set.
    pub async fn set_data_aside(&self) -> Result<Option<String>, SnapshotError> {
        let temporary = sync_file_name(NO_CLIENT);
        let snapshot = loop {
            let changed = self.news.next(Topic::State);
            {
                let mut held = self.shards.suspend().await;
                if !self.has_any_data(held.survey().keys) {
                    return Ok(None);
                }
                if self.may_transfer() {
                    let head = self.log.head();
                    let target = SnapshotTarget::File(temporary.clone());
                    let transfer = SyncTransfer { slots: None, target, head, dialect: RdbDialect::Default };
                    let (plan, ended) = self.begin_transfer(&mut held, transfer).ok_or(SnapshotError::Cancelled)?;
                    break SyncSnapshot::new(head, plan, ended);
                }
            }
            changed.await;
        };
        snapshot.outcome().await?;
        self.name_copy(&temporary).await.map(Some).map_err(|error| failed(&temporary, error))
    }

    async fn name_copy(&self, temporary: &str) -> std::io::Result<String> {
        let disk = self.disk.as_ref();
        let earlier = find_copies(disk).await?;
        let bytes = disk.length(temporary).await?;
        let now_s = u64::try_from(time::wall_ms() / 1000).unwrap_or(0);
        let name = name_of(earlier.last().map_or(now_s, |last| now_s.max(last.number.saturating_add(1))));
        disk.rename(temporary, &name).await?;
        disk.sync_directory("").await?;
        prune(disk, &earlier, bytes).await;
        Ok(name)
    }
}
