//! CLUSTER, ASKING, READONLY and READWRITE. In cluster mode they show the node's group as one shard with all slots.
//!
//! With `cluster-enabled no` they give Redis's error, which clients probe for.

use super::group::give_order;
use crate::client::Client;
use crate::execution::routing::routing_error;
use crate::execution::walk::slot_walk;
use simurgh_cluster::HashSlot;
use simurgh_cluster::group::{GroupView, Order, SlotMap, cluster_id};
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_storage::walk::WalkProgress;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const DISABLED: CommandError = CommandError::Text("ERR This instance has cluster support disabled");

/// The group of a node in cluster mode.
fn view(client: &Client) -> Result<Arc<GroupView>, CommandError> {
    client.live().config.cluster.as_ref().and_then(|_| client.node.group.view()).ok_or(DISABLED)
}

/// The subcommands that move slots, or that concern gossip.
pub fn unsupported(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let reason = " is not supported: one group serves all slots. See GROUP HELP";
    Err(CommandError::repeats("ERR CLUSTER ", &args.at(1).to_ascii_uppercase(), reason))
}

/// ASKING and CLUSTER SAVECONFIG. No slot is ever being imported, and a group saves each change before it acts on it.
pub fn ok(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    client.reply.ok();
    Ok(())
}

/// CLUSTER SLOTS.
pub fn slots(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    SlotMap(&*view(client)?).write_slots(&mut client.reply).map_err(routing_error)
}

/// CLUSTER SHARDS.
pub fn shards(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let uses_tls = client.live().settings.on(ConfigKey::TlsReplication);
    SlotMap(&*view(client)?).write_shards(uses_tls, &mut client.reply).map_err(routing_error)
}

/// CLUSTER NODES.
pub fn nodes(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let text = SlotMap(&*view(client)?).nodes();
    client.reply.verbatim("txt", text.as_bytes());
    Ok(())
}

/// CLUSTER INFO.
pub fn info(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let text = SlotMap(&*view(client)?).info();
    client.reply.verbatim("txt", text.as_bytes());
    Ok(())
}

/// CLUSTER REPLICAS node-id.
pub fn replicas(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = SlotMap(&*view(client)?).replicas_of(args.at(2)).map_err(CommandError::Owned)?;
    client.reply.array(lines.len());
    lines.iter().for_each(|line| client.reply.bulk(line.as_bytes()));
    Ok(())
}

/// CLUSTER MYID.
pub fn myid(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let id = cluster_id(view(client)?.own_id.0);
    client.reply.bulk(id.as_bytes());
    Ok(())
}

/// CLUSTER MYSHARDID.
pub fn myshardid(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let id = cluster_id(view(client)?.id.0);
    client.reply.bulk(id.as_bytes());
    Ok(())
}

/// CLUSTER KEYSLOT key.
pub fn keyslot(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    client.reply.count(HashSlot::of_key(args.at(2)).index());
    Ok(())
}

/// CLUSTER COUNTKEYSINSLOT slot and CLUSTER GETKEYSINSLOT slot count, in a transaction or a script. Elsewhere they run in steps.
pub fn keys_in_slot(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let mut walk = slot_walk(args, client.reply.protocol())?;
    client.with_context(shards, None, |cx| while walk.step(cx, u64::MAX) != WalkProgress::Done {});
    walk.finish(&mut client.reply);
    Ok(())
}

/// CLUSTER FAILOVER: a switchover to this replica.
pub fn failover(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if args.len() > 3 {
        return Err(super::wrong_subcommand(args, "CLUSTER"));
    }
    if args.len() == 3 && !args.is(2, "FORCE") && !args.is(2, "TAKEOVER") {
        return Err(CommandError::Syntax);
    }
    if !client.node.store.replication.is_replica() {
        return Err(CommandError::Text("ERR You should send CLUSTER FAILOVER to a replica"));
    }
    if args.len() == 3 {
        return Err(CommandError::Text(
            "ERR FORCE and TAKEOVER could lose writes. A group replaces a lost primary by itself. Without a majority, see GROUP RECOVER",
        ));
    }
    give_order(client, Order::Switchover(Some(view.own_name.clone())), None)
}

/// CLUSTER HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let lines = [
        "COUNTKEYSINSLOT <slot>",
        "    Count the keys of a slot.",
        "FAILOVER",
        "    Make this replica the primary. No write is lost.",
        "GETKEYSINSLOT <slot> <count>",
        "    List at most <count> keys of a slot.",
        "INFO",
        "    Say whether the slots are served.",
        "KEYSLOT <key>",
        "    Give the slot of a key.",
        "MYID",
        "    Give the id of this node.",
        "MYSHARDID",
        "    Give the id of this node's group.",
        "NODES",
        "    List the nodes, one on each line.",
        "REPLICAS <node-id>",
        "    List the replicas of a primary.",
        "SHARDS",
        "    List the shards, with their slots and nodes.",
        "SLOTS",
        "    List the ranges of slots, with the nodes that serve them.",
    ];
    simurgh_protocol::command::replies::help("CLUSTER", &lines, &mut client.reply);
    Ok(())
}

/// READONLY: a replica serves this client's reads instead of redirecting them.
pub fn readonly(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    set_read_only(client, true)
}

/// READWRITE: undoes READONLY.
pub fn readwrite(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    set_read_only(client, false)
}

/// Outside cluster mode, the reply is Valkey's after CLIENT CAPA REDIRECT, and Redis's before. The mode is kept in both cases,
/// because Valkey takes the two commands in either order.
fn set_read_only(client: &mut Client, is_read_only: bool) -> Result<(), CommandError> {
    let is_cluster = client.live().config.cluster.is_some();
    client.shared.is_read_only.store(is_read_only, Relaxed);
    client.shared.follows_moved.store(is_cluster, Relaxed);
    if !is_cluster && !client.shared.may_redirect.load(Relaxed) {
        return Err(DISABLED);
    }
    client.reply.ok();
    Ok(())
}
