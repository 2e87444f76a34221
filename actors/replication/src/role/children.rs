//! The tasks that the role's actor starts and ends: the link to a primary, and the tasks for slots.
//!
//! They run commands and load snapshots, so they get the node. The actor does not.

use super::handles::RoleHandles;
use crate::following::keep_following;
use crate::primary_link::LinkOrder;
use crate::slots::SlotKeeper;
use simurgh_cluster::group::SlotAssignment;
use simurgh_kernel::actor::ChildTask;
use simurgh_node::Node;
use simurgh_node::client::Dispatch;
use simurgh_store::services;
use std::sync::Arc;

pub(super) struct Children {
    node: Arc<Node>,
    dispatch: Dispatch,
    /// The link to the primary, and the epoch of the role that it serves.
    link: Option<(u64, ChildTask)>,
    slots: SlotKeeper,
}

impl Children {
    pub fn new(node: Arc<Node>, dispatch: Dispatch) -> Self {
        Self { node, dispatch, link: None, slots: SlotKeeper::default() }
    }

    /// Ends the link of an earlier epoch, and starts that of the present one.
    pub fn renew_link(&mut self) {
        let order = LinkOrder::of(&self.node, self.dispatch);
        let epoch = order.as_ref().map(|order| order.epoch);
        self.link.take_if(|(served, _)| Some(*served) != epoch);
        if let Some(order) = order.filter(|_| self.link.is_none()) {
            let link = self.node.store().supervisor().task(services::PRIMARY_LINK, keep_following(order));
            self.link = epoch.zip(Some(ChildTask::spawn(link)));
        }
    }

    pub fn end_link(&mut self) {
        self.link = None;
    }

    /// Routes requests by a new map.
    pub async fn assign_slots(&mut self, role: &RoleHandles, assignment: Option<SlotAssignment>) {
        SlotKeeper::assign(&self.node, role, assignment).await;
        self.review_slots().await;
    }

    /// Starts and ends the tasks for slots, after a change of the routes or of the role.
    pub async fn review_slots(&mut self) {
        self.slots.review(&self.node).await;
    }
}
