//! The directives of cluster mode.

use super::settings::ConfigValues;
use super::table::ConfigKey;

/// What holds on a node with `cluster-enabled yes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// `cluster-allow-cross-slot`.
    pub allows_cross_slot: bool,
    /// `cluster-databases`.
    pub databases: u32,
}

impl ConfigValues {
    pub(super) fn cluster(&self) -> Option<ClusterConfig> {
        self.on(ConfigKey::ClusterEnabled).then(|| ClusterConfig {
            allows_cross_slot: self.on(ConfigKey::ClusterAllowCrossSlot),
            databases: self.number(ConfigKey::ClusterDatabases),
        })
    }

    /// Why `cluster-enabled` stops the start. The nodes of a Redis Cluster must not each claim all slots for themselves.
    pub(super) fn cluster_refusal(&self) -> Option<&'static str> {
        (self.on(ConfigKey::ClusterEnabled) && self.words(ConfigKey::GroupPeers).is_empty()).then_some(
            "sharding is not built yet. With group-peers, one group serves all slots; set it to no for a single server",
        )
    }
}
