//! DEBUG RELOAD and DEBUG LOADAOF: loads the keyspace from the disk again, with all shards held.

use super::snapshotter::cut::PendingSnapshot;
use super::snapshotter::{SnapshotHandles, SnapshotJob, writing};
use crate::persistence::Store;
use crate::persistence::loading::{LoadedData, Loader, PendingDefinitions};
use crate::persistence::recovery::{RecoveryError, disk_error, load_snapshot};
use crate::shard::ShardMessage;
use simurgh_log::{Promise, StreamEvent};
use simurgh_script_registry::functions::Collision;
use simurgh_storage::Shard;
use simurgh_storage::aof::manifest::{Manifest, manifest_name};
use std::sync::Arc;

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
    let quiet = store.snapshots.quiesce().await;
    let mut held = quiet.suspend(&store.shards).await.prolong();
    if store.is_unloaded() {
        return Err(RecoveryError::Unloaded);
    }
    let _copy = store.memory.transient.add_copy();
    store.log.tell_stream(StreamEvent::Reloaded);
    let Reload::Snapshot { saves, flushes, merges } = source else {
        let loaded = match reload_log(store).await {
            // While the shards are held, the writer adds at most its idle seal. A read may have seen only a part of that.
            Err(RecoveryError::Incomplete { .. }) => reload_log(store).await?,
            loaded => loaded?,
        };
        held.all().send(ShardMessage::Replace(loaded));
        held.all().send(ShardMessage::InvalidateCaches);
        return Ok(());
    };
    if saves {
        let handles = SnapshotHandles::of(store);
        let (begun, _) = PendingSnapshot::cut(&handles, &mut held.all(), SnapshotJob::Save, None).expect("none runs");
        let saved = writing::perform(&handles, begun, Some(&mut held)).await;
        saved.map_err(|error| RecoveryError::Save(error.to_string()))?;
    }
    let definitions = match (flushes, merges) {
        (true, _) => PendingDefinitions::of(store),
        (false, true) => PendingDefinitions::beside(store, Collision::Replace),
        (false, false) => PendingDefinitions::beside(store, Collision::Refuse),
    };
    let mut loaded = Shard::all(&store.layout);
    let beside = load_snapshot(store, &mut loaded, definitions).await?.ok_or(RecoveryError::NoSnapshot)?;
    if flushes {
        held.all().send(ShardMessage::Replace(loaded));
    } else {
        let mut is_merged = false;
        held.all().send(ShardMessage::Merge { loaded, replaces: merges, is_merged: &mut is_merged });
        if !is_merged {
            return Err(RecoveryError::KeyThere);
        }
    }
    held.all().send(ShardMessage::InvalidateCaches);
    beside.definitions.install();
    Ok(())
}

async fn reload_log(store: &Arc<Store>) -> Result<Vec<Shard>, RecoveryError> {
    let end = store.log.stream().end;
    store.log.flush().await;
    let config = store.configuration.current();
    let (folder, prefix) = (&config.config.names.append_dir_name, &config.config.names.append_file_name);
    let path = format!("{folder}/{}", manifest_name(prefix));
    if store.log.kept(Promise::InForce) < end || store.log.status().stage.lacks_base() {
        return Err(disk_error(folder)(std::io::Error::other("the append-only file lacks the latest writes")));
    }
    let bytes = store.disk.read(&path).await.map_err(disk_error(&path))?;
    let manifest = Manifest::parse(&bytes).map_err(|error| RecoveryError::Manifest { path, error })?;
    let mut loader = Loader::start(store, Shard::all(&store.layout)).await?;
    loader.author.note_manifest(&manifest);
    for file in manifest.data_files() {
        // Never cut a tail here: the writer has the file open, and its groups are complete.
        loader.load(format!("{folder}/{}", file.name), file, false).await?;
    }
    let LoadedData { shards, definitions, .. } = loader.finish().await?;
    definitions.install();
    Ok(shards)
}
