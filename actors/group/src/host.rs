//! The few things that the group's actor asks of the node's data and clients. It reaches neither in any other way.

use super::data_status::DataWatch;
use super::sentinel_port::route::tell_client_ports;
use super::state_file::SaveProgress;
use super::{former_primary, users};
use simurgh_cluster::group::{DataStatus, GroupView, UserChanges};
use simurgh_kernel::actor::ChildTask;
use simurgh_kernel::sync::Notify;
use simurgh_node::Node;
use simurgh_node::observers::pubsub::Publisher;
use simurgh_store::control::group::{GroupMessage, LoadedData};
use std::sync::Arc;
use std::time::Duration;

pub(super) struct GroupHost {
    node: Arc<Node>,
    data: DataWatch,
}

impl GroupHost {
    /// `entered` is notified when the synced log has entered another epoch.
    pub fn new(node: Arc<Node>, entered: Arc<Notify>) -> Self {
        Self { node, data: DataWatch::new(entered) }
    }

    pub fn note_loaded(&mut self, found: LoadedData) {
        self.data.begin(found);
    }

    pub fn data_status(&mut self, saves: SaveProgress) -> DataStatus {
        self.data.status(&self.node, saves)
    }

    /// Wakes the timers of an idle node.
    pub fn note_work(&self) {
        self.node.store().idleness().note_work();
    }

    /// Sends the actor a tick after `period`, or after a second if the node stays idle.
    pub fn tick_unless_idle(&self, period: Duration) -> ChildTask {
        let node = self.node.clone();
        ChildTask::spawn(async move {
            node.store().idleness().pause(period).await;
            node.group().mailbox.send_once(GroupMessage::Tick);
        })
    }

    pub fn set_users(&self, changes: &UserChanges) {
        users::put_in_force(&self.node, changes);
    }

    /// Sends clients away from a former primary, and publishes Sentinel's events on their ports.
    pub fn tell_clients(&self, before: &Arc<GroupView>, now: &Arc<GroupView>) {
        former_primary::dismiss_clients(&self.node, before, now);
        tell_client_ports(&self.node, before, now, &Publisher::NODE);
    }
}
