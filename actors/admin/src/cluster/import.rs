//! CLUSTER SYNCSLOTS, which the source of a migration sends to the target's primary.

use super::view;
use simurgh_cluster::migration::MARK_REPLY;
use simurgh_kernel::sim_hooks;
use simurgh_log::Promise;
use simurgh_node::client::Client;
use simurgh_node::client::rules::Rules;
use simurgh_node::client::session::ImportSession;
use simurgh_node::execution::admit::routing::check_encryption;
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, rarely};
use simurgh_storage::Shards;
use simurgh_store::facts::GroupFact;
use simurgh_store::shard::contents::keys_in;
use std::sync::atomic::Ordering::Relaxed;

const NOT_READY: CommandError = CommandError::Text("TRYAGAIN this node is not ready for that migration");
const HAS_KEYS: CommandError =
    CommandError::Text("ERR the target has keys in these slots. `simurgh cluster recover` moves them to their owner");

/// CLUSTER SYNCSLOTS BEGIN cluster migration | MARK \[LAST\].
pub fn sync_slots(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    let number = |index| args.get(index).and_then(parse_i64).and_then(|number| u64::try_from(number).ok());
    match (args.len(), number(3), number(4)) {
        (3, ..) if args.is(2, "MARK") => mark(client, false, shards),
        (4, ..) if args.is(2, "MARK") && args.is(3, "LAST") => mark(client, true, shards),
        (5, Some(cluster), Some(number)) if args.is(2, "BEGIN") && client.session.import.is_none() => {
            begin(client, cluster, number, shards)
        }
        _ => Err(CommandError::Syntax),
    }
}

fn flushes(client: &Client, shards: &mut dyn Shards) -> u64 {
    (0..client.node.store().layout().shards).map(|index| shards.shard(index).hidden.flushes).sum()
}

fn begin(client: &mut Client, cluster: u64, number: u64, shards: &mut dyn Shards) -> Result<(), CommandError> {
    // The session escapes the user's key patterns, so it takes the permission that lets a replica read all keys.
    if client
        .session
        .identity
        .user
        .as_ref()
        .is_some_and(|user| !user.allows_command(Command::Server(ServerCommand::Psync)))
    {
        return Err(CommandError::Text("NOPERM the source of a migration needs the permission for PSYNC too"));
    }
    check_encryption(&client.session)?;
    let routes =
        client.node.slots().routes().filter(|routes| routes.assignment.map.id.0 == cluster).ok_or(NOT_READY)?;
    let migration = routes.running(number).filter(|it| it.to == routes.assignment.group).ok_or(NOT_READY)?;
    // Before its epoch is committed, a primary cannot tell that its group has no keys in these slots.
    if client.node.store().log().progress().committed.is_none()
        || client.node.store().awaits_base()
        || routes.has_leftovers_in(&migration.slots)
    {
        return Err(NOT_READY);
    }
    rarely!(ImportPutOff, return Err(NOT_READY));
    let keys = keys_in(client.node.store().layout(), shards, &migration.slots);
    if keys > 0 {
        return Err(HAS_KEYS);
    }
    let (cluster, slots) = (routes.assignment.map.id, migration.slots.clone());
    client.session.import = Some(Box::new(ImportSession { cluster, number, slots, flushes: flushes(client, shards) }));
    client.shared.has_chosen_quorum.store(true, Relaxed);
    client.shared.no_evict.store(true, Relaxed);
    client.shared.is_migration.store(true, Relaxed);
    // CLIENT LIST shows this as the flag I.
    client.shared.is_import_source.store(true, Relaxed);
    client.session.rules = Rules::IMPORT;
    client.reply.ok();
    Ok(())
}

/// Answers once the group has committed all that has arrived, also in an asynchronous cluster: a failover must not lose the
/// old keys of a slot. The change of owner follows the last mark.
fn mark(client: &mut Client, is_last: bool, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let import = client.session.import.as_ref().ok_or(CommandError::Text("ERR this connection brings no migration"))?;
    if import.flushes != flushes(client, shards) {
        return Err(CommandError::Text("ERR FLUSHALL, FLUSHDB or a reload ran at the target"));
    }
    if is_last {
        client.node.slots().expect(&import.slots);
    }
    client.commit_so_far(shards);
    let (head, start) = (client.node.store().log().head(), client.reply.len());
    client.reply.simple(&format!("{MARK_REPLY}{}", head.offset));
    if let Some(led) = client.node.store().log().progress().led {
        sim_hooks::report_fact(|| GroupFact::Marked {
            group: led.group,
            offset: head.offset,
            position: head.file_position,
        });
    }
    client.reply.holds.add(&client.session, start, head.file_position, Promise::Quorum);
    Ok(())
}
