//! How long a group bears with a node, by what it has promised.
//!
//! Where replies wait for a quorum, a failover loses nothing and a stalled node stops all writes, so the group acts within seconds.
//! In an asynchronous cluster a failover loses writes and a stalled replica stops none, so the group waits as Redis does.
//! With `replicated`, a silent node is given up as quickly as with a quorum. A slow sync or a long script gets the patience of an
//! asynchronous cluster: no reply waits for a sync, and a client would repeat its script on the successor.

use super::condition::stall_ms;
use simurgh_protocol::config::{Config, GroupDurability};

/// A primary that hears too few nodes for this many timeouts steps down, so that its clients look elsewhere.
const ALONE_TIMEOUTS: u64 = 3;
/// A sync that ends within this time is only slow. A group with a quorum acts earlier if quick nodes can take over.
const SLOW_SYNC_MS: u64 = 5000;
/// Replacing the state file may wait for an earlier write, and each takes two syncs.
const SYNCS_PER_SAVE: u64 = 4;
/// A script that ends within this time is only long.
const LONG_SCRIPT_MS: u64 = 60_000;
/// Redis adds its default `repl-ping-replica-period` to the age that a replica may have.
const PING_PERIOD_MS: u64 = 10_000;

/// What decides whether a group may go on with one copy. The planner acts on it, and a status predicts by it.
#[derive(Clone, Copy, Debug)]
pub struct GroupShape {
    /// The group's nodes, without arbiters.
    pub data_nodes: usize,
    /// All nodes of its cluster.
    pub cluster_nodes: usize,
    /// Its primary is part of an asynchronous cluster.
    pub is_asynchronous: bool,
    /// Its primary has `group-durability replicated`.
    pub is_replicated: bool,
    /// Its primary has `min-replicas-to-write`.
    pub needs_replica: bool,
}

impl GroupShape {
    /// A group goes on with one copy if it has two data nodes and a third node votes, or if it is part of a cluster
    /// that waits for no quorum.
    #[must_use]
    pub fn may_go_alone(self) -> bool {
        let is_pair = self.data_nodes == 2 && self.cluster_nodes > 2;
        // A `replicated` primary with `min-replicas-to-write` goes on alone too, and then refuses writes.
        let is_replicated = self.is_replicated && (is_pair || self.cluster_nodes > self.data_nodes);
        is_replicated || (!self.needs_replica && (is_pair || self.is_asynchronous))
    }

    /// Whether a commit shall need every member. That needs the freedom to drop a member, which `min-replicas-to-write` takes away.
    #[must_use]
    pub fn wants_unanimity(self) -> bool {
        self.is_asynchronous && self.may_go_alone()
    }
}

/// The rules of one node.
#[derive(Clone, Copy, Debug, Default)]
pub struct FailoverRules {
    /// The node is part of an asynchronous cluster.
    pub is_asynchronous: bool,
    /// The node has `group-durability replicated`.
    pub is_replicated: bool,
    /// `group-timeout-ms`.
    pub timeout_ms: u64,
    /// For how long a silent primary keeps its role.
    pub failover_ms: u64,
    /// `cluster-replica-validity-factor`.
    pub validity_factor: u64,
}

impl FailoverRules {
    /// The rules that these directives choose.
    #[must_use]
    pub fn of(config: &Config) -> Self {
        let cluster = config.cluster.as_ref();
        Self {
            is_asynchronous: cluster.is_some_and(|cluster| cluster.is_sharded)
                && config.group_durability == GroupDurability::Async,
            is_replicated: config.group_durability == GroupDurability::Replicated,
            timeout_ms: config.group_timeout_ms,
            failover_ms: cluster.map_or(config.group_timeout_ms, |cluster| cluster.failover_ms),
            validity_factor: cluster.map_or(0, |cluster| cluster.validity_factor),
        }
    }

    /// Whether the node bears with slow disks, long scripts and stops as Redis's users expect.
    #[must_use]
    pub fn is_patient(self) -> bool {
        self.is_asynchronous || self.is_replicated
    }

    /// For how long a node keeps its duty while it hears too few others.
    pub(super) fn alone_ms(self) -> u64 {
        (ALONE_TIMEOUTS * self.timeout_ms).max(self.failover_ms)
    }

    /// For how long a node keeps its duty while it cannot write its state file.
    pub(super) fn save_ms(self, is_failing: bool) -> u64 {
        if self.is_patient() && !is_failing { self.slow_save_ms() } else { self.alone_ms() }
    }

    /// A save that ends within this time is only slow.
    pub(super) fn slow_save_ms(self) -> u64 {
        SYNCS_PER_SAVE * self.give_up_ms().max(SLOW_SYNC_MS)
    }

    /// A sync of the log that takes longer is a hindrance.
    #[must_use]
    pub fn sync_ms(self) -> u64 {
        if self.is_patient() { self.give_up_ms().max(SLOW_SYNC_MS) } else { stall_ms(self.timeout_ms) }
    }

    /// After this time without progress, the group goes on without a node.
    pub(super) fn give_up_ms(self) -> u64 {
        self.stalled_ms_max().max(self.failover_ms)
    }

    /// The same without regard to the node timeout.
    pub(super) fn stalled_ms_max(self) -> u64 {
        stall_ms(self.timeout_ms) * 3 / 2
    }

    /// For how long a primary that is busy with a script keeps its role. If the script `may_be_repeated` after it has deposed
    /// another primary, a further failover would not help.
    #[must_use]
    pub fn script_ms(self, may_be_repeated: bool) -> u64 {
        self.give_up_ms() + if self.is_patient() || may_be_repeated { LONG_SCRIPT_MS } else { 0 }
    }

    /// For how long a silent replica of an asynchronous cluster keeps its right to take over, while nobody waits for a commit.
    pub(super) fn validity_ms(self) -> u64 {
        match self.validity_factor {
            0 => u64::MAX,
            factor => factor.saturating_mul(self.failover_ms).saturating_add(PING_PERIOD_MS),
        }
    }

    /// Whether a replica that has restarted must follow its primary before it may replace it. Only the primary knows what it has missed.
    pub(super) fn doubts_restarted_replica(self) -> bool {
        self.is_asynchronous && self.validity_factor != 0
    }
}
