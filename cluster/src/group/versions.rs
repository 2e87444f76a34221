//! The versions of the protocol of groups. `docs/decisions/0015-versions-of-a-group.md` says how nodes agree on one.

use std::fmt;

/// A version of the messages, of the entries of Raft's log, and of the file that stores them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProtocolVersion(pub u8);

impl ProtocolVersion {
    /// Stored logs may have entries of this version and the next, whose effects differ.
    pub(super) const V3: Self = Self(3);
    pub(super) const V4: Self = Self(4);
    pub(super) const V6: Self = Self(6);
    pub(super) const V7: Self = Self(7);

    /// Whether all nodes that speak it keep the rules of `group-durability replicated`.
    #[must_use]
    pub fn has_replicated(self) -> bool {
        self >= Self::V7
    }

    /// Whether this release no longer speaks it. Only a stored state or a node of the previous release puts it in force.
    pub(super) fn is_retired(self) -> bool {
        self < VersionRange::OFFERED.oldest
    }
}

impl fmt::Display for ProtocolVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The versions that a node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionRange {
    /// A node without a group speaks this version.
    pub oldest: ProtocolVersion,
    /// A group moves to this version when an operator finishes its upgrade.
    pub newest: ProtocolVersion,
}

impl VersionRange {
    /// What a server of this release offers.
    pub const OFFERED: Self = Self { oldest: ProtocolVersion::V6, newest: ProtocolVersion::V7 };

    pub(super) fn contains(self, version: ProtocolVersion) -> bool {
        (self.oldest..=self.newest).contains(&version)
    }

    /// The versions in both ranges, if there are any.
    pub(super) fn shared_with(self, other: Self) -> Option<Self> {
        let oldest = self.oldest.max(other.oldest);
        let newest = self.newest.min(other.newest);
        (oldest <= newest).then_some(Self { oldest, newest })
    }
}

impl Default for VersionRange {
    fn default() -> Self {
        Self::OFFERED
    }
}

impl fmt::Display for VersionRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.oldest == self.newest {
            write!(formatter, "version {}", self.oldest)
        } else {
            write!(formatter, "versions {} to {}", self.oldest, self.newest)
        }
    }
}
