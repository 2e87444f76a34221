//! Changes of the slots' owners, and of slots that move key by key. The refusals have Redis's texts, which tools match.

use super::{ClusterMap, GroupRecord, Refusal};
use crate::group::names::GroupId;
use crate::ownership::{OpenSlot, Ownership};
use simurgh_protocol::{HashSlot, SlotSet};

impl ClusterMap {
    pub(super) fn group_mut(&mut self, id: GroupId) -> &mut GroupRecord {
        self.groups.get_mut(&id).expect("the group was found in this map")
    }

    pub(super) fn add_slots(&mut self, own: GroupId, slots: &SlotSet) -> Result<(), Refusal> {
        if let Some(slot) = self.assigned_slots().intersection(slots).first() {
            return Err(format!("Slot {slot} is already busy"));
        }
        let group = self.group_mut(own);
        group.slots = group.slots.union(slots);
        group.open.retain(|slot, _| !slots.contains(*slot));
        Ok(())
    }

    pub(super) fn delete_slots(&mut self, own: GroupId, slots: &SlotSet) -> Result<(), Refusal> {
        if let Some(slot) = slots.without(&self.assigned_slots()).first() {
            return Err(format!("Slot {slot} is already unassigned"));
        }
        self.check_at_rest(slots)?;
        for (id, group) in &mut self.groups {
            group.open.retain(|slot, _| !(slots.contains(*slot) && (*id == own || group.slots.contains(*slot))));
            group.slots = group.slots.without(slots);
        }
        Ok(())
    }

    pub(super) fn open_slot(&mut self, own: GroupId, slot: HashSlot, open: OpenSlot<GroupId>) -> Result<(), Refusal> {
        self.check_at_rest(&slot.into())?;
        let group = self.group_mut(own);
        match (open, group.slots.contains(slot)) {
            (OpenSlot::Migrating(_), false) => Err(format!("I'm not the owner of hash slot {slot}")),
            (OpenSlot::Importing(_), true) => Err(format!("I'm already the owner of hash slot {slot}")),
            (OpenSlot::Migrating(_) | OpenSlot::Importing(_), _) => {
                group.open.insert(slot, open);
                Ok(())
            }
        }
    }

    pub(super) fn assign_slot(&mut self, own: GroupId, slot: HashSlot, to: GroupId) -> Result<(), Refusal> {
        let (slots, former) = (SlotSet::from(slot), self.owner_of(slot));
        self.check_at_rest(&slots)?;
        if former == Some(own) || to == own {
            self.group_mut(own).open.remove(&slot);
        }
        if former != Some(to) {
            self.hand_over(&slots, former, to);
        }
        Ok(())
    }

    /// Changes the owner of slots.
    pub(super) fn hand_over(&mut self, slots: &SlotSet, former: Option<GroupId>, to: GroupId) {
        let target = self.group_mut(to);
        target.slots = target.slots.union(slots);
        target.open.retain(|slot, _| !slots.contains(*slot));
        let Some(former) = former else { return };
        let source = self.group_mut(former);
        source.slots = source.slots.without(slots);
        source.leftovers = source.leftovers.union(slots);
        source.open.retain(|slot, _| !slots.contains(*slot));
        let is_done = source.slots.is_empty() && source.open.is_empty();
        let follows = source.shown_primary().is_some_and(|node| self.nodes[&node].announced.follows_last_slot);
        if is_done && follows && self.running_migrations().all(|(_, migration)| migration.to != former) {
            // A refusal leaves an empty group, which is no harm.
            let _ = self.dissolve(former, to);
        }
    }

    /// The slots whose keys the group may store without owning them: those that have left, and those that have not arrived.
    #[must_use]
    pub fn hidden_slots(&self, own: GroupId) -> SlotSet {
        let leftovers = self.groups.get(&own).map(|group| group.leftovers.clone()).unwrap_or_default();
        let arriving = self.running_migrations().filter(|(_, migration)| migration.to == own);
        arriving.fold(leftovers, |all, (_, migration)| all.union(&migration.slots))
    }

    /// The slots in which any key of the group is a copy: its leftovers, and those of the migrations that it has accepted.
    #[must_use]
    pub fn copied_slots(&self, own: GroupId) -> SlotSet {
        let leftovers = self.groups.get(&own).map(|group| group.leftovers.clone()).unwrap_or_default();
        let arriving = self.running_migrations().filter(|(_, migration)| migration.to == own && migration.is_accepted);
        arriving.fold(leftovers, |all, (_, migration)| all.union(&migration.slots))
    }

    /// How the group `own` routes requests.
    #[must_use]
    pub fn ownership_for(&self, own: GroupId) -> Ownership<GroupId> {
        let mut ownership = Ownership::new(own);
        self.groups.iter().for_each(|(id, group)| ownership.assign(&group.slots, id));
        if let Some(group) = self.groups.get(&own) {
            ownership.open.clone_from(&group.open);
            ownership.frozen.clone_from(&group.leftovers);
        }
        let leaving = self.running_migrations().filter(|(_, migration)| migration.from == own);
        ownership.leaving = leaving.map(|(_, migration)| migration.slots.clone()).collect();
        ownership
    }
}
