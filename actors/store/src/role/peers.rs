//! A node's role, its primary and its replicas, as commands and INFO read them.

use simurgh_cluster::replication::MemberClaim;
use simurgh_cluster::role::Role;
use simurgh_kernel::time::{self, seconds_since};
use simurgh_protocol::config::HostPort;
use std::collections::BTreeMap;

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
    /// Why this node takes no more of the primary's data. Empty if it does.
    pub refusal: String,
}

impl Upstream {
    /// A primary that this node has not tried to reach yet.
    pub fn new(address: HostPort, lost_ns: Option<u64>) -> Self {
        let now_ns = time::monotonic_ns();
        Self {
            address,
            stage: UpstreamStage::Down,
            heard_ns: now_ns,
            fed_ns: now_ns,
            in_step_ns: now_ns,
            lost_ns,
            pending: 0,
            attempts: (0, 0),
            refusal: String::new(),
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
    pub fn note(&mut self, is_up: bool) {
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

/// The peers of a node. Only the holder of the [`RolePublisher`](super::RolePublisher) changes them.
#[derive(Debug, Default)]
pub struct ReplicationPeers {
    pub(super) role: Role,
    /// The link of a role that is no primary. In the idle role its address is `?:0`.
    pub upstream: Option<Upstream>,
    /// In a group, the epoch that the link follows.
    pub member: Option<MemberClaim>,
    pub uptime: LinkUptime,
    /// By client id.
    pub replicas: BTreeMap<u64, AttachedReplica>,
    /// Replicas that may return, oldest first.
    pub absent: Vec<AttachedReplica>,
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
