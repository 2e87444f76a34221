//! The old process's steps: copy the data while serving, pause, detach the connections, stop.

use super::mirror::{RecordMirror, RecordQueue};
use super::record::{number, record, settings_record};
use super::{HandoverError, HandoverRecord, NodeImage};
use crate::lifecycle::stop::Running;
use simurgh_kernel::disk::DirectoryLock;
use simurgh_kernel::sync::{mpsc, oneshot};
use simurgh_kernel::time;
use simurgh_log::{AofStage, Promise, StreamEvent, StreamTail, Wish};
use simurgh_node::registry::detached::DetachedConnection;
use simurgh_node::registry::inbox::ConnectionMessage;
use simurgh_storage::snapshot::{RdbDialect, SnapshotPlan};
use simurgh_store::control::pause::WriteFence;
use simurgh_store::news::Topic;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::snapshotter::{SnapshotOutcome, SnapshotTarget, SyncTransfer};
use simurgh_store::shard::{AllShards, ShardMessage};
use std::sync::Arc;
use std::time::Duration;

/// Pieces that the snapshotter may be ahead of the new process.
const QUEUED_PIECES: usize = 16;
/// How long the pause waits for a connection that is in WAIT, or that has to send its last replies.
const LAST_REPLIES: Duration = Duration::from_millis(200);
/// How long the pause may wait for reads that run on workers.
const LAST_SEARCHES_NS: u64 = 3_000_000_000;
const SNAPSHOT_ENDED: HandoverError = HandoverError::Busy("a stop or a reload has ended the copy of the data");
const CHECKPOINT_FAILED: HandoverError = HandoverError::Busy("a checkpoint has failed. Mend what the log names");

/// What the new process needs before the pause. With a storage engine that is nothing.
pub struct DataCopy(Option<MemoryCopy>);

impl DataCopy {
    /// The next record of the snapshot. After `None`, go on with [`Self::take_changes`].
    pub async fn next_piece(&mut self) -> Result<Option<HandoverRecord>, HandoverError> {
        let Some(copy) = &mut self.0 else { return Ok(None) };
        if copy.position.is_some() {
            return Ok(copy.position.take());
        }
        match copy.pieces.recv().await {
            Some(piece) => Ok(Some(record("snapshot", [piece]))),
            None if matches!((&mut copy.ended).await, Ok(Ok(()))) => Ok(None),
            None => Err(SNAPSHOT_ENDED),
        }
    }

    /// The changes since the last call.
    pub fn take_changes(&self) -> Result<Vec<HandoverRecord>, HandoverError> {
        self.0.as_ref().map_or(Ok(Vec::new()), |copy| copy.changes.take())
    }
}

/// A snapshot of a running node and its later changes. Dropping it ends both.
struct MemoryCopy {
    store: Arc<Store>,
    position: Option<HandoverRecord>,
    plan: Arc<SnapshotPlan>,
    pieces: mpsc::Receiver<Vec<u8>>,
    ended: oneshot::Receiver<SnapshotOutcome>,
    changes: Arc<RecordQueue>,
}

impl Drop for MemoryCopy {
    fn drop(&mut self) {
        self.plan.cancel();
        self.store.log().set_mirror(None, 0);
    }
}

impl Running {
    /// The first record of a hand-over.
    pub fn settings_record(&self) -> HandoverRecord {
        settings_record(&self.node.configuration().current().settings)
    }

    /// Fails in the states that a hand-over cannot carry.
    pub fn check_movable(&self) -> Result<(), HandoverError> {
        let store = self.node.store();
        if store.log().status().is_in_group {
            return Err(HandoverError::InGroup);
        }
        if store.engine().is_some() && store.log().status().stage == AofStage::Off {
            return Err(HandoverError::EngineWithoutLog);
        }
        let receives_snapshot = store.replication().peers().is_receiving_snapshot();
        let obstacles = [
            (store.shutdown().is_asked(), "the server is stopping"),
            (store.pause().is_active(), "CLIENT PAUSE, FAILOVER or a stop holds writes back"),
            (store.log().status().refuses, "the disk refuses writes to the append-only file"),
            (store.log().status().stage.lacks_base(), "the append-only file is waiting for its first base"),
            (receives_snapshot, "a full sync from the primary is under way"),
            (store.scripting().running.is_busy(), "a long script is running"),
        ];
        obstacles.iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, why)| Err(HandoverError::Busy(why)))
    }

    /// Whether a snapshot or a rewrite is under way. The copy and the pause wait for its end.
    pub fn is_snapshotting(&self) -> bool {
        self.node.store().snapshots().status().active.is_some()
    }

    /// Holds all shards, unless a snapshot or a slow command is under way.
    async fn hold_at_rest(&self) -> Result<Option<AllShards<'_>>, HandoverError> {
        let held = time::timeout(LAST_REPLIES, self.node.store().shards().suspend()).await;
        self.check_movable()?;
        Ok(held.ok().filter(|_| !self.is_snapshotting()))
    }

    /// Cuts a snapshot as soon as no other one runs, and mirrors the changes from there on.
    pub async fn begin_copy(&self) -> Result<DataCopy, HandoverError> {
        if self.node.store().engine().is_some() {
            // This leaves less to the checkpoint during the pause.
            let is_stored = self.node.store().checkpoint().await;
            return if is_stored { Ok(DataCopy(None)) } else { Err(CHECKPOINT_FAILED) };
        }
        let mut held = loop {
            if let Some(held) = self.hold_at_rest().await? {
                break held;
            }
            self.node
                .store()
                .news()
                .until(Topic::State, || !self.is_snapshotting() || self.check_movable().is_err())
                .await;
        };
        let (store, changes) = (self.node.store().clone(), Arc::new(RecordQueue::default()));
        let (sender, pieces) = mpsc::channel(QUEUED_PIECES);
        store.log().tell_stream(StreamEvent::RecordingBegun);
        let target = SnapshotTarget::Links(vec![sender]);
        let transfer = SyncTransfer { slots: None, target, head: store.log().head(), dialect: RdbDialect::Default };
        let (plan, ended) = store.begin_transfer(&mut held, transfer).ok_or(SNAPSHOT_ENDED)?;
        let tail = store.log().set_mirror(Some(RecordMirror::to(changes.clone())), StreamTail::BACKLOG_BYTES_MAX);
        let position = Some(record("position", [number(tail.offset), number(tail.database), tail.backlog]));
        Ok(DataCopy(Some(MemoryCopy { store, position, plan, pieces, ended, changes })))
    }

    /// Syncs the append-only file, so that little is left to sync during the pause.
    pub async fn sync_ahead(&self) {
        let log = self.node.store().log();
        let news = self.node.store().news();
        let end = log.stream().end;
        log.want(0, Wish::Synced(end));
        news.until(Topic::Log, || {
            log.kept(Promise::Synced) >= end || log.status().stage != AofStage::On || log.status().refuses
        })
        .await;
    }

    /// Holds all requests back, unless it returns false. After true, [`Self::hand_over`] must follow.
    pub async fn try_pause(&self) -> Result<bool, HandoverError> {
        let Some(_held) = self.hold_at_rest().await? else { return Ok(false) };
        self.node.store().pause().raise_fence(WriteFence::Upgrade);
        Ok(true)
    }

    /// Stops a paused node whose listeners no longer accept. The folder stays locked.
    ///
    /// # Errors
    /// Returns the node if a SHUTDOWN that began before the pause has asked it to stop.
    pub async fn hand_over(self) -> Result<(NodeImage, DirectoryLock), Box<Self>> {
        let (store, mut connections) = (self.node.store().clone(), self.detach_connections().await);
        if store.engine().is_some() {
            // Storing the changes is quicker than replaying them. After a failure they are still in the log.
            store.checkpoint().await;
        }
        if store.shutdown().is_asked() {
            return Err(Box::new(self));
        }
        store.shutdown().ask();
        // A save point may have begun a snapshot during the pause. Its marks must leave the shards.
        store.snapshots().quiesce().await.until_at_rest(store.shards()).await;
        let aof = self.stop().await.aof;
        store.close_engine().await;
        if aof.is_none() && store.log().status().stage != AofStage::Off {
            // Their replies would acknowledge writes that are not on the disk.
            connections.clear();
        }
        let mut image = NodeImage {
            aof,
            connections,
            last_client_id: self.node.clients().last_id(),
            ..NodeImage::of(store.clone())
        };
        store.shards().suspend().await.send(ShardMessage::Surrender(&mut image.shards));
        Ok((image, self.lock))
    }

    /// Ready when every core has finished the task that it is running now.
    pub(super) async fn pass_all_cores(&self) {
        for core in [&self.listeners].into_iter().chain(self.cores.iter()) {
            let (passed, waits) = oneshot::channel::<()>();
            core.spawn(async move { drop(passed) });
            let _ = waits.await;
        }
    }

    async fn detach_connections(&self) -> Vec<DetachedConnection> {
        // After this, every accepted client is registered and every published message is in its subscriber's inbox.
        self.pass_all_cores().await;
        let ((sender, mut detached), mut connections) = (mpsc::unbounded_channel(), Vec::new());
        for client in self.node.clients().all().iter().filter(|client| !client.is_link()) {
            client.inbox.send(ConnectionMessage::Detach(sender.clone()));
        }
        drop(sender);
        self.pass_all_cores().await;
        let began_ns = time::monotonic_ns();
        loop {
            // A search that a worker has begun cannot be given up. No other begins during the pause.
            let is_searching = self.node.readers().is_busy() && time::monotonic_ns() - began_ns < LAST_SEARCHES_NS;
            match time::timeout(LAST_REPLIES, detached.recv()).await {
                Ok(Some(connection)) => connections.push(connection),
                Err(_) if is_searching => {}
                Ok(None) | Err(_) => break,
            }
        }
        connections.sort_by_key(|connection| connection.id);
        connections
    }
}
