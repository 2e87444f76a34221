//! A group as cluster clients see it: one shard whose primary serves all slots. These are the replies of CLUSTER.

use super::view::{GroupState, GroupView, NodeHealth, NodeRole, NodeView};
use crate::ownership::{MemberAddress, RoutingError};
use crate::slot::HashSlot;
use simurgh_protocol::Reply;

const LAST_SLOT: u16 = HashSlot::COUNT - 1;

/// Forty hexadecimal digits. Tools show only the first eight, so the number is repeated instead of padded.
#[must_use]
pub fn cluster_id(number: u64) -> String {
    format!("{number:016x}{number:016x}{:08x}", number >> 32)
}

/// The map of slots that follows from a view.
#[derive(Clone, Copy, Debug)]
pub struct SlotMap<'a>(pub &'a GroupView);

impl<'a> SlotMap<'a> {
    /// The address for `-MOVED`. `None` while no other node is known to serve the slots.
    #[must_use]
    pub fn target(self) -> Option<MemberAddress> {
        let address = &self.serving().filter(|primary| primary.id != self.0.own_id)?.entry.address;
        // Clients split at the last colon, and Redis puts no brackets around an IPv6 address.
        Some(format!("{}:{}", address.host, address.port).into())
    }

    /// Whether a primary may be known soon, because this node hears a majority.
    #[must_use]
    pub fn may_get_target(self) -> bool {
        matches!(self.0.state, GroupState::Ok | GroupState::Degraded | GroupState::NoPrimary)
    }

    fn serving(self) -> Option<&'a NodeView> {
        self.0.primary().filter(|primary| primary.health != NodeHealth::Down && self.may_get_target())
    }

    /// The newest primary. It keeps the slots until its successor is appointed.
    fn owner(self) -> Option<&'a NodeView> {
        self.0.node(self.0.last_primary?)
    }

    /// A node without a majority may have an old map. An error makes clients ask the next node.
    fn known_owner(self) -> Result<&'a NodeView, RoutingError> {
        self.owner().filter(|_| self.may_get_target()).ok_or(RoutingError::Down)
    }

    /// The nodes with data. An arbiter serves no client, so the other nodes do not list it.
    fn data_nodes(self) -> impl Iterator<Item = &'a NodeView> {
        self.0.nodes.iter().filter(|node| node.role != NodeRole::Arbiter)
    }

    fn replicas(self) -> impl Iterator<Item = &'a NodeView> {
        self.data_nodes().filter(move |node| Some(node.id) != self.0.last_primary)
    }

    /// CLUSTER SLOTS, without the replicas that are down or have no copy yet. Those that have only lost their link stay,
    /// because clients forget each node that is not listed, and would then know none but a dead primary.
    pub fn write_slots(self, reply: &mut Reply) -> Result<(), RoutingError> {
        let replicas = self.replicas().filter(|node| node.health != NodeHealth::Down && node.role.is_member());
        let nodes: Vec<&NodeView> = [self.known_owner()?].into_iter().chain(replicas).collect();
        reply.array(1);
        reply.array(2 + nodes.len());
        write_all_slots(reply);
        for node in nodes {
            reply.array(4);
            reply.bulk(node.entry.address.host.as_bytes());
            reply.integer(node.entry.address.port.into());
            reply.bulk(cluster_id(node.id.0).as_bytes());
            reply.map(0);
        }
        Ok(())
    }

    /// CLUSTER SHARDS. `uses_tls` says that the nodes' addresses have their TLS ports.
    pub fn write_shards(self, uses_tls: bool, reply: &mut Reply) -> Result<(), RoutingError> {
        let nodes: Vec<&NodeView> = [self.known_owner()?].into_iter().chain(self.replicas()).collect();
        reply.array(1);
        reply.map(2);
        reply.bulk(b"slots");
        reply.array(2);
        write_all_slots(reply);
        reply.bulk(b"nodes");
        reply.array(nodes.len());
        for (index, node) in nodes.into_iter().enumerate() {
            write_shard_node(node, if index == 0 { "master" } else { "replica" }, uses_tls, reply);
        }
        Ok(())
    }

    /// CLUSTER NODES.
    #[must_use]
    pub fn nodes(self) -> String {
        let mut lines: Vec<String> = self.data_nodes().map(|node| self.line(node)).collect();
        // Tools need a line for the node that they ask, also for an arbiter and for a node that has not joined yet.
        if self.data_nodes().all(|node| node.id != self.0.own_id) {
            let address = self.0.node(self.0.own_id).map_or_else(|| ":0@0".to_owned(), bus_address);
            lines.push(format!("{} {address} myself,master - 0 0 0 connected", cluster_id(self.0.own_id.0)));
        }
        lines.join("\n") + "\n"
    }

    /// CLUSTER REPLICAS: the lines of the nodes that follow `id`. The error is the text of the reply.
    pub fn replicas_of(self, id: &[u8]) -> Result<Vec<String>, String> {
        match self.data_nodes().find(|node| cluster_id(node.id.0).as_bytes() == id) {
            None => Err(format!("ERR Unknown node {}", id[..id.len().min(128)].escape_ascii())),
            Some(node) if Some(node.id) != self.0.last_primary => Err("ERR The specified node is not a master".into()),
            Some(_) => Ok(self.replicas().map(|node| self.line(node)).collect()),
        }
    }

    fn line(self, node: &NodeView) -> String {
        let owner = self.0.last_primary.filter(|owner| *owner != node.id);
        let myself = if node.id == self.0.own_id { "myself," } else { "" };
        let (role, primary, slots) = match owner {
            Some(owner) => ("slave", cluster_id(owner.0), String::new()),
            None => ("master", "-".to_owned(), format!(" 0-{LAST_SLOT}")),
        };
        let (failure, link) =
            if node.health == NodeHealth::Down { (",fail", "disconnected") } else { ("", "connected") };
        let (id, address, epoch) = (cluster_id(node.id.0), bus_address(node), self.0.epoch);
        format!("{id} {address} {myself}{role}{failure} {primary} 0 0 {epoch} {link}{slots}")
    }

    /// CLUSTER INFO.
    #[must_use]
    pub fn info(self) -> String {
        let is_up = matches!(self.0.state, GroupState::Ok | GroupState::Degraded);
        let assigned = if self.owner().is_some() { HashSlot::COUNT } else { 0 };
        let served = if is_up { assigned } else { 0 };
        let fields = [
            ("state", if is_up { "ok" } else { "fail" }.to_owned()),
            ("slots_assigned", assigned.to_string()),
            ("slots_ok", served.to_string()),
            ("slots_pfail", "0".to_owned()),
            ("slots_fail", (assigned - served).to_string()),
            ("known_nodes", self.nodes().lines().count().to_string()),
            ("size", u8::from(assigned > 0).to_string()),
            ("current_epoch", self.0.epoch.to_string()),
            ("my_epoch", self.0.epoch.to_string()),
        ];
        fields.map(|(name, value)| format!("cluster_{name}:{value}\r\n")).concat()
    }
}

fn bus_address(node: &NodeView) -> String {
    let address = &node.entry.address;
    format!("{}:{}@{}", address.host, address.port, address.group_port)
}

fn write_all_slots(reply: &mut Reply) {
    reply.integer(0);
    reply.integer(LAST_SLOT.into());
}

fn write_shard_node(node: &NodeView, role: &str, uses_tls: bool, reply: &mut Reply) {
    let address = &node.entry.address;
    let health = match node.health {
        NodeHealth::Down => "fail",
        NodeHealth::Online | NodeHealth::Syncing if node.role.is_member() => "online",
        NodeHealth::Online | NodeHealth::Syncing => "loading",
    };
    let write_text = |reply: &mut Reply, name: &str, value: &str| {
        reply.bulk(name.as_bytes());
        reply.bulk(value.as_bytes());
    };
    reply.map(7);
    write_text(reply, "id", &cluster_id(node.id.0));
    reply.bulk(if uses_tls { b"tls-port" } else { b"port" });
    reply.integer(address.port.into());
    write_text(reply, "ip", &address.host);
    write_text(reply, "endpoint", &address.host);
    write_text(reply, "role", role);
    reply.bulk(b"replication-offset");
    reply.integer(i64::try_from(node.synced.offset).unwrap_or(i64::MAX));
    write_text(reply, "health", health);
}
