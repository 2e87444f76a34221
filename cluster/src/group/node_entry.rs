//! A node as the others know it.

use super::names::{NodeAddress, is_valid_name};

/// A name that RFC 2606 reserves.
pub(super) const UNKNOWN_HOST: &str = "unknown.invalid";
/// The longest text among a node's announcements.
const TEXT_BYTES_MAX: usize = 256;

/// A node's entry in the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEntry {
    /// Unique in the cluster.
    pub name: String,
    /// Where other nodes reach it.
    pub address: NodeAddress,
    /// `group-sentinel-port`, or 0.
    pub sentinel_port: u16,
    /// It votes and holds no data.
    pub is_arbiter: bool,
    /// What else it tells about itself.
    pub announced: Announced,
}

/// Directives that other nodes need to know. A text is empty and a port is 0 if it is not set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announced {
    /// `availability-zone`.
    pub zone: String,
    /// `cluster-announce-hostname`.
    pub hostname: String,
    /// `cluster-announce-human-nodename`.
    pub human_name: String,
    /// `cluster-announce-client-ipv4`.
    pub client_ipv4: String,
    /// `cluster-announce-client-ipv6`.
    pub client_ipv6: String,
    /// The port for clients without TLS, if it is not the one of the address.
    pub port: u16,
    /// The same for clients with TLS.
    pub tls_port: u16,
    /// The port of the address speaks TLS.
    pub is_address_tls: bool,
    /// `cluster-allow-replica-migration`: its group joins the one that takes its last slot.
    pub follows_last_slot: bool,
    /// `cluster-replica-no-failover`.
    pub refuses_failover: bool,
}

impl Announced {
    /// Whether a text can stand in CLUSTER NODES and in a redirect.
    #[must_use]
    pub fn is_valid_text(text: &str) -> bool {
        text.len() <= TEXT_BYTES_MAX && !text.chars().any(|letter| letter.is_control() || " ,".contains(letter))
    }
}

impl NodeEntry {
    pub(super) fn is_valid(&self) -> bool {
        let Announced { zone, hostname, human_name, client_ipv4, client_ipv6, .. } = &self.announced;
        is_valid_name(&self.name)
            && is_valid_name(&self.address.host)
            && [zone, hostname, human_name, client_ipv4, client_ipv6].iter().all(|text| Announced::is_valid_text(text))
    }

    /// The nodes that may fail together have this in common.
    pub(super) fn zone_or_host(&self) -> &str {
        if self.announced.zone.is_empty() { &self.address.host } else { &self.announced.zone }
    }

    /// This entry with nothing that a node or a client could connect to.
    pub(super) fn without_address(&self) -> Self {
        let mut entry = self.clone();
        entry.address.host = UNKNOWN_HOST.to_owned();
        entry.announced.hostname.clear();
        entry.announced.client_ipv4.clear();
        entry.announced.client_ipv6.clear();
        entry
    }

    /// The port for clients with or without TLS, if the node has one.
    #[must_use]
    pub fn client_port(&self, is_tls: bool) -> Option<u16> {
        let announced = if is_tls { self.announced.tls_port } else { self.announced.port };
        Some(announced)
            .filter(|port| *port != 0)
            .or((is_tls == self.announced.is_address_tls).then_some(self.address.port))
    }
}
