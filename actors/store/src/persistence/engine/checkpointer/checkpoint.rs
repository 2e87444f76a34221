//! A checkpoint is a rewrite whose base is the engine. `rewrite.rs` has the order of the files; this adds the batch.
//!
//! | step | a crash leaves |
//! | --- | --- |
//! | cut, and switch to a new increment; the old one is synced | the old root, both increments |
//! | collect the changed keys, and write the marker that stands for the base | the same, and a file to delete |
//! | store one batch with the new root | the old root or the new one |
//! | install the manifest, which the root has a copy of | the new root; a start installs its manifest |
//! | release the keys, and delete the old increments | spare files |

use super::CheckpointMessage;
use crate::news::Topic;
use crate::persistence::engine::recount::recount;
use crate::persistence::engine::writer::{EngineWriter, StoredBatch};
use crate::persistence::engine::{StorageEngine, old_snapshot};
use crate::persistence::snapshotter::cut::{PendingSnapshot, SnapshotEnd};
use crate::persistence::snapshotter::output::{failed, keyless_header};
use crate::persistence::snapshotter::rewrite::rewrite;
use crate::persistence::snapshotter::{ActiveSnapshot, SnapshotError, SnapshotHandles, SnapshotJob, SnapshotOutcome};
use crate::persistence::write_new;
use crate::shard::{AllShards, ShardMessage};
use simurgh_kernel::sync::MutexGuard;
use simurgh_kernel::time;
use simurgh_protocol::sometimes;
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::cold::{Backlog, EncodedChange, EngineMarker, Root, Space};
use simurgh_storage::snapshot::{SnapshotFormat, SnapshotPlan};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A checkpoint whose cut is made.
pub(in crate::persistence) struct PendingCheckpoint {
    begun: PendingSnapshot,
    spaces: BTreeMap<usize, Arc<Space>>,
    backlog: Backlog,
}

/// A checkpoint on its way through a rewrite.
pub(in crate::persistence) struct Checkpoint<'a> {
    handles: &'a SnapshotHandles,
    engine: &'a StorageEngine,
    spaces: BTreeMap<usize, Arc<Space>>,
    token: u64,
    /// One list for each step. A single list would be copied as it grows, and be freed only once the batch is whole.
    changes: Vec<Vec<EncodedChange>>,
    /// The writer stays locked from the batch until it is published or given up.
    stored: Option<(MutexGuard<'a, EngineWriter>, StoredBatch, Arc<Root>)>,
}

impl StorageEngine {
    /// Makes the cut, and sends it to the checkpointer. Returns `None` if another checkpoint is running.
    pub(in crate::persistence) fn begin_checkpoint(
        &self,
        handles: &SnapshotHandles,
        all: &mut AllShards<'_>,
    ) -> Option<SnapshotEnd> {
        if handles.folder.snapshots.status().checkpoint.is_some() {
            return None;
        }
        let mut spaces = BTreeMap::new();
        all.send(ShardMessage::CutCheckpoint(&mut spaces));
        // Only its flag for a cancellation is used.
        let plan = Arc::new(SnapshotPlan::new(SnapshotFormat::Rdb, None, false, &handles.shards.layout().hasher));
        let keys_total = self.tier.backlog().keys;
        let active = ActiveSnapshot {
            job: SnapshotJob::Rewrite,
            is_checkpoint: true,
            plan,
            began_ms: time::wall_ms(),
            keys_total,
            length: Default::default(),
        };
        // Whoever finds no backlog must find the checkpoint.
        let (begun, ended) = PendingSnapshot::register(handles, all, active, None);
        let backlog = self.take_backlog();
        self.state.lock().is_wanted = false;
        self.state.lock().flushed_ns = None;
        self.checkpointer.send(CheckpointMessage::Store(Box::new(PendingCheckpoint { begun, spaces, backlog })));
        handles.news.announce(Topic::Engine);
        Some(ended)
    }
}

impl<'a> Checkpoint<'a> {
    /// Collects the changed keys, and writes the marker to `path`. Returns its length and checksum.
    pub async fn write_marker(&mut self, path: &str, begun: &PendingSnapshot) -> Result<FileChecksum, SnapshotError> {
        recount(&self.handles.shards, self.engine).await;
        self.handles.shards.ask_all(ShardMessage::CollectChanges(&mut self.changes)).await;
        if begun.active.plan.is_cancelled() {
            return Err(SnapshotError::Cancelled);
        }
        let marker = EngineMarker { engine: self.engine.kind.name().to_owned(), token: self.token }.format();
        let whole = FileChecksum::of(&marker);
        write_new(self.handles.folder.disk.as_ref(), path, marker).await.map_err(|error| failed(path, error))?;
        Ok(whole)
    }

    /// Stores the batch, with a root for the manifest that is about to be installed.
    pub async fn store_batch(&mut self, manifest: &Manifest, begun: &PendingSnapshot) -> SnapshotOutcome {
        let root = Arc::new(Root {
            hash_seed: self.handles.hash_seed,
            is_for_cluster: self.handles.shards.layout().hasher.is_for_cluster(),
            token: self.token,
            spaces: self.spaces.iter().map(|(database, space)| (*database, space.id)).collect(),
            manifest: manifest.clone(),
            header: keyless_header(self.handles, begun),
        });
        let (mut writer, changes) = (self.engine.writer.lock().await, std::mem::take(&mut self.changes));
        let stored = writer.store(self.engine, changes, Some(root.clone())).await;
        self.stored = Some((writer, stored.map_err(|error| failed(self.engine.kind.name(), error))?, root));
        Ok(())
    }

    /// Publishes the batch, and makes its keys clean. After a failure they are listed as changed again.
    async fn end(mut self, is_installed: bool) {
        sometimes!(CheckpointUndone if self.stored.is_some() && !is_installed);
        if let Some((mut writer, stored, root)) = self.stored.take().filter(|_| is_installed) {
            self.engine.figures.last_checkpoint_bytes.store(stored.bytes, Relaxed);
            writer.publish(self.engine, stored);
            self.engine.state.lock().root = Some(root);
            self.engine.review_size(&self.handles.folder.configuration.current().config);
        }
        self.handles.shards.ask_all(ShardMessage::EndCheckpoint { is_stored: is_installed }).await;
    }
}

/// Performs a checkpoint whose cut is made, and reports the outcome.
#[tracing::instrument(level = "debug", name = "checkpoint", skip_all)]
pub(super) async fn perform(handles: &SnapshotHandles, engine: &StorageEngine, pending: PendingCheckpoint) {
    let PendingCheckpoint { mut begun, spaces, backlog } = pending;
    let (began_ns, token) = (time::monotonic_ns(), engine.tier.new_id());
    let mut checkpoint = Checkpoint { handles, engine, spaces, token, changes: Vec::new(), stored: None };
    let outcome = rewrite(handles, &mut begun, Some(&mut checkpoint)).await;
    if outcome.is_ok() && engine.root().is_none() {
        old_snapshot::set_aside(&handles.folder).await;
    }
    checkpoint.end(outcome.is_ok()).await;
    engine.settle_backlog(outcome.is_ok());
    match &outcome {
        Ok(()) => {
            engine.figures.last_checkpoint_keys.store(backlog.keys, Relaxed);
            engine.figures.last_checkpoint_ms.store((time::monotonic_ns() - began_ns) / 1_000_000, Relaxed);
            engine.is_failing.store(false, Relaxed);
            tracing::debug!(keys = backlog.keys, "Checkpoint stored");
        }
        Err(SnapshotError::Cancelled) => {}
        Err(error) => {
            engine.state.lock().failure = error.to_string().replace(['\r', '\n'], " ");
            engine.is_failing.store(true, Relaxed);
            tracing::error!(
                "A checkpoint failed: {error}. Check the data folder's space and permissions. It is tried again; if it keeps \
                 failing on a sound disk, restart the server. If data is damaged, restore a backup or copy a replica"
            );
        }
    }
    begun.end(handles, outcome);
}
