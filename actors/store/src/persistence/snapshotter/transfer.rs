//! Snapshots of a full sync: making one for a replica, and replacing the data with one from a primary.

use super::cut::PendingSnapshot;
use super::output::{SnapshotTarget, describe};
use super::{SnapshotError, SnapshotHandles, SnapshotJob, SnapshotMessage, SnapshotOutcome};
use crate::indexes::encode_catalog;
use crate::news::Topic;
use crate::persistence::Store;
use crate::persistence::loading::LoadedData;
use crate::shard::{AllShards, ShardMessage};
use simurgh_kernel::disk::Disk;
use simurgh_log::{AofStage, StreamEvent, StreamHead};
use simurgh_protocol::SlotSet;
use simurgh_storage::Shard;
use simurgh_storage::lineage::ReplicationId;
use simurgh_storage::rdb::write::RdbWriter;
use simurgh_storage::snapshot::RdbDialect;
use std::sync::Arc;

const SYNC_FILE_PREFIX: &str = "temp-full-sync-";

/// A snapshot for replicas.
pub struct SyncTransfer {
    pub target: SnapshotTarget,
    /// Where their stream begins.
    pub head: StreamHead,
    pub dialect: RdbDialect,
    /// For a migration: only these slots, as commands.
    pub slots: Option<SlotSet>,
}

/// The temporary file for the replica with this client id.
pub fn sync_file_name(client: u64) -> String {
    format!("{SYNC_FILE_PREFIX}{client}.rdb")
}

/// Deletes the temporary files that a crash has left. A file that stays only takes space.
pub async fn discard_sync_files(disk: &dyn Disk) {
    let names = disk.list("").await.unwrap_or_default();
    for name in names.iter().filter(|name| name.starts_with(SYNC_FILE_PREFIX)) {
        let _ = disk.unlink(name).await;
    }
}

/// A snapshot without keys.
pub fn keyless_snapshot(store: &Store, has_functions: bool) -> Vec<u8> {
    let (live, mut bytes) = (store.configuration.current(), Vec::new());
    let mut writer = RdbWriter::begin(&mut bytes, &describe(&store.memory, &live.config.names.advertised_version));
    if has_functions {
        writer.catalog(&mut bytes, &encode_catalog(&store.indexes.index_set().catalog));
    }
    for library in store.scripting.libraries().all().filter(|_| has_functions) {
        writer.library(&mut bytes, &library.source);
    }
    writer.end(&mut bytes);
    bytes
}

/// The snapshotter's part.
pub(super) async fn send(handles: &SnapshotHandles, begun: &mut PendingSnapshot) -> SnapshotOutcome {
    let target = begun.transfer.take().ok_or(SnapshotError::Cancelled)?.target;
    let written = super::writing::write(handles, &target, begun, None).await;
    if let (SnapshotTarget::File(path), Err(_)) = (&target, &written) {
        let _ = handles.folder.disk.unlink(path).await;
    }
    if let (SnapshotTarget::Links(links), Ok(_)) = (&target, &written)
        && links.len() > 1
    {
        let left = links.iter().filter(|link| !link.is_closed()).count();
        tracing::info!("The shared snapshot is complete, with {left} of {} replicas still connected", links.len());
    }
    written.map(drop)
}

impl Store {
    /// Replaces the data with a primary's. The append-only file keeps the old data, and the old offset, until a new base is whole.
    pub fn adopt_snapshot(
        self: &Arc<Self>,
        held: &mut AllShards<'_>,
        loaded: LoadedData,
        id: ReplicationId,
        offset: u64,
    ) {
        if self.log.status().stage != AofStage::Off {
            self.renew_base(held);
        }
        self.log.tell_stream(StreamEvent::Replaced { id, offset, database: loaded.origin.database });
        if loaded.left_out > 0 {
            self.log.tell_stream(StreamEvent::WritesDropped(loaded.left_out));
        }
        self.stats.changes.add(1);
        self.replacement.set_unloaded(false);
        held.send(ShardMessage::Replace(loaded.shards));
        loaded.definitions.install();
        self.want_checkpoint();
        self.snapshots.mailbox.send_once(SnapshotMessage::BeginDue);
        self.news.announce(Topic::State);
    }

    /// Makes a save due, because `loaded` will replace all data. The caller holds all shards until it has.
    pub fn outdate_snapshot(&self, loaded: &LoadedData) {
        self.stats.changes.add(loaded.shards.iter().map(Shard::keys).sum::<usize>() as u64);
        if self.counts_on_snapshots(&self.configuration.current().config) {
            self.snapshots.schedule(SnapshotJob::Save);
        }
    }

    /// Whether a restart would load a snapshot that no save point is going to replace.
    pub async fn has_unrenewed_snapshot(&self) -> bool {
        let live = self.configuration.current();
        !live.config.append_only
            && self.engine.is_none()
            && live.config.save_points.is_empty()
            && self.disk.length(&live.config.names.db_file_name).await.is_ok()
    }

    /// Whether a save is running, or is scheduled and not held back by a failure.
    pub fn has_save_ahead(&self) -> bool {
        let state = self.snapshots.status();
        state.save_scheduled && state.saves.is_ok() || state.is_active(SnapshotJob::Save)
    }
}
