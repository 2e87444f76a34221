//! A cluster as its clients see it. These are the replies of CLUSTER, and the addresses in redirects.

use super::map::{ClusterMap, GroupRecord};
use super::names::{GroupId, NodeId};
use super::node_entry::NodeEntry;
use super::view::{GroupState, GroupView, NodeHealth};
use crate::ownership::OpenSlot;
use simurgh_protocol::Reply;

/// Forty hexadecimal digits. Tools show only the first eight, so the number is repeated instead of padded.
#[must_use]
pub fn cluster_id(number: u64) -> String {
    format!("{number:016x}{number:016x}{:08x}", number >> 32)
}

/// `cluster-preferred-endpoint-type`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndpointType {
    /// The node's address.
    #[default]
    Ip,
    /// `cluster-announce-hostname`.
    Hostname,
    /// The client uses the host that it has connected to.
    Unknown,
}

/// How a client reaches the cluster, which decides the addresses that it is told.
#[derive(Clone, Debug, Default)]
pub struct ClientRoute {
    /// The kind of address that it is told.
    pub endpoint_type: EndpointType,
    /// It uses TLS.
    pub is_tls: bool,
    /// It has connected by IPv6.
    pub is_ipv6: bool,
    /// The address at which it has reached this node, if the node does not know a better one.
    pub own_host: Option<String>,
}

/// The map of slots that follows from a view.
#[derive(Clone, Copy, Debug)]
pub struct SlotMap<'a> {
    /// What the node sees.
    pub view: &'a GroupView,
    /// Who asks.
    pub route: &'a ClientRoute,
}

impl GroupView {
    /// Whether a primary may be known soon, because this node hears a majority.
    #[must_use]
    pub fn hears_majority(&self) -> bool {
        matches!(self.state, GroupState::Ok | GroupState::Degraded | GroupState::NoPrimary)
    }

    /// Whether this node's map is good enough for clients. Without a majority it may be old, and an error makes clients ask
    /// another node. But a primary that still commits serves on.
    #[must_use]
    pub fn has_usable_map(&self) -> bool {
        self.hears_majority() || (self.takes_writes && (self.is_sharded || !self.others.is_empty()))
    }

    /// `cluster_state` is ok.
    #[must_use]
    pub fn is_cluster_up(&self) -> bool {
        self.has_usable_map() && !self.is_cluster_down && (self.takes_writes || !self.others.is_empty())
    }

    /// Whether a node of the map has been silent for the timeout, for this node and for most voters.
    #[must_use]
    pub fn is_down(&self, id: NodeId) -> bool {
        let own = self.node(id).map(|node| node.health == NodeHealth::Down);
        own.or(self.others.get(&id).map(|other| other.is_down)).unwrap_or(true) && !self.overheard.contains(&id)
    }

    /// The node that a redirect to this group names. `None` while no other node is known to serve its slots.
    #[must_use]
    pub fn target_in(&self, group: GroupId) -> Option<NodeId> {
        let primary = self.map.as_ref()?.groups.get(&group)?.current_reign()?.primary;
        // Without a majority, silence may be this node's own fault.
        let answers = !self.is_down(primary) || (group != self.id && !self.hears_majority());
        (self.has_usable_map() && answers && primary != self.own_id).then_some(primary)
    }

    /// The node with this id of CLUSTER NODES.
    #[must_use]
    pub fn find_id(&self, id: &[u8]) -> Option<NodeId> {
        parse_id(id).filter(|node| self.map.as_ref().is_some_and(|map| map.nodes.contains_key(node)))
    }

    /// Whether the node with this id of CLUSTER NODES has been removed lately.
    #[must_use]
    pub fn has_removed(&self, id: &[u8]) -> bool {
        parse_id(id).zip(self.map.as_ref()).is_some_and(|(node, map)| map.removed.contains(&node))
    }

    /// Whether clients take the node for a primary.
    #[must_use]
    pub fn shows_as_primary(&self, node: NodeId) -> bool {
        self.map
            .as_ref()
            .and_then(|map| map.group_of(node))
            .is_none_or(|(_, group)| group.shown_primary() == Some(node))
    }
}

fn parse_id(id: &[u8]) -> Option<NodeId> {
    let number = u64::from_str_radix(str::from_utf8(id.get(..16)?).ok()?, 16).ok()?;
    (cluster_id(number).as_bytes() == id).then_some(NodeId(number))
}

/// The nodes with data, the primary first. An arbiter serves no client, so the other nodes do not list it.
fn listed<'m>(map: &'m ClusterMap, group: &'m GroupRecord) -> impl Iterator<Item = NodeId> + 'm {
    let primary = group.shown_primary();
    let replicas = group.nodes.iter().copied().filter(move |node| Some(*node) != primary);
    primary.into_iter().chain(replicas).filter(|node| !map.nodes[node].is_arbiter)
}

/// Whether the node has a copy. One that has only lost its link has.
fn has_copy(group: &GroupRecord, node: NodeId) -> bool {
    group.shown_primary() == Some(node) || group.reign.as_ref().is_some_and(|reign| reign.members.contains(&node))
}

fn write_text(reply: &mut Reply, name: &str, value: &str) {
    reply.bulk(name.as_bytes());
    reply.bulk(value.as_bytes());
}

impl<'a> SlotMap<'a> {
    fn groups(self) -> impl Iterator<Item = (&'a ClusterMap, &'a GroupRecord)> {
        self.view.map.iter().flat_map(|map| map.groups.values().map(|group| (&**map, group)))
    }

    /// A node's own word is newer than the map.
    fn entry(self, map: &'a ClusterMap, node: NodeId) -> &'a NodeEntry {
        self.view.own_entry.as_ref().filter(|_| node == self.view.own_id).unwrap_or(&map.nodes[&node])
    }

    fn ip(self, entry: &'a NodeEntry) -> &'a str {
        let announced = if self.route.is_ipv6 { &entry.announced.client_ipv6 } else { &entry.announced.client_ipv4 };
        let own = self.route.own_host.as_ref().filter(|_| self.view.nodes.len() + self.view.others.len() <= 1);
        Some(announced).filter(|ip| !ip.is_empty()).or(own).unwrap_or(&entry.address.host)
    }

    fn endpoint(self, entry: &'a NodeEntry) -> &'a str {
        match self.route.endpoint_type {
            EndpointType::Ip => self.ip(entry),
            EndpointType::Hostname if entry.announced.hostname.is_empty() => "?",
            EndpointType::Hostname => &entry.announced.hostname,
            EndpointType::Unknown => "",
        }
    }

    fn port(self, entry: &NodeEntry) -> u16 {
        entry.client_port(self.route.is_tls).unwrap_or(entry.address.port)
    }

    /// The address for `-MOVED` and `-ASK`. Clients split at the last colon, and Redis puts no brackets around an IPv6 address.
    #[must_use]
    pub fn target_in(self, group: GroupId) -> Option<String> {
        let entry = self.view.map.as_ref()?.nodes.get(&self.view.target_in(group)?)?;
        Some(format!("{}:{}", self.endpoint(entry), self.port(entry)))
    }

    /// CLUSTER SLOTS, without the replicas that are down or have no copy yet. Those that have only lost their link stay,
    /// because clients forget each node that is not listed, and would then know none but a dead primary.
    pub fn write_slots(self, reply: &mut Reply) {
        let mut ranges: Vec<_> =
            self.groups().flat_map(|owner| owner.1.slots.ranges().map(move |range| (range, owner))).collect();
        ranges.sort_by_key(|(range, _)| *range);
        reply.array(ranges.len());
        for ((first, last), (map, group)) in ranges {
            let is_shown = |node: &NodeId| {
                group.shown_primary() == Some(*node) || (has_copy(group, *node) && !self.view.is_down(*node))
            };
            let nodes: Vec<NodeId> = listed(map, group).filter(is_shown).collect();
            reply.array(2 + nodes.len());
            reply.count(first.index());
            reply.count(last.index());
            nodes.into_iter().for_each(|node| self.write_slot_node(node, self.entry(map, node), reply));
        }
    }

    fn write_slot_node(self, node: NodeId, entry: &'a NodeEntry, reply: &mut Reply) {
        let kind = self.route.endpoint_type;
        reply.array(4);
        if kind == EndpointType::Unknown {
            reply.null()
        } else {
            reply.bulk(self.endpoint(entry).as_bytes())
        }
        reply.integer(self.port(entry).into());
        reply.bulk(cluster_id(node.0).as_bytes());
        let more = [
            ("ip", if kind == EndpointType::Ip { "" } else { self.ip(entry) }),
            ("hostname", if kind == EndpointType::Hostname { "" } else { &entry.announced.hostname }),
            ("availability-zone", &entry.announced.zone),
        ];
        let more = || more.iter().filter(|(_, text)| !text.is_empty());
        reply.map(more().count());
        more().for_each(|(name, text)| write_text(reply, name, text));
    }

    /// CLUSTER SHARDS.
    pub fn write_shards(self, reply: &mut Reply) {
        let mut groups: Vec<_> = self.groups().collect();
        groups.sort_by_key(|(_, group)| (group.slots.is_empty(), group.slots.first()));
        reply.array(groups.len());
        for (map, group) in groups {
            reply.map(2);
            reply.bulk(b"slots");
            reply.array(2 * group.slots.ranges().len());
            group.slots.ranges().flat_map(|(first, last)| [first, last]).for_each(|slot| reply.count(slot.index()));
            reply.bulk(b"nodes");
            reply.array(listed(map, group).count());
            listed(map, group).for_each(|node| self.write_shard_node(node, self.entry(map, node), group, reply));
        }
    }

    fn write_shard_node(self, node: NodeId, entry: &'a NodeEntry, group: &GroupRecord, reply: &mut Reply) {
        let ports = [("port", entry.client_port(false)), ("tls-port", entry.client_port(true))];
        let ports: Vec<_> = ports.into_iter().filter_map(|(name, port)| Some((name, port?))).collect();
        let (hostname, zone) = (&entry.announced.hostname, &entry.announced.zone);
        reply.map(6 + ports.len() + usize::from(!hostname.is_empty()) + usize::from(!zone.is_empty()));
        write_text(reply, "id", &cluster_id(node.0));
        for (name, port) in ports {
            reply.bulk(name.as_bytes());
            reply.integer(port.into());
        }
        write_text(reply, "ip", self.ip(entry));
        write_text(reply, "endpoint", self.endpoint(entry));
        if !hostname.is_empty() {
            write_text(reply, "hostname", hostname);
        }
        write_text(reply, "role", if group.shown_primary() == Some(node) { "master" } else { "replica" });
        let offset =
            self.view.node(node).map(|own| own.synced.offset).or(self.view.others.get(&node).map(|it| it.offset));
        reply.bulk(b"replication-offset");
        reply.integer(i64::try_from(offset.unwrap_or(0)).unwrap_or(i64::MAX));
        write_text(reply, "health", self.health(node, entry, group));
        if !zone.is_empty() {
            write_text(reply, "availability-zone", zone);
        }
    }

    /// CLUSTER NODES.
    #[must_use]
    pub fn nodes(self) -> String {
        let own = self.view.own_id;
        let nodes = || self.groups().flat_map(|(map, group)| listed(map, group).map(move |node| (map, group, node)));
        let mut lines: Vec<String> = nodes().map(|(map, group, node)| self.line(map, group, node)).collect();
        // Tools need a line for the node that they ask, also for an arbiter and for a node that has not joined yet.
        if nodes().all(|(_, _, node)| node != own) {
            let address =
                self.view.own_entry.as_ref().map_or_else(|| ":0@0".to_owned(), |entry| self.bus_address(entry));
            lines.push(format!("{} {address} myself,master - 0 0 0 connected", cluster_id(own.0)));
        }
        lines.join("\n") + "\n"
    }

    /// CLUSTER REPLICAS: the lines of the nodes that follow `primary`.
    #[must_use]
    pub fn replicas_of(self, primary: NodeId) -> Vec<String> {
        let groups = self.groups().filter(|(_, group)| group.nodes.contains(&primary));
        groups
            .flat_map(|(map, group)| listed(map, group).skip(1).map(move |node| self.line(map, group, node)))
            .collect()
    }

    fn bus_address(self, entry: &'a NodeEntry) -> String {
        let (hostname, address) = (&entry.announced.hostname, &entry.address);
        let comma = if hostname.is_empty() { "" } else { "," };
        format!("{}:{}@{}{comma}{hostname}", self.ip(entry), self.port(entry), address.group_port)
    }

    fn line(self, map: &'a ClusterMap, group: &GroupRecord, node: NodeId) -> String {
        let is_own = node == self.view.own_id;
        let primary = group.shown_primary().filter(|primary| *primary != node);
        let (role, followed) = primary.map_or(("master", "-".to_owned()), |primary| ("slave", cluster_id(primary.0)));
        let (failure, link) = if self.view.is_down(node) { (",fail", "disconnected") } else { ("", "connected") };
        let (id, address, myself) =
            (cluster_id(node.0), self.bus_address(self.entry(map, node)), if is_own { "myself," } else { "" });
        let refusal = if self.entry(map, node).announced.refuses_failover { ",nofailover" } else { "" };
        let mut line =
            format!("{id} {address} {myself}{role}{failure}{refusal} {followed} 0 0 {} {link}", group.epoch());
        if primary.is_none() && !group.slots.is_empty() {
            line += &format!(" {}", group.slots);
        }
        for (slot, open) in group.open.iter().filter(|_| is_own) {
            let (arrow, other) = match open {
                OpenSlot::Migrating(other) => ("->-", other),
                OpenSlot::Importing(other) => ("-<-", other),
            };
            let other = map.groups.get(other).and_then(GroupRecord::shown_primary);
            line.extend(other.map(|other| format!(" [{slot}{arrow}{}]", cluster_id(other.0))));
        }
        line
    }

    /// The groups in CLUSTER OVERVIEW.
    pub fn write_overview(self, reply: &mut Reply) {
        let mut groups: Vec<_> =
            self.view.map.iter().flat_map(|map| map.groups.iter().map(move |it| (map, it))).collect();
        groups.sort_by_key(|(_, (_, group))| (group.slots.is_empty(), group.slots.first()));
        reply.array(groups.len());
        for (map, (id, group)) in groups {
            reply.map(4);
            write_text(reply, "id", &cluster_id(id.0));
            write_text(reply, "slots", &group.slots.to_string());
            reply.bulk(b"slot_count");
            reply.count(group.slots.len());
            reply.bulk(b"nodes");
            reply.array(group.nodes.len());
            let arbiters = group.nodes.iter().copied().filter(|node| map.nodes[node].is_arbiter);
            listed(map, group)
                .chain(arbiters)
                .for_each(|node| self.write_overview_node(node, self.entry(map, node), group, reply));
        }
    }

    fn write_overview_node(self, node: NodeId, entry: &'a NodeEntry, group: &GroupRecord, reply: &mut Reply) {
        let own = self.view.node(node).map(|own| (own.is_voter, own.load));
        let (is_voter, load) = own.or(self.view.others.get(&node).map(|it| (it.is_voter, it.load))).unwrap_or_default();
        let role = match entry.is_arbiter {
            true => "arbiter",
            false if group.shown_primary() == Some(node) => "primary",
            false => "replica",
        };
        let figures = load.iter().flat_map(|load| {
            [
                ("keys", load.keys),
                ("memory_bytes", load.memory_bytes),
                ("commands_per_second", load.commands_per_second),
            ]
        });
        let numbers: Vec<_> = [("voter", is_voter.into())].into_iter().chain(figures).collect();
        reply.map(6 + numbers.len());
        write_text(reply, "id", &cluster_id(node.0));
        write_text(
            reply,
            "name",
            if entry.announced.human_name.is_empty() { &entry.name } else { &entry.announced.human_name },
        );
        write_text(reply, "address", &format!("{}:{}", self.ip(entry), self.port(entry)));
        write_text(reply, "role", role);
        write_text(reply, "health", self.health(node, entry, group));
        write_text(reply, "zone", &entry.announced.zone);
        for (name, number) in numbers {
            reply.bulk(name.as_bytes());
            reply.integer(i64::try_from(number).unwrap_or(i64::MAX));
        }
    }

    fn health(self, node: NodeId, entry: &NodeEntry, group: &GroupRecord) -> &'static str {
        match (self.view.is_down(node), entry.is_arbiter || has_copy(group, node)) {
            (true, _) => "fail",
            (false, true) => "online",
            (false, false) => "loading",
        }
    }

    /// CLUSTER INFO.
    #[must_use]
    pub fn info(self) -> String {
        let view = self.view;
        let is_served = |group: &&GroupRecord| {
            view.has_usable_map() && group.current_reign().is_some_and(|reign| !view.is_down(reign.primary))
        };
        let owners = || self.groups().map(|(_, group)| group).filter(|group| !group.slots.is_empty());
        let assigned: usize = owners().map(|group| group.slots.len()).sum();
        let served: usize = owners().filter(is_served).map(|group| group.slots.len()).sum();
        let fields = [
            ("state", if view.is_cluster_up() { "ok" } else { "fail" }.to_owned()),
            ("slots_assigned", assigned.to_string()),
            ("slots_ok", served.to_string()),
            ("slots_pfail", "0".to_owned()),
            ("slots_fail", (assigned - served).to_string()),
            ("known_nodes", self.nodes().lines().count().to_string()),
            ("size", owners().count().to_string()),
            ("current_epoch", self.groups().map(|(_, group)| group.epoch()).max().unwrap_or(0).to_string()),
            ("my_epoch", view.epoch.to_string()),
        ];
        fields.map(|(name, value)| format!("cluster_{name}:{value}\r\n")).concat()
    }
}
