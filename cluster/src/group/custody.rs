//! Which keys a node of a cluster may give up. Each way to delete keys that no client has named asks here, and needs proof that
//! another node has them.
//!
//! | keys | go | proof |
//! | --- | --- | --- |
//! | of a migration that has ended | by the purge | its target had found the slots empty. The owner of their slot has a primary that answers, and so has the group that the migration has left them with. If that group has lost the slot and is silent, they become strays |
//! | all, on a node that changes its group or is reset | by a full sync or the purge | its group has another primary, which takes writes |
//! | *strays*, in slots that the group neither owns nor moves | never by themselves | none. `simurgh cluster recover` moves them |

use super::map::{ClusterMap, GroupRecord, Migration, MigrationState};
use super::names::GroupId;
use super::view::GroupView;
use simurgh_protocol::{SlotSet, planted};

impl ClusterMap {
    /// The slots in which any key of the group is a stray.
    #[must_use]
    pub fn stray_slots(&self, own: GroupId) -> SlotSet {
        let Some(group) = self.groups.get(&own) else { return SlotSet::all() };
        let open = group.open.keys().copied().collect();
        SlotSet::all().without(&group.slots).without(&open).without(&self.hidden_slots(own))
    }
}

/// The group that has the keys after a migration, and the one that has leftovers.
fn keeper_and_loser(migration: &Migration) -> Option<(GroupId, GroupId)> {
    match migration.state {
        MigrationState::Running => None,
        MigrationState::Succeeded => Some((migration.to, migration.from)),
        MigrationState::Cancelled | MigrationState::Failed(_) => {
            migration.is_accepted.then_some((migration.from, migration.to))
        }
    }
}

impl GroupView {
    fn is_served(&self, group: &GroupRecord) -> bool {
        group.current_reign().is_some_and(|reign| !self.is_down(reign.primary))
    }

    /// Those of the group's `leftovers` that it may delete now.
    #[must_use]
    pub fn deletable(&self, leftovers: &SlotSet) -> SlotSet {
        let Some(map) = &self.map else { return SlotSet::default() };
        let unserved = map.groups.values().filter(|group| !self.is_served(group));
        unserved.fold(leftovers.without(&self.orphaned(leftovers)), |rest, group| rest.without(&group.slots))
    }

    /// Those of the group's `leftovers` that may be the last copy, because an operator has given up the group that had the other.
    #[must_use]
    pub fn orphaned(&self, leftovers: &SlotSet) -> SlotSet {
        let Some(map) = &self.map else { return SlotSet::default() };
        let (mut own, mut abandoned) = (SlotSet::default(), SlotSet::default());
        for migration in map.migrations.values() {
            let (Some((keeper, loser)), slots) = (keeper_and_loser(migration), &migration.slots) else { continue };
            if loser == self.id {
                own = own.union(slots);
            }
            abandoned = match map.groups.get(&keeper) {
                Some(group) if self.is_served(group) => abandoned.without(slots),
                Some(group) => abandoned.without(slots).union(&slots.without(&group.slots)),
                None => abandoned.union(slots),
            };
        }
        leftovers.intersection(&own).intersection(&abandoned)
    }

    /// The slots whose keys this node must not give up with all the rest, because no other node is known to have them.
    #[must_use]
    pub fn slots_in_sole_custody(&self) -> SlotSet {
        planted!(LastCopyErased if self.map.is_none(), return SlotSet::default());
        let Some(map) = &self.map else {
            return if self.may_have_last_copy { SlotSet::all() } else { SlotSet::default() };
        };
        let leftovers = map.groups.get(&self.id).map(|group| group.leftovers.clone()).unwrap_or_default();
        let is_sole = self.may_have_last_copy || self.shows_as_primary(self.own_id);
        if is_sole { SlotSet::all().without(&self.deletable(&leftovers)) } else { SlotSet::default() }
    }
}
