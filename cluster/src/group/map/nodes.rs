//! Nodes that come, go, or change their group.

use super::{ClusterMap, Election, GROUP_NODES_MAX, GroupRecord, NODES_MAX, Refusal};
use crate::group::names::{GroupId, NodeId, mix};
use crate::group::node_entry::NodeEntry;
use crate::ownership::OpenSlot;
use simurgh_protocol::SlotSet;

/// How many removed nodes are remembered, so that they do not join again by themselves.
const REMOVED_MAX: usize = 64;

/// How a node comes into the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::group) enum Arrival {
    /// It is there, and its entry has changed.
    Known,
    /// It takes the place of a lost node.
    Replaces(NodeId),
    /// It begins a group if there are fewer than `cluster-groups`. Otherwise it joins the smallest.
    Listed { groups_wanted: usize, run: u64 },
    /// It has been a cluster of its own, and stays a group of its own.
    Brings { slots: SlotSet, leftovers: SlotSet, run: u64 },
}

impl ClusterMap {
    /// Why a node cannot come in this way.
    pub(in crate::group) fn check_arrival(
        &self,
        node: NodeId,
        entry: &NodeEntry,
        arrival: &Arrival,
    ) -> Result<(), Refusal> {
        let is_other = |other: &NodeId| *other != node && *arrival != Arrival::Replaces(*other);
        let refusal = match arrival {
            _ if self.removed.contains(&node) => "it has been removed. Send it CLUSTER RESET".to_owned(),
            _ if self.nodes.iter().any(|(other, known)| is_other(other) && known.name == entry.name) => {
                format!("another node has the name {}", entry.name)
            }
            _ if self.nodes.contains_key(&node) != (*arrival == Arrival::Known) => {
                "it has come or gone meanwhile".to_owned()
            }
            Arrival::Replaces(old) if !self.nodes.contains_key(old) => "its place is taken".to_owned(),
            Arrival::Known | Arrival::Replaces(_) => return Ok(()),
            _ if self.nodes.len() >= NODES_MAX => format!("a cluster has at most {NODES_MAX} nodes"),
            Arrival::Listed { groups_wanted, .. }
                if !self.needs_group(entry, *groups_wanted) && self.smallest_group(entry).is_none() =>
            {
                format!("a group has at most {GROUP_NODES_MAX} nodes")
            }
            Arrival::Listed { .. } => return Ok(()),
            Arrival::Brings { slots, .. } => match self.assigned_slots().intersection(slots).first() {
                Some(slot) => format!("slot {slot} would have two owners. Take it from one with CLUSTER DELSLOTS"),
                None => return Ok(()),
            },
        };
        Err(refusal)
    }

    fn needs_group(&self, entry: &NodeEntry, groups_wanted: usize) -> bool {
        self.groups.len() < groups_wanted && !entry.is_arbiter
    }

    /// Among equal groups, one that has no node in the same zone.
    fn smallest_group(&self, entry: &NodeEntry) -> Option<GroupId> {
        let shares_zone = |node: &NodeId| self.nodes[node].announced.zone == entry.announced.zone;
        let groups = self.groups.iter().filter(|(_, group)| group.nodes.len() < GROUP_NODES_MAX);
        groups.min_by_key(|(_, group)| (group.nodes.len(), group.nodes.iter().any(shares_zone))).map(|(id, _)| *id)
    }

    /// A `salt` goes into the id of a new group.
    pub(super) fn join(&mut self, index: u64, salt: u64, node: NodeId, entry: &NodeEntry, arrival: &Arrival) {
        if self.check_arrival(node, entry, arrival).is_err() {
            return;
        }
        match arrival {
            Arrival::Known => {}
            Arrival::Replaces(old) => {
                self.settle(node, self.homes[old]);
                self.drop_node(*old);
            }
            Arrival::Listed { groups_wanted, run } if self.needs_group(entry, *groups_wanted) => {
                self.begin_group(index, salt, node, *run, SlotSet::default(), SlotSet::all());
            }
            Arrival::Listed { .. } => self.settle(node, self.smallest_group(entry).expect("the check has found one")),
            Arrival::Brings { slots, leftovers, run } => {
                self.begin_group(index, salt, node, *run, slots.clone(), leftovers.clone())
            }
        }
        self.nodes.insert(node, entry.clone());
    }

    /// The group gets a new id, because epochs of an earlier group of the node could be higher than `index`.
    fn begin_group(&mut self, index: u64, salt: u64, node: NodeId, run: u64, slots: SlotSet, leftovers: SlotSet) {
        let ids = (0..).map(|attempt| GroupId::from_random(mix(node.0 ^ mix(index ^ mix(run ^ salt ^ attempt)))));
        let id = ids.into_iter().find(|id| !self.groups.contains_key(id)).expect("there are more ids than groups");
        self.groups.insert(id, GroupRecord { leftovers, ..GroupRecord::led_by(node, run, index, slots) });
        self.settle(node, id);
    }

    /// Puts a node into a group, and takes it out of its former one.
    fn settle(&mut self, node: NodeId, id: GroupId) {
        self.group_mut(id).nodes.insert(node);
        if let Some(former) = self.homes.insert(node, id).filter(|former| *former != id) {
            self.vacate(node, former);
        }
    }

    /// A group ends with its last node, and its slots have no owner then.
    fn vacate(&mut self, node: NodeId, id: GroupId) {
        let group = self.group_mut(id);
        group.nodes.remove(&node);
        if !group.nodes.is_empty() {
            return;
        }
        self.fail_migrations_of(id, "a group has gone meanwhile");
        self.groups.remove(&id);
        for group in self.groups.values_mut() {
            group.open.retain(|_, (OpenSlot::Migrating(other) | OpenSlot::Importing(other))| *other != id);
        }
    }

    fn drop_node(&mut self, node: NodeId) {
        self.nodes.remove(&node);
        self.requests.remove(&node);
        self.down.remove(&node);
        if let Some(home) = self.homes.remove(&node) {
            self.vacate(node, home);
        }
    }

    pub(super) fn remove(&mut self, node: NodeId, is_forced: bool) -> Result<(), Refusal> {
        let Some((_, group)) = self.group_of(node) else { return Ok(()) };
        // An election may need the node's promise.
        if !is_forced && group.current_reign().is_none_or(|reign| reign.primary == node) {
            return Err("the primary has changed meanwhile. Try again".to_owned());
        }
        if self.nodes.len() == 1 {
            return Err("a cluster needs a node".to_owned());
        }
        self.drop_node(node);
        self.removed.push(node);
        self.removed.drain(..self.removed.len().saturating_sub(REMOVED_MAX));
        Ok(())
    }

    pub(super) fn replicate(&mut self, node: NodeId, to: GroupId) -> Result<(), Refusal> {
        let own = self.home_of(node)?;
        let group = &self.groups[&own];
        if own == to {
            return Ok(());
        }
        if group.shown_primary() != Some(node) {
            self.check_room(&[node], to)?;
            self.settle(node, to);
            return Ok(());
        }
        if !group.slots.is_empty() {
            return Err("To set a master the node must be empty and without assigned slots.".to_owned());
        }
        self.dissolve(own, to)
    }

    /// Moves all nodes of a group without slots into another.
    pub(super) fn dissolve(&mut self, id: GroupId, into: GroupId) -> Result<(), Refusal> {
        let nodes: Vec<NodeId> = self.groups[&id].nodes.iter().copied().collect();
        self.check_room(&nodes, into)?;
        nodes.into_iter().for_each(|node| self.settle(node, into));
        Ok(())
    }

    fn check_room(&self, nodes: &[NodeId], id: GroupId) -> Result<(), Refusal> {
        let group = &self.groups[&id];
        if group.nodes.len() + nodes.len() > GROUP_NODES_MAX {
            return Err(format!("a group has at most {GROUP_NODES_MAX} nodes"));
        }
        // Its promise would stand for writes that it has given up.
        if nodes.iter().any(|node| group.counts_on(*node)) {
            return Err("that group still counts on this node's former copy. Try again".to_owned());
        }
        Ok(())
    }

    pub(super) fn detach(&mut self, index: u64, node: NodeId, run: u64) -> Result<(), Refusal> {
        if self.nodes[&node].is_arbiter {
            return Err("an arbiter has no data, so it cannot begin a group".to_owned());
        }
        if self.groups[&self.home_of(node)?].shown_primary() != Some(node) {
            self.begin_group(index, 0, node, run, SlotSet::default(), SlotSet::all());
        }
        Ok(())
    }

    pub(super) fn elect(&mut self, index: u64, node: NodeId, accepts_loss: bool) -> Result<(), Refusal> {
        if self.nodes[&node].is_arbiter {
            return Err("an arbiter has no data, so it cannot become the primary".to_owned());
        }
        let own = self.home_of(node)?;
        if accepts_loss {
            self.group_mut(own).member_sets = vec![[node].into()];
        }
        self.begin_election(own, Election { epoch: index, preferred: Some(node) });
        Ok(())
    }
}
