//! CLUSTER, ASKING, READONLY and READWRITE. With `cluster-enabled no` they give Redis's error, which clients probe for.
//!
//! | file | subject |
//! | --- | --- |
//! | `topology` | the map as clients and operators read it |
//! | `nodes` | nodes that come, go, or change their role |
//! | `recovery` | what a node has; going on without a majority |
//! | `slots` | owners, and slots that move key by key |
//! | `migrations`, `import` | slots that move atomically; the command that the source sends to the target |
//! | `keys` | the keys of a slot |
//! | `scan`, `slot_stats` | the keys of all slots; their number and load |
//! | `shared_libraries` | FUNCTION with `cluster-shared-functions` |

pub mod import;
pub mod keys;
pub mod migrations;
pub mod nodes;
pub mod recovery;
pub mod scan;
pub(super) mod shared_libraries;
pub mod slot_stats;
pub mod slots;
pub mod topology;

use super::group::give_order;
use simurgh_cluster::HashSlot;
use simurgh_cluster::group::{ClusterMap, GroupView, MapChange, NodeId, Order};
use simurgh_node::client::Client;
use simurgh_node::client::session::Asking;
use simurgh_protocol::command::Origin;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const DISABLED: CommandError = CommandError::Text("ERR This instance has cluster support disabled");

/// The group of a node in cluster mode.
fn view(client: &Client) -> Result<Arc<GroupView>, CommandError> {
    client.live().config.cluster.as_ref().and_then(|_| client.node.group().view()).ok_or(DISABLED)
}

fn map_of(view: &GroupView) -> Result<&ClusterMap, CommandError> {
    view.map.as_deref().ok_or(CommandError::Text("ERR This node is part of no cluster. See GROUP STATUS"))
}

fn parse_slot(word: &[u8]) -> Result<HashSlot, CommandError> {
    let slot = parse_i64(word).and_then(|number| HashSlot::new(number.try_into().ok()?));
    slot.ok_or(CommandError::Text("ERR Invalid or out of range slot"))
}

/// The node with this id. `unknown` begins the error.
fn find_node(view: &GroupView, id: &[u8], unknown: &'static str) -> Result<NodeId, CommandError> {
    view.find_id(id).ok_or_else(|| CommandError::repeats(unknown, id, ""))
}

/// Asks the cluster for changes, and replies OK once they are in force here. What this node's map refuses is refused at once,
/// and what changes nothing needs no entry. The changes of a transaction become one entry, which EXEC waits for.
fn change_map(client: &mut Client, changes: Vec<MapChange>) -> Result<(), CommandError> {
    let view = view(client)?;
    let gathered = client.session.map_changes.as_deref();
    let before = gathered.map_or_else(|| map_of(&view), |(_, map)| Ok(map))?;
    let after = before
        .changed_by(view.map_index + 1, view.own_id, &changes)
        .map_err(|why| CommandError::Owned(format!("ERR {why}")))?;
    let is_in_force = client.node.slots().routes().is_some_and(|routes| *routes.assignment.map == after);
    if changes.is_empty() || (after == *before && (is_in_force || gathered.is_some())) {
        client.reply.ok();
        return Ok(());
    }
    if client.origin() != Origin::Transaction {
        return give_order(client, Order::Change(changes), None);
    }
    let earlier = client.session.map_changes.take().map(|gathered| gathered.0).unwrap_or_default();
    client.session.map_changes = Some(Box::new(([earlier, changes].concat(), after)));
    client.reply.ok();
    Ok(())
}

/// CLUSTER SAVECONFIG. A node saves each entry of the map before it acts on it.
pub fn ok(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    client.reply.ok();
    Ok(())
}

/// ASKING.
pub fn asking(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    client.session.asking = Asking::Sent;
    client.reply.ok();
    Ok(())
}

/// CLUSTER HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let lines = [
        "ADDSLOTS <slot> [<slot> ...]",
        "    Give slots that have no owner to this node's group.",
        "ADDSLOTSRANGE <first> <last> [<first> <last> ...]",
        "    The same for ranges of slots.",
        "BUMPEPOCH",
        "    Give the epoch of this node's group.",
        "CANCELSLOTMIGRATIONS",
        "    Cancel the migrations that take slots from this primary.",
        "COUNT-FAILURE-REPORTS <node-id>",
        "    Give 1 if the node is down.",
        "COUNTKEYSINSLOT <slot>",
        "    Count the keys of a slot.",
        "DELSLOTS <slot> [<slot> ...]",
        "    Take slots from their owners, in the whole cluster.",
        "DELSLOTSRANGE <first> <last> [<first> <last> ...]",
        "    The same for ranges of slots.",
        "FAILOVER [FORCE|TAKEOVER]",
        "    Make this replica the primary. Only TAKEOVER can lose committed writes.",
        "FLUSHSLOT <slot> [ASYNC|SYNC]",
        "    Delete the keys of a slot.",
        "FLUSHSLOTS",
        "    Take all slots from this node's group.",
        "FORGET <node-id>",
        "    Remove a node from the whole cluster.",
        "GETKEYSINSLOT <slot> <count>",
        "    List at most <count> keys of a slot.",
        "GETSLOTMIGRATIONS",
        "    List the migrations of this node's group.",
        "INFO",
        "    Say whether the slots are served.",
        "INVENTORY",
        "    Say where this node's data belongs, and which keys lie outside its slots.",
        "KEYSLOT <key>",
        "    Give the slot of a key.",
        "LINKS",
        "    List the nodes that this node exchanges messages with.",
        "MEET <host> <port> [<bus-port>]",
        "    Bring this node and another into one cluster.",
        "MIGRATESLOTS SLOTSRANGE <first> <last> [<first> <last> ...] NODE <node-id> [SLOTSRANGE ...]",
        "    Move slots atomically from this primary.",
        "MIGRATION IMPORT <first> <last> [...] | STATUS [ID <id>|ALL] | CANCEL ID <id>|ALL",
        "    Move slots atomically to this primary.",
        "MYID",
        "    Give the id of this node.",
        "MYSHARDID",
        "    Give the id of this node's group.",
        "NODES",
        "    List the nodes, one on each line.",
        "OVERVIEW",
        "    Describe all groups, nodes and migrations.",
        "RECOVER",
        "    Go on with the nodes that answer, after the majority of the voters is gone.",
        "REPLICAS <node-id>",
        "    List the replicas of a primary.",
        "REPLICATE <node-id> | NO ONE",
        "    Make this node a replica of a primary, or an empty primary.",
        "RESET [HARD|SOFT]",
        "    Leave the cluster, and go on empty under a new id.",
        "SETSLOT <slot> IMPORTING <node-id> | MIGRATING <node-id> | STABLE | NODE <node-id>",
        "    Begin or end the move of a slot key by key.",
        "SHARDS",
        "    List the shards, with their slots and nodes.",
        "SLOT-STATS SLOTSRANGE <first> <last> | ORDERBY <metric> [LIMIT <limit>] [ASC|DESC]",
        "    Give the keys and the load of this group's slots.",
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
