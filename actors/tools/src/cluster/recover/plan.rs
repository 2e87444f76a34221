//! What keeps a cluster from serving all its keys, and what a recovery does about it.

use super::participants::{FoundNode, Participants};
use crate::cluster::chart::Chart;
use crate::cluster::figures::{counted, ranges_text};
use simurgh_protocol::SlotSet;
use std::collections::BTreeMap;

pub struct RecoveryPlan<'a> {
    participants: &'a Participants,
    /// The nodes that hear no majority.
    pub outsiders: Vec<&'a FoundNode>,
    /// The node with the most data of each group that has no primary.
    pub unserved: Vec<&'a FoundNode>,
    /// The slots that have no owner, or whose owner has no node that runs.
    pub orphaned: SlotSet,
}

impl<'a> RecoveryPlan<'a> {
    /// The `chart` also knows of nodes that run although the tool does not reach them.
    pub fn of(participants: &'a Participants, chart: Option<&Chart>) -> Self {
        let mut groups = BTreeMap::<&str, Vec<&FoundNode>>::new();
        for node in participants.nodes.iter().filter(|node| !node.inventory.is_arbiter) {
            groups.entry(&node.inventory.group).or_default().push(node);
        }
        let (mut unserved, mut orphaned) = (Vec::new(), SlotSet::all());
        for nodes in groups.values() {
            let informed = nodes.iter().max_by_key(|node| node.inventory.map_index).expect("a group has a node");
            orphaned = orphaned.without(&informed.inventory.slots);
            if !informed.inventory.group.is_empty() && !nodes.iter().any(|node| node.inventory.sees_primary()) {
                unserved
                    .extend(nodes.iter().copied().max_by_key(|node| (node.inventory.data_end, node.inventory.keys)));
            }
        }
        let running =
            chart.iter().flat_map(|chart| &chart.groups).filter(|it| it.nodes().any(|node| node.health != "fail"));
        let orphaned = running.fold(orphaned, |rest, group| rest.without(&group.slots));
        let outsiders = participants.nodes.iter().filter(|node| !node.inventory.hears_majority()).collect();
        Self { participants, outsiders, unserved, orphaned }
    }

    /// A sentence or two for each step. There is none if all is well.
    pub fn steps(&self) -> Vec<String> {
        let mut steps = Vec::new();
        if self.outsiders.len() == self.participants.nodes.len() {
            steps.push(format!(
                "The nodes above meet at these addresses. If they are no majority, they go on with the map of {}. Other nodes must \
                 not be running elsewhere: until they meet these again they may serve too, and their writes are lost.",
                self.participants.newest().address
            ));
        } else {
            steps.extend(
                self.outsiders.iter().map(|node| format!("{} meets the others at this address.", node.address)),
            );
        }
        for FoundNode { address, inventory } in &self.unserved {
            steps.push(format!(
                "Unless its group can elect a primary, {address} takes over with its {} and {}. Later writes are lost, even if \
                 they were acknowledged, and also on nodes that return.",
                counted(inventory.slots.len() as u64, "slot"),
                counted(inventory.keys, "key")
            ));
        }
        if !self.orphaned.is_empty() {
            steps.push(format!(
                "The slots {} have no owner that runs, and go to groups that do. Keys that these lack are missing until their node \
                 returns and this command runs again, or until `simurgh cluster restore --slots`.",
                ranges_text(&self.orphaned)
            ));
        }
        let holders =
            self.participants.nodes.iter().filter(|node| node.inventory.takes_writes && node.inventory.stray_keys > 0);
        for FoundNode { address, inventory } in holders {
            steps.push(format!(
                "{} of {address} lie outside its slots, in {}.",
                counted(inventory.stray_keys, "key"),
                ranges_text(&inventory.stray_slots)
            ));
        }
        if !steps.is_empty() {
            steps.push(
                "Keys outside their group's slots move to the owners. An owner keeps its own key of the same name, and the other is \
                 deleted."
                    .to_owned(),
            );
        }
        steps
    }
}
