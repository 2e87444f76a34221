//! Which keys a node of a cluster may give up. Each way to delete keys that no client has named asks here, and needs proof that
//! another node has them.
//!
//! | keys | go | proof |
//! | --- | --- | --- |
//! | of a migration that has ended | by the purge | the owner of their slot has a primary that answers |
//! | all, on a node that changes its group or is reset | by a full sync or the purge | its group has another primary, which takes writes |
//! | *strays*, in slots that the group neither owns nor moves | never by themselves | none. `simurgh cluster recover` moves them |

use super::map::{ClusterMap, GroupRecord};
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

impl GroupView {
    /// Those of the group's `leftovers` that it may delete now.
    #[must_use]
    pub fn deletable(&self, leftovers: &SlotSet) -> SlotSet {
        let Some(map) = &self.map else { return SlotSet::default() };
        let is_served = |group: &GroupRecord| group.current_reign().is_some_and(|reign| !self.is_down(reign.primary));
        let unserved = map.groups.values().filter(|group| !is_served(group));
        unserved.fold(leftovers.clone(), |rest, group| rest.without(&group.slots))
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
