//! CLUSTER INVENTORY and CLUSTER RECOVER, on which `simurgh cluster recover` and the other tools rest.

use super::view;
use crate::group::give_order;
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{NodeRole, Order};
use simurgh_node::client::Client;
use simurgh_node::replies::{bulk_array, number_field, text_field};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::shard::contents::keys_in;

/// CLUSTER INVENTORY: where the node's data belongs, and how far it goes. It also answers outside any cluster.
pub fn inventory(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (view, node) = (view(client)?, client.node.clone());
    let routes = node.slots().routes();
    let foreign = routes.as_ref().map(|it| it.assignment.map.stray_slots(it.assignment.group)).unwrap_or_default();
    let orphaned = routes.as_ref().and_then(|it| it.group()).map(|it| view.orphaned(&it.leftovers).without(&it.slots));
    let foreign = foreign.union(&orphaned.unwrap_or_default());
    let strays: SlotSet =
        foreign.iter().filter(|slot| keys_in(node.store().layout(), shards, &(*slot).into()) > 0).collect();
    let (place, role) = (view.last_place.as_ref(), view.node(view.own_id).map(|own| own.role));
    let texts = [
        ("name", view.own_name.clone()),
        ("state", view.state.name().to_owned()),
        ("role", role.map_or("", NodeRole::name).to_owned()),
        ("cluster", place.map(|place| place.cluster.to_string()).unwrap_or_default()),
        ("group", place.map(|place| place.group.to_string()).unwrap_or_default()),
        ("slots", place.map(|place| place.slots.to_string()).unwrap_or_default()),
        ("stray_slots", strays.to_string()),
    ];
    let numbers = [
        ("bus_port", view.own_entry.as_ref().map_or(0, |own| own.address.group_port.into())),
        ("map_index", place.map_or(0, |place| place.map_index)),
        ("takes_writes", u64::from(view.takes_writes && role == Some(NodeRole::Primary))),
        ("data_epoch", view.data_end.epoch),
        ("data_offset", view.data_end.offset),
        ("keys", keys_in(node.store().layout(), shards, &SlotSet::all())),
        ("stray_keys", keys_in(node.store().layout(), shards, &strays)),
    ];
    let users = view.map.iter().flat_map(|map| &map.users);
    let deleted_users: Vec<_> = users.filter(|(_, rules)| rules.is_none()).map(|(name, _)| name).collect();
    let reply = &mut client.reply;
    reply.map(texts.len() + numbers.len() + 1);
    texts.iter().for_each(|(name, text)| text_field(reply, name, text));
    numbers.iter().for_each(|(name, number)| number_field(reply, name, *number));
    reply.bulk(b"deleted_users");
    bulk_array(reply, deleted_users);
    Ok(())
}

/// CLUSTER RECOVER.
pub fn recover(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if !view(client)?.is_sharded {
        return Err(CommandError::Text("ERR this node is not part of a sharded cluster. See GROUP RECOVER"));
    }
    give_order(client, Order::Recover, None)
}
