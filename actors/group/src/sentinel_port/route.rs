//! The addresses in Sentinel's answers and events, which depend on how a client has reached the node.

use simurgh_cluster::group::GroupView;
use simurgh_cluster::group::sentinel::{self, AskedPort, SentinelEvent};
use simurgh_kernel::net::Address;
use simurgh_node::Node;
use simurgh_node::observers::pubsub::Publisher;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::config::Config;
use std::net::IpAddr;
use std::sync::Arc;

/// The way by which a client has come.
#[derive(Clone, Copy, Default)]
pub struct SentinelRoute {
    is_tls_port: bool,
    /// The address that the client has connected to, unless `replica-announce-ip` says which to name.
    own_ip: Option<IpAddr>,
}

impl SentinelRoute {
    /// `local` is the node's end of the connection.
    pub fn new(config: &Config, local: &Address) -> Self {
        let Address::Tcp(local) = local else { return Self::default() };
        let own_ip = config.replication.announced_address.is_none().then(|| local.ip().to_canonical());
        Self { is_tls_port: local.port() == config.tls_port, own_ip }
    }

    /// The view with addresses that this client can use.
    pub fn adapt(self, mut view: Arc<GroupView>) -> Arc<GroupView> {
        if self.is_tls_port {
            for node in &mut Arc::make_mut(&mut view).nodes {
                node.entry.address.port = node.entry.client_port(true).unwrap_or(node.entry.address.port);
            }
        }
        // After GROUP CREATE over loopback, a node learns a better address only from the second node.
        if let (Some(ip), [node]) = (self.own_ip, view.nodes.as_slice())
            && node.id == view.own_id
            && node.entry.address.host.parse().is_ok_and(|host: IpAddr| host.is_loopback())
        {
            Arc::make_mut(&mut view).nodes[0].entry.address.host = ip.to_string();
        }
        view
    }
}

/// Publishes the events of a change on the ports for clients. Subscribers on `tls-port` are told TLS ports.
pub fn tell_client_ports(node: &Node, before: &Arc<GroupView>, now: &Arc<GroupView>, sender: &Publisher) {
    let config = &node.configuration().current().config;
    for is_tls_port in [false, true] {
        let route = SentinelRoute { is_tls_port, own_ip: None };
        let is_meant =
            |client: &ClientShared| SentinelRoute::new(config, &client.address.local).is_tls_port == is_tls_port;
        let events = sentinel::events(&route.adapt(before.clone()), &route.adapt(now.clone()), AskedPort::Data);
        for SentinelEvent { channel, text } in events {
            node.observers().publish_among(config, channel.as_bytes(), text.as_bytes(), sender, is_meant);
        }
    }
}
