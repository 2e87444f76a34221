//! A primary's connection to one replica, from PSYNC on.
//!
//! A replica is sent the change stream, byte for byte, from the offset at which it stands:
//!
//! | the replica | gets |
//! | --- | --- |
//! | names an id and an offset that this stream includes | the stream from there, out of the files first if memory no longer has it |
//! | any other | a snapshot (`send_snapshot.rs`), then the stream from the snapshot's offset |
//! | is a member of the group | the same, in frames that also tell the committed offset (`member_feed.rs`) |
//!
//! Bytes leave only when the log keeps the same promise for them as for a reply, so a replica never shows a write that a
//! crash of the primary would undo. Only a member gets them at once, because its copy is part of that promise.
//!
//! Whatever the link waits for, it also reads acknowledgements and checks its limits.

use super::LinkError;
use super::foreign_replica::StreamWatch;
use super::link_pace::LinkPace;
use super::member_feed::MemberFeed;
use crate::role::news::ReplicaNews;
use crate::role::state::RoleState;
use simurgh_cluster::group::MemberAck;
use simurgh_cluster::replication::{PeerError, ReplicaProfile, ReplicaReport};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::{AsyncWrite, NetStream};
use simurgh_kernel::time::seconds_since;
use simurgh_kernel::{core, time};
use simurgh_log::{Ancestry, Promise, Sources, StreamEvent, StreamReader, SubscriptionEnd, WINDOW_BYTES};
use simurgh_node::Node;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::sometimes;
use simurgh_storage::lineage::ReplicationId;
use simurgh_storage::snapshot::SnapshotPlan;
use simurgh_store::news::Topic;
use simurgh_store::persistence::snapshotter::SnapshotError;
use simurgh_store::role::{AttachedReplica, ReplicaCandidate, ReplicaStage, SyncRequest};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;

/// How often limits and timeouts are checked.
const TICK: Duration = Duration::from_millis(100);
/// How long the connection of a refused sync stays open. Redis asks again as soon as it is closed.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);
/// A snapshot that holds this much for a slow replica is cancelled, well before clients would have to wait for it.
const HANDED_BYTES_MAX: u64 = simurgh_log::CONGESTED_BYTES as u64 / 2;

pub(super) struct ReplicaLink<'a> {
    pub node: &'a Arc<Node>,
    pub client: &'a ClientShared,
    pub profile: ReplicaProfile,
    pub request: SyncRequest,
    pub reader: Option<StreamReader<'a>>,
    /// The snapshot that advances only as fast as this replica reads.
    pub snapshot: Option<Arc<SnapshotPlan>>,
    pub has_acknowledged: bool,
    /// The highest offset that the replica has acknowledged.
    applied: u64,
    pub feed: MemberFeed,
    /// For Redis or Valkey, which may lack commands.
    pub watch: Option<StreamWatch>,
    pub is_streaming: bool,
    pace: LinkPace<'a>,
    socket: &'a mut NetStream,
    input: Vec<u8>,
    tick: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// Since when the socket has taken nothing of a pending write.
    writing_since_ns: Option<u64>,
    over_soft_limit_since_ns: Option<u64>,
}

/// Serves a connection as a replica until it ends. `input` is what it has sent after its request.
pub(super) async fn serve_replica(
    node: &Arc<Node>,
    client: &ClientShared,
    (socket, input): (&mut NetStream, Vec<u8>),
    ReplicaCandidate { profile, request }: ReplicaCandidate,
) {
    let address = attach(node, client, &profile, request);
    let _ = socket.set_nodelay(!node.configuration().current().config.replication.gathers_packets);
    let mut link = ReplicaLink {
        node,
        client,
        watch: profile.is_foreign_server().then(StreamWatch::default),
        profile,
        request,
        reader: None,
        snapshot: None,
        has_acknowledged: false,
        applied: 0,
        feed: MemberFeed::default(),
        is_streaming: false,
        pace: LinkPace::new(node.store().log(), client.id),
        socket,
        input,
        tick: Box::pin(time::sleep(TICK)),
        writing_since_ns: None,
        over_soft_limit_since_ns: None,
    };
    let Err(error) = link.run(&address).await else { return };
    if matches!(error, LinkError::Subscription(SubscriptionEnd::TooSlow)) {
        node.stats().client_output_buffer_limit_disconnections.add(1);
    }
    let phase = if link.is_streaming { "" } else { " during its full sync" };
    // Members connect again at each new epoch.
    if link.profile.member.is_none() || !matches!(error, LinkError::Subscription(SubscriptionEnd::NewHistory)) {
        tracing::warn!("Connection with replica {address} lost{phase}: {error}");
    }
    let would_recur = matches!(error, LinkError::Refused(_) | LinkError::Snapshot(SnapshotError::Disk { .. }));
    if would_recur && !link.is_streaming {
        drop(link);
        unless(poll_fn(|cx| client.poll_killed(cx.waker())), time::sleep(REFUSAL_PAUSE)).await;
    }
}

fn attach(node: &Node, client: &ClientShared, profile: &ReplicaProfile, request: SyncRequest) -> HostPort {
    let host = profile.address.clone().unwrap_or_else(|| client.address.remote.host());
    let address = HostPort { host, port: profile.port };
    let replica = AttachedReplica {
        address: address.clone(),
        stage: ReplicaStage::WaitsForSnapshot,
        acknowledges: request != SyncRequest::Legacy,
        is_member: profile.member.is_some(),
        is_foreign: profile.is_foreign_server(),
        needs_full_sync: false,
        lacks_indexes: false,
        applied: 0,
        synced: None,
        heard_ns: time::monotonic_ns(),
    };
    client.is_replica.store(true, Relaxed);
    client.recount();
    RoleState::of(node).hear_replica(client.id, ReplicaNews::Attached(replica));
    tracing::info!("Replica {address} asks for synchronization");
    address
}

impl Drop for ReplicaLink<'_> {
    fn drop(&mut self) {
        self.tell(ReplicaNews::Left);
        self.node.store().news().announce(Topic::Replicas);
    }
}

impl ReplicaLink<'_> {
    async fn run(&mut self, address: &HostPort) -> Result<(), LinkError> {
        let mut readable_from = 0;
        if self.profile.needs_new_names() {
            self.node.store().log().tell_stream(StreamEvent::NewNamesNeeded);
            readable_from = self.node.store().log().stream().new_names_from;
        }
        self.check_indexes().await?;
        if self.try_continue(readable_from).await? {
            tracing::info!("Partial resynchronization request from {address} accepted");
        } else {
            self.node.stats().sync_full.add(1);
            self.send_snapshot().await?;
            // An index may have come while the snapshot was awaited.
            self.check_indexes().await?;
            self.tell(ReplicaNews::NeedsFullSync(false));
            tracing::info!("Synchronization with replica {address} succeeded");
        }
        if self.profile.snapshot_only { Ok(()) } else { self.send_stream().await }
    }

    /// Grants a partial resync if that is possible, and the replica has the stream up to `readable_from`.
    async fn try_continue(&mut self, readable_from: u64) -> Result<bool, LinkError> {
        let SyncRequest::Continue(history) = self.request else { return Ok(false) };
        let misreads = self.lacks_plugins() || self.needs_full_sync();
        let history = history.filter(|&(_, offset)| offset >= readable_from && !misreads);
        let found = if let Some((id, offset)) = history { self.find_backlog(&id, offset).await? } else { None };
        let Some((id, first_bytes)) = found else {
            sometimes!(ContinuationRefused);
            self.node.stats().sync_partial_err.add(1);
            return Ok(false);
        };
        self.is_streaming = true;
        self.node.stats().sync_partial_ok.add(1);
        self.set_stage(ReplicaStage::Online);
        let ancestry = self.ancestry_of(&id);
        let line = if self.profile.reads_new_id {
            format!("+CONTINUE {id}{ancestry}\r\n")
        } else {
            "+CONTINUE\r\n".to_owned()
        };
        self.write(line.as_bytes()).await?;
        self.write_from_files(&first_bytes).await?;
        Ok(true)
    }

    /// The earlier ids to tell this replica.
    pub fn ancestry_of(&self, id: &ReplicationId) -> Ancestry {
        if self.profile.reads_ancestry() { self.node.store().log().ancestry_of(id) } else { Ancestry::default() }
    }

    /// Looks in memory, then in the append-only file. Returns the stream's current id, and the bytes that the search has read.
    async fn find_backlog(
        &mut self,
        id: &ReplicationId,
        offset: u64,
    ) -> Result<Option<(ReplicationId, Vec<u8>)>, LinkError> {
        let store = self.node.store();
        // Every election gives a group a new id, so its replicas are often more than one behind.
        let follows_ancestry = store.log().status().is_in_group;
        let Some(mut reader) = store.log().read_from(id, offset, follows_ancestry, Sources::All(store.log_files()))
        else {
            return Ok(None);
        };
        let read = if reader.is_in_files() { self.keep_alive(reader.read_files()).await? } else { Ok(Vec::new()) };
        match read.map_err(LinkError::from) {
            Ok(mut bytes) => {
                bytes.splice(..0, std::mem::take(&mut reader.before_cut));
                Ok(Some((self.reader.insert(reader).head.lineage.id, bytes)))
            }
            // The role has changed meanwhile, and the next attempt may well continue.
            Err(error @ LinkError::Subscription(_)) => Err(error),
            Err(error) => {
                tracing::info!("A replica cannot continue after offset {offset}: {error}");
                Ok(None)
            }
        }
    }

    /// Sends from the append-only file until the backlog in memory has the rest.
    async fn send_from_files(&mut self, reader: &mut StreamReader<'_>) -> Result<(), LinkError> {
        sometimes!(ContinuedFromFile);
        tracing::info!("A replica continues from the append-only file after offset {}", reader.offset()?);
        while !reader.reach_memory()? {
            let bytes = self.wait(reader.read_files()).await??;
            self.pace.tell(reader.offset().ok().filter(|_| self.throttles()));
            self.write_from_files(&bytes).await?;
        }
        Ok(())
    }

    async fn write_from_files(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        if bytes.is_empty() {
            return Ok(());
        }
        let store = self.node.store();
        self.wait(store.log().until_kept(self.client.core(), self.promise(), store.log().head().file_position)).await?;
        self.check_applicable(bytes).await?;
        // A member's link keeps the buffer of its largest frame.
        for piece in bytes.chunks(WINDOW_BYTES) {
            self.write_stream(piece).await?;
        }
        Ok(())
    }

    /// What bytes wait for before they leave. Only a member of the group gets what is not committed.
    pub fn promise(&self) -> Option<Promise> {
        self.node.store().log().promise(None).filter(|_| self.profile.member.is_none())
    }

    async fn send_stream(&mut self) -> Result<(), LinkError> {
        let (node, mut bytes) = (self.node, Vec::new());
        self.check_limits()?;
        self.is_streaming = true;
        if let Some(mut reader) = self.reader.take_if(|reader| reader.is_in_files()) {
            self.send_from_files(&mut reader).await?;
            self.reader = Some(reader);
        }
        if let Some(claim) = self.profile.member {
            return self.feed_member(claim).await;
        }
        loop {
            let read = self.poll_with(|link, cx| {
                link.reader.as_ref().expect("a sync has its reader").poll_read(cx.waker(), &mut bytes)
            });
            let position = read.await??.position;
            let reader = self.reader.as_ref().filter(|_| self.throttles());
            self.pace.tell(reader.and_then(|reader| reader.offset().ok()));
            self.wait(node.store().log().until_kept(self.client.core(), self.promise(), position)).await?;
            self.check_applicable(&bytes).await?;
            self.write(&bytes).await?;
            // Lets this core's clients run, so that one write carries all their changes.
            core::yield_now().await;
        }
    }

    /// Whether writers wait for this replica. In a group they wait for the majority.
    fn throttles(&self) -> bool {
        let is_replica = self.request != SyncRequest::Legacy && self.profile.member.is_none();
        is_replica && self.node.configuration().current().config.replication.throttle_bytes > 0
    }

    pub fn tell(&self, news: ReplicaNews) {
        RoleState::of(self.node).hear_replica(self.client.id, news);
    }

    pub fn set_stage(&self, stage: ReplicaStage) {
        self.tell(ReplicaNews::Reached(stage));
        self.node.store().news().announce(Topic::Replicas);
    }

    pub async fn write(&mut self, mut bytes: &[u8]) -> Result<(), LinkError> {
        while !bytes.is_empty() {
            self.writing_since_ns = Some(time::monotonic_ns());
            let count = self.poll_with(|link, cx| link.socket.poll_write_some(cx, bytes)).await??;
            if count == 0 {
                return Err(LinkError::Closed);
            }
            self.node.stats().total_net_output_bytes.add(count as u64);
            self.node.stats().total_net_repl_output_bytes.add(count as u64);
            self.client.net_output.fetch_add(count as u64, Relaxed);
            bytes = &bytes[count..];
        }
        self.poll_with(|link, cx| Pin::new(&mut *link.socket).poll_flush(cx)).await??;
        self.writing_since_ns = None;
        Ok(())
    }

    /// Waits for `future` while it watches the link.
    pub async fn wait<T>(&mut self, future: impl Future<Output = T>) -> Result<T, LinkError> {
        let mut future = pin!(future);
        self.poll_with(|_, cx| future.as_mut().poll(cx)).await
    }

    /// The same for something that needs the link.
    pub async fn poll_with<T>(
        &mut self,
        mut poll: impl FnMut(&mut Self, &mut Context<'_>) -> Poll<T>,
    ) -> Result<T, LinkError> {
        poll_fn(|cx| {
            if self.client.poll_killed(cx.waker()).is_ready() {
                return Poll::Ready(Err(LinkError::Killed));
            }
            self.read_reports(cx)?;
            while self.tick.as_mut().poll(cx).is_ready() {
                self.tick_now(TICK)?;
            }
            poll(self, cx).map(Ok)
        })
        .await
    }

    /// Makes the link's regular checks. The next ones follow after `rest`.
    pub fn tick_now(&mut self, rest: Duration) -> Result<(), LinkError> {
        self.tick = Box::pin(time::sleep(rest));
        self.check_timeout()?;
        self.check_ticket()?;
        self.check_limits()?;
        self.pace.check_stall(self.writing_since_ns);
        Ok(())
    }

    fn read_reports(&mut self, cx: &mut Context<'_>) -> Result<(), LinkError> {
        loop {
            self.take_reports()?;
            self.input.reserve(256);
            match self.socket.poll_read_into(cx, &mut self.input)? {
                Poll::Pending => return Ok(()),
                Poll::Ready(0) => return Err(LinkError::Closed),
                Poll::Ready(_) => self.client.last_interaction_ms.store(time::wall_ms(), Relaxed),
            }
        }
    }

    fn take_reports(&mut self) -> Result<(), PeerError> {
        while let Some(report) = ReplicaReport::take(&mut self.input)? {
            self.has_acknowledged |= report.applied.is_some();
            self.tell(ReplicaNews::Acknowledged { applied: report.applied, synced: report.synced });
            if let Some(applied) = report.applied.filter(|applied| *applied > self.applied) {
                self.applied = applied;
                self.pace.note_applied();
            }
            if let (Some(claim), Some(synced), Some(round)) = (self.profile.member, report.synced, report.round) {
                self.note_member_ack(claim, MemberAck { synced, written: report.written.unwrap_or(0), round });
            }
            self.node.store().news().announce(Topic::Replicas);
        }
        Ok(())
    }

    /// An online replica must acknowledge. Any other reader must at least take bytes.
    fn check_timeout(&self) -> Result<(), LinkError> {
        let seconds = self.node.configuration().current().config.replication.timeout_seconds;
        let since_ns = match self.node.store().replication().peers().replicas.get(&self.client.id) {
            Some(replica) if replica.acknowledges && replica.stage == ReplicaStage::Online => Some(replica.heard_ns),
            Some(_) | None => self.writing_since_ns,
        };
        if since_ns.is_some_and(|since_ns| seconds_since(since_ns) > seconds) {
            Err(LinkError::Timeout)
        } else {
            Ok(())
        }
    }

    fn check_limits(&mut self) -> Result<(), LinkError> {
        if let Some(plan) = &self.snapshot {
            if plan.is_cancelled() {
                return Err(SnapshotError::Cancelled.into());
            }
            if plan.handed_bytes() > HANDED_BYTES_MAX {
                self.tell(ReplicaNews::TooSlowWithoutFile);
                let why =
                    "it reads the snapshot too slowly for this rate of writes. Its next sync uses a temporary file";
                return Err(LinkError::Refused(why.to_owned()));
            }
        }
        let checked = self.check_distance();
        // Cutting a full sync would only start another, so its changes are left to the append-only file.
        if checked == Err(SubscriptionEnd::TooSlow) && !self.is_streaming {
            let store = self.node.store();
            let head = self.reader.take().map(|reader| reader.head);
            self.reader = head.and_then(|head| {
                let id = head.lineage.id;
                let reader = store.log().read_from(&id, head.offset, false, Sources::Files(store.log_files()));
                reader.filter(|reader| reader.head.lineage.id == id)
            });
        }
        if self.reader.as_ref().is_some_and(StreamReader::is_in_files) { Ok(()) } else { Ok(checked?) }
    }

    fn check_distance(&mut self) -> Result<(), SubscriptionEnd> {
        let behind = self.reader.as_ref().map_or(Ok(0), StreamReader::behind)?;
        self.client.stream_behind.store(behind, Relaxed);
        let live = self.node.configuration().current();
        let limit = live.config.client_output_buffer_limits.replica;
        // Cutting a replica within the backlog would free nothing.
        if limit.soft_bytes == 0 || behind < limit.soft_bytes.max(live.config.replication.backlog_bytes) {
            self.over_soft_limit_since_ns = None;
        } else if seconds_since(*self.over_soft_limit_since_ns.get_or_insert_with(time::monotonic_ns))
            > limit.soft_seconds
        {
            return Err(SubscriptionEnd::TooSlow);
        }
        Ok(())
    }
}
