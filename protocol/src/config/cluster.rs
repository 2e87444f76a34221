//! The directives of cluster mode.

use super::durability::GroupDurability;
use super::settings::{ConfigSource, ConfigValues, Given};
use super::table::ConfigKey;

/// What holds on a node with `cluster-enabled yes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// `cluster-allow-cross-slot`.
    pub allows_cross_slot: bool,
    /// `cluster-databases`.
    pub databases: u32,
    /// The node is meant for a cluster of several groups.
    pub is_sharded: bool,
    /// `cluster-node-timeout` where it applies, and never less than `group-timeout-ms`.
    pub failover_ms: u64,
    /// `cluster-replica-validity-factor`.
    pub validity_factor: u64,
    /// `cluster-slot-stats-enabled`.
    pub keeps_slot_stats: bool,
}

impl ConfigValues {
    pub(super) fn cluster(&self) -> Option<ClusterConfig> {
        self.on(ConfigKey::ClusterEnabled).then(|| ClusterConfig {
            allows_cross_slot: self.on(ConfigKey::ClusterAllowCrossSlot),
            databases: self.number(ConfigKey::ClusterDatabases),
            is_sharded: self.is_sharded(),
            validity_factor: self.number(ConfigKey::ClusterReplicaValidityFactor),
            failover_ms: self.failover_ms(self.group_durability()),
            keeps_slot_stats: self.on(ConfigKey::ClusterSlotStatsEnabled),
        })
    }

    /// For how long a silent primary keeps its role under `durability`.
    #[must_use]
    pub fn failover_ms(&self, durability: GroupDurability) -> u64 {
        let is_set = |key| *self.origin(key) != ConfigSource::Default;
        let waits_as_redis = self.is_sharded() && !durability.waits_for_members() && !is_set(ConfigKey::GroupTimeoutMs);
        let has_node_timeout =
            self.on(ConfigKey::ClusterEnabled) && (is_set(ConfigKey::ClusterNodeTimeout) || waits_as_redis);
        let node_timeout_ms: u64 = if has_node_timeout { self.number(ConfigKey::ClusterNodeTimeout) } else { 0 };
        node_timeout_ms.min(u32::MAX.into()).max(self.number(ConfigKey::GroupTimeoutMs))
    }

    pub(super) fn is_sharded(&self) -> bool {
        self.on(ConfigKey::ClusterEnabled)
            && (self.words(ConfigKey::GroupPeers).is_empty() || self.number::<u32>(ConfigKey::ClusterGroups) > 1)
    }

    /// The value of `key` that is in force, as `CONFIG GET` answers it.
    pub fn text_in_force(&self, key: ConfigKey) -> Vec<u8> {
        let cluster = (key == ConfigKey::ClusterNodeTimeout).then(|| self.cluster()).flatten();
        cluster.map_or_else(|| self.text(key), |cluster| cluster.failover_ms.to_string().into_bytes())
    }

    /// Turns `tls-replication` on for a node of a cluster that speaks only TLS, unless it is set. Its peers could not reach it otherwise.
    pub fn imply_tls_replication(&mut self) {
        let speaks_only_tls = self.on(ConfigKey::TlsCluster) && self.number::<u16>(ConfigKey::Port) == 0;
        let is_unset = *self.origin(ConfigKey::TlsReplication) == ConfigSource::Default;
        if self.on(ConfigKey::ClusterEnabled) && speaks_only_tls && is_unset {
            let origin = self.origin(ConfigKey::TlsCluster).clone();
            self.put(ConfigKey::TlsReplication, Given::Whole(b"yes"), origin).expect("a switch takes yes");
        }
    }
}
