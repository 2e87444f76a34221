//! Data in the data folder that a start does not load. `appendonly` decides what is loaded, as in Redis; the rest gets a warning.
//!
//! The next save overwrites the snapshot, so one that the append-only file is not known to contain is also copied. Age cannot
//! tell: a snapshot that an operator has just brought from another server is older than the empty append-only file beside it.

use super::{RecoveryError, copy_file, disk_error, length_of};
use crate::persistence::AofLocation;
use crate::persistence::engine::ENGINE_FOLDER;
use crate::persistence::last_snapshot::{Fingerprint, Note};
use crate::persistence::loading::PIECE;
use simurgh_cluster::group::EpochStart;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::time;
use simurgh_protocol::planted;
use simurgh_storage::aof::manifest::{Manifest, manifest_name, temporary_name};
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::lineage::{Lineage, ReplicationId};
use simurgh_storage::rdb::front::{FRONT_BYTES, RdbAuxFields};
use std::io;

/// With `appendonly no`: warns of append-only files. `loaded` is the snapshot, if there is one.
pub(super) async fn beside_snapshot(disk: &dyn Disk, place: &AofLocation, loaded: Option<&str>) {
    let names = disk.list(&place.folder).await.unwrap_or_default();
    let has_folder = names.iter().any(|name| name != ENGINE_FOLDER);
    discard_partial_bases(disk, place, &names).await;
    let has_single = disk.length(&place.prefix).await.is_ok();
    for (_, path) in [(has_folder, &place.folder), (has_single, &place.prefix)].into_iter().filter(|(has, _)| *has) {
        tracing::warn!(
            "{path} was not loaded because appendonly is no; the server starts with {}. To load it instead, stop with \
             SHUTDOWN NOSAVE and start with `--appendonly yes`; CONFIG SET appendonly yes would replace it",
            loaded.unwrap_or("no data")
        );
    }
}

/// BGREWRITEAOF works without a log too, and a crash leaves its file. Beside an increment that no manifest names, the file must stay:
/// it tells a later start that the increment belongs to an unfinished log.
async fn discard_partial_bases(disk: &dyn Disk, place: &AofLocation, names: &[String]) {
    if names.contains(&manifest_name(&place.prefix)) || !names.iter().any(|name| name.contains(".incr")) {
        let temporary = temporary_name(&format!("{}.", place.prefix));
        for name in names.iter().filter(|name| name.starts_with(&temporary) && name.contains(".base.")) {
            let _ = disk.unlink(&place.path(name)).await;
        }
    }
}

/// With `appendonly yes`, after the files of `manifest` were loaded up to `end`: warns of other data, and keeps the snapshot.
pub(super) async fn beside_log(
    disk: &dyn Disk,
    place: &AofLocation,
    snapshot: &str,
    manifest: &Manifest,
    end: Option<(u64, Lineage)>,
    is_member: bool,
) -> Result<(), RecoveryError> {
    let folder = &place.folder;
    warn_of_other_logs(disk, place).await?;
    planted!(StaleLogWins, return Ok(()));
    let kept = match uncontained(disk, snapshot, manifest, end, is_member).await {
        Ok(Some(whole)) => keep(disk, snapshot, whole).await?,
        Ok(None) => {
            tracing::info!(
                "{folder} has the writes up to {snapshot} and since. To go back to that snapshot, stop and move {folder} away"
            );
            return Ok(());
        }
        Err(error) if [io::ErrorKind::NotFound, io::ErrorKind::IsADirectory].contains(&error.kind()) => return Ok(()),
        Err(_) if length_of(disk, snapshot).await?.is_none() => return Ok(()),
        Err(error) => {
            tracing::warn!("{snapshot} cannot be read, so it is renamed instead of copied: {error}");
            let kept = format!("{snapshot}.kept-unread-{}", time::wall_ms());
            disk.rename(snapshot, &kept).await.map_err(disk_error(snapshot))?;
            kept
        }
    };
    disk.sync_directory("").await.map_err(disk_error(""))?;
    tracing::warn!(
        "{snapshot} was not loaded and may hold other or newer data than {folder}, which was loaded because appendonly is yes. \
         It is kept as {kept}. To load it instead: stop the server, move {folder} away, rename {kept} to {snapshot} and start \
         again. Otherwise run BGSAVE and delete {kept}"
    );
    Ok(())
}

async fn warn_of_other_logs(
    disk: &dyn Disk,
    AofLocation { folder, prefix }: &AofLocation,
) -> Result<(), RecoveryError> {
    if prefix != folder && length_of(disk, prefix).await?.is_some() {
        tracing::warn!(
            "{prefix} was not loaded; {folder} was. To load it instead: stop the server, move {folder} away and start again"
        );
    }
    for name in disk.list(folder).await.map_err(disk_error(folder))? {
        if let Some(other) = name.strip_suffix(".manifest")
            && other != prefix
            && !other.starts_with("temp-")
        {
            tracing::warn!(
                "{folder}/{name} was not loaded because appendfilename is {prefix}. To load it instead, start with \
                 `--appendfilename {other}`"
            );
        }
    }
    Ok(())
}

/// Length and sum of the snapshot, unless the loaded files supersede it or have the same data.
async fn uncontained(
    disk: &dyn Disk,
    snapshot: &str,
    manifest: &Manifest,
    end: Option<(u64, Lineage)>,
    is_member: bool,
) -> io::Result<Option<FileChecksum>> {
    let front = RdbAuxFields::read(&disk.read_range(snapshot, 0, FRONT_BYTES).await?);
    let (found, note) = (Fingerprint::of(disk, snapshot).await?, Note::read(disk, snapshot).await);
    if let Some((position, lineage)) = end.filter(|(position, _)| found.position <= *position) {
        let mut lineages = manifest.lineage.iter().chain([&lineage]);
        let is_of_log = front.stream.zip(front.offset).filter(|_| front.position.is_some());
        let is_of_log = is_of_log.is_some_and(|(id, offset)| lineages.any(|it| it.contains(&id, offset)));
        // An earlier snapshot that was put back may be the only copy of keys that were deleted since.
        let modified_ns = disk.modified_ns(snapshot).await?;
        let is_untouched = note.is_some_and(|note| {
            (note.snapshot, note.modified_ns) == (found, modified_ns)
                && (is_of_log || note.log == manifest.lineage.map(|it| it.id))
        });
        if is_untouched || (is_of_log && (found.position == position || (is_member && note.is_none()))) {
            return Ok(None);
        }
    }
    // A group's log replaces whatever one of its nodes has saved, and a lineage names only the last of its epochs. Any id reads
    // as that of some group, so this holds only on a member.
    let group_of = |id: ReplicationId| EpochStart::parse(id.as_str()).map(|start| start.group);
    if let Some(group) =
        front.stream.and_then(group_of).filter(|_| is_member && note.is_none_or(|it| it.snapshot == found))
        && end.and_then(|(_, lineage)| group_of(lineage.before?.0)) == Some(group)
    {
        return Ok(None);
    }
    let mut whole = FileChecksum::default();
    loop {
        let piece = disk.read_range(snapshot, whole.bytes, PIECE).await?;
        if piece.is_empty() {
            return Ok((manifest.base().and_then(|base| base.whole) != Some(whole)).then_some(whole));
        }
        whole.absorb(&piece);
    }
}

/// Returns the name of the copy. It is made of the sum, so that each snapshot is copied once, however often the server starts.
async fn keep(disk: &dyn Disk, snapshot: &str, whole: FileChecksum) -> Result<String, RecoveryError> {
    let (kept, temporary) = (format!("{snapshot}.kept-{:016x}", whole.sum), temporary_name(snapshot));
    if length_of(disk, &kept).await?.is_none() {
        // Without space for a copy, the snapshot itself gets the name.
        let is_copied = copy_file((disk, snapshot), (disk, &temporary), 0..u64::MAX).await.is_ok();
        if !is_copied {
            let _ = disk.unlink(&temporary).await;
        }
        disk.rename(if is_copied { &temporary } else { snapshot }, &kept).await.map_err(disk_error(&kept))?;
    }
    Ok(kept)
}
