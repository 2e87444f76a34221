//! Whether a write would commit on a node now, and if not, why. Each node judges itself, and its beacon has the verdict.
//! Elections, the status and the health checks all read it from there.

use super::names::NodeId;
use simurgh_protocol::config::GroupDurability;

/// Why a node commits no writes as the primary, or would commit none if it were elected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`describe` has the meaning of each variant")]
pub enum Hindrance {
    Loading,
    Stopping,
    LogFails,
    LogHangs,
    Script,
    SnapshotFails,
    Unreachable,
    NoQuorum,
}

impl Hindrance {
    /// Its word in INFO.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Loading => "loading",
            Self::Stopping => "stopping",
            Self::LogFails => "log-fails",
            Self::LogHangs => "log-hangs",
            Self::Script => "script",
            Self::SnapshotFails => "snapshot-fails",
            Self::Unreachable => "unreachable",
            Self::NoQuorum => "no-quorum",
        }
    }

    /// Completes a sentence that begins with the node's name.
    #[must_use]
    pub fn describe(self) -> &'static str {
        match self {
            Self::Loading => "loads its data",
            Self::Stopping => "is stopping",
            Self::LogFails => "cannot write its append-only file",
            Self::LogHangs => "waits for its disk to sync the append-only file",
            Self::Script => "is busy with a script",
            Self::SnapshotFails => "refuses writes after a failed snapshot or checkpoint",
            Self::Unreachable => "cannot be followed by the members",
            Self::NoQuorum => "has too few members that acknowledge",
        }
    }

    /// Whether the cause is in the other nodes or on the way to them. A write that needs no quorum is still taken then.
    #[must_use]
    pub fn concerns_members(self) -> bool {
        matches!(self, Self::Unreachable | Self::NoQuorum)
    }

    /// Whether the node cannot acknowledge as a member either.
    pub(super) fn stops_copy(self) -> bool {
        !self.concerns_members() && self != Self::SnapshotFails
    }

    /// Whether the disk has refused a write. The next attempt may succeed.
    pub(super) fn is_refusal_of_disk(self) -> bool {
        matches!(self, Self::LogFails | Self::SnapshotFails)
    }

    /// Whether the node can sync no record.
    pub(super) fn stops_disk(self) -> bool {
        matches!(self, Self::LogFails | Self::LogHangs)
    }

    /// Whether the node cannot even send its last writes to a successor.
    pub(super) fn is_stuck(self) -> bool {
        matches!(self, Self::LogHangs | Self::Script)
    }
}

/// The directives that decide which writes are kept. They apply to the whole group once their node is the primary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SafetySettings {
    /// `group-durability`.
    pub durability: GroupDurability,
    /// `maxmemory`.
    pub memory_bytes_max: u64,
    /// `maxmemory-policy` is not `noeviction`.
    pub may_evict: bool,
    /// `min-replicas-to-write`.
    pub replicas_min: u64,
}

impl SafetySettings {
    /// Each directive with its value.
    pub(super) fn directives(self) -> [(&'static str, String); 4] {
        [
            ("group-durability", self.durability.name().to_owned()),
            ("maxmemory", self.memory_bytes_max.to_string()),
            ("maxmemory-policy", if self.may_evict { "one that evicts" } else { "noeviction" }.to_owned()),
            ("min-replicas-to-write", self.replicas_min.to_string()),
        ]
    }
}

/// The part of a beacon that version 3 of the protocol lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Condition {
    pub hindrance: Option<Hindrance>,
    /// It applies the stream and does not read its link, so the link's silence says nothing about the primary. On a primary: a long
    /// command holds up its links or its new epoch.
    pub is_applying: bool,
    /// Its messages for Raft wait for `cluster/state`.
    pub is_saving: bool,
    /// Writing that file takes more than half of the timeout.
    pub has_slow_saves: bool,
    pub safety: Option<SafetySettings>,
    /// Its copy may lack writes that it has acknowledged, so its promise does not count in an election.
    pub has_lost_writes: bool,
    /// Its copy may lack what it has acknowledged without a sync, in this epoch or an earlier one.
    pub unsure_epoch: Option<u64>,
    /// A primary may still read by a lease that this node has granted.
    pub has_open_grant: bool,
    /// `appendonly no`.
    pub is_cache: bool,
    /// On a primary: it has no write or read that waits for a commit.
    pub is_idle: bool,
    /// On a node outside any cluster: the id that it has given up.
    pub former_id: Option<NodeId>,
    /// What decides which of two clusters joins the other.
    pub weight: Option<ClusterWeight>,
}

/// What a node tells about its whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClusterWeight {
    /// The slots that have an owner.
    pub slots: usize,
    /// None of its nodes is known to have keys.
    pub is_empty: bool,
}

/// Writes and a stop wait at most this many timeouts for a successor to catch up.
pub const HANDOVER_TIMEOUTS: u64 = 2;

/// An order for a switchover gets an error after this many timeouts.
pub(super) const SWITCHOVER_TIMEOUTS: u64 = 2 * HANDOVER_TIMEOUTS;

/// After this time without progress, a node reports a hindrance.
#[must_use]
pub fn stall_ms(timeout_ms: u64) -> u64 {
    // While a primary prepares a snapshot it sends a byte only each second.
    2 * timeout_ms.max(1000)
}
