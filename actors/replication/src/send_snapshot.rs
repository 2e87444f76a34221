//! A primary's side of a full sync. One snapshot runs at a time, and replicas that wait for `repl-diskless-sync-delay` share one.
//!
//! The snapshot goes straight to the socket. It goes through a temporary file if the reader needs its length first, or with
//! `repl-diskless-sync no`.

use super::LinkError;
use super::replica_link::ReplicaLink;
use crate::role::news::ReplicaNews;
use crate::role::state::RoleState;
use simurgh_cluster::replication::{FieldExpirySupport, SnapshotFilter};
use simurgh_kernel::huge_pages::SmallPages;
use simurgh_kernel::interruption::unless;
use simurgh_kernel::sync::oneshot::error::TryRecvError;
use simurgh_kernel::sync::{mpsc, oneshot};
use simurgh_kernel::{core, sim_hooks, time};
use simurgh_log::{Sources, StreamHead, SubscriptionEnd, fresh_id};
use simurgh_node::Node;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::snapshot::RdbDialect;
use simurgh_store::facts::HistoryOffered;
use simurgh_store::news::Topic;
use simurgh_store::persistence::DataHealth;
use simurgh_store::persistence::snapshotter::{
    SnapshotError, SnapshotShare, SnapshotTarget, SyncSnapshot, SyncTransfer, keyless_snapshot, sync_file_name,
};
use simurgh_store::role::{ReplicaStage, RoleMessage, SyncRequest};
use simurgh_store::shard::AllShards;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

/// Pieces that the snapshotter may be ahead of the socket.
const QUEUED_PIECES: usize = 16;
const FILE_PIECE_BYTES: usize = 128 << 10;

impl<'a> ReplicaLink<'a> {
    /// Sends a snapshot, and subscribes to the stream after it.
    #[tracing::instrument(level = "debug", name = "sync", skip_all, fields(client = self.client.id))]
    pub(super) async fn send_snapshot(&mut self) -> Result<(), LinkError> {
        // The backlog and the queue of changed values grow while shards are held, and shrink again after the sync.
        let _small_pages = SmallPages::begin();
        Box::pin(self.refuse_if_unreadable()).await?;
        // A group may need the last writes of a node whose disk is full.
        let lacks_disk =
            self.node.store().log().status().is_in_group && DataHealth::of(self.node.store()).does_log_fail();
        let is_diskless = (self.node.configuration().current().config.replication.is_diskless || lacks_disk)
            && !RoleState::of(self.node).syncs_by_file();
        if self.profile.filter != SnapshotFilter::Everything {
            self.send_keyless().await
        } else if self.profile.reads_eof && is_diskless {
            self.send_directly().await
        } else {
            let path = sync_file_name(self.client.id);
            let sent = self.send_through_file(&path).await;
            if matches!(sent, Err(LinkError::Snapshot(SnapshotError::Disk { .. }))) {
                self.tell(ReplicaNews::FileFailed);
            }
            let _ = self.node.store().disk().unlink(&path).await;
            sent
        }
    }

    pub(super) async fn refuse<T>(&mut self, why: String) -> Result<T, LinkError> {
        self.write(format!("-ERR {why}\r\n").as_bytes()).await?;
        Err(LinkError::Refused(why))
    }

    /// Ends the transfer before a key that the replica cannot read. `checked` counts the types that it can.
    async fn check_types(&mut self, snapshot: &SyncSnapshot, checked: &mut usize) -> Result<(), LinkError> {
        self.find_missing_type(&snapshot.plan, checked).await?.map_or(Ok(()), |why| Err(self.demand_full_sync(why)))
    }

    async fn send_keyless(&mut self) -> Result<(), LinkError> {
        let (head, bytes) = {
            let _held = self.hold_when(has_data).await?;
            let has_functions = self.profile.filter == SnapshotFilter::Functions;
            (self.subscribe(false), keyless_snapshot(self.node.store(), has_functions))
        };
        self.announce(&head).await?;
        let mark = fresh_id();
        self.write(&[format!("$EOF:{mark}\r\n").as_bytes(), &bytes].concat()).await?;
        self.finish_with(mark.as_str()).await
    }

    async fn send_directly(&mut self) -> Result<(), LinkError> {
        let SnapshotShare { snapshot, mut pieces } = self.share_snapshot().await?;
        self.snapshot = Some(snapshot.plan.clone());
        Box::pin(self.refuse_if_fatal()).await?;
        self.announce(&snapshot.head).await?;
        let mark = fresh_id();
        self.write(format!("$EOF:{mark}\r\n").as_bytes()).await?;
        let mut checked = 0;
        while let Some(piece) = self.wait(pieces.recv()).await? {
            self.check_types(&snapshot, &mut checked).await?;
            self.write(&piece).await?;
            // Otherwise this core's clients would wait for the whole queue.
            core::yield_now().await;
        }
        self.snapshot = None;
        self.wait(snapshot.outcome()).await??;
        self.finish_with(mark.as_str()).await
    }

    /// A replica looks for the mark in the last bytes that it has read, so the stream waits for its first acknowledgement.
    async fn finish_with(&mut self, mark: &str) -> Result<(), LinkError> {
        self.has_acknowledged = self.profile.snapshot_only;
        self.set_stage(ReplicaStage::Online);
        self.write(mark.as_bytes()).await?;
        if self.has_acknowledged {
            return Ok(());
        }
        self.poll_with(|link, _| if link.has_acknowledged { Poll::Ready(()) } else { Poll::Pending }).await
    }

    async fn send_through_file(&mut self, path: &str) -> Result<(), LinkError> {
        let snapshot = {
            let mut held = self.hold_when(may_cut).await?;
            check_readable(&mut held, self.profile.field_expiry())
                .map(|()| self.cut(held, SnapshotTarget::File(path.to_owned())))
        };
        let snapshot = self.unless_refused(snapshot).await?;
        Box::pin(self.refuse_if_fatal()).await?;
        self.announce(&snapshot.head).await?;
        self.keep_alive(snapshot.outcome()).await??;
        self.check_types(&snapshot, &mut 0).await?;
        self.set_stage(ReplicaStage::ReceivesFile);
        let (length, mut sent) = (self.node.store().disk().length(path).await?, 0);
        self.write(format!("${length}\r\n").as_bytes()).await?;
        while sent < length {
            let piece = self.node.store().disk().read_range(path, sent, Knob::FilePiece.or(FILE_PIECE_BYTES)).await?;
            if piece.is_empty() {
                return Err(LinkError::Refused(format!("{path} was cut while it was sent")));
            }
            sent += piece.len() as u64;
            self.write(&piece).await?;
        }
        self.set_stage(ReplicaStage::Online);
        Ok(())
    }

    /// A snapshot that this link begins, or that another waiting link begins first.
    async fn share_snapshot(&mut self) -> Result<SnapshotShare, LinkError> {
        let (node, since_ns) = (self.node, time::monotonic_ns());
        let is_urgent = self.profile.snapshot_only || self.profile.member.is_some();
        if is_urgent || node.configuration().current().config.replication.sync_delay_seconds == 0 {
            let share = {
                let mut held = self.hold_when(may_cut).await?;
                check_readable(&mut held, self.profile.field_expiry()).map(|()| self.cut_for_links(held, Vec::new()))
            };
            return self.unless_refused(share).await;
        }
        let (queue, support) = (&node.store().snapshots().sync_queue, self.profile.field_expiry());
        let mut place = queue.join(support);
        node.store().news().announce(Topic::State);
        let share = loop {
            if let Some(share) = self.keep_alive(unless(await_more_replicas(node, since_ns), &mut place)).await? {
                return self.accept_share(share.map_err(|_| SnapshotError::Cancelled)?);
            }
            let mut held = node.store().shards().suspend().await;
            match place.try_recv() {
                Ok(share) => return self.accept_share(share),
                Err(TryRecvError::Closed) => return Err(SnapshotError::Cancelled.into()),
                Err(TryRecvError::Empty) if may_cut(node) => {
                    drop(place);
                    break check_readable(&mut held, support).map(|()| self.cut_for_links(held, queue.take(support)));
                }
                Err(TryRecvError::Empty) => {}
            }
        };
        self.unless_refused(share).await
    }

    /// The outcome of a cut, or the refusal that has prevented it.
    async fn unless_refused<T>(&mut self, cut: Result<Result<T, LinkError>, String>) -> Result<T, LinkError> {
        match cut {
            Ok(outcome) => outcome,
            Err(why) => self.refuse(why).await,
        }
    }

    /// Subscribes at another link's cut, from which that link keeps the stream in memory.
    fn accept_share(&mut self, share: SnapshotShare) -> Result<SnapshotShare, LinkError> {
        let head = share.snapshot.head;
        let found = self
            .node
            .store()
            .log()
            .read_from(&head.lineage.id, head.offset, false, Sources::Memory)
            .ok_or(SnapshotError::Cancelled)?;
        if found.head.lineage.id != head.lineage.id {
            return Err(SubscriptionEnd::NewHistory.into());
        }
        self.reader.insert(found).head = head;
        Ok(share)
    }

    fn cut_for_links(
        &mut self,
        held: AllShards<'a>,
        others: Vec<oneshot::Sender<SnapshotShare>>,
    ) -> Result<SnapshotShare, LinkError> {
        let (sender, pieces) = mpsc::channel(Knob::SnapshotQueue.or(QUEUED_PIECES));
        let (mut senders, receivers): (Vec<_>, Vec<_>) =
            others.iter().map(|_| mpsc::channel(Knob::SnapshotQueue.or(QUEUED_PIECES))).unzip();
        senders.push(sender);
        let snapshot = self.cut(held, SnapshotTarget::Links(senders))?;
        for (other, pieces) in others.into_iter().zip(receivers) {
            // The share of a replica that has just left is dropped, which closes its channel.
            let _ = other.send(SnapshotShare { snapshot: snapshot.clone(), pieces });
        }
        Ok(SnapshotShare { snapshot, pieces })
    }

    /// Holds all shards as soon as the node is ready.
    pub(super) async fn hold_when(&mut self, is_ready: fn(&Node) -> bool) -> Result<AllShards<'a>, LinkError> {
        let node = self.node;
        loop {
            self.keep_alive(node.store().news().until(Topic::State, || is_ready(node))).await?;
            let held = node.store().shards().suspend().await;
            if is_ready(node) {
                return Ok(held);
            }
        }
    }

    /// Begins a snapshot, and releases the shards.
    fn cut(&mut self, mut held: AllShards<'a>, target: SnapshotTarget) -> Result<Arc<SyncSnapshot>, LinkError> {
        let node = self.node;
        // At offset 0, a failover could not tell a replica that has the data from one that lacks it.
        let is_empty = !node.store().has_any_data(held.survey().keys);
        let is_shared = matches!(&target, SnapshotTarget::Links(links) if links.len() > 1);
        let head = self.subscribe(is_empty && !is_shared && self.profile.starts_at_zero());
        let dialect = match self.profile.field_expiry() {
            FieldExpirySupport::Unknown => RdbDialect::Redis7,
            FieldExpirySupport::Redis => RdbDialect::Default,
            FieldExpirySupport::Valkey => RdbDialect::Valkey,
        };
        let transfer = SyncTransfer { slots: None, target, head, dialect };
        let (plan, ended) = node.store().begin_transfer(&mut held, transfer).ok_or(SnapshotError::Cancelled)?;
        tracing::info!("A snapshot for a replica starts at offset {}", head.offset);
        Ok(SyncSnapshot::new(head, plan, ended))
    }

    /// All shards are held. A reader that wants only the snapshot starts no backlog.
    fn subscribe(&mut self, allows_zero: bool) -> StreamHead {
        let store = self.node.store();
        if self.profile.snapshot_only {
            return store.log().head();
        }
        store.files().index_end(store.log());
        let head = self.reader.insert(store.log().read_after_snapshot(allows_zero)).head;
        RoleState::of(self.node).mailbox().send_once(RoleMessage::BacklogStarted);
        sim_hooks::report_fact(|| HistoryOffered {
            id: head.lineage.id.to_string(),
            is_by_primary: !store.replication().is_replica(),
        });
        head
    }

    async fn announce(&mut self, head: &StreamHead) -> Result<(), LinkError> {
        let node = self.node;
        self.keep_alive(node.store().log().until_kept(self.client.core(), self.promise(), head.file_position)).await?;
        if self.request == SyncRequest::Legacy {
            return Ok(());
        }
        let ancestry = self.ancestry_of(&head.lineage.id);
        self.write(format!("+FULLRESYNC {} {}{ancestry}\r\n", head.lineage.id, head.offset).as_bytes()).await
    }

    /// Sends a newline each second until `future` is ready. Newlines are allowed only before the snapshot's first byte.
    pub(super) async fn keep_alive<T>(&mut self, future: impl Future<Output = T>) -> Result<T, LinkError> {
        let mut future = pin!(future);
        loop {
            match self.wait(time::timeout(Duration::from_secs(1), future.as_mut())).await? {
                Ok(result) => return Ok(result),
                // DEBUG SLEEP stands for a server that hangs on every thread.
                Err(_) if time::monotonic_ns() < self.node.debug().sleeps_until_ns.load(Relaxed) => {}
                Err(_) => self.write(b"\n").await?,
            }
        }
    }
}

/// Whether the data has a place in a stream. Until a full sync or a promotion, a replica's data has none if
/// `repl-diskless-load` has dropped it, or if the server never had a backlog. A snapshot would give a history that no primary had.
fn has_data(node: &Node) -> bool {
    let replication = node.store().replication();
    let is_flushed = node.store().is_flushed();
    !is_flushed && (!replication.is_replica() || node.store().log().has_backlog())
}

pub(super) fn may_cut(node: &Node) -> bool {
    has_data(node) && node.store().may_transfer()
}

/// Waits for `repl-diskless-sync-delay`, or until enough replicas wait.
async fn await_more_replicas(node: &Node, since_ns: u64) {
    loop {
        let changed = node.store().news().next(Topic::State);
        let config = &node.configuration().current().config.replication;
        let waited = Duration::from_nanos(time::monotonic_ns() - since_ns);
        let left = Duration::from_secs(config.sync_delay_seconds).saturating_sub(waited);
        if left.is_zero() || (1..=node.store().snapshots().sync_queue.count()).contains(&config.sync_replicas_max) {
            return node.store().news().until(Topic::State, || may_cut(node)).await;
        }
        let _ = time::timeout(left, changed).await;
    }
}

/// Fails if the replica could not load the snapshot. It would drop its own data before it noticed.
pub(super) fn check_readable(all: &mut AllShards<'_>, support: FieldExpirySupport) -> Result<(), String> {
    let Some(key) = all.survey().hash_with_expiry.filter(|_| support == FieldExpirySupport::Unknown) else {
        return Ok(());
    };
    Err(format!(
        "the hash {key} has expiring fields, which this replica is not known to read. \
         Use Redis 8 with repl-rdb-channel yes or Valkey 9, or remove the expiry with HPERSIST"
    ))
}
