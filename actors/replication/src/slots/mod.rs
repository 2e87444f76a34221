//! Does what the cluster's map asks of this node's data. All of it runs in the role's actor, or in its children.
//!
//! | file | subject |
//! | --- | --- |
//! | `export` | the task that sends a migration's slots |
//! | `changes` | the changes that it collects meanwhile |
//! | `target_link` | its connection to the target |
//! | `purge` | deletes the keys of slots that have left, or that have not arrived |
//! | `strays` | spares keys that were there before a migration |
//! | `last_slot` | lets a group that has given away its last slot join the taker |
//! | `libraries` | loads the function libraries that all groups share |
//!
//! A migration's target needs no task: the source is its client (`execution/admit/slot_import.rs`).

mod changes;
pub(crate) mod export;
mod last_slot;
mod libraries;
pub(crate) mod purge;
mod strays;
mod target_link;

use crate::role::handles::RoleHandles;
use crate::role::tasks::NodeTasks;
use crate::role::urgent_hold::hold_for_group;
use simurgh_cluster::group::SlotAssignment;
use simurgh_cluster::{HashSlot, SlotSet};
use simurgh_kernel::actor::ChildTask;
use simurgh_kernel::sim_hooks;
use simurgh_log::Log;
use simurgh_node::Node;
use simurgh_node::registry::Clients;
use simurgh_node::registry::inbox::{ConnectionMessage, WaitEnd};
use simurgh_node::registry::push::Push;
use simurgh_node::registry::subscriptions::SubscriptionKind;
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use simurgh_store::facts::GroupFact;
use simurgh_store::routes::{Routes, SlotTable};
use simurgh_store::shard::ShardMessage;
use simurgh_store::stats::Stats;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The routes, and the tasks that a primary runs for its slots.
pub(super) struct SlotKeeper {
    table: SlotTable,
    /// For the figures of each slot.
    stats: Arc<Stats>,
    /// By the number of the migration. `None` stands for an export that was stopped while its migration runs on.
    exports: BTreeMap<u64, Option<ChildTask>>,
    is_purge_started: bool,
}

impl SlotKeeper {
    pub fn new(table: SlotTable, stats: Arc<Stats>) -> Self {
        Self { table, stats, exports: BTreeMap::new(), is_purge_started: false }
    }

    /// Routes requests by a new map.
    pub async fn assign(&self, role: &RoleHandles, tasks: &dyn NodeTasks, assignment: Option<SlotAssignment>) {
        let hidden = Arc::new(assignment.as_ref().map(hidden_slots).unwrap_or_default());
        let mut held = hold_for_group(role).await;
        held.send(ShardMessage::Hide(&hidden));
        let before = self.table.routes();
        self.table.assign(&held, assignment);
        let owned =
            |routes: &Option<Arc<Routes>>| routes.as_ref().and_then(|routes| Some(routes.group()?.slots.clone()));
        let now = self.table.routes();
        strays::follow(&self.table, &role.group, &mut held, before.as_deref(), now.as_deref());
        let nodes = now.as_ref().and_then(|routes| Some(routes.group()?.reign.as_ref()?.members.len()));
        self.stats.slot_loads.follow_group(&owned(&now).unwrap_or_default(), nodes.unwrap_or(0).saturating_sub(1));
        if owned(&before) != owned(&now) {
            tasks.end_subscriptions(&owned(&now).unwrap_or_default());
            if let Some((before, now)) = before.as_ref().zip(now.as_ref()) {
                last_slot::follow(role, &mut held, before, now);
            }
        }
        let served = |routes: &Option<Arc<Routes>>| routes.as_ref().map(|routes| routes.served.clone());
        if owned(&before) != owned(&now) || served(&before) != served(&now) {
            review_waits(&role.clients, now.as_deref());
        }
    }

    /// Starts and stops tasks after a change of the routes or of the role.
    pub async fn review(&mut self, role: &RoleHandles, tasks: &dyn NodeTasks) {
        let routes = self.table.routes();
        let is_primary = !role.replication.is_replica();
        self.exports.retain(|number, task| {
            let is_running = routes.as_ref().is_some_and(|routes| routes.running(*number).is_some());
            if task.take_if(|_| !is_running || !is_primary).is_some() {
                self.table.end_export(*number);
            }
            is_running
        });
        if let Some(routes) = routes.filter(|_| is_primary) {
            report_fact(&role.log, &routes);
            let SlotAssignment { map, group, .. } = &routes.assignment;
            for (number, _) in map.running_migrations().filter(|(_, migration)| migration.from == *group) {
                if matches!(self.exports.get(&number), Some(Some(_))) {
                    continue;
                }
                let is_interrupted = self.exports.contains_key(&number);
                self.exports.insert(number, Some(tasks.start_export(number, is_interrupted)));
            }
            if !std::mem::replace(&mut self.is_purge_started, true) {
                tasks.start_purge();
            }
            libraries::follow(&role.scripting, &role.shards, &map.libraries).await;
        }
        role.group.wake();
    }
}

/// The slots whose keys the group may store without owning them.
fn hidden_slots(SlotAssignment { map, group, .. }: &SlotAssignment) -> SlotSet {
    map.hidden_slots(*group)
}

fn report_fact(log: &Log, routes: &Routes) {
    if let Some(start) = log.progress().led {
        sim_hooks::report_fact(|| GroupFact::Serves {
            epoch: start.epoch,
            group: start.group,
            slots: routes.served.clone(),
        });
    }
}

/// Sends away the clients that wait for keys of other groups. The others may have missed a change while their slots were frozen.
fn review_waits(clients: &Clients, routes: Option<&Routes>) {
    let may_stay = |key: &[u8]| {
        let slot = HashSlot::of_key(key);
        routes.is_some_and(|routes| {
            !routes.assignment.is_cluster_down
                && (routes.ownership.owns(slot) || routes.ownership.open.contains_key(&slot))
        })
    };
    for (client, waiter) in clients.all().iter().filter_map(|client| Some((client, client.waiter()?))) {
        if waiter.keys.iter().all(|key| may_stay(key)) {
            client.inbox.send(ConnectionMessage::Retry);
        } else {
            client.unblock(WaitEnd::RoleChange);
        }
    }
}

/// Ends the subscriptions to shard channels outside the `owned` slots, and tells their clients.
pub(super) fn end_subscriptions(node: &Node, owned: &SlotSet) {
    let (kind, live) = (SubscriptionKind::ShardChannel, node.configuration().current());
    for client in node.clients().all() {
        for name in client.subscriptions.names(kind).iter().filter(|name| !owned.contains(HashSlot::of_key(name))) {
            node.observers().pubsub.unsubscribe(&node.store().layout().hasher, kind, name, &client);
            let mut push = Reply::new(Protocol::Resp3);
            push.push(3);
            push.bulk(b"sunsubscribe");
            push.bulk(name);
            push.count(client.subscriptions.told(kind));
            node.clients().push(&live.config, &client, Push::Message(push.bytes().into(), None));
        }
    }
}
