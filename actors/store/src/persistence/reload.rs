//! DEBUG RELOAD and DEBUG LOADAOF: loads the keyspace from the disk again, with all shards held.

use super::SnapshotJob;
use super::snapshotter::{self, AllHeld};
use crate::persistence::Store;
use crate::persistence::loading::{LoadedData, Loader, PendingDefinitions};
use crate::persistence::recovery::{RecoveryError, disk_error, load_snapshot};
use crate::scripting::functions::Collision;
use crate::shards::{HeldShards, hold_all};
use simurgh_kernel::{core, time};
use simurgh_storage::aof::manifest::{Manifest, manifest_name};
use simurgh_storage::{Discarded, Shard};
use std::sync::Arc;
use std::time::Duration;

/// The source of a reload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reload {
    /// The current append-only file.
    Log,
    /// The last snapshot.
    Snapshot {
        /// Save it first.
        saves: bool,
        /// Drop the current data; otherwise the snapshot is added to it.
        flushes: bool,
        /// Replace keys and libraries that exist already; otherwise they are an error.
        merges: bool,
    },
}

/// Reloads the keyspace, with every shard held.
pub async fn reload(store: &Arc<Store>, source: Reload) -> Result<(), RecoveryError> {
    if store.engine.is_some() && matches!(source, Reload::Snapshot { flushes: false, .. }) {
        return Err(RecoveryError::NoFlushWithEngine);
    }
    if source == Reload::Log {
        store.finish_base().await;
    }
    let mut held = hold_at_rest(store).await;
    if store.is_unloaded() {
        return Err(RecoveryError::Unloaded);
    }
    let _copy = store.memory.transient.add_copy();
    store.stream.void_mirror();
    match source {
        Reload::Log => {
            let loaded = reload_log(store).await?;
            replace(store, &mut held, loaded);
            Ok(())
        }
        Reload::Snapshot { saves, flushes, merges } => {
            if saves {
                let saved = snapshotter::save_held(store, &mut held).await;
                saved.map_err(|error| RecoveryError::Save(error.to_string()))?;
            }
            reload_snapshot(store, &mut held, flushes, merges).await
        }
    }
}

/// Cancels all snapshots, and takes all shards once they have ended.
pub async fn hold_at_rest(store: &Store) -> AllHeld<'_> {
    // A due save point would begin again after each cancellation, before this loop looks.
    let _no_new_snapshots = store.persistence.stopping.lock().await;
    loop {
        store.cancel_snapshot(SnapshotJob::Save);
        store.cancel_snapshot(SnapshotJob::FullSync);
        store.cancel_snapshot(SnapshotJob::Rewrite);
        let held = hold_all(&store.shards).await;
        if store.persistence.state().is_at_rest() {
            return held;
        }
        drop(held);
        time::sleep(Duration::from_millis(1)).await;
    }
}

async fn reload_snapshot(
    store: &Arc<Store>,
    held: &mut AllHeld<'_>,
    flushes: bool,
    merges: bool,
) -> Result<(), RecoveryError> {
    let definitions = match (flushes, merges) {
        (true, _) => PendingDefinitions::of(store),
        (false, true) => PendingDefinitions::beside(store, Collision::Replace),
        (false, false) => PendingDefinitions::beside(store, Collision::Refuse),
    };
    let mut loaded = Shard::all(&store.layout);
    let beside = load_snapshot(store, &mut loaded, definitions).await?.ok_or(RecoveryError::NoSnapshot)?;
    if flushes {
        replace(store, held, loaded);
    } else {
        add(store, held, loaded, merges)?;
    }
    beside.definitions.install();
    Ok(())
}

/// Replaces the current data with the loaded shards.
pub fn replace(store: &Arc<Store>, held: &mut AllHeld<'_>, loaded: Vec<Shard>) {
    for (index, mut shard) in loaded.into_iter().enumerate() {
        for database in 0..store.layout.databases {
            let content = shard.take_database(database);
            let replaced = held.get(index).replace_database(database, content);
            store.discard(replaced.into_iter().map(Discarded::Database).collect());
        }
    }
    store.indexes.rebuild(&mut HeldShards(held));
    store.publish_sizes(held);
}

/// Adds the loaded keys. Without `merges`, adds nothing if any of them exists.
fn add(store: &Arc<Store>, held: &mut AllHeld<'_>, loaded: Vec<Shard>, merges: bool) -> Result<(), RecoveryError> {
    let (databases, hasher) = (0..store.layout.databases, &store.layout.hasher);
    for (index, shard) in loaded.iter().enumerate().filter(|_| !merges) {
        let here = held.get(index);
        if databases.clone().any(|database| here.shares_key(database, shard.database(database), hasher)) {
            return Err(RecoveryError::KeyThere);
        }
    }
    for (index, mut shard) in loaded.into_iter().enumerate() {
        for database in databases.clone() {
            let content = shard.take_database(database);
            held.get(index).merge_database(database, content, hasher);
        }
    }
    store.indexes.rebuild(&mut HeldShards(held));
    store.publish_sizes(held);
    Ok(())
}

async fn reload_log(store: &Arc<Store>) -> Result<Vec<Shard>, RecoveryError> {
    let end = store.log.end();
    while store.log.safe() < end && !store.log.refuses() {
        store.log.writer.notify_one();
        core::yield_now().await;
    }
    let config = store.configuration.current();
    let (folder, prefix) = (&config.config.names.append_dir_name, &config.config.names.append_file_name);
    let path = format!("{folder}/{}", manifest_name(prefix));
    if store.log.safe() < end || store.log.stage().lacks_base() {
        return Err(disk_error(folder)(std::io::Error::other("the append-only file lacks the latest writes")));
    }
    let bytes = store.disk.read(&path).await.map_err(disk_error(&path))?;
    let manifest = Manifest::parse(&bytes).map_err(|error| RecoveryError::Manifest { path, error })?;
    let mut loader = Loader::start(store, Shard::all(&store.layout)).await?;
    for file in manifest.data_files() {
        // Never cut a tail here: the writer has the file open, and its groups are complete.
        loader.load(format!("{folder}/{}", file.name), file, false).await?;
    }
    let LoadedData { shards, definitions, .. } = loader.finish().await?;
    definitions.install();
    Ok(shards)
}
