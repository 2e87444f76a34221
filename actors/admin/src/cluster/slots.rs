//! The owners of slots, and slots that move key by key. The errors have Redis's texts, which tools match.

use super::nodes::has_own_keys;
use super::{change_map, find_node, map_of, parse_slot, view};
use crate::group::give_order;
use crate::options::timeout_ms;
use simurgh_cluster::group::{GroupRecord, GroupView, MapChange, NodeId, Order};
use simurgh_cluster::{HashSlot, SlotSet};
use simurgh_node::client::Client;
use simurgh_protocol::command::Origin;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::shard::contents::keys_in;

const BAD_ACTION: CommandError =
    CommandError::Text("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP");

/// The slots in these ranges, each of which may be named once.
fn collect(ranges: impl Iterator<Item = Result<(HashSlot, HashSlot), CommandError>>) -> Result<SlotSet, CommandError> {
    let mut is_named = vec![false; HashSlot::COUNT.into()];
    for (first, last) in ranges.collect::<Result<Vec<_>, _>>()? {
        if first > last {
            return Err(CommandError::Owned(format!(
                "ERR start slot number {first} is greater than end slot number {last}"
            )));
        }
        if let Some(twice) = (first.index()..=last.index()).find(|slot| std::mem::replace(&mut is_named[*slot], true)) {
            return Err(CommandError::Owned(format!("ERR Slot {twice} specified multiple times")));
        }
    }
    Ok(HashSlot::all().filter(|slot| is_named[slot.index()]).collect())
}

fn parse_list(args: &Args<'_>) -> Result<SlotSet, CommandError> {
    collect(args.from(2).map(|word| parse_slot(word).map(|slot| (slot, slot))))
}

/// The slots that the arguments at `indexes` name as pairs of first and last.
pub(super) fn parse_ranges(args: &Args<'_>, indexes: std::ops::Range<usize>) -> Result<SlotSet, CommandError> {
    collect(indexes.step_by(2).map(|index| Ok((parse_slot(args.at(index))?, parse_slot(args.at(index + 1))?))))
}

fn parse_all_ranges(args: &Args<'_>, name: &'static str) -> Result<SlotSet, CommandError> {
    if args.len() % 2 == 1 { Err(CommandError::WrongArity(name)) } else { parse_ranges(args, 2..args.len()) }
}

/// CLUSTER ADDSLOTS slot \[slot ...\].
pub fn add(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    add_slots(client, parse_list(args)?)
}

/// CLUSTER ADDSLOTSRANGE first last \[first last ...\].
pub fn add_ranges(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    add_slots(client, parse_all_ranges(args, "cluster|addslotsrange")?)
}

/// Another node may have given the slots up a moment ago, so only the leader can tell that they are busy there.
fn add_slots(client: &mut Client, slots: SlotSet) -> Result<(), CommandError> {
    let view = view(client)?;
    let mut others = map_of(&view)?.groups.iter().filter(|(id, _)| **id != view.id);
    let seems_busy = others.any(|(_, group)| !group.slots.intersection(&slots).is_empty());
    let changes = vec![MapChange::AddSlots(slots)];
    if seems_busy && view.hears_majority() && client.origin() != Origin::Transaction {
        return give_order(client, Order::Change(changes), None);
    }
    change_map(client, changes)
}

/// CLUSTER DELSLOTS slot \[slot ...\].
pub fn delete(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    change_map(client, vec![MapChange::DeleteSlots(parse_list(args)?)])
}

/// CLUSTER DELSLOTSRANGE first last \[first last ...\].
pub fn delete_ranges(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    view(client)?;
    change_map(client, vec![MapChange::DeleteSlots(parse_all_ranges(args, "cluster|delslotsrange")?)])
}

/// CLUSTER FLUSHSLOTS. A replica has no slots of its own.
pub fn delete_own(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if view.shows_as_primary(view.own_id) && has_own_keys(client, &view, shards) {
        return Err(CommandError::Text("ERR DB must be empty to perform CLUSTER FLUSHSLOTS."));
    }
    let group = map_of(&view)?.group_of(view.own_id).filter(|_| view.shows_as_primary(view.own_id));
    match group.filter(|(_, group)| !group.slots.is_empty()) {
        Some((_, group)) => change_map(
            client,
            vec![MapChange::RequireEpoch(group.epoch()), MapChange::DeleteSlots(group.slots.clone())],
        ),
        None => change_map(client, vec![MapChange::DeleteSlots(SlotSet::default())]),
    }
}

/// CLUSTER SETSLOT slot IMPORTING node-id | MIGRATING node-id | STABLE | NODE node-id, with Valkey's \[TIMEOUT ms\]. That limits
/// a wait for replicas, which is not needed: they learn the change from the map.
pub fn set(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let view = view(client)?;
    if !view.shows_as_primary(view.own_id) {
        return Err(CommandError::Text("ERR Please use SETSLOT only with masters."));
    }
    let slot = parse_slot(args.at(2))?;
    let count = if args.is(3, "STABLE") { 4 } else { 5 };
    match args.len().checked_sub(count) {
        Some(0) => {}
        Some(1) if args.is(count, "TIMEOUT") => return Err(CommandError::Text("ERR Missing timeout value")),
        Some(2) if args.is(count, "TIMEOUT") => _ = timeout_ms(args.at(count + 1))?,
        Some(_) | None => return Err(BAD_ACTION),
    }
    let primary = |unknown: &'static str| -> Result<NodeId, CommandError> {
        let node = find_node(&view, args.at(4), unknown)?;
        view.shows_as_primary(node).then_some(node).ok_or(CommandError::Text("ERR Target node is not a master"))
    };
    let change = match () {
        () if args.is(3, "STABLE") => MapChange::MarkStable(slot),
        () if args.is(3, "MIGRATING") => {
            MapChange::MarkMigrating { slot, to: primary("ERR I don't know about node ")? }
        }
        () if args.is(3, "IMPORTING") => {
            MapChange::MarkImporting { slot, from: primary("ERR I don't know about node ")? }
        }
        () if args.is(3, "NODE") => return assign(client, &view, slot, primary("ERR Unknown node ")?, shards),
        () => return Err(BAD_ACTION),
    };
    change_map(client, vec![change])
}

/// SETSLOT NODE. Nothing proves that the keys have moved, so the slot is taken from its owner as by DELSLOTS, which deletes none.
fn assign(
    client: &mut Client,
    view: &GroupView,
    slot: HashSlot,
    to: NodeId,
    shards: &mut dyn Shards,
) -> Result<(), CommandError> {
    let map = client.session.map_changes.as_deref().map_or_else(|| map_of(view), |(_, map)| Ok(map))?;
    let own = map.group_of(view.own_id).map(|(_, group)| group);
    let owned_in_epoch = own.filter(|group| group.slots.contains(slot)).map(GroupRecord::epoch);
    let has_other_owner = owned_in_epoch.is_none() && map.owner_of(slot).is_some();
    let is_target = to == view.own_id;

    let empty_in_epoch = owned_in_epoch.filter(|_| !is_target);
    if empty_in_epoch.is_some() && keys_in(client.node.store().layout(), shards, &slot.into()) > 0 {
        return Err(CommandError::Owned(format!(
            "ERR Can't assign hashslot {slot} to a different node while I still hold keys for this hash slot."
        )));
    }
    if is_target {
        client.node.slots().expect(&slot.into());
    }
    let assignment = MapChange::AssignSlot { slot, to, empty_in_epoch };
    let changes = match (has_other_owner, is_target) {
        // Tools tell every primary of a new owner. In Redis, too, only the owner and the target decide.
        (true, false) => Vec::new(),
        (false, _) if empty_in_epoch.is_none() => vec![assignment],
        (true, true) | (false, _) => vec![MapChange::DeleteSlots(slot.into()), assignment],
    };
    change_map(client, changes)
}
