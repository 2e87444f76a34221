//! The keys of one slot. Each command costs only that slot.

use super::{parse_slot, view};
use simurgh_cluster::HashSlot;
use simurgh_node::client::Client;
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::{Class, Database, Shards, slot_for};

/// CLUSTER KEYSLOT key.
pub fn keyslot(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    client.reply.count(HashSlot::of_key(args.at(2)).index());
    Ok(())
}

fn number(word: &[u8]) -> Result<i64, CommandError> {
    parse_i64(word).ok_or(CommandError::NotAnInteger)
}

/// The part of the client's database that has the slot.
fn database_of<'a>(client: &Client, slot: HashSlot, shards: &'a mut dyn Shards) -> &'a Database {
    shards.shard(client.node.store().layout().shard_of_slot(slot_for(slot))).database(client.session.database)
}

/// Whether the slot's keys only wait for their deletion after a migration. Valkey has deleted them by then.
fn is_leftover(client: &Client, slot: HashSlot) -> bool {
    client.node.slots().routes().is_some_and(|routes| routes.has_leftovers_in(&slot.into()))
}

/// CLUSTER COUNTKEYSINSLOT slot.
pub fn count(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    number(args.at(2))?;
    let slot = parse_slot(args.at(2)).map_err(|_| CommandError::Text("ERR Invalid slot"))?;
    let count = database_of(client, slot, shards).len_of_slot(slot_for(slot));
    let count = if is_leftover(client, slot) { 0 } else { count };
    client.reply.count(count);
    Ok(())
}

/// CLUSTER GETKEYSINSLOT slot count.
pub fn list(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let wanted = number(args.at(2)).and(number(args.at(3)))?;
    let (Ok(slot), Ok(wanted)) = (parse_slot(args.at(2)), usize::try_from(wanted)) else {
        return Err(CommandError::Text("ERR Invalid slot or number of keys"));
    };
    let wanted = if is_leftover(client, slot) { 0 } else { wanted };
    let command = Command::Server(ServerCommand::ClusterGetkeysinslot);
    let readable = client.session.readable_keys(command, client.session.database);
    let listed = if readable.is_some() && wanted > 0 { usize::MAX } else { wanted };
    let mut keys = database_of(client, slot, shards).keys_of_slot(slot_for(slot), listed)?;
    keys.retain(|key| readable.as_ref().is_none_or(|readable| readable.contains(key)));
    keys.truncate(wanted);
    client.reply.array(keys.len());
    keys.iter().for_each(|key| client.reply.bulk(key));
    Ok(())
}

/// CLUSTER FLUSHSLOT slot \[ASYNC | SYNC\]. Large values are always freed in the background.
pub fn flush(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let slot = parse_slot(args.at(2))?;
    if args.len() > 3 + usize::from(args.is(3, "ASYNC") || args.is(3, "SYNC")) {
        return Err(CommandError::Syntax);
    }
    let routes = client.node.slots().routes();
    if routes.is_some_and(|routes| routes.assignment.map.running_migrations().any(|(_, it)| it.slots.contains(slot))) {
        return Err(CommandError::Owned(format!("TRYAGAIN Slot {slot} is being migrated")));
    }
    client.with_context(shards, None, |cx| {
        cx.effects.begin();
        cx.effects.suppress();
        let index = cx.layout.shard_of_slot(slot_for(slot));
        let outcome = loop {
            match cx.shards.shard(index).remove_from_slot(slot, cx.effects, cx.discarded) {
                Ok(Some((database, names))) => cx.in_database(database, |cx| {
                    names.iter().for_each(|name| cx.notify(Class::GENERIC, "del", &cx.key(name)))
                }),
                end @ (Ok(None) | Err(_)) => break end,
            }
        };
        cx.effects.finish(cx.database, None, std::iter::empty());
        outcome
    })?;
    client.reply.ok();
    Ok(())
}
