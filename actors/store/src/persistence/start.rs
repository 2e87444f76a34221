//! Loads the data of a node that starts.

use super::loading::{PendingDefinitions, RecoveryError};
use super::recovery::{RecoveredAof, load_checkpoint, load_snapshot, recover};
use super::snapshotter::{discard_leftovers, discard_sync_files, flush_file_name};
use super::{AofLocation, DataFolder, Store};
use crate::shard::ShardMessage;
use simurgh_kernel::disk::LogFile;
use simurgh_kernel::{random, time};
use simurgh_log::StreamEvent;
use simurgh_protocol::config::Config;
use simurgh_storage::Shard;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::seal::Sealer;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Loads the data, from the append-only file if there is one, else from the last snapshot. Returns where records go on.
pub async fn load_at_start(store: &Arc<Store>, config: &Config) -> Result<(Option<LogFile>, Sealer), RecoveryError> {
    let loaded = load(store, config).await;
    if loaded.is_err() && store.loading.is_member.load(Relaxed) {
        tracing::warn!(
            "This node is in a group. If its files are damaged and the other nodes have the data, start it with an \
             empty folder. Do not put a backup into this one"
        );
    }
    loaded
}

async fn load(store: &Arc<Store>, config: &Config) -> Result<(Option<LogFile>, Sealer), RecoveryError> {
    let started = time::monotonic_ns();
    let mut loaded = Shard::all(&store.layout);
    store.loading.begin(0);
    let (file, sealer, source) = if config.append_only {
        let RecoveredAof { file, sealer, earlier_bytes, manifest, stream } = recover(store, &mut loaded).await?;
        store.log.tell_stream(StreamEvent::Resumed(Box::new(stream)));
        store.files.adopt(manifest, earlier_bytes, earlier_bytes + file.length());
        discard_leftovers(&DataFolder::of(store)).await?;
        (Some(file), sealer, "append only file")
    } else {
        let found = if store.engine.as_ref().is_some_and(|engine| engine.root().is_some()) {
            Some(load_checkpoint(store, &AofLocation::of(store), &mut loaded).await?)
        } else {
            load_snapshot(store, &mut loaded, PendingDefinitions::of(store)).await?
        };
        let origin = found.map(|beside| {
            beside.definitions.install();
            beside.origin
        });
        let (origin, is_in_group) = (origin.unwrap_or_default(), store.log.status().is_in_group);
        let start = if is_in_group { origin.after_snapshot_in_group() } else { origin.after_snapshot() };
        store.log.tell_stream(StreamEvent::Resumed(Box::new(start)));
        (None, Sealer::new(store.log.head().offset, random::entropy_u64()), "disk")
    };
    // Removes the temporary file of an interrupted snapshot, if there is one.
    let _ = store.disk.unlink(&temporary_name(&config.names.db_file_name)).await;
    let _ = store.disk.unlink(&flush_file_name(&config.names.db_file_name)).await;
    discard_sync_files(store.disk.as_ref()).await;
    let keys: usize = loaded.iter().map(|shard| shard.keys()).sum();
    let mut held = store.shards.suspend().await;
    held.send(ShardMessage::Load(loaded));
    // A backlog shows that the files come from a sync, also if the primary had no keys. A member follows its group's rules.
    let is_new = !store.has_any_data(keys) && !store.log.has_backlog() && !store.loading.is_member.load(Relaxed);
    store.old_data().set_absent(is_new && store.replication.is_replica() && !store.log.status().is_in_group);
    // The replicas of this primary still have the keys that expired while it was down, so the deletions join the stream.
    if file.is_none() && store.log.has_backlog() && !store.configuration.current().config.import_mode {
        let mut expired = 0;
        held.send(ShardMessage::ExpireLoaded(&mut expired));
        store.loading.keys_expired.fetch_add(expired, Relaxed);
        store.loading.keys_loaded.fetch_sub(expired, Relaxed);
    }
    drop(held);
    let seconds = (time::monotonic_ns() - started) as f64 / 1e9;
    tracing::info!("DB loaded from {source}: {keys} keys in {seconds:.3} seconds");
    Ok((file, sealer))
}
