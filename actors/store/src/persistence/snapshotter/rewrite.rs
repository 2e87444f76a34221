//! A rewrite: a snapshot becomes the new base, while records go to a new increment from the cut on.
//!
//! ```text
//! cut       increments: old                     every record from here on belongs to the new increment
//! switch    increments: old, new                the log writer: old synced, new begun, manifest on the disk, only then written to
//! base      temp-...base.rdb                    the snapshotter: written and synced beside, renamed, directory synced
//! rebase    base: new; history: old; increments: new         in one step, by a new manifest
//! tidy up   history deleted or kept for replicas, then a manifest without it
//! ```
//!
//! After a crash at any step, the manifest names a complete set of files; the next start sets other files aside. After `CONFIG
//! SET appendonly yes`, no manifest names the increment until the first base is whole.

use super::cut::PendingSnapshot;
use super::output::failed;
use super::{SnapshotError, SnapshotHandles, SnapshotOutcome, SnapshotTarget};
use crate::control::shutdown::fail_node;
use crate::news::Topic;
use crate::persistence::engine::Checkpoint;
use crate::persistence::manifest_file::{
    ManifestInstalled, announce_manifest, current_manifest, install_manifest, manifest_unsynced,
};
use crate::persistence::recovery::RecoveryError;
use crate::persistence::{AofLocation, DataFolder, given_up, last_snapshot};
use simurgh_cluster::group::stall_ms;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::time;
use simurgh_log::{AofEvent, AofStage, LogEvent, NextIncrement, Promise, StreamEvent, Wish};
use simurgh_protocol::sometimes;
use simurgh_storage::aof::manifest::{BaseFormat, Manifest, ManifestFile, temporary_name};
use simurgh_storage::snapshot::SnapshotFormat;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The log's news do not tell that a rewrite is cancelled.
const CANCEL_POLL: Duration = Duration::from_millis(100);

/// Writes the base and installs it. A failure goes to the append-only file's state machine at once, so that the log writer closes
/// the temporary increment. The caller reports a success, together with the end of the job.
pub(in crate::persistence) async fn rewrite(
    handles: &SnapshotHandles,
    begun: &mut PendingSnapshot,
    checkpoint: Option<&mut Checkpoint<'_>>,
) -> SnapshotOutcome {
    let (place, mut created) = (handles.folder.location(), Vec::new());
    let outcome = rebase(handles, &place, begun, checkpoint, &mut created).await;
    let Err(error) = &outcome else {
        forget_history(&handles.folder, &place).await;
        if handles.folder.log.status().stage != AofStage::On {
            given_up::discard_spent(&handles.folder, &place).await;
        }
        if handles.folder.log.status().stage == AofStage::Starting {
            last_snapshot::supersede(&handles.folder, last_snapshot::id_in_manifest(&handles.folder)).await;
        }
        return outcome;
    };
    sometimes!(RewriteCancelled if matches!(error, SnapshotError::Cancelled));
    handles.folder.log.tell(LogEvent::File(match error {
        SnapshotError::Cancelled => AofEvent::RewriteCancelled,
        SnapshotError::Disk { .. } | SnapshotError::Switch(_) => AofEvent::RewriteFailed,
    }));
    for path in created {
        let _ = handles.folder.disk.unlink(&path).await;
    }
    outcome
}

/// Waits until the log writer has gone on in a new increment. There is none with `appendonly no`.
async fn switched(begun: &mut PendingSnapshot) -> Result<Option<NextIncrement>, SnapshotError> {
    let Some(switch) = begun.switch.take() else { return Ok(None) };
    match switch.await {
        Ok(Ok(switched)) => Ok(Some(switched)),
        Ok(Err(error)) if !begun.active.plan.is_cancelled() => Err(SnapshotError::Switch(error)),
        Ok(Err(_)) | Err(_) => Err(SnapshotError::Cancelled),
    }
}

/// A base that holds uncommitted writes would cost a deposed primary a full sync. So the rewrite waits for their commit, for as long
/// as a primary that is cut off needs to step down, and is given up if it does. Asynchronous writes never wait for a member, so the
/// wait ends once they need the checkpoint.
async fn await_commit(handles: &SnapshotHandles, begun: &PendingSnapshot) -> SnapshotOutcome {
    let live = handles.folder.configuration.current();
    if handles.folder.log.status().stage.lacks_base() {
        return Ok(());
    }
    handles.folder.log.want(0, Wish::SyncedByAll(begun.stream.file_position));
    let holds_up_writes = || {
        !live.config.group_durability.waits_for_members()
            && handles.engine.as_ref().is_some_and(|engine| engine.is_awaited(&live.config))
    };
    let is_committed = || handles.folder.log.kept(Promise::Quorum) >= begun.stream.file_position;
    let is_given_up = || begun.active.plan.is_cancelled() || handles.folder.log.status().may_be_cut;
    let patience = Duration::from_millis(2 * stall_ms(live.config.group_timeout_ms));
    let _ = time::timeout(
        patience,
        handles.news.until(Topic::Log, || is_committed() || is_given_up() || holds_up_writes()),
    )
    .await;
    if !is_committed() && is_given_up() { Err(SnapshotError::Cancelled) } else { Ok(()) }
}

/// A base of commands does not hold the stream's offset, so the new increment must before the old files go.
async fn store_offset(handles: &SnapshotHandles, begun: &PendingSnapshot) -> SnapshotOutcome {
    let (log, plan) = (&handles.folder.log, &begun.active.plan);
    log.tell_stream(StreamEvent::MarkNeeded);
    let position = log.stream().position_after_mark;
    log.want(0, Wish::MarkSynced(position));
    // On a full disk the rewrite may be what makes room.
    let is_over = || log.kept(Promise::Synced) >= position || log.status().refuses || plan.is_cancelled();
    while time::timeout(CANCEL_POLL, handles.news.until(Topic::Log, is_over)).await.is_err() {}
    if plan.is_cancelled() { Err(SnapshotError::Cancelled) } else { Ok(()) }
}

/// The steps from the switch to the new manifest. `created` collects the paths to delete after a failure.
async fn rebase(
    handles: &SnapshotHandles,
    place: &AofLocation,
    begun: &mut PendingSnapshot,
    mut checkpoint: Option<&mut Checkpoint<'_>>,
    created: &mut Vec<String>,
) -> SnapshotOutcome {
    let is_by_primary = handles.folder.log.progress().led.is_some();
    let switched = switched(begun).await?;
    let first_increment = switched.as_ref().filter(|it| !it.is_named).map(|it| it.increment.name.clone());
    let temporary = |name: &str| place.path(&temporary_name(name));
    created.extend(first_increment.as_deref().map(temporary));
    let mut manifest = current_manifest(&handles.folder, place).await.map_err(|error| failed(&place.folder, error))?;
    let format = match begun.active.plan.format {
        _ if checkpoint.is_some() => BaseFormat::Engine,
        SnapshotFormat::Rdb => BaseFormat::Rdb,
        SnapshotFormat::Commands => BaseFormat::Aof,
    };
    let mut base = manifest.next_base(&place.prefix, format);
    created.push(temporary(&base.name));
    let whole = match &mut checkpoint {
        Some(checkpoint) => checkpoint.write_marker(&temporary(&base.name), begun).await?,
        None => super::writing::write(handles, &SnapshotTarget::File(temporary(&base.name)), begun, None).await?,
    };
    base.whole = Some(whole);
    if format == BaseFormat::Aof && switched.is_some() {
        store_offset(handles, begun).await?;
    }
    if is_by_primary {
        await_commit(handles, begun).await?;
    }
    if let Some(first) = switched.as_ref().filter(|it| !it.is_named) {
        last_snapshot::forget(&handles.folder).await.map_err(|error| failed(&place.folder, error))?;
        handles.folder.files.kept.note_gap(&handles.folder, &manifest, first.increment.sequence).await;
    }
    announce_manifest(handles.folder.disk.as_ref(), place).await.map_err(|error| failed(&place.folder, error))?;
    give_name(handles.folder.disk.as_ref(), place, &base.name, created).await?;
    // With `appendonly no` later changes are not stored, so the manifest names no stream.
    manifest.lineage = begun.position.map(|_| handles.folder.log.head().lineage);
    if let Some(old) = manifest.base() {
        handles.folder.disk.inherit_mode(&place.path(&base.name), &place.path(&old.name));
    }
    replace(&mut manifest, base, switched.as_ref())
        .ok_or_else(|| failed(&place.prefix, "a manifest cannot hold this name; change appendfilename"))?;
    if let Some(checkpoint) = checkpoint {
        checkpoint.store_batch(&manifest, begun).await?;
    }
    // The first increment keeps its temporary name until its base is stored. After a crash, `rebuild-manifest` would otherwise
    // replay it on an older checkpoint.
    if let Some(name) = &first_increment {
        give_name(handles.folder.disk.as_ref(), place, name, created).await?;
    }
    match install_manifest(handles.folder.disk.as_ref(), place, &manifest).await {
        ManifestInstalled::Yes => {}
        ManifestInstalled::No(error) => return Err(failed(&place.folder, error)),
        ManifestInstalled::Unknown(error) => fail_node(&manifest_unsynced(&error)),
    }
    handles.folder.files.adopt(
        manifest,
        whole.bytes,
        whole.bytes + handles.folder.files.aof_size.load(Ordering::Relaxed),
    );
    Ok(())
}

/// Renames a file from its temporary name, and adds it to `created`.
async fn give_name(disk: &dyn Disk, place: &AofLocation, name: &str, created: &mut Vec<String>) -> SnapshotOutcome {
    let path = place.path(name);
    disk.rename(&place.path(&temporary_name(name)), &path).await.map_err(|error| failed(&path, error))?;
    created.push(path);
    Ok(())
}

/// Enters the new base, and marks the files that it replaces as history.
fn replace(manifest: &mut Manifest, base: ManifestFile, switched: Option<&NextIncrement>) -> Option<()> {
    let increments_from = match switched {
        Some(switched) => {
            if !switched.is_named {
                manifest.push_increment(switched.increment.clone()).ok()?;
            }
            switched.increment.sequence
        }
        // Without an increment, the base holds everything.
        None => u64::MAX,
    };
    manifest.replace_base(base, increments_from).ok()
}

/// Deletes the replaced files, then removes them from the manifest. The next start retries after a failure.
async fn forget_history(folder: &DataFolder, place: &AofLocation) {
    let Some(mut manifest) = folder.files.manifest().clone() else { return };
    let history = manifest.take_history();
    if history.is_empty() {
        return;
    }
    for file in &history {
        if folder.files.kept.keep(folder, place, &file.name).await {
            continue;
        }
        if let Err(error) = folder.disk.unlink(&place.path(&file.name)).await
            && error.kind() != std::io::ErrorKind::NotFound
        {
            tracing::warn!(
                "{} was replaced by a rewrite but cannot be deleted: {error}. It is safe to delete it",
                place.path(&file.name)
            );
            return;
        }
    }
    let installed = install_manifest(folder.disk.as_ref(), place, &manifest).await;
    if let ManifestInstalled::No(error) | ManifestInstalled::Unknown(error) = &installed {
        tracing::warn!("The manifest may still list replaced files: {error}. The next start removes them");
    }
    // Either manifest describes the same data, because history files are not loaded.
    if matches!(installed, ManifestInstalled::Yes | ManifestInstalled::Unknown(_)) {
        *folder.files.manifest.lock() = Some(manifest);
    }
}

/// Deletes replaced and temporary files of an interrupted rewrite. Recovery has already set aside any with data of their own.
pub(crate) async fn discard_leftovers(folder: &DataFolder) -> Result<(), RecoveryError> {
    let place = folder.location();
    forget_history(folder, &place).await;
    let temporary = temporary_name(&format!("{}.", place.prefix));
    let failed = |error| RecoveryError::Disk { path: place.folder.clone(), error };
    for name in folder.disk.list(&place.folder).await.map_err(failed)? {
        if name.starts_with(&temporary)
            && [".manifest", ".base.rdb", ".base.aof", ".base.engine"].iter().any(|end| name.ends_with(end))
        {
            tracing::info!(file = %name, "deleting a temporary file of an unfinished rewrite");
            folder.disk.unlink(&place.path(&name)).await.map_err(failed)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_replaces_everything_before_the_cut() {
        let mut manifest =
            Manifest::parse(b"file a.1.base.rdb seq 1 type b\nfile a.1.incr.aof seq 1 type i\n").unwrap();
        let increment = manifest.next_increment("a", None);
        let switched = NextIncrement { increment, is_named: false };
        let base = manifest.next_base("a", BaseFormat::Rdb);
        replace(&mut manifest, base, Some(&switched)).unwrap();
        let expected = "file a.2.base.rdb seq 2 type b\nfile a.1.base.rdb seq 1 type h\nfile a.1.incr.aof seq 1 type h\n\
                        file a.2.incr.aof seq 2 type i\n";
        assert_eq!(String::from_utf8(manifest.lines()).unwrap(), expected);
        let base = manifest.next_base("a", BaseFormat::Aof);
        replace(&mut manifest, base, None).unwrap();
        assert!(manifest.increments().is_empty() && manifest.history().len() == 4);
    }
}
