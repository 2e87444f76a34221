//! `cluster-allow-replica-migration`: a group that has given away its last slot joins the taker, whose data then replaces its own.
//!
//! After a migration the map does that by itself. After CLUSTER SETSLOT the primary asks for it, because only it knows whether keys
//! have stayed behind.

use crate::role::handles::RoleHandles;
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{MapChange, Order};
use simurgh_kernel::core;
use simurgh_node::Node;
use simurgh_protocol::config::ConfigKey;
use simurgh_store::configuration::Configuration;
use simurgh_store::routes::Routes;
use simurgh_store::shard::AllShards;

fn is_allowed(configuration: &Configuration) -> bool {
    configuration.current().settings.on(ConfigKey::ClusterAllowReplicaMigration)
}

/// Why the group must not join another.
fn obstacle(shards: &mut AllShards<'_>, routes: &Routes) -> Option<String> {
    let strays = shards.keys_in(&routes.assignment.map.stray_slots(routes.assignment.group));
    (strays > 0).then(|| {
        format!(
            "it has {strays} keys of slots that it does not own. `simurgh cluster recover` moves them to their owners"
        )
    })
}

/// Follows a change of the group's slots.
pub(super) fn follow(role: &RoleHandles, shards: &mut AllShards<'_>, before: &Routes, now: &Routes) {
    let (map, own) = (&now.assignment.map, now.assignment.group);
    let is_done = now.group().is_some_and(|group| group.slots.is_empty() && group.open.is_empty())
        && map.running_migrations().all(|(_, migration)| migration.to != own);
    let Some(start) =
        role.log.progress().led.filter(|start| start.group == own && is_done && is_allowed(&role.configuration))
    else {
        return;
    };
    let taker = before.group().and_then(|group| map.owner_of(group.slots.first()?));
    let Some(primary) = taker.and_then(|taker| map.groups[&taker].shown_primary()) else { return };
    if let Some(obstacle) = obstacle(shards, now) {
        return tracing::warn!("This group has given away its last slot, and stays a group: {obstacle}");
    }
    let group = role.group.clone();
    let changes = vec![MapChange::RequireEpoch(start.epoch), MapChange::Replicate(primary)];
    // A refusal leaves an empty group, which is no harm.
    core::spawn(async move { _ = group.order(Order::Change(changes)).await });
}

/// Fails if the running migrations would end the group, and with it keys that no other node has.
pub(super) fn check_migrations(node: &Node, shards: &mut AllShards<'_>) -> Result<(), String> {
    let Some(routes) = node.slots().routes().filter(|_| is_allowed(node.configuration())) else { return Ok(()) };
    let leaving = SlotSet::union_of(&routes.ownership.leaving);
    let is_last = routes.group().is_some_and(|group| group.slots.without(&leaving).is_empty());
    let obstacle = is_last.then(|| obstacle(shards, &routes)).flatten();
    obstacle.map_or(Ok(()), |obstacle| Err(format!("the source would become a replica, and {obstacle}")))
}
