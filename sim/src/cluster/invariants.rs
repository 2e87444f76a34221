//! The judges of slots. I13: no two groups serve a slot at once. I16: a slot changes its owner with every key whole.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use simurgh_cluster::group::{ClusterMap, GroupId, Migration, MigrationState};
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_system::facts::{GroupFact, Purged};

use super::tags::SimCluster;
use crate::audit::{Contents, Way};
use crate::tally;
use crate::verdict::Verdict;

pub struct SlotInvariants {
    cluster: Arc<SimCluster>,
    map_index: u64,
    /// The newest epoch of each group, and the slots that its primary serves.
    served: BTreeMap<GroupId, (u64, SlotSet)>,
    /// The newest epoch of each group, and the position up to which its primary's file is committed.
    committed: BTreeMap<GroupId, (u64, u64)>,
    /// The position in the target's file for each mark's offset. The offset may also count pings, which no one has to commit.
    marks: BTreeMap<(GroupId, u64), u64>,
    succeeded: BTreeSet<u64>,
}

impl SlotInvariants {
    pub fn new(cluster: Arc<SimCluster>) -> Self {
        let (served, committed, marks, succeeded) = Default::default();
        Self { cluster, map_index: 0, served, committed, marks, succeeded }
    }

    pub fn judge(&mut self, fact: &dyn Any) {
        let is_rebuilt = self.cluster.nodes.state().is_rebuilt;
        let verdict = match fact.downcast_ref::<GroupFact>() {
            Some(GroupFact::Stepped { view, .. }) if is_rebuilt => {
                return self.cluster.state().map.clone_from(&view.map);
            }
            _ if is_rebuilt => return,
            Some(GroupFact::Serves { epoch, group, slots }) => self.judge_serving(*group, *epoch, slots),
            Some(GroupFact::Stepped { view, .. }) if view.map_index > self.map_index => {
                view.map.as_ref().map_or(Ok(()), |map| self.judge_map(view.map_index, map))
            }
            // A new epoch counts from 0 until its members have answered.
            Some(&GroupFact::FileCommitted { epoch, group, position: position @ 1.. }) => {
                let newest = self.committed.entry(group).or_default();
                *newest = (epoch, position).max(*newest);
                Ok(())
            }
            Some(&GroupFact::Marked { group, offset, position }) => {
                self.marks.insert((group, offset), position);
                Ok(())
            }
            _ => fact.downcast_ref().map_or(Ok(()), |purged| self.judge_purge(purged)),
        };
        if let Err(what) = verdict
            && self.cluster.nodes.world.findings().is_empty()
        {
            self.cluster.nodes.find(what);
        }
    }

    fn judge_purge(&self, &Purged { epoch, position }: &Purged) -> Verdict {
        if self.committed.values().any(|&(newest, committed)| newest == epoch && committed < position) {
            return Err(format!("M2: epoch {epoch} reports leftovers as deleted before that is committed"));
        }
        Ok(())
    }

    /// The primary of an older epoch may believe what it likes, since it can commit nothing.
    fn judge_serving(&mut self, group: GroupId, epoch: u64, slots: &SlotSet) -> Verdict {
        let (newest, before) = self.served.entry(group).or_default();
        if epoch < *newest {
            return Ok(());
        }
        if !before.without(slots).is_empty() {
            self.cluster.fenced.notify_waiters();
        }
        (*newest, *before) = (epoch, slots.clone());
        let own = slots.without(&self.cluster.state().moved_by_keys);
        let mut others = self.served.iter().filter(|(other, _)| **other != group);
        match others.find_map(|(_, (other_epoch, theirs))| Some((other_epoch, theirs.intersection(&own).first()?))) {
            Some((other, slot)) => Err(format!("I13: the primaries of epochs {epoch} and {other} serve slot {slot}")),
            None => Ok(()),
        }
    }

    fn judge_map(&mut self, index: u64, map: &Arc<ClusterMap>) -> Verdict {
        self.map_index = index;
        self.cluster.state().map = Some(map.clone());
        let all = map.groups.values().fold(SlotSet::default(), |all, group| all.union(&group.slots));
        let owners: usize = map.groups.values().map(|group| group.slots.len()).sum();
        let lacks_owner = all != SlotSet::all() && !self.cluster.nodes.state().may_lack_owner;
        if lacks_owner || owners != all.len() {
            return Err(format!("I13: in the map at index {index}, some slot has no owner or two"));
        }
        for (number, migration) in &map.migrations {
            if migration.state == MigrationState::Succeeded && self.succeeded.insert(*number) {
                tally::reach("a migration has succeeded");
                self.cluster.finished.notify_waiters();
                self.judge_handover(map, migration).map_err(|what| format!("I16: migration {number}: {what}"))?;
            }
        }
        Ok(())
    }

    /// The source is fenced and the target does not serve yet, so both must have the same keys.
    fn judge_handover(&self, map: &ClusterMap, migration: &Migration) -> Verdict {
        let arrived = map.groups[&migration.to].arrived;
        // A primary without members waits for its own disk, and reports no commits.
        let has_members = map.groups[&migration.to].reign.as_ref().is_some_and(|reign| reign.members.len() > 1);
        let mark = self.marks.get(&(migration.to, arrived.offset)).zip(self.committed.get(&migration.to));
        if has_members && mark.is_none_or(|(needed, (_, committed))| committed < needed) {
            return Err(format!("the target owns the slots before it has committed {arrived:?}"));
        }
        let read = |id| {
            let node = &self.cluster.nodes.world.nodes[self.cluster.index_of(id)?];
            let server = node.server()?;
            let (_, mut contents) = Contents::read(&server)?;
            // Visitors flush their keys, and during the last step that reaches only one side.
            contents.retain(|key| migration.slots.contains(HashSlot::of_key(key)) && !key.starts_with(b"visitor:"));
            // A primary that has started again may be a replica now, and may have lost what was not committed.
            let is_same_run = self.cluster.nodes.state().nodes[node.index].view.as_ref()?.primary()?.id == id;
            (is_same_run && !server.store().replication().is_replica()).then(|| (contents, node.clock().ms))
        };
        let (Some((sent, source_ms)), Some((held, target_ms))) =
            (read(migration.primaries.0), read(migration.primaries.1))
        else {
            return Ok(());
        };
        tally::reach("the keys of a migration were compared at its change of owner");
        sent.difference_from_copy(&held, Way::Migration, Some(source_ms.max(target_ms))).map_or(Ok(()), Err)
    }
}
