//! Remembers the slots in which the group has keys without owning them, so that a migration of these slots does not cost the keys.
//!
//! The target refuses such a migration. But in version 3 of the protocol the map cannot note that, so it takes all keys in the slots
//! of a cancelled migration for leftovers. This file goes when that version does.

use simurgh_cluster::SlotSet;
use simurgh_cluster::group::GroupRecord;
use simurgh_store::control::group::GroupHandle;
use simurgh_store::routes::{Routes, SlotTable};
use simurgh_store::shard::AllShards;

/// Follows a change of the map.
pub(super) fn follow(
    table: &SlotTable,
    group: &GroupHandle,
    shards: &mut AllShards<'_>,
    before: Option<&Routes>,
    now: Option<&Routes>,
) {
    table.review_strays(|known| {
        let Some(now) = now else { return SlotSet::default() };
        let candidates = match before.filter(|before| before.assignment.group == now.assignment.group) {
            Some(before) => candidates(group, &known, before, now),
            None => foreign(now),
        };
        candidates.iter().filter(|slot| shards.keys_in(&(*slot).into()) > 0).collect()
    });
}

fn foreign(routes: &Routes) -> SlotSet {
    routes.assignment.map.stray_slots(routes.assignment.group)
}

fn hidden(routes: &Routes) -> SlotSet {
    routes.assignment.map.hidden_slots(routes.assignment.group)
}

/// The slots in which any key is a stray, and that may have one.
fn candidates(group: &GroupHandle, known: &SlotSet, before: &Routes, now: &Routes) -> SlotSet {
    let kept = known.intersection(&foreign(now).union(&hidden(now)));
    // A node becomes a member by a new epoch, and may have copied strays before.
    let is_new_epoch = before.group().map(GroupRecord::epoch) != now.group().map(GroupRecord::epoch);
    let mut new = if is_new_epoch { foreign(now) } else { foreign(now).without(&foreign(before)) };
    // A replica may get the keys of a migration before the map that has it. A primary cannot.
    let own_id = group.view().map(|view| view.own_id);
    if before.group().is_some_and(|group| group.shown_primary() == own_id) {
        new = new.union(&foreign(before).intersection(&hidden(now)));
    }
    kept.union(&new.without(&hidden(before))).without(&proven_empty(before, now))
}

/// The slots that the group's primary has found empty between the two maps. Keys in them are copies, which a replica takes for
/// strays while its map is older than its data.
fn proven_empty(before: &Routes, now: &Routes) -> SlotSet {
    let copied = |routes: &Routes| routes.assignment.map.copied_slots(routes.assignment.group);
    copied(now).without(&copied(before))
}
