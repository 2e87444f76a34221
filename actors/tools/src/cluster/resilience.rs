//! Which failures a cluster would survive with all its slots served: that of one node, of one machine, or of one zone.

use super::chart::promptly;
use super::listing::NodeListing;
use super::replies::number_of;
use crate::group::access::GroupAccess;
use crate::remote::text_of;
use crate::reply_fields::{field, items_of};
use anyhow::Result;
use simurgh_cluster::group::majority_of;
use simurgh_protocol::resp::decode::Value;
use std::collections::BTreeSet;

const NAMES_SHOWN: usize = 6;

#[derive(Clone, Default)]
struct PlacedNode {
    name: String,
    host: String,
    zone: String,
    is_up: bool,
    is_voter: bool,
    is_primary: bool,
    /// It has a copy that counts.
    is_member: bool,
    refuses_failover: bool,
    has_data: bool,
}

impl PlacedNode {
    fn parse(node: &Value, listing: &NodeListing) -> Self {
        let text = |name| text_of(field(node, name));
        let (id, role, health) = (text("id"), text("role"), text("health"));
        Self {
            name: text("name"),
            host: text("address").rsplit_once(':').unwrap_or_default().0.to_owned(),
            zone: text("zone"),
            is_up: health != "fail",
            is_voter: number_of(field(node, "voter")) == Some(1),
            is_primary: role == "primary",
            is_member: role != "arbiter" && health == "online",
            refuses_failover: listing.0.iter().any(|listed| listed.id == id && listed.refuses_failover),
            has_data: role != "arbiter",
        }
    }
}

pub struct Layout {
    /// The nodes of each group, and whether it has slots.
    groups: Vec<(Vec<PlacedNode>, bool)>,
    waits_for_quorum: bool,
    /// A commit needs every member, so any one of them can take over.
    is_unanimous: bool,
}

impl Layout {
    /// Asks the node on the command line.
    pub async fn fetch(access: &GroupAccess) -> Result<Self> {
        let asked = async {
            let mut server = access.connect(access.entry()).await?;
            let info = server.info().await?;
            let waits_for_quorum = info.text("group_durability") == "quorum";
            let is_unanimous = !waits_for_quorum && info.number("group_acks") == info.number("group_members");
            let listing = NodeListing::read(&mut server).await?;
            let overview = server.ask(&["CLUSTER", "OVERVIEW"]).await?;
            let group = |group: &Value| {
                let nodes = items_of(field(group, "nodes")).iter().map(|node| PlacedNode::parse(node, &listing));
                (nodes.collect(), number_of(field(group, "slot_count")) > Some(0))
            };
            Ok(Self {
                groups: items_of(field(&overview, "groups")).iter().map(group).collect(),
                waits_for_quorum,
                is_unanimous,
            })
        };
        promptly(access.entry(), asked).await
    }

    fn nodes(&self) -> impl Iterator<Item = &PlacedNode> {
        self.groups.iter().flat_map(|(nodes, _)| nodes)
    }

    /// Whether every group with slots takes writes once these nodes fail at the same time.
    fn survives(&self, fails: impl Fn(&PlacedNode) -> bool) -> bool {
        let is_left = |node: &&PlacedNode| node.is_up && !fails(node);
        let voters = self.nodes().filter(|node| node.is_voter).count();
        let voters_left = self.nodes().filter(is_left).filter(|node| node.is_voter).count();
        let has_majority = voters_left >= majority_of(voters);
        let serves = |nodes: &[PlacedNode]| {
            let data_nodes = nodes.iter().filter(|node| node.has_data).count();
            let may_go_alone = !self.waits_for_quorum || (data_nodes == 2 && self.nodes().count() > 2);
            let members = if may_go_alone { nodes.iter().filter(|node| node.is_member).count() } else { data_nodes };
            let left: Vec<_> = nodes.iter().filter(is_left).filter(|node| node.is_member).collect();
            let commits = left.len() >= majority_of(members) || (may_go_alone && has_majority);
            if left.iter().any(|node| node.is_primary) {
                return commits || (!self.waits_for_quorum && voters - voters_left < majority_of(voters));
            }
            let has_all_writes = self.is_unanimous || members - left.len() < majority_of(members);
            has_majority && has_all_writes && commits && left.iter().any(|node| !node.refuses_failover)
        };
        self.groups.iter().all(|(nodes, has_slots)| !has_slots || serves(nodes))
    }

    /// A sentence for each kind of failure. Machines and zones count if there are several, and one has several nodes.
    pub fn verdicts(&self) -> Vec<String> {
        type PlaceOf = fn(&PlacedNode) -> &str;
        let kinds: [(&str, PlaceOf); 3] =
            [("node", |it| &it.name), ("machine", |it| &it.host), ("zone", |it| &it.zone)];
        let verdict = |(kind, place_of): (&str, PlaceOf)| {
            let places: BTreeSet<&str> = self.nodes().map(place_of).collect();
            if kind != "node" && !(2..self.nodes().count()).contains(&places.len()) {
                return None;
            }
            let vital: Vec<&str> =
                places.into_iter().filter(|it| !self.survives(|node| place_of(node) == *it)).collect();
            if vital.is_empty() {
                return Some(format!("It would survive the loss of any one {kind}."));
            }
            let shown =
                vital.iter().take(NAMES_SHOWN).map(|name| if name.is_empty() { "without a name" } else { name });
            let rest = if vital.len() > NAMES_SHOWN {
                format!(", or of {} more", vital.len() - NAMES_SHOWN)
            } else {
                String::new()
            };
            Some(format!(
                "It would not survive the loss of the {kind} {}{rest}.",
                shown.collect::<Vec<_>>().join(" or ")
            ))
        };
        if self.survives(|_| false) { kinds.into_iter().filter_map(verdict).collect() } else { Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a group, and each letter the machine of one of its nodes. The first is the primary, and five nodes vote.
    fn verdicts(text: &str, waits_for_quorum: bool) -> String {
        let group = |(number, word): (usize, &str)| {
            let node = |(place, host): (usize, char)| PlacedNode {
                name: format!("{host}{number}"),
                host: host.to_string(),
                is_voter: number * word.len() + place < 5,
                is_primary: place == 0,
                is_up: true,
                is_member: true,
                has_data: true,
                ..PlacedNode::default()
            };
            (word.chars().enumerate().map(node).collect(), true)
        };
        Layout {
            groups: text.split(' ').enumerate().map(group).collect(),
            waits_for_quorum,
            is_unanimous: !waits_for_quorum,
        }
        .verdicts()
        .join(" ")
    }

    #[test]
    fn a_group_on_one_machine_or_without_a_replica_is_named() {
        let sound = "It would survive the loss of any one node. It would survive the loss of any one machine.";
        assert_eq!(verdicts("ab bc ca", false), sound);
        assert!(verdicts("aa bc cb", false).ends_with("It would not survive the loss of the machine a."));
        assert_eq!(verdicts("a b", false), "It would not survive the loss of the node a0 or b1.");
    }

    #[test]
    fn two_nodes_survive_only_the_loss_of_an_asynchronous_replica() {
        assert_eq!(verdicts("ab", false), "It would not survive the loss of the node a0.");
        assert_eq!(verdicts("ab", true), "It would not survive the loss of the node a0 or b0.");
    }
}
