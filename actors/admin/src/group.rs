//! GROUP: shows and changes the node's group.

use crate::options::at_most;
use crate::order_reply::OrderReply;
use simurgh_cluster::group::{GroupView, Order, UserChanges, users_fit};
use simurgh_group::{PreparedGroup, own_users};
use simurgh_kernel::core;
use simurgh_kernel::net::Address;
use simurgh_kernel::sync::oneshot;
use simurgh_node::client::Client;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::role::RoleMessage;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const NO_GROUP: CommandError =
    CommandError::Text("ERR this server is in no group. Start it with group-peers, or see GROUP CREATE");

fn view(client: &Client) -> Result<Arc<GroupView>, CommandError> {
    client.node.group().view().ok_or(NO_GROUP)
}

fn check_may_wait(client: &Client) -> Result<(), CommandError> {
    if !client.session.rules.is_nested {
        return Ok(());
    }
    Err(CommandError::Text("ERR this waits for the group, so it is not allowed in a transaction"))
}

/// Gives the group an order. The client gets OK, or `count`, once it is done.
pub(super) fn give_order(client: &mut Client, order: Order, count: Option<usize>) -> Result<(), CommandError> {
    order_with_reply(client, order, count.map_or(OrderReply::Ok, OrderReply::Count))
}

/// The same, with any reply.
pub(super) fn order_with_reply(client: &mut Client, order: Order, reply: OrderReply) -> Result<(), CommandError> {
    view(client)?;
    check_may_wait(client)?;
    let outcome = client.node.group().order(order);
    reply.after(client, outcome)
}

/// Gives an order, and holds writes back until the order is done, also if the client leaves. All shards are held.
pub(super) fn order_behind_fence(client: &mut Client, order: Order, fence: WriteFence) -> Result<(), CommandError> {
    view(client)?;
    check_may_wait(client)?;
    let (node, (answer, outcome)) = (client.node.clone(), oneshot::channel());
    node.store().pause().raise_fence(fence);
    core::spawn(async move {
        let done = node.group().order(order).await;
        node.store().pause().lift_fence(fence);
        if let Ok(done) = done {
            let _ = answer.send(done);
        }
    });
    OrderReply::Ok.after(client, outcome)
}

/// The same for an order that makes a primary close its clients. This client stays, unless an earlier reply may wait for a quorum.
fn order_across_roles(client: &mut Client, order: Order) -> Result<(), CommandError> {
    check_may_wait(client)?;
    client.shared.outlasts_role.store(client.reply.waiting() == 0, Relaxed);
    let node = client.node.clone();
    let (answer, outcome) = oneshot::channel();
    core::spawn(async move {
        if let Ok(done) = node.group().order(order).await {
            node.store().replication().tell(RoleMessage::Answer(answer, done));
        }
    });
    OrderReply::Ok.after(client, outcome)
}

fn name_at(args: &Args<'_>, index: usize) -> Option<String> {
    args.get(index).map(|name| String::from_utf8_lossy(name).into_owned())
}

/// The order to make a group of this node alone, at the address by which the client has reached it.
fn founding(client: &Client, users: UserChanges) -> Result<Order, CommandError> {
    let expects_slots = client.node.slots().expects_any();
    match &client.shared.address.local {
        _ if client.live().settings.on(ConfigKey::GroupArbiter) => {
            Err(CommandError::Text("ERR an arbiter has no data, so it cannot begin a group"))
        }
        _ if !users_fit(&users) => Err(CommandError::Text("ERR the users are too many for a group")),
        Address::Tcp(local) => Ok(Order::Found { host: local.ip().to_canonical().to_string(), users, expects_slots }),
        Address::Unix(_) => Ok(Order::Found { host: "127.0.0.1".to_owned(), users, expects_slots }),
    }
}

/// GROUP STATUS.
pub fn status(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let text = view(client)?.describe();
    client.reply.verbatim("txt", text.as_bytes());
    Ok(())
}

/// GROUP SWITCHOVER \[node\].
pub fn switchover(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    at_most(args, 3, "GROUP")?;
    give_order(client, Order::Switchover(name_at(args, 2)), None)
}

/// GROUP REMOVE node.
pub fn remove(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    give_order(client, Order::Remove(name_at(args, 2).unwrap_or_default()), None)
}

/// GROUP FINISH-UPGRADE.
pub fn finish_upgrade(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    give_order(client, Order::FinishUpgrade, None)
}

/// GROUP CREATE. All shards are held, so no other client changes the role or the configuration meanwhile.
pub fn create(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (node, order) = (client.node.clone(), founding(client, own_users(&client.live().settings.users))?);
    if node.store().log().status().is_in_group {
        return Err(CommandError::Text("ERR this server is in a group already, or waits for one. See GROUP STATUS"));
    }
    if node.store().pause().is_fenced() || node.store().log().stream().is_mirrored {
        return Err(CommandError::Text("ERR a FAILOVER, an upgrade or a stop is under way. Try again afterwards"));
    }
    check_may_wait(client)?;
    let prepared = PreparedGroup::new(&node).map_err(|error| CommandError::Owned(format!("ERR {error}")))?;
    let (answer, outcome) = oneshot::channel();
    prepared.start_with(&node, order, answer);
    OrderReply::Ok.after(client, outcome)
}

/// GROUP RECOVER \[FORCE\].
pub fn recover(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.len() > 2 + usize::from(args.is(2, "FORCE")) {
        return Err(CommandError::Syntax);
    }
    let text = view(client)?.describe_recovery().map_err(|why| CommandError::Owned(format!("ERR {why}")))?;
    let order = founding(client, UserChanges::new())?;
    if args.len() == 3 {
        return order_across_roles(client, order);
    }
    client.reply.verbatim("txt", text.as_bytes());
    Ok(())
}

/// FAILOVER in a group is a switchover. `target` is the client address of a member.
pub(super) fn fail_over(client: &mut Client, target: Option<String>) -> Result<(), CommandError> {
    if client.node.store().replication().is_replica() {
        return Err(CommandError::Text("ERR FAILOVER is not valid when server is a replica."));
    }
    give_order(client, Order::Switchover(target), None)
}

/// GROUP HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "STATUS",
        "    Describe the group's health.",
        "SWITCHOVER [<node>]",
        "    Move the primary's role to another member. No write is lost.",
        "REMOVE <node>",
        "    Remove a node from the group.",
        "FINISH-UPGRADE",
        "    Once all nodes run this release: use its protocol and formats. No node can go back then.",
        "CREATE",
        "    Make this single server the first member of a new group.",
        "RECOVER [FORCE]",
        "    Say what a new group on this node's data would lose. FORCE makes that group.",
    ];
    simurgh_protocol::command::replies::help("GROUP", &lines, &mut client.reply);
    Ok(())
}
