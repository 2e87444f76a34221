//! A primary's side of a full sync. Each replica gets a cut of its own, one after the other.
//!
//! The snapshot goes straight to the socket. It goes through a temporary file if the reader needs its length first, or with
//! `repl-diskless-sync no`.

use super::LinkError;
use super::file_backlog::index_increment;
use super::replica_link::ReplicaLink;
use crate::node::Node;
use crate::persistence::{
    SnapshotError, SnapshotOutcome, SnapshotTarget, SyncTransfer, keyless_snapshot, sync_file_name,
};
use crate::shards::{HeldShards, hold_all};
use crate::stream::log::AofStage;
use crate::stream::peers::{ReplicaStage, SyncRequest};
use crate::stream::{StreamHead, fresh_id};
use simurgh_cluster::replication::{FieldExpirySupport, SnapshotFilter};
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_kernel::sync::{mpsc, oneshot};
use simurgh_kernel::time;
use simurgh_storage::Shards;
use simurgh_storage::snapshot::{RdbDialect, SnapshotPlan};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Pieces that the snapshotter may be ahead of the socket.
const QUEUED_PIECES: usize = 16;
const FILE_PIECE_BYTES: usize = 128 << 10;

/// A snapshot under way for this replica. Dropping it cancels the snapshot.
struct SyncSnapshot {
    head: StreamHead,
    plan: Arc<SnapshotPlan>,
    ended: oneshot::Receiver<SnapshotOutcome>,
}

impl SyncSnapshot {
    async fn outcome(&mut self) -> SnapshotOutcome {
        (&mut self.ended).await.unwrap_or(Err(SnapshotError::Cancelled))
    }
}

impl Drop for SyncSnapshot {
    fn drop(&mut self) {
        self.plan.cancel();
    }
}

impl ReplicaLink<'_> {
    /// Sends a snapshot, and subscribes to the stream after it.
    pub(super) async fn send_snapshot(&mut self) -> Result<(), LinkError> {
        let is_diskless = self.node.configuration.current().config.replication.is_diskless;
        if self.profile.filter != SnapshotFilter::Everything {
            self.send_keyless().await
        } else if self.profile.reads_eof && is_diskless {
            self.send_directly().await
        } else {
            let path = sync_file_name(self.client.id);
            let sent = self.send_through_file(&path).await;
            let _ = self.node.store.disk.unlink(&path).await;
            sent
        }
    }

    async fn send_keyless(&mut self) -> Result<(), LinkError> {
        let held = hold_all(&self.node.store.shards).await;
        let head = self.subscribe();
        let bytes = keyless_snapshot(&self.node.store, self.profile.filter == SnapshotFilter::Functions);
        drop(held);
        self.announce(&head).await?;
        let mark = fresh_id();
        self.write(&[format!("$EOF:{mark}\r\n").as_bytes(), &bytes].concat()).await?;
        self.finish_with(mark.as_str()).await
    }

    async fn send_directly(&mut self) -> Result<(), LinkError> {
        let (sender, mut pieces) = mpsc::channel(QUEUED_PIECES);
        let mut snapshot = self.cut(SnapshotTarget::Link(sender)).await?;
        self.snapshot = Some(snapshot.plan.clone());
        self.announce(&snapshot.head).await?;
        let mark = fresh_id();
        self.write(format!("$EOF:{mark}\r\n").as_bytes()).await?;
        while let Some(piece) = self.wait(pieces.recv()).await? {
            self.write(&piece).await?;
        }
        self.snapshot = None;
        self.wait(snapshot.outcome()).await??;
        self.finish_with(mark.as_str()).await
    }

    /// A replica looks for the mark in the last bytes that it has read, so the stream waits for its first acknowledgement.
    async fn finish_with(&mut self, mark: &str) -> Result<(), LinkError> {
        self.has_acknowledged = self.profile.snapshot_only || ReplicationMistake::StreamBeforeAck.is_planted();
        self.set_stage(ReplicaStage::Online);
        self.write(mark.as_bytes()).await?;
        if self.has_acknowledged {
            return Ok(());
        }
        self.poll_with(|link, _| if link.has_acknowledged { Poll::Ready(()) } else { Poll::Pending }).await
    }

    async fn send_through_file(&mut self, path: &str) -> Result<(), LinkError> {
        let mut snapshot = self.cut(SnapshotTarget::File(path.to_owned())).await?;
        self.announce(&snapshot.head).await?;
        self.keep_alive(snapshot.outcome()).await??;
        self.set_stage(ReplicaStage::ReceivesFile);
        let (length, mut sent) = (self.node.store.disk.length(path).await?, 0);
        self.write(format!("${length}\r\n").as_bytes()).await?;
        while sent < length {
            let piece = self.node.store.disk.read_range(path, sent, FILE_PIECE_BYTES).await?;
            if piece.is_empty() {
                return Err(LinkError::Refused(format!("{path} was cut while it was sent")));
            }
            sent += piece.len() as u64;
            self.write(&piece).await?;
        }
        self.set_stage(ReplicaStage::Online);
        Ok(())
    }

    /// Begins a snapshot as soon as no other one runs. The first base of the append-only file goes first.
    async fn cut(&mut self, target: SnapshotTarget) -> Result<SyncSnapshot, LinkError> {
        let node = self.node;
        let is_free =
            || node.store.persistence.state().active.is_none() && node.store.log.stage() != AofStage::Scheduled;
        let mut held = loop {
            self.keep_alive(async {
                while !is_free() {
                    time::sleep(Duration::from_millis(5)).await;
                }
            })
            .await?;
            let held = hold_all(&node.store.shards).await;
            if is_free() {
                break held;
            }
        };
        let support = self.profile.field_expiry();
        if let Some(why) = unreadable_key(node, &mut HeldShards(&mut held), support) {
            drop(held);
            self.write(format!("-ERR {why}\r\n").as_bytes()).await?;
            return Err(LinkError::Refused(why));
        }
        let _guard = AbortOnUnwind::new();
        let head = self.subscribe();
        let dialect = match support {
            FieldExpirySupport::Unknown => RdbDialect::Redis7,
            FieldExpirySupport::Redis => RdbDialect::Default,
            FieldExpirySupport::Valkey => RdbDialect::Valkey,
        };
        let transfer = SyncTransfer { target, head, dialect };
        let (plan, ended) =
            node.store.begin_transfer(&mut HeldShards(&mut held), transfer).ok_or(SnapshotError::Cancelled)?;
        tracing::info!("A snapshot for a replica starts at offset {}", head.offset);
        Ok(SyncSnapshot { head, plan, ended })
    }

    /// All shards are held. A reader that wants only the snapshot starts no backlog.
    fn subscribe(&mut self) -> StreamHead {
        if self.profile.snapshot_only {
            return self.node.store.stream.head();
        }
        index_increment(&self.node.store);
        let head = self.subscription.insert(self.node.store.stream.subscribe_at_cut(&self.node.store.log)).head;
        self.node.store.replication.heartbeat.notify_one();
        head
    }

    async fn announce(&mut self, head: &StreamHead) -> Result<(), LinkError> {
        let node = self.node;
        self.keep_alive(node.store.log.until_kept(self.client.core, head.file_position)).await?;
        if self.request == SyncRequest::Legacy {
            return Ok(());
        }
        self.write(format!("+FULLRESYNC {} {}\r\n", head.lineage.id, head.offset).as_bytes()).await
    }

    /// Sends a newline each second until `future` is ready. Newlines are allowed only before the snapshot's first byte.
    pub(super) async fn keep_alive<T>(&mut self, future: impl Future<Output = T>) -> Result<T, LinkError> {
        let mut future = pin!(future);
        loop {
            match self.wait(time::timeout(Duration::from_secs(1), future.as_mut())).await? {
                Ok(result) => return Ok(result),
                Err(_) => self.write(b"\n").await?,
            }
        }
    }
}

/// Why the replica could not load the snapshot. It would drop its own data before it noticed.
fn unreadable_key(node: &Node, shards: &mut dyn Shards, support: FieldExpirySupport) -> Option<String> {
    if support != FieldExpirySupport::Unknown || ReplicationMistake::UnreadableSnapshot.is_planted() {
        return None;
    }
    let mut places =
        (0..node.store.layout.shards).flat_map(|shard| (0..node.store.layout.databases).map(move |at| (shard, at)));
    places.find_map(|(shard, database)| {
        let key = shards.shard(shard).database(database).field_due(i64::MAX)?;
        Some(format!(
            "the hash '{}' in database {database} has expiring fields, which this replica is not known to read. \
             Use Redis 8 or Valkey 9, or remove the expiry with HPERSIST",
            key[..key.len().min(128)].escape_ascii()
        ))
    })
}
