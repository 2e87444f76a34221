//! The map as clients and operators read it. `SlotMap` writes the replies.

use super::{find_node, migrations, view};
use simurgh_cluster::group::{GroupView, SlotMap, cluster_id};
use simurgh_group::announced_ports;
use simurgh_node::client::Client;
use simurgh_node::execution::admit::routing::client_route;
use simurgh_node::replies::{bulk_array, text_field};
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::Shards;
use std::sync::Arc;

fn with_map(client: &mut Client, write: impl FnOnce(SlotMap<'_>, &mut Reply)) -> Result<(), CommandError> {
    let (view, route) = (with_present_ports(client, view(client)?), client_route(&client.session));
    write(SlotMap { view: &view, route: &route }, &mut client.reply);
    Ok(())
}

/// The view follows CONFIG SET only at the next tick, and the client that has set a port may ask before.
fn with_present_ports(client: &Client, mut view: Arc<GroupView>) -> Arc<GroupView> {
    let live = client.live();
    // A node that is listed in `group-peers` has the ports of that list.
    if live.settings.words(ConfigKey::GroupPeers).is_empty()
        && let Ok(ports) = announced_ports(&live.settings, &live.config)
        && view.own_entry.as_ref().is_some_and(|own| (own.address.port, own.address.group_port) != ports)
        && let Some(own) = &mut Arc::make_mut(&mut view).own_entry
    {
        (own.address.port, own.address.group_port) = ports;
    }
    view
}

/// A map that may be old is refused, so that the client asks the next node.
fn check_usable(client: &Client) -> Result<(), CommandError> {
    if view(client)?.has_usable_map() { Ok(()) } else { Err(CommandError::ClusterDown) }
}

/// CLUSTER SLOTS.
pub fn slots(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    check_usable(client)?;
    with_map(client, |map, reply| map.write_slots(reply))
}

/// CLUSTER SHARDS.
pub fn shards(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    check_usable(client)?;
    with_map(client, |map, reply| map.write_shards(reply))
}

/// CLUSTER NODES.
pub fn nodes(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_map(client, |map, reply| reply.verbatim("txt", map.nodes().as_bytes()))
}

/// CLUSTER INFO.
pub fn info(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_map(client, |map, reply| reply.verbatim("txt", map.info().as_bytes()))
}

/// CLUSTER OVERVIEW.
pub fn overview(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_map(client, |map, reply| {
        reply.map(3);
        text_field(reply, "state", if map.view.is_cluster_up() { "ok" } else { "fail" });
        reply.bulk(b"groups");
        map.write_overview(reply);
        reply.bulk(b"migrations");
        migrations::write_overview(map.view, reply);
    })
}

/// CLUSTER REPLICAS node-id.
pub fn replicas(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    let primary = find_node(&view, args.at(2), "ERR Unknown node ")?;
    if !view.shows_as_primary(primary) {
        return Err(CommandError::Text("ERR The specified node is not a master"));
    }
    with_map(client, |map, reply| bulk_array(reply, map.replicas_of(primary)))
}

/// CLUSTER LINKS: both directions for each node that this one hears. Redis's figures of buffers have no counterpart.
pub fn links(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    let own = view.nodes.iter().filter(|node| node.id != view.own_id && node.load.is_some()).map(|node| node.id);
    let heard: Vec<_> =
        own.chain(view.others.iter().filter(|(_, other)| other.load.is_some()).map(|(id, _)| *id)).collect();
    client.reply.array(2 * heard.len());
    for (node, direction) in heard.iter().flat_map(|node| [(node, "to"), (node, "from")]) {
        client.reply.map(2);
        text_field(&mut client.reply, "direction", direction);
        text_field(&mut client.reply, "node", cluster_id(node.0));
    }
    Ok(())
}

/// CLUSTER MYID.
pub fn myid(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_map(client, |map, reply| reply.bulk(cluster_id(map.view.own_id.0).as_bytes()))
}

/// CLUSTER MYSHARDID.
pub fn myshardid(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_map(client, |map, reply| reply.bulk(cluster_id(map.view.id.0).as_bytes()))
}
