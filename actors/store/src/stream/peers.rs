//! A node's role in replication and its attached replicas, as commands and INFO read them.

use super::drain::Drain;
use super::idle_sockets::IdleSockets;
use super::old_data::SharedOldData;
use super::provenance::Provenance;
use super::role_messages::RoleMessage;
use crate::verdict::Verdict;
use simurgh_cluster::group::{GroupView, LogEnd};
use simurgh_cluster::replication::{MemberClaim, ReplicaProfile};
use simurgh_cluster::role::{Role, RoleAction, RoleEvent};
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::planted;
use simurgh_storage::lineage::ReplicationId;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

/// How many replicas that have left are remembered.
const ABSENT_MAX: usize = 64;

/// Whole seconds since a reading of the monotonic clock.
pub fn seconds_since(then_ns: u64) -> u64 {
    time::monotonic_ns().saturating_sub(then_ns) / 1_000_000_000
}

/// The monotonic clock in milliseconds.
pub fn monotonic_ms() -> i64 {
    (time::monotonic_ns() / 1_000_000) as i64
}

/// What a connection asks for when it becomes a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SyncRequest {
    /// SYNC: a snapshot and the stream, without offsets or acknowledgements.
    Legacy,
    /// `PSYNC ? -1`.
    #[default]
    Full,
    /// PSYNC with an id and the bytes that the replica has, unless those are invalid.
    Continue(Option<(ReplicationId, u64)>),
}

/// What a connection has said on its way to becoming a replica.
#[derive(Debug, Default)]
pub struct ReplicaCandidate {
    pub profile: ReplicaProfile,
    pub request: SyncRequest,
}

/// How far an attached replica has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaStage {
    WaitsForSnapshot,
    ReceivesFile,
    Online,
}

/// A replica of this node.
#[derive(Clone, Debug)]
pub struct AttachedReplica {
    pub address: HostPort,
    pub stage: ReplicaStage,
    /// False for readers that used SYNC.
    pub acknowledges: bool,
    /// It is a node of this node's group.
    pub is_member: bool,
    /// It is Redis or Valkey.
    pub is_foreign: bool,
    /// Its link has ended before a command that it lacks, so it cannot continue from there.
    pub needs_full_sync: bool,
    /// It cannot hold the search indexes that this node has.
    pub lacks_indexes: bool,
    /// The offset that it has applied.
    pub applied: u64,
    /// The offset that its append-only file has synced.
    pub synced: Option<u64>,
    pub heard_ns: u64,
}

/// How far the link to the primary has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpstreamStage {
    Down,
    Connecting,
    Handshake,
    /// A snapshot is arriving. A total of 0 is unknown.
    Sync {
        read: u64,
        total: u64,
    },
    Connected,
}

/// The primary of this node.
#[derive(Clone, Debug)]
pub struct Upstream {
    pub address: HostPort,
    pub stage: UpstreamStage,
    pub heard_ns: u64,
    /// In a group: when the primary last sent more than a refusal, and when this member could last acknowledge.
    pub fed_ns: u64,
    pub in_step_ns: u64,
    /// When the link was last up.
    pub lost_ns: Option<u64>,
    /// Bytes that were received and are not applied.
    pub pending: u64,
    /// Connections tried since the link was last lost, and since REPLICAOF.
    pub attempts: (u64, u64),
    /// Whether the primary is a server of ours, once that is known.
    pub is_ours: Option<bool>,
    /// The primary's writes that have failed here, until they are accepted.
    pub dropped: Verdict,
    /// A write has failed here, and the full sync that repairs it has not followed yet.
    pub needs_repair: bool,
    /// When the last full sync for that reason was asked for.
    pub repaired_ns: Option<u64>,
    /// Why this node takes no more of the primary's data. Empty if it does.
    pub refusal: String,
    pub provenance: Provenance,
}

impl Upstream {
    /// Notes that the connection has ended.
    pub fn lose_link(&mut self) {
        if std::mem::replace(&mut self.stage, UpstreamStage::Down) == UpstreamStage::Connected {
            self.lost_ns = Some(time::monotonic_ns());
            self.attempts.0 = 0;
        }
    }
}

/// How long this node has had a link to a primary, or lacked it.
#[derive(Debug, Default)]
pub struct LinkUptime {
    is_up: bool,
    /// `None` before the first link.
    changed_ns: Option<u64>,
    earlier_outages_ns: u64,
}

impl LinkUptime {
    fn note(&mut self, is_up: bool) {
        if is_up != self.is_up {
            *self = Self { is_up, changed_ns: Some(time::monotonic_ns()), earlier_outages_ns: self.outages_ns() };
        }
    }

    pub fn up_seconds(&self) -> Option<u64> {
        self.changed_ns.filter(|_| self.is_up).map(seconds_since)
    }

    pub fn outages_ns(&self) -> u64 {
        let lost_ns = self.changed_ns.filter(|_| !self.is_up);
        self.earlier_outages_ns + lost_ns.map_or(0, |lost_ns| time::monotonic_ns().saturating_sub(lost_ns))
    }
}

/// The peers of a node. Only [`Replication`] changes them.
#[derive(Debug, Default)]
pub struct ReplicationPeers {
    role: Role,
    /// The link of a role that is no primary. In the idle role its address is `?:0`.
    pub upstream: Option<Upstream>,
    /// In a group, the epoch that the link follows.
    pub member: Option<MemberClaim>,
    pub uptime: LinkUptime,
    /// By client id.
    pub replicas: BTreeMap<u64, AttachedReplica>,
    /// Replicas that may return, oldest first.
    absent: Vec<AttachedReplica>,
    /// In a group: the shortest log that another node has synced.
    pub(crate) slowest_member: Option<LogEnd>,
    /// When a replica last left, or this node was promoted.
    pub alone_since_ns: u64,
}

impl ReplicationPeers {
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// The lowest offset from which a replica may want to continue. An absent one is awaited for `seconds_max`.
    pub fn slowest_offset(&self, seconds_max: u64) -> Option<u64> {
        let awaited = self.absent.iter().filter(|it| !it.needs_full_sync && seconds_since(it.heard_ns) < seconds_max);
        let attached = self.replicas.values().filter(|it| it.acknowledges || it.stage != ReplicaStage::Online);
        awaited.chain(attached).map(|replica| replica.applied).min()
    }

    pub fn online(&self) -> impl Iterator<Item = &AttachedReplica> {
        self.replicas.values().filter(|replica| replica.stage == ReplicaStage::Online)
    }

    /// The online replicas that get all data.
    pub fn complete(&self) -> impl Iterator<Item = &AttachedReplica> {
        self.online().filter(|replica| !replica.lacks_indexes)
    }

    /// The replicas that count for `min-replicas-to-write`.
    pub fn good(&self, lag_max_seconds: u64) -> u64 {
        self.complete().filter(|replica| seconds_since(replica.heard_ns) <= lag_max_seconds).count() as u64
    }

    /// How many replicas have applied the stream up to `offset`, or have it `on_disk`.
    pub fn holding(&self, offset: u64, on_disk: bool) -> i64 {
        planted!(WaitCountsLagging, let offset = 0);
        let reached =
            self.complete().filter_map(|replica| if on_disk { replica.synced } else { Some(replica.applied) });
        // A replica at 0 may have acknowledged nothing. The GETACK of a wait takes it past 0.
        reached.filter(|&reached| reached >= offset.max(1)).count() as i64
    }

    pub fn is_receiving_snapshot(&self) -> bool {
        matches!(self.upstream, Some(Upstream { stage: UpstreamStage::Sync { .. }, .. }))
    }

    pub fn is_link_down(&self) -> bool {
        self.upstream.as_ref().is_some_and(|upstream| upstream.stage != UpstreamStage::Connected)
    }
}

/// A key that a client has written on a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LocalKey {
    pub database: usize,
    pub name: Box<[u8]>,
}

/// The replication state of a node.
#[derive(Debug, Default)]
pub struct Replication {
    peers: Lock<ReplicationPeers>,
    is_replica: AtomicBool,
    epoch: AtomicU64,
    /// The epoch whose link is applying commands, or 0.
    applying_epoch: AtomicU64,
    /// A snapshot has replaced the data, and the append-only file does not hold it yet.
    pub(crate) awaits_base: AtomicBool,
    /// `repl-diskless-load` has dropped the data for a snapshot that is not loaded yet. The files still have that data.
    is_flushed: AtomicBool,
    /// A member has dropped its data from memory. Its files and its stream are as before.
    pub(crate) is_unloaded: AtomicBool,
    /// What clients get while a snapshot loads.
    pub old_data: SharedOldData,
    pub drain: Drain,
    /// A GETACK follows every offset below this.
    pub(crate) asked_at: AtomicU64,
    pub role_actor: Mailbox<RoleMessage>,
    /// Until this monotonic time full syncs go through a file, because a replica was too slow for a direct one.
    pub syncs_by_file_until_ns: AtomicU64,
    /// This replica has every write that its primary had at this time. `i64::MIN` if no such time is known.
    current_at_ms: AtomicI64,
    local_expiries: Lock<BTreeMap<LocalKey, i64>>,
    pub idle_sockets: IdleSockets,
}

impl Replication {
    pub fn new(primary: Option<HostPort>) -> Self {
        let replication = Self::default();
        let mut peers = replication.peers.lock();
        peers.role = primary.clone().map_or(Role::Primary, Role::Replica);
        replication.set_primary(&mut peers, primary);
        drop(peers);
        replication
    }

    /// Does nothing before the role's actor has started, which is the last step of a node's start.
    pub fn tell(&self, message: RoleMessage) {
        if self.role_actor.is_open() {
            self.role_actor.send(message);
        }
    }

    /// Holds their lock until it is dropped.
    pub fn peers(&self) -> impl Deref<Target = ReplicationPeers> {
        self.peers.lock()
    }

    pub fn attach_replica(&self, client: u64, mut replica: AttachedReplica) {
        let mut peers = self.peers.lock();
        replica.needs_full_sync = peers.absent.iter().any(|it| it.needs_full_sync && it.address == replica.address);
        peers.absent.retain(|absent| absent.address != replica.address);
        peers.replicas.insert(client, replica);
    }

    /// Changes a replica's entry, and notes that it is alive.
    pub fn hear_replica(&self, client: u64, update: impl FnOnce(&mut AttachedReplica)) {
        if let Some(replica) = self.peers.lock().replicas.get_mut(&client) {
            replica.heard_ns = time::monotonic_ns();
            update(replica);
        }
    }

    /// Remembers a replica that may want to continue.
    pub fn detach_replica(&self, client: u64) {
        let peers = &mut *self.peers.lock();
        peers.alone_since_ns = time::monotonic_ns();
        let is_remembered = |it: &AttachedReplica| !it.is_member && (it.applied > 0 || it.needs_full_sync);
        let left = peers.replicas.remove(&client).filter(is_remembered);
        // A replica that has connected again may still have had its old link.
        if let Some(left) = left.filter(|left| peers.replicas.values().all(|other| other.address != left.address)) {
            peers.absent.drain(..peers.absent.len().saturating_sub(ABSENT_MAX - 1));
            peers.absent.push(left);
        }
    }

    /// Keeps the whole log for the other nodes of the group. Until they are heard, they may lack anything.
    pub fn expect_members(&self) {
        self.peers.lock().slowest_member = Some(LogEnd::default());
    }

    /// Learns how much of the log the other nodes of the group need.
    pub fn note_group(&self, view: &GroupView) {
        self.peers.lock().slowest_member = view.shortest_log();
    }

    /// The data has come from another process, and no append-only file holds it.
    pub fn await_base(&self) {
        self.awaits_base.store(true, Ordering::Release);
    }

    /// The check of the request path. Only `Store::awaits_base` notices that the base is whole.
    #[inline]
    pub fn may_await_base(&self) -> bool {
        self.awaits_base.load(Ordering::Acquire)
    }

    pub fn is_flushed(&self) -> bool {
        self.is_flushed.load(Ordering::Acquire)
    }

    /// Forgets what was known of the data that the link of `epoch` replaces. `is_flush` if no snapshot takes its place yet.
    pub fn forget_data(&self, epoch: u64, is_flush: bool) {
        self.is_flushed.store(is_flush, Ordering::Release);
        if !is_flush {
            self.old_data.set_absent(false);
        }
        self.note_current(epoch, None);
        self.update_upstream(epoch, |upstream| upstream.needs_repair = false);
        self.local_expiries.lock().clear();
    }

    /// When the keys expire that clients have written on this replica.
    pub fn local_expiries(&self) -> impl Deref<Target = BTreeMap<LocalKey, i64>> {
        self.local_expiries.lock()
    }

    /// Takes those times over from the node that this one replaces.
    pub fn take_local_expiries(&self, former: &Self) {
        let expiries = std::mem::take(&mut *former.local_expiries.lock());
        *self.local_expiries.lock() = expiries;
    }

    /// `None` if the key is gone, or no longer expires.
    pub fn note_local_expiry(&self, key: LocalKey, at_ms: Option<i64>) {
        match at_ms {
            Some(at_ms) => self.local_expiries.lock().insert(key, at_ms),
            None => self.local_expiries.lock().remove(&key),
        };
    }

    /// An upper bound on the age of the oldest write that this replica lacks.
    pub fn lag_ms(&self) -> Option<i64> {
        let current_at_ms = self.current_at_ms.load(Ordering::Acquire);
        monotonic_ms().checked_sub(current_at_ms)
    }

    /// Notes that this replica has every write that the primary of `epoch` had at `at_ms`.
    pub fn note_current(&self, epoch: u64, at_ms: Option<i64>) {
        self.update_upstream(epoch, |_| self.current_at_ms.store(at_ms.unwrap_or(i64::MIN), Ordering::Release));
    }

    #[inline]
    pub fn is_replica(&self) -> bool {
        self.is_replica.load(Ordering::Acquire)
    }

    /// Whether the link to the primary is applying commands, and so does not read. On a primary: whether a new epoch
    /// waits for a long command.
    pub fn is_applying(&self) -> bool {
        self.applying_epoch.load(Ordering::Relaxed) == self.epoch()
    }

    pub fn note_applying(&self, epoch: Option<u64>) {
        self.applying_epoch.store(epoch.unwrap_or(0), Ordering::Relaxed);
    }

    /// Counts the changes of role or primary.
    pub fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Names the epoch of the group that the next link follows. Only the role's actor may: see `clippy.toml`.
    pub fn claim_epoch(&self, claim: Option<MemberClaim>) {
        self.peers.lock().member = claim;
    }

    /// Gives the role's machine an event, and publishes the result. Only the role's actor may: see `clippy.toml`.
    pub fn advance_role(&self, event: RoleEvent) -> Vec<RoleAction> {
        let mut peers = self.peers.lock();
        let actions = peers.role.on(event);
        for action in &actions {
            if let RoleAction::Follow(primary) = action {
                let unknown = || HostPort { host: "?".to_owned(), port: 0 };
                self.set_primary(&mut peers, Some(primary.clone().unwrap_or_else(unknown)));
            } else if *action == RoleAction::TakeWrites {
                self.set_primary(&mut peers, None);
            }
        }
        assert_eq!(self.is_replica(), peers.role.is_replica(), "the request path reads the machine's role");
        actions
    }

    /// Starts a new epoch.
    fn set_primary(&self, peers: &mut ReplicationPeers, primary: Option<HostPort>) {
        let now_ns = time::monotonic_ns();
        self.is_replica.store(primary.is_some(), Ordering::Release);
        self.is_flushed.fetch_and(primary.is_some(), Ordering::AcqRel);
        if primary.is_none() {
            self.old_data.set_absent(false);
        }
        let was_up = peers.upstream.is_some() && !peers.is_link_down();
        let lost_ns = if was_up { Some(now_ns) } else { peers.upstream.as_ref().and_then(|old| old.lost_ns) };
        // A replica that gets another primary may hold the last copy, and Sentinel would send it to an empty server too.
        let first = if self.epoch() == 0 { Provenance::Unknown } else { Provenance::Released };
        let provenance = peers.upstream.as_ref().map_or(first, |old| old.provenance);
        peers.upstream = primary.map(|address| Upstream {
            address,
            stage: UpstreamStage::Down,
            is_ours: None,
            dropped: Verdict::default(),
            needs_repair: false,
            repaired_ns: None,
            refusal: String::new(),
            provenance,
            heard_ns: now_ns,
            fed_ns: now_ns,
            in_step_ns: now_ns,
            lost_ns,
            pending: 0,
            attempts: (0, 0),
        });
        peers.uptime.note(false);
        peers.alone_since_ns = now_ns;
        self.current_at_ms.store(i64::MIN, Ordering::Release);
        self.asked_at.store(0, Ordering::Relaxed);
        self.epoch.fetch_add(1, Ordering::AcqRel);
    }

    /// Changes what is known of the primary, unless `epoch` is over.
    pub fn update_upstream(&self, epoch: u64, update: impl FnOnce(&mut Upstream)) {
        let peers = &mut *self.peers.lock();
        if let Some(upstream) = peers.upstream.as_mut().filter(|_| self.epoch() == epoch) {
            update(upstream);
            peers.uptime.note(upstream.stage == UpstreamStage::Connected);
        }
    }
}
