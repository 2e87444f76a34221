//! Remembers the slots in which the group has keys without owning them, so that a migration of these slots does not cost the keys.
//!
//! The target refuses such a migration. But if it is cancelled first, the map takes all keys in its slots for leftovers.

use simurgh_cluster::SlotSet;
use simurgh_cluster::group::SlotAssignment;
use simurgh_node::Node;
use simurgh_storage::Shards;
use simurgh_store::control::slots::Routes;

/// Follows a change of the map. All shards are held.
pub(super) fn follow(node: &Node, shards: &mut dyn Shards, before: Option<&Routes>, now: Option<&Routes>) {
    let known = std::mem::take(&mut *node.slots.strays());
    let Some((before, now)) = before.zip(now).filter(|(before, now)| before.assignment.group == now.assignment.group)
    else {
        return;
    };
    let foreign = |SlotAssignment { map, group, .. }: &SlotAssignment| map.stray_slots(*group);
    let (was_foreign, is_foreign) = (foreign(&before.assignment), foreign(&now.assignment));
    let hidden = now.assignment.map.hidden_slots(now.assignment.group);
    let mut candidates = known.intersection(&is_foreign.union(&hidden)).union(&is_foreign.without(&was_foreign));
    // A replica may get the keys of a migration before the map that has it. A primary cannot.
    let own_id = node.group.view().map(|view| view.own_id);
    if before.group().is_some_and(|group| group.shown_primary() == own_id) {
        candidates = candidates.union(&was_foreign.intersection(&hidden));
    }
    let purged = before.assignment.map.hidden_slots(before.assignment.group).without(&known);
    let strays: SlotSet =
        candidates.without(&purged).iter().filter(|slot| node.store.keys_in(shards, &(*slot).into()) > 0).collect();
    *node.slots.strays() = strays;
}
