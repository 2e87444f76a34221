//! Atomic migrations in Valkey's words, which go to the source, and in Redis's, which go to the target.

use super::slots::parse_ranges;
use super::{change_map, map_of, view};
use crate::group::order_with_reply;
use crate::order_reply::OrderReply;
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{ClusterMap, GroupView, MapChange, Migration, MigrationState, Order, cluster_id};
use simurgh_node::client::Client;
use simurgh_node::replies::{number_field, text_field};
use simurgh_protocol::Reply;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::routes::ExportProgress;

const NOT_ON_REPLICA: CommandError = CommandError::Text("ERR Slot migration can only be used on primary nodes.");

/// Forty hexadecimal digits, which differ between clusters.
fn name_of(map: &ClusterMap, number: u64) -> String {
    format!("{number:028x}{}", map.id)
}

/// The migrations that `is_wanted`, newest first.
fn listed(view: &GroupView, is_wanted: impl Fn(&Migration) -> bool) -> Vec<(u64, String, &Migration)> {
    let all = view
        .map
        .iter()
        .flat_map(|map| map.migrations.iter().rev().map(|(number, it)| (*number, name_of(map, *number), it)));
    all.filter(|(_, _, migration)| is_wanted(migration)).collect()
}

fn state_and_message(migration: &Migration) -> (&'static str, &str) {
    match &migration.state {
        MigrationState::Running => ("running", ""),
        MigrationState::Succeeded => ("success", ""),
        MigrationState::Cancelled => ("cancelled", ""),
        MigrationState::Failed(reason) => ("failed", reason),
    }
}

/// A map whose texts stand before its numbers.
fn write_map(reply: &mut Reply, texts: &[(&str, impl AsRef<[u8]>)], numbers: &[(&str, u64)]) {
    reply.map(texts.len() + numbers.len());
    texts.iter().for_each(|(name, text)| text_field(reply, name, text));
    numbers.iter().for_each(|(name, number)| number_field(reply, name, *number));
}

/// Both servers write a single slot as a range.
fn ranges_of(migration: &Migration) -> String {
    migration.slots.ranges().map(|(first, last)| format!("{first}-{last}")).collect::<Vec<_>>().join(" ")
}

fn primaries_of(migration: &Migration) -> [String; 2] {
    [migration.primaries.0, migration.primaries.1].map(|node| cluster_id(node.0))
}

/// The migrations in CLUSTER OVERVIEW.
pub(super) fn write_overview(view: &GroupView, reply: &mut Reply) {
    let all = listed(view, |_| true);
    reply.array(all.len());
    for (_, name, migration) in all {
        let ((state, message), [source, target], slots) =
            (state_and_message(migration), primaries_of(migration), migration.slots.to_string());
        let texts = [
            ("name", &*name),
            ("slots", &slots),
            ("source_node", &source),
            ("target_node", &target),
            ("state", state),
            ("message", message),
        ];
        write_map(reply, &texts, &[]);
    }
}

/// CLUSTER MIGRATESLOTS SLOTSRANGE first last \[first last ...\] NODE node-id \[SLOTSRANGE ...\].
pub fn migrate_slots(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    let (_, own) =
        map_of(&view)?.group_of(view.own_id).filter(|_| view.shows_as_primary(view.own_id)).ok_or(NOT_ON_REPLICA)?;
    let (mut changes, mut index) = (Vec::new(), 2);
    while index < args.len() {
        let end = (index..args.len() - 1)
            .find(|at| args.is(*at, "NODE"))
            .filter(|end| *end > index + 1 && (end - index) % 2 == 1);
        // valkey-cli 9.1 sends the NUL that ends the word in C.
        let end = end
            .filter(|_| args.is(index, "SLOTSRANGE") || args.at(index) == b"SLOTSRANGE\0")
            .ok_or(CommandError::Syntax)?;
        let slots = parse_ranges(args, index + 1..end)?;
        if !slots.without(&own.slots).is_empty() {
            return Err(CommandError::Text("ERR Slots are not served by this node."));
        }
        if let Some(slot) =
            map_of(&view)?.running_migrations().find_map(|(_, it)| it.slots.intersection(&slots).first())
        {
            return Err(CommandError::Owned(format!("ERR I am already migrating slot {slot}.")));
        }
        let to = super::find_node(&view, args.at(end + 1), "ERR Unknown node name: ")?;
        if !view.shows_as_primary(to) {
            return Err(CommandError::Text("ERR Target node is not a primary."));
        }
        changes.push(MapChange::BeginMigration { slots, to });
        index = end + 2;
    }
    change_map(client, changes)
}

/// CLUSTER GETSLOTMIGRATIONS.
pub fn list(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    let own = listed(&view, |migration| migration.from == view.id || migration.to == view.id);
    client.reply.array(own.len());
    for (number, name, migration) in own {
        let progress = client
            .node
            .slots()
            .export(number)
            .filter(|it| migration.state == MigrationState::Running && !it.step.is_empty());
        let ((state, message), [source, target], ranges) =
            (state_and_message(migration), primaries_of(migration), ranges_of(migration));
        // In Valkey only the source can cancel, and the target sees a failure.
        let state = if state == "cancelled" && migration.to == view.id { "failed" } else { state };
        let texts = [
            ("name", &*name),
            ("operation", if migration.from == view.id { "EXPORT" } else { "IMPORT" }),
            ("slot_ranges", &ranges),
            ("target_node", &target),
            ("source_node", &source),
            ("state", progress.map_or(state, |progress| progress.step)),
            ("message", message),
        ];
        let figures = |it: ExportProgress| {
            [("keys_total", it.keys_total), ("keys_sent", it.keys_sent), ("bytes_sent", it.bytes_sent)]
        };
        write_map(&mut client.reply, &texts, progress.map(figures).as_ref().map_or(&[], |figures| figures));
    }
    Ok(())
}

fn cancellations(running: &[(u64, String, &Migration)]) -> Vec<MapChange> {
    running
        .iter()
        .filter(|(_, _, it)| it.state == MigrationState::Running)
        .map(|(number, ..)| MapChange::CancelMigration(*number))
        .collect()
}

/// CLUSTER CANCELSLOTMIGRATIONS.
pub fn cancel_exports(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if !view.shows_as_primary(view.own_id) {
        return Err(NOT_ON_REPLICA);
    }
    let changes = cancellations(&listed(&view, |migration| migration.from == view.id));
    if changes.is_empty() { Err(CommandError::Text("ERR No migrations ongoing")) } else { change_map(client, changes) }
}

/// CLUSTER MIGRATION IMPORT first last \[first last ...\] | STATUS \[ID id | ALL\] | CANCEL ID id | ALL.
pub fn migration(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if args.is(2, "IMPORT") {
        return import(client, &view, args);
    }
    let mut own = listed(&view, |migration| migration.from == view.id || migration.to == view.id);
    match args.len() {
        3 if args.is(2, "STATUS") => {}
        4 if args.is(3, "ALL") => {}
        5 if args.is(3, "ID") => own.retain(|(_, name, _)| name.as_bytes() == args.at(4)),
        _ => return Err(CommandError::Text("ERR unknown argument")),
    }
    if args.is(2, "CANCEL") {
        let changes = cancellations(&own);
        let reply = OrderReply::Count(changes.len());
        return order_with_reply(client, Order::Change(changes), reply);
    }
    if !args.is(2, "STATUS") {
        return Err(CommandError::Text("ERR unknown argument"));
    }
    client.reply.array(own.len());
    for (_, name, migration) in own {
        let (state, message) = match state_and_message(migration) {
            ("success", message) => ("completed", message),
            ("cancelled", message) => ("canceled", message),
            other => other,
        };
        let ([source, target], ranges) = (primaries_of(migration), ranges_of(migration));
        let operation = if migration.from == view.id { "migrate" } else { "import" };
        let texts = [
            ("id", &*name),
            ("slots", &ranges),
            ("source", &source),
            ("dest", &target),
            ("operation", operation),
            ("state", state),
            ("last_error", message),
        ];
        write_map(&mut client.reply, &texts, &[("retries", 0)]);
    }
    Ok(())
}

fn import(client: &mut Client, view: &GroupView, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() < 5 || args.len().is_multiple_of(2) {
        return Err(CommandError::WrongArity("cluster|migration"));
    }
    if !view.shows_as_primary(view.own_id) {
        return Err(CommandError::Text("ERR slot migration not allowed on replica."));
    }
    let slots = parse_ranges(args, 3..args.len())?;
    let changes = vec![MapChange::BeginMigration { slots: slots.clone(), to: view.own_id }];
    order_with_reply(client, Order::Change(changes), name_reply(slots))
}

/// The name of the newest migration of these slots to this node's group.
fn newest_name(view: &GroupView, slots: &SlotSet) -> Option<String> {
    listed(view, |migration| migration.to == view.id && migration.slots == *slots)
        .into_iter()
        .next()
        .map(|(_, name, _)| name)
}

fn name_reply(slots: SlotSet) -> OrderReply {
    OrderReply::Found(Box::new(move |client| {
        client.node.group().view().and_then(|view| newest_name(&view, &slots)).unwrap_or_default()
    }))
}
