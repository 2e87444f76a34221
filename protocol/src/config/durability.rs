//! What `group-durability` means on a node.

use super::settings::ConfigValues;
use super::table::ConfigKey;

/// What the replies in a group wait for, weakest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupDurability {
    /// For no other node.
    #[default]
    Async,
    /// Until a majority of the members has the write in its append-only file.
    Replicated,
    /// Until a majority of the members has synced the write.
    Quorum,
}

impl GroupDurability {
    /// The value as the configuration writes it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Async => "async",
            Self::Replicated => "replicated",
            Self::Quorum => "quorum",
        }
    }

    /// The value with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        [Self::Async, Self::Replicated, Self::Quorum].into_iter().find(|durability| durability.name() == name)
    }

    /// Whether a failover keeps every acknowledged write.
    #[must_use]
    #[inline]
    pub fn waits_for_members(self) -> bool {
        self != Self::Async
    }
}

/// What the meaning of `group-durability` depends on, besides the directives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurabilityFacts {
    /// The map of the node's group says `quorum`.
    pub is_quorum_agreed: bool,
    /// The group may have nodes of a release without `replicated`.
    pub is_upgrade_open: bool,
    /// The node has run without an append-only file, and has no complete one yet.
    pub lacks_log: bool,
    /// The cluster has two nodes. It can neither replace one that fails, nor agree to go on without it.
    pub has_two_nodes: bool,
}

impl ConfigValues {
    pub(super) fn group_durability(&self) -> GroupDurability {
        self.durability_with(self.durability_facts)
    }

    /// Whether the node has `replicated`, or will once nothing in [`DurabilityFacts`] stands in the way.
    #[must_use]
    pub fn asks_for_replication(&self) -> bool {
        let facts =
            DurabilityFacts { is_quorum_agreed: self.durability_facts.is_quorum_agreed, ..DurabilityFacts::default() };
        self.durability_with(facts) == GroupDurability::Replicated
    }

    fn durability_with(&self, facts: DurabilityFacts) -> GroupDurability {
        let DurabilityFacts { is_quorum_agreed, is_upgrade_open, lacks_log, has_two_nodes } = facts;
        match GroupDurability::named(self.choice(ConfigKey::GroupDurability)) {
            Some(GroupDurability::Replicated) if is_upgrade_open => GroupDurability::Quorum,
            Some(chosen) => chosen,
            None if is_quorum_agreed || !self.is_sharded() => GroupDurability::Quorum,
            None if is_upgrade_open || lacks_log || has_two_nodes || !self.on(ConfigKey::AppendOnly) => {
                GroupDurability::Async
            }
            None => GroupDurability::Replicated,
        }
    }
}
