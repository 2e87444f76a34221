//! The ids and addresses of a group, and the way in which logs are compared.

use simurgh_protocol::config::HostPort;
use std::collections::BTreeSet;
use std::fmt;

/// The group's port lies this far above the client port, unless it is set.
const PORT_DISTANCE: u16 = 10_000;
const NAME_BYTES_MAX: usize = 255;

/// Group ids and epochs have 48 bits, so that both fit into a replication id beside an offset.
pub(super) const NUMBER_END: u64 = 1 << 48;

/// A node together with its disk. A node that loses data gets a new id, and keeps its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(pub u64);

impl NodeId {
    /// Raft reserves 0.
    #[must_use]
    pub fn from_random(random: u64) -> Self {
        Self(random.max(1))
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:016x}", self.0)
    }
}

/// The nodes whose copies count.
pub type Members = BTreeSet<NodeId>;

/// Drawn when a group forms. A cluster has the id of its first group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupId(pub u64);

impl fmt::Display for GroupId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:012x}", self.0)
    }
}

impl GroupId {
    pub(super) fn from_random(random: u64) -> Self {
        Self(random % NUMBER_END)
    }
}

/// The finaliser of SplitMix64, which makes related numbers look unrelated.
pub(super) fn mix(number: u64) -> u64 {
    let mixed = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Whether a name or a host can stand in INFO, in a log line and in Sentinel's events.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".:_-[]".contains(&byte);
    (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Where a node is reached.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeAddress {
    /// A host name or an IP address.
    pub host: String,
    /// The port for clients and for the change stream.
    pub port: u16,
    /// The port for messages between nodes.
    pub group_port: u16,
}

impl NodeAddress {
    /// The usual group port for a client port.
    #[must_use]
    pub fn usual_group_port(port: u16) -> Option<u16> {
        port.checked_add(PORT_DISTANCE).filter(|_| port != 0)
    }

    /// Reads `host:port` or `host:port@group-port`. An IPv6 address may stand in brackets.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (client, group_port) = text.split_once('@').map_or((text, None), |(client, port)| (client, Some(port)));
        let (host, port) = client.rsplit_once(':')?;
        let host = host.strip_circumfix('[', ']').unwrap_or(host);
        let port = port.parse().ok()?;
        let group_port = group_port.map_or(Self::usual_group_port(port), |port| port.parse().ok())?;
        (is_valid_name(host) && port != 0 && group_port != 0).then(|| Self { host: host.to_owned(), port, group_port })
    }

    /// The address for clients.
    #[must_use]
    pub fn for_clients(&self) -> HostPort {
        HostPort { host: self.host.clone(), port: self.port }
    }
}

impl fmt::Display for NodeAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

/// The end of a node's log. The greater end wins an election: the later epoch first, then the higher offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// The epoch in which the last byte was written. 0 for data from before the group.
    pub epoch: u64,
    /// The offset in the change stream.
    pub offset: u64,
}

impl LogEnd {
    /// No peer finds anything missing from a log with this end.
    pub(super) const UNKNOWN: Self = Self { epoch: u64::MAX, offset: u64::MAX };

    /// Whether this log is shorter than one that was once synced. Before its first epoch, a node has acknowledged nothing.
    pub(super) fn lacks(self, synced: Self) -> bool {
        synced.epoch > 0 && self < synced
    }
}

/// The end of a log, with the group that its replication id names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPlace {
    /// A random number if no group has written the log.
    pub group: GroupId,
    /// The end.
    pub end: LogEnd,
}

/// Where an epoch begins in the change stream. This is the epoch's replication id, so each mark in the append-only file says
/// in which epoch it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochStart {
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: u64,
    /// The bytes of the stream that belong to earlier epochs.
    pub offset: u64,
}

impl EpochStart {
    /// Forty hexadecimal digits.
    #[must_use]
    pub fn replication_id(self) -> String {
        format!("{:012x}{:012x}{:016x}", self.group.0 % NUMBER_END, self.epoch % NUMBER_END, self.offset)
    }

    /// Reads any replication id. Only the group tells whether the rest has a meaning.
    #[must_use]
    pub fn parse(id: &str) -> Option<Self> {
        let number = |digits| u64::from_str_radix(id.get(digits)?, 16).ok();
        Some(Self { group: GroupId(number(0..12)?), epoch: number(12..24)?, offset: number(24..40)? })
    }

    /// The place `offset` of the stream that has this id.
    #[must_use]
    pub fn at(self, offset: u64) -> LogPlace {
        LogPlace { group: self.group, end: LogEnd { epoch: self.epoch, offset } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_people_write_them() {
        let parts = |text| NodeAddress::parse(text).map(|found| (found.host, found.port, found.group_port));
        assert_eq!(parts("db-1.example:6379"), Some(("db-1.example".into(), 6379, 16379)));
        assert_eq!(parts("[::1]:7000@7100"), Some(("::1".into(), 7000, 7100)));
        for text in ["host", "host:0", "host:60000", ":6379", "a,b:6379", "host:6379@", "host:6379@0"] {
            assert_eq!(parts(text), None, "{text}");
        }
    }

    #[test]
    fn a_replication_id_holds_its_epoch() {
        let start = EpochStart { group: GroupId(0xabc), epoch: 17, offset: 1 << 50 };
        assert_eq!(start.replication_id().len(), 40);
        assert_eq!(EpochStart::parse(&start.replication_id()), Some(start));
    }
}
