//! Opens, moves and closes the Sentinel port. Its connections outlast a move.

use crate::GroupError;
use simurgh_kernel::core::Core;
use simurgh_kernel::net::Listener;
use simurgh_node::Node;
use simurgh_node::listening::bind_port;
use simurgh_protocol::config::Config;
use simurgh_store::services;
use std::sync::Arc;

/// Binds `port` unless it is 0, and starts the port's thread if there is none yet.
pub fn bind(node: &Node, config: &Config, port: u16) -> Result<Vec<Listener>, GroupError> {
    let listeners =
        bind_port(config, port).map_err(|error| GroupError::Bind { directive: "group-sentinel-port", error })?;
    let mut sockets = node.group().sentinel.lock();
    if sockets.core.is_none() && !listeners.is_empty() {
        sockets.core = Some(Core::start("sentinel", 0).map_err(GroupError::Thread)?);
    }
    Ok(listeners)
}

/// Serves these sockets instead of the former ones.
pub fn serve(node: &Arc<Node>, listeners: Vec<Listener>) {
    let mut sockets = node.group().sentinel.lock();
    for former in std::mem::replace(&mut sockets.listeners, listeners.into_iter().map(Arc::new).collect()) {
        if let Err(error) = former.stop() {
            tracing::warn!("The former Sentinel port stays open until a restart: {error}");
        }
    }
    let Some(core) = &sockets.core else { return };
    let supervisor = node.store().supervisor();
    for listener in &sockets.listeners {
        core.spawn(supervisor.restarting(services::SENTINEL_PORT, (node.clone(), listener.clone()), super::accept));
    }
}

/// Follows CONFIG SET on a node of a group. After an error the former port stays.
pub fn move_sentinel_port(node: &Arc<Node>, config: &Config, port: u16) -> Result<(), GroupError> {
    bind(node, config, port).map(|listeners| serve(node, listeners))
}
