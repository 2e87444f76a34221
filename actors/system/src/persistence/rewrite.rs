//! Rewriting the log: a new base from a snapshot, while the log goes on in a new increment from the cut on.
//!
//! ```text
//! cut       increments: old                     every record from here on belongs to the new increment
//! switch    increments: old, new                the log writer: old synced, new begun, manifest on the disk, only then written to
//! base      temp-...base.rdb                    the snapshotter: written and synced beside, renamed, directory synced
//! rebase    base: new; history: old; increments: new         in one step, by a new manifest
//! tidy up   history deleted, then a manifest without it
//! ```
//!
//! A crash between any two steps finds a manifest whose files are all there and hold everything. What it does not name is set aside
//! at the next start. While `appendonly` has been switched on at run time and there is no base yet, the increment is in
//! no manifest: the data set on the disk stays what it was until the new one is whole.

use super::manifest_file::{
    Installed, Place, announce_manifest, current_manifest, install_manifest, manifest_unsynced,
};
use super::output::failed;
use super::{Begun, Outcome, SnapshotError};
use crate::persistence::Store;
use crate::persistence::recovery::RecoveryError;
use crate::stream::log::{Event, Switched};
use simurgh_storage::aof::manifest::{BaseFormat, Manifest, ManifestFile, temporary_name};
use simurgh_storage::snapshot::SnapshotFormat;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Writes the base, installs it, and tells the append-only file's state machine how that went.
pub(super) async fn rewrite(store: &Arc<Store>, begun: &mut Begun) -> Outcome {
    let (place, mut created) = (Place::of(store), Vec::new());
    let outcome = rebase(store, &place, begun, &mut created).await;
    store.log.advance(match &outcome {
        Ok(()) => Event::BaseInstalled,
        Err(SnapshotError::Cancelled) => Event::RewriteCancelled,
        Err(SnapshotError::Disk { .. } | SnapshotError::Switch(_)) => Event::RewriteFailed,
    });
    if outcome.is_ok() {
        forget_history(store, &place).await;
    } else {
        for path in created {
            let _ = store.disk.unlink(&path).await;
        }
    }
    outcome
}

/// Waits until the log writer has gone on in a new increment. There is none with `appendonly no`.
async fn switched(begun: &mut Begun) -> Result<Option<Switched>, SnapshotError> {
    let Some(switch) = begun.switch.take() else { return Ok(None) };
    match switch.await {
        Ok(Ok(switched)) => Ok(Some(switched)),
        Ok(Err(error)) if !begun.active.plan.is_cancelled() => Err(SnapshotError::Switch(error)),
        Ok(Err(_)) | Err(_) => Err(SnapshotError::Cancelled),
    }
}

/// The steps from the switch to the new manifest. `created` collects the paths to delete after a failure.
async fn rebase(store: &Arc<Store>, place: &Place, begun: &mut Begun, created: &mut Vec<String>) -> Outcome {
    let switched = switched(begun).await?;
    let first_increment = switched.as_ref().filter(|it| !it.is_named).map(|it| it.increment.name.clone());
    let temporary = |name: &str| place.path(&temporary_name(name));
    created.extend(first_increment.as_deref().map(temporary));
    let mut manifest = current_manifest(store, place).await.map_err(|error| failed(&place.folder, error))?;
    let format = match begun.active.plan.format {
        SnapshotFormat::Rdb => BaseFormat::Rdb,
        SnapshotFormat::Commands => BaseFormat::Aof,
    };
    let mut base = manifest.next_base(&place.prefix, format);
    created.push(temporary(&base.name));
    let whole = super::snapshotter::write(store, &temporary(&base.name), begun, None).await?;
    base.whole = Some(whole);
    announce_manifest(store.disk.as_ref(), place).await.map_err(|error| failed(&place.folder, error))?;
    for name in [base.name.clone()].into_iter().chain(first_increment) {
        let path = place.path(&name);
        store.disk.rename(&temporary(&name), &path).await.map_err(|error| failed(&path, error))?;
        created.push(path);
    }
    // With `appendonly no` changes are not counted, so the base has no offset.
    manifest.lineage = begun.position.map(|_| store.replication.lineage());
    replace(&mut manifest, base, switched.as_ref())
        .ok_or_else(|| failed(&place.prefix, "a manifest cannot hold this name; change appendfilename"))?;
    match install_manifest(store.disk.as_ref(), place, &manifest).await {
        Installed::Yes => {}
        Installed::No(error) => return Err(failed(&place.folder, error)),
        Installed::Unknown(error) => store.fail(&manifest_unsynced(&error)).await,
    }
    store.persistence.aof_earlier_size.store(whole.bytes, Ordering::Relaxed);
    store
        .persistence
        .aof_base_size
        .store(whole.bytes + store.persistence.aof_size.load(Ordering::Relaxed), Ordering::Relaxed);
    store.persistence.state().manifest = Some(manifest);
    Ok(())
}

/// The manifest with the new base, and with what it replaces as history.
fn replace(manifest: &mut Manifest, base: ManifestFile, switched: Option<&Switched>) -> Option<()> {
    let increments_from = match switched {
        Some(switched) => {
            if !switched.is_named {
                manifest.push_increment(switched.increment.clone()).ok()?;
            }
            switched.increment.sequence
        }
        // Without a log everything is in the base.
        None => u64::MAX,
    };
    manifest.replace_base(base, increments_from).ok()
}

/// Deletes what the manifest on the disk calls history, and then the mention of it. What fails is tried again at the next start.
async fn forget_history(store: &Store, place: &Place) {
    let Some(mut manifest) = store.persistence.state().manifest.clone() else { return };
    let history = manifest.take_history();
    if history.is_empty() {
        return;
    }
    for file in &history {
        if let Err(error) = store.disk.unlink(&place.path(&file.name)).await
            && error.kind() != std::io::ErrorKind::NotFound
        {
            tracing::warn!(
                "{} was replaced by a rewrite but cannot be deleted: {error}. It is safe to delete it",
                place.path(&file.name)
            );
            return;
        }
    }
    match install_manifest(store.disk.as_ref(), place, &manifest).await {
        Installed::Yes => store.persistence.state().manifest = Some(manifest),
        Installed::No(error) => {
            tracing::warn!("The manifest may still list replaced files: {error}. The next start removes them")
        }
        // Both hold the same data set: the history is no part of it.
        Installed::Unknown(error) => {
            tracing::warn!("The manifest may still list replaced files: {error}. The next start removes them");
            store.persistence.state().manifest = Some(manifest);
        }
    }
}

/// Removes what a rewrite that was killed has left: history and temporary files. Recovery has set aside those with data of their own.
pub(crate) async fn discard_leftovers(store: &Store) -> Result<(), RecoveryError> {
    let place = Place::of(store);
    forget_history(store, &place).await;
    let temporary = temporary_name(&format!("{}.", place.prefix));
    let failed = |error| RecoveryError::Disk { path: place.folder.clone(), error };
    for name in store.disk.list(&place.folder).await.map_err(failed)? {
        if name.starts_with(&temporary) && [".manifest", ".base.rdb", ".base.aof"].iter().any(|end| name.ends_with(end))
        {
            tracing::info!(file = %name, "removing what a rewrite that did not finish has left");
            store.disk.unlink(&place.path(&name)).await.map_err(failed)?;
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
        let switched = Switched { increment, is_named: false };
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
