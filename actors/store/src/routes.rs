//! What a node in cluster mode routes requests by. It changes only while all shards are held, so a request that was admitted
//! with its shards held ends before its slot leaves.

use crate::shard::AllShards;
use simurgh_cluster::group::{GroupId, GroupRecord, Migration, MigrationState, SlotAssignment};
use simurgh_cluster::{HashSlot, OpenSlot, Ownership, SlotSet};
use simurgh_kernel::lock::Lock;
use simurgh_storage::{SLOTS, slot_for};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// One version of the routes of a node that is part of a cluster.
#[derive(Debug)]
pub struct Routes {
    /// Grows with each change.
    pub version: u64,
    pub assignment: SlotAssignment,
    pub ownership: Ownership<GroupId>,
    /// The slots that the primary serves without a further check.
    pub served: SlotSet,
    /// The running migrations whose slots this node has stopped serving.
    pub fences: Vec<u64>,
}

impl Routes {
    fn new(version: u64, assignment: SlotAssignment, mut fences: Vec<u64>) -> Self {
        let mut routes = Self {
            version,
            ownership: assignment.map.ownership_for(assignment.group),
            assignment,
            served: SlotSet::default(),
            fences: Vec::new(),
        };
        fences.retain(|number| routes.running(*number).is_some());
        let fenced = fences.iter().filter_map(|number| routes.running(*number));
        routes.ownership.frozen = fenced.fold(routes.ownership.frozen.clone(), |all, it| all.union(&it.slots));
        routes.fences = fences;
        if let Some(group) = routes.group().filter(|_| !routes.assignment.is_cluster_down) {
            routes.served =
                group.slots.without(&routes.ownership.frozen).without(&group.open.keys().copied().collect());
        }
        routes
    }

    /// The node's group.
    pub fn group(&self) -> Option<&GroupRecord> {
        self.assignment.map.groups.get(&self.assignment.group)
    }

    pub fn running(&self, number: u64) -> Option<&Migration> {
        self.assignment.map.migrations.get(&number).filter(|migration| migration.state == MigrationState::Running)
    }

    /// The slots that are moving to this group, by a migration or key by key.
    fn incoming(&self) -> SlotSet {
        let is_importing = |(_, open): &(&HashSlot, &OpenSlot<GroupId>)| matches!(open, OpenSlot::Importing(_));
        let by_keys: SlotSet = self.ownership.open.iter().filter(is_importing).map(|(slot, _)| *slot).collect();
        let migrations = self.assignment.map.running_migrations().filter(|(_, it)| it.to == self.assignment.group);
        migrations.fold(by_keys, |all, (_, migration)| all.union(&migration.slots))
    }

    /// Whether the group has yet to delete old keys of one of these slots.
    pub fn has_leftovers_in(&self, slots: &SlotSet) -> bool {
        self.group().is_some_and(|group| !group.leftovers.intersection(slots).is_empty())
    }
}

/// How far this node has come as the source of a migration.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExportProgress {
    pub step: &'static str,
    pub keys_total: u64,
    pub keys_sent: u64,
    pub bytes_sent: u64,
}

/// Empty outside cluster mode. A clone is a handle to the same table.
#[derive(Clone, Debug, Default)]
pub struct SlotTable {
    /// [`Routes::served`], by the keyspace's slots.
    served: Arc<[AtomicBool]>,
    routes: Arc<Lock<Option<Arc<Routes>>>>,
    exports: Arc<Lock<BTreeMap<u64, ExportProgress>>>,
    /// Incoming slots that another node may already know as this group's.
    expected: Arc<Lock<SlotSet>>,
    strays: Arc<Lock<SlotSet>>,
}

impl SlotTable {
    pub fn new(is_cluster: bool) -> Self {
        let served = (0..if is_cluster { SLOTS } else { 0 }).map(|_| AtomicBool::new(false)).collect();
        Self { served, ..Self::default() }
    }

    /// Whether a primary serves this slot of the keyspace without a further check.
    #[inline]
    pub fn serves_place(&self, slot: usize) -> bool {
        self.served.get(slot).is_some_and(|is_served| is_served.load(Relaxed))
    }

    /// The same for a slot of the cluster.
    #[inline]
    pub fn serves(&self, slot: HashSlot) -> bool {
        self.serves_place(slot_for(slot))
    }

    /// `None` while the node is part of no cluster.
    pub fn routes(&self) -> Option<Arc<Routes>> {
        self.routes.lock().clone()
    }

    /// Routes by a new map. The fence of a migration falls with the map that ends it.
    pub fn assign(&self, held: &AllShards<'_>, assignment: Option<SlotAssignment>) {
        let is_same_cluster =
            |routes: &Arc<Routes>| assignment.as_ref().is_some_and(|new| new.map.id == routes.assignment.map.id);
        let fences = self.routes().filter(is_same_cluster).map(|routes| routes.fences.clone()).unwrap_or_default();
        self.replace(held, assignment, fences);
    }

    /// Stops serving the slots of a migration, or serves them again.
    pub fn set_fence(&self, held: &AllShards<'_>, number: u64, is_raised: bool) {
        let Some(routes) = self.routes() else { return };
        let others = routes.fences.iter().copied().filter(|other| *other != number);
        self.replace(held, Some(routes.assignment.clone()), others.chain(is_raised.then_some(number)).collect());
    }

    fn replace(&self, _held: &AllShards<'_>, assignment: Option<SlotAssignment>, fences: Vec<u64>) {
        let old = self.routes();
        let version = old.as_ref().map_or(0, |old| old.version) + 1;
        let new = assignment.map(|assignment| Arc::new(Routes::new(version, assignment, fences)));
        let [before, now] = [&old, &new].map(|routes| routes.as_ref().map(|it| it.served.clone()).unwrap_or_default());
        for (slots, is_served) in [(before.without(&now), false), (now.without(&before), true)] {
            slots.iter().for_each(|slot| self.served[slot_for(slot)].store(is_served, Relaxed));
        }
        let incoming = new.as_ref().map(|routes| routes.incoming()).unwrap_or_default();
        *self.routes.lock() = new;
        let mut expected = self.expected.lock();
        *expected = expected.intersection(&incoming);
    }

    /// Notes that the next entry of the map may give these incoming slots to this group. The former owner may learn of it first,
    /// and the two would then send a client back and forth. The caller holds a shard, so that the routes stand still.
    pub fn expect(&self, slots: &SlotSet) {
        let incoming = self.routes().map(|routes| routes.incoming()).unwrap_or_default();
        let mut expected = self.expected.lock();
        *expected = expected.union(&slots.intersection(&incoming));
    }

    /// Whether a request for this slot should wait for the next map instead of being redirected.
    pub fn is_expected(&self, slot: HashSlot) -> bool {
        self.expected.lock().contains(slot)
    }

    pub fn expects_any(&self) -> bool {
        !self.expected.lock().is_empty()
    }

    /// Slots with keys that no migration has brought or taken, although the group does not own them. No purge deletes these.
    pub fn strays(&self) -> SlotSet {
        self.strays.lock().clone()
    }

    /// Replaces the strays with what `review` makes of them. `review` runs without their lock.
    pub fn review_strays(&self, review: impl FnOnce(SlotSet) -> SlotSet) {
        let known = std::mem::take(&mut *self.strays.lock());
        let found = review(known);
        *self.strays.lock() = found;
    }

    /// How far a migration has come, if this node is sending it.
    pub fn export(&self, number: u64) -> Option<ExportProgress> {
        self.exports.lock().get(&number).copied()
    }

    pub fn begin_export(&self, number: u64) {
        self.exports.lock().insert(number, ExportProgress::default());
    }

    pub fn note_export(&self, number: u64, note: impl FnOnce(&mut ExportProgress)) {
        self.exports.lock().entry(number).and_modify(note);
    }

    pub fn end_export(&self, number: u64) {
        self.exports.lock().remove(&number);
    }
}
