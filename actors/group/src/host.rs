//! The work that the group's actor can only order, because it needs the whole node.

use super::bus::Bus;
use super::sentinel_port::route::tell_client_ports;
use super::users;
use bytes::Bytes;
use simurgh_cluster::group::{GroupView, NodeAddress, UserChanges};
use simurgh_kernel::core;
use simurgh_kernel::sync::mpsc;
use simurgh_node::observers::pubsub::Publisher;
use simurgh_store::services;
use std::sync::Arc;

/// The actor knows only this trait, so it cannot reach the node behind it.
pub(super) trait GroupHost: Send + Sync {
    /// Starts a task that sends `frames` to `address`, until their channel is closed.
    fn start_link(self: Arc<Self>, address: NodeAddress, frames: mpsc::Receiver<Bytes>);

    /// Changes users as ACL SETUSER and ACL DELUSER do, which may close their connections.
    fn set_users(&self, changes: &UserChanges);

    /// Publishes Sentinel's events on the ports for clients, as PUBLISH does.
    fn publish_events(&self, before: &Arc<GroupView>, now: &Arc<GroupView>);
}

impl GroupHost for Bus {
    fn start_link(self: Arc<Self>, address: NodeAddress, frames: mpsc::Receiver<Bytes>) {
        let supervisor = self.node.store().supervisor().clone();
        core::spawn(supervisor.task(services::BUS_LINK, self.dial(address, frames)));
    }

    fn set_users(&self, changes: &UserChanges) {
        users::put_in_force(&self.node, changes);
    }

    fn publish_events(&self, before: &Arc<GroupView>, now: &Arc<GroupView>) {
        tell_client_ports(&self.node, before, now, &Publisher::NODE);
    }
}
