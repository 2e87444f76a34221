//! Starts the role's actor. This is where the node is split into the actor's handles and the tasks that it may order.

use crate::following::keep_following;
use crate::primary_link::LinkOrder;
use crate::rewind::load_member;
use crate::role::handles::RoleHandles;
use crate::role::state::RoleState;
use crate::role::tasks::NodeTasks;
use crate::slots::{SlotKeeper, end_subscriptions, export, purge};
use crate::{LinkError, role};
use simurgh_cluster::SlotSet;
use simurgh_kernel::actor::ChildTask;
use simurgh_kernel::core::{self, Core};
use simurgh_kernel::time;
use simurgh_log::HostFuture;
use simurgh_node::Node;
use simurgh_node::client::Dispatch;
use simurgh_store::control::shutdown::fail_node;
use simurgh_store::persistence::reload::{Reload, reload};
use simurgh_store::services;
use std::sync::Arc;
use std::time::Duration;

const RELOAD_PAUSE: Duration = Duration::from_secs(1);

/// Starts the role's actor on `core`.
pub fn start_role(node: &Arc<Node>, dispatch: Dispatch, core: &Core) {
    let slots = SlotKeeper::new(node.slots().clone(), node.stats().clone());
    let tasks = Arc::new(Tasks { node: node.clone(), dispatch });
    role::start(RoleHandles::of(node), slots, tasks, node.store().supervisor(), core);
}

struct Tasks {
    node: Arc<Node>,
    dispatch: Dispatch,
}

impl NodeTasks for Tasks {
    fn start_link(&self) -> Option<(u64, ChildTask)> {
        let order = LinkOrder::of(&self.node, self.dispatch)?;
        let epoch = order.epoch;
        let link = self.node.store().supervisor().task(services::PRIMARY_LINK, keep_following(order));
        Some((epoch, ChildTask::spawn(link)))
    }

    fn start_export(&self, number: u64, is_interrupted: bool) -> ChildTask {
        let export = export::run(self.node.clone(), number, is_interrupted);
        ChildTask::spawn(self.node.store().supervisor().task(services::SLOT_EXPORT, export))
    }

    fn start_purge(&self) {
        core::spawn(self.node.store().supervisor().restarting(services::SLOT_PURGE, self.node.clone(), purge::run));
    }

    fn end_subscriptions(&self, owned: &SlotSet) {
        end_subscriptions(&self.node, owned);
    }

    fn load_member(&self) -> HostFuture<'_, Result<(), LinkError>> {
        let store = self.node.store();
        Box::pin(async move {
            match load_member(store, RoleState::of(&self.node), store.replication().epoch()).await {
                Err(error) if !store.shutdown().is_asked() => {
                    fail_node(&format!("This member cannot load its files again: {error}"))
                }
                outcome => outcome,
            }
        })
    }

    fn restore_copy(&self) -> HostFuture<'_, ()> {
        let store = self.node.store();
        Box::pin(async move {
            while !store.shutdown().is_asked()
                && !store.is_unloaded()
                && let Err(error) = reload(store, Reload::Log).await
            {
                tracing::warn!(
                    "This member cannot load its files again, and takes no part in its group until it can: {error}"
                );
                time::sleep(RELOAD_PAUSE).await;
            }
        })
    }
}
