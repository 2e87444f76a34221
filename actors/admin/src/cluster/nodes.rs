//! Nodes that come, go, or change their role. The errors have Redis's texts, which tools match.

use super::{change_map, find_node, map_of, view};
use crate::group::{give_order, order_behind_fence};
use crate::options::at_most;
use crate::options::switches;
use simurgh_cluster::group::{GroupView, Hindrance, MapChange, NodeAddress, NodeRole, Order, is_valid_name};
use simurgh_node::client::Client;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::shard::contents::keys_in;

const UNKNOWN_NODE: &str = "ERR Unknown node ";
const NOT_EMPTY: &str = "ERR To set a master the node must be empty and without assigned slots.";

/// Whether this node has keys that no other node is known to have.
pub(super) fn has_own_keys(client: &Client, view: &GroupView, shards: &mut dyn Shards) -> bool {
    let (store, slots) = (client.node.store(), view.slots_in_sole_custody());
    !slots.is_empty() && (store.is_unloaded() || keys_in(store.layout(), shards, &slots) > 0)
}

/// Refuses a command that would erase such keys. `of_primary` is Redis's error, which knows of no danger on a replica.
fn check_may_erase(
    client: &Client,
    view: &GroupView,
    shards: &mut dyn Shards,
    of_primary: &'static str,
) -> Result<(), CommandError> {
    const OF_REPLICA: &str = "ERR This replica may have the only copy of its keys, because its group has no primary that takes \
                              writes. See GROUP STATUS. To give them up, start it with an empty folder";
    let error = if view.shows_as_primary(view.own_id) { of_primary } else { OF_REPLICA };
    if has_own_keys(client, view, shards) { Err(CommandError::Text(error)) } else { Ok(()) }
}

/// CLUSTER MEET host port \[bus-port\].
pub fn meet(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    at_most(args, 5, "CLUSTER")?;
    let number = |index: usize, name: &'static str| {
        parse_i64(args.at(index)).ok_or_else(|| CommandError::repeats(name, args.at(index), ""))
    };
    let port = number(3, "ERR Invalid base port specified: ")?;
    let group_port =
        if args.len() == 5 { number(4, "ERR Invalid bus port specified: ")? } else { port.saturating_add(10_000) };
    let host = String::from_utf8_lossy(args.at(2)).into_owned();
    let (true, Ok(port @ 1..), Ok(group_port @ 1..)) =
        (is_valid_name(&host), u16::try_from(port), u16::try_from(group_port))
    else {
        return Err(CommandError::repeats(
            "ERR Invalid node address specified: ",
            &[args.at(2), b":", args.at(3)].concat(),
            "",
        ));
    };
    give_order(client, Order::Meet(NodeAddress { host, port, group_port }), None)
}

/// CLUSTER FORGET node-id. Tools send it to every node, so it succeeds for a node that has been removed.
pub fn forget(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if view.has_removed(args.at(2)) {
        client.reply.ok();
        return Ok(());
    }
    let node = find_node(&view, args.at(2), UNKNOWN_NODE)?;
    let is_primary = view.shows_as_primary(node);
    if node == view.own_id {
        return Err(CommandError::Text("ERR I tried hard but I can't forget myself..."));
    }
    if is_primary && view.node(node).is_some() {
        return Err(CommandError::Text("ERR Can't forget my master!"));
    }
    let has_slots = map_of(&view)?.group_of(node).is_some_and(|(_, group)| !group.slots.is_empty());
    if is_primary && has_slots && !view.is_down(node) {
        return Err(CommandError::Text(
            "ERR That node is a running primary with slots. Move them, or make a failover first",
        ));
    }
    let removal = MapChange::Remove { node, is_forced: is_primary || !has_slots || view.is_down(node) };
    change_map(client, if has_slots { vec![removal] } else { vec![MapChange::RequireNoSlots(node), removal] })
}

/// CLUSTER REPLICATE node-id | NO ONE.
pub fn replicate(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if args.len() == 4 && args.is(2, "NO") && args.is(3, "ONE") {
        if view.shows_as_primary(view.own_id) {
            return change_map(client, Vec::new());
        }
        check_may_erase(client, &view, shards, NOT_EMPTY)?;
        return change_map(client, vec![MapChange::Detach { run: 0 }]);
    }
    if args.len() > 3 {
        return Err(CommandError::WrongArity("cluster|replicate"));
    }
    let primary = find_node(&view, args.at(2), UNKNOWN_NODE)?;
    if primary == view.own_id {
        return Err(CommandError::Text("ERR Can't replicate myself"));
    }
    if !view.shows_as_primary(primary) {
        return Err(CommandError::Text("ERR I can only replicate a master, not a replica."));
    }
    if view.node(primary).is_some() {
        return change_map(client, Vec::new());
    }
    check_may_erase(client, &view, shards, NOT_EMPTY)?;
    change_map(client, vec![MapChange::Replicate(primary)])
}

/// CLUSTER RESET \[HARD | SOFT\]. Both give the node a new id, because it forgets its votes.
pub fn reset(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    at_most(args, 3, "CLUSTER")?;
    switches(args, 2, ["HARD", "SOFT"]).ok_or(CommandError::Syntax)?;
    check_may_erase(client, &view, shards, "ERR CLUSTER RESET can't be called with master nodes containing keys")?;
    if client.node.store().pause().has_fence(WriteFence::Reset) {
        return Err(CommandError::Text("ERR a reset is under way"));
    }
    // The node owns its slots until its removal is committed, and would then delete what it has acknowledged meanwhile.
    order_behind_fence(client, Order::Reset, WriteFence::Reset)
}

/// CLUSTER FAILOVER \[FORCE | TAKEOVER\]. While the primary answers, all forms try a switchover first.
pub fn failover(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    at_most(args, 3, "CLUSTER")?;
    let [_, accepts_loss] = switches(args, 2, ["FORCE", "TAKEOVER"]).ok_or(CommandError::Syntax)?;
    let is_member = view.node(view.own_id).is_some_and(|own| own.role == NodeRole::Member);
    if !client.node.store().replication().is_replica()
        || view.primary().is_some_and(|primary| primary.id == view.own_id)
    {
        return Err(CommandError::Text("ERR You should send CLUSTER FAILOVER to a replica"));
    }
    let cannot_hand_over = matches!(view.hindrance(), Some(Hindrance::Loading | Hindrance::Unreachable));
    let election = MapChange::Elect { accepts_loss };
    match (view.target_in(view.id).filter(|_| !cannot_hand_over), args.len()) {
        (Some(_), 2) => give_order(client, Order::TakeOver(None), None),
        (Some(_), _) if is_member => give_order(client, Order::TakeOver(Some(election)), None),
        (None, 2) => Err(CommandError::Text("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE")),
        _ => give_order(client, Order::Change(vec![election]), None),
    }
}

/// CLUSTER BUMPEPOCH. No two groups have the same epoch, so there is never a tie to break.
pub fn bump_epoch(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let epoch = view(client)?.epoch;
    client.reply.simple(&format!("STILL {epoch}"));
    Ok(())
}

/// CLUSTER SET-CONFIG-EPOCH epoch. Tools use it to give new nodes different epochs, which the cluster does by itself.
pub fn set_config_epoch(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if parse_i64(args.at(2)).ok_or(CommandError::NotAnInteger)? < 0 {
        return Err(CommandError::repeats("ERR Invalid config epoch specified: ", args.at(2), ""));
    }
    if view.nodes.len() + view.others.len() > 1 {
        return Err(CommandError::Text(
            "ERR The user can assign a config epoch only when the node does not know any other node.",
        ));
    }
    client.reply.ok();
    Ok(())
}

/// CLUSTER COUNT-FAILURE-REPORTS node-id. The only report is this node's own.
pub fn count_failure_reports(
    client: &mut Client,
    args: &Args<'_>,
    _shards: &mut dyn Shards,
) -> Result<(), CommandError> {
    let view = view(client)?;
    let node = find_node(&view, args.at(2), UNKNOWN_NODE)?;
    client.reply.count(view.is_down(node).into());
    Ok(())
}
