//! The map with which a cluster goes on after it has lost its majority.

use super::{Arrival, ClusterMap, Election, Reign};
use crate::group::names::NodeId;
use crate::group::node_entry::NodeEntry;
use std::collections::BTreeMap;

/// For each id that a node has given up, its present id and its entry.
pub(in crate::group) type Successors = BTreeMap<NodeId, (NodeId, NodeEntry)>;

impl ClusterMap {
    /// `runs` has the nodes that answer under their ids. Every group gets an epoch above `base`, because the lost majority may have
    /// begun epochs that this map lacks.
    pub(in crate::group) fn recovered(
        mut self,
        base: u64,
        successors: &Successors,
        runs: &BTreeMap<NodeId, u64>,
    ) -> Self {
        let is_there = |node: &NodeId| runs.contains_key(node) || successors.contains_key(node);
        let running: Vec<_> =
            self.running_migrations().map(|(number, it)| (number, is_there(&it.primaries.0))).collect();
        for (number, is_source_there) in running {
            // A silent source may have finished the migration, and deleted its own keys. So those of the target stay.
            self.fail_migration(number, "the cluster was recovered meanwhile", !is_source_there);
        }
        for (former, (node, entry)) in successors {
            self.join(base, 0, *node, entry, &Arrival::Replaces(*former));
        }
        for (epoch, group) in (base + 1..).zip(self.groups.values_mut()) {
            match group.current_reign().filter(|reign| runs.get(&reign.primary) == Some(&reign.run)).cloned() {
                Some(reign) => group.begin_reign(Reign { epoch, is_active: false, ..reign }),
                None => {
                    group.election = Some(Election { epoch, preferred: group.election.and_then(|it| it.preferred) })
                }
            }
        }
        self.down.clear();
        self
    }
}
