//! Which failures a cluster would survive with all its slots served: that of one node, of one machine, or of one zone.

use super::chart::promptly;
use super::listing::NodeListing;
use super::replies::number_of;
use super::survey::Survey;
use crate::group::access::GroupAccess;
use crate::remote::text_of;
use crate::reply_fields::{field, items_of};
use anyhow::{Result, ensure};
use simurgh_cluster::group::{GroupShape, majority_of};
use simurgh_protocol::config::GroupDurability;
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
    /// `min-replicas-to-write`, which counts while it is the primary.
    replicas_min: usize,
}

impl PlacedNode {
    fn parse(node: &Value, listing: &NodeListing, survey: &Survey) -> Self {
        let text = |name| text_of(field(node, name));
        let (id, role, health) = (text("id"), text("role"), text("health"));
        let report = survey.nodes().find(|it| it.node.id == id).and_then(|it| it.answer().ok());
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
            replicas_min: report.and_then(|report| report.replicas_min).unwrap_or(0),
        }
    }
}

pub struct Layout {
    /// The nodes of each group, and whether it has slots.
    groups: Vec<(Vec<PlacedNode>, bool)>,
    durability: GroupDurability,
}

impl Layout {
    /// Asks the node on the command line.
    pub async fn fetch(access: &GroupAccess, survey: &Survey) -> Result<Self> {
        for node in survey.nodes() {
            let is_untold = node.answer().is_ok_and(|report| report.replicas_min.is_none());
            ensure!(!is_untold, "{} refuses CONFIG GET min-replicas-to-write", node.name());
        }
        let asked = async {
            let mut server = access.connect(access.entry()).await?;
            let info = server.info().await?;
            let durability = GroupDurability::named(info.text("group_durability")).unwrap_or_default();
            let listing = NodeListing::read(&mut server).await?;
            let overview = server.ask(&["CLUSTER", "OVERVIEW"]).await?;
            let group = |group: &Value| {
                let nodes =
                    items_of(field(group, "nodes")).iter().map(|node| PlacedNode::parse(node, &listing, survey));
                (nodes.collect(), number_of(field(group, "slot_count")) > Some(0))
            };
            Ok(Self { groups: items_of(field(&overview, "groups")).iter().map(group).collect(), durability })
        };
        promptly(access.entry(), asked).await
    }

    fn nodes(&self) -> impl Iterator<Item = &PlacedNode> {
        self.groups.iter().flat_map(|(nodes, _)| nodes)
    }

    /// Whether every group with slots takes writes once these nodes fail at the same time.
    fn survives(&self, fails: impl Fn(&PlacedNode) -> bool) -> bool {
        let is_left = |node: &PlacedNode| node.is_up && !fails(node);
        self.groups.iter().all(|(nodes, has_slots)| !has_slots || self.serves(nodes, &is_left))
    }

    /// Whether one group takes writes with the nodes that are left, whichever of them becomes its primary.
    fn serves(&self, nodes: &[PlacedNode], is_left: &dyn Fn(&PlacedNode) -> bool) -> bool {
        let voters = self.nodes().filter(|node| node.is_voter).count();
        let voters_left = self.nodes().filter(|node| node.is_voter && is_left(node)).count();
        let has_majority = voters_left >= majority_of(voters);
        let data_nodes = nodes.iter().filter(|node| node.has_data).count();
        let shape_under = |primary: &PlacedNode| GroupShape {
            data_nodes,
            cluster_nodes: self.nodes().count(),
            is_asynchronous: self.durability == GroupDurability::Async,
            is_replicated: self.durability == GroupDurability::Replicated,
            needs_replica: primary.replicas_min > 0,
        };
        let members_under = |primary: &PlacedNode| {
            let may_drop_members = shape_under(primary).may_go_alone();
            if may_drop_members { nodes.iter().filter(|node| node.is_member).count() } else { data_nodes }
        };
        let left: Vec<_> = nodes.iter().filter(|node| node.is_member && is_left(node)).collect();
        let has_replicas = |primary: &PlacedNode| left.len() > primary.replicas_min;
        let commits = |primary: &PlacedNode| {
            left.len() >= majority_of(members_under(primary)) || (shape_under(primary).may_go_alone() && has_majority)
        };
        if let Some(primary) = left.iter().find(|node| node.is_primary) {
            let stays_alone = self.durability == GroupDurability::Async && voters - voters_left < majority_of(voters);
            return has_replicas(primary) && (commits(primary) || stays_alone);
        }
        let has_all_writes = |former: &PlacedNode| {
            let members = members_under(former);
            shape_under(former).wants_unanimity() || members - left.len() < majority_of(members)
        };
        has_majority
            && nodes.iter().find(|node| node.is_primary).is_some_and(has_all_writes)
            && left.iter().any(|node| !node.refuses_failover)
            && left.iter().all(|heir| has_replicas(heir) && commits(heir))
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
        verdicts_with(text, waits_for_quorum, 0)
    }

    fn verdicts_with(text: &str, waits_for_quorum: bool, replicas_min: usize) -> String {
        let group = |(number, word): (usize, &str)| {
            let node = |(place, host): (usize, char)| PlacedNode {
                name: format!("{host}{number}"),
                host: host.to_string(),
                is_voter: number * word.len() + place < 5,
                is_primary: place == 0,
                is_up: true,
                is_member: true,
                has_data: true,
                replicas_min,
                ..PlacedNode::default()
            };
            (word.chars().enumerate().map(node).collect(), true)
        };
        let durability = if waits_for_quorum { GroupDurability::Quorum } else { GroupDurability::Async };
        Layout { groups: text.split(' ').enumerate().map(group).collect(), durability }.verdicts().join(" ")
    }

    #[test]
    fn a_group_on_one_machine_or_without_a_replica_is_named() {
        let sound = "It would survive the loss of any one node. It would survive the loss of any one machine.";
        assert_eq!(verdicts("ab bc ca", false), sound);
        assert!(verdicts("aa bc cb", false).ends_with("It would not survive the loss of the machine a."));
        assert_eq!(verdicts("a b", false), "It would not survive the loss of the node a0 or b1.");
    }

    #[test]
    fn a_group_must_keep_the_replicas_that_its_primary_needs() {
        for waits_for_quorum in [false, true] {
            let survives = |text, replicas_min| {
                verdicts_with(text, waits_for_quorum, replicas_min)
                    .starts_with("It would survive the loss of any one node")
            };
            assert!(survives("ab cd ef", 0) && !survives("ab cd ef", 1));
            assert!(survives("abc def", 1) && !survives("abc def", 2));
        }
    }

    #[test]
    fn two_nodes_survive_only_the_loss_of_an_asynchronous_replica() {
        assert_eq!(verdicts("ab", false), "It would not survive the loss of the node a0.");
        assert_eq!(verdicts("ab", true), "It would not survive the loss of the node a0 or b0.");
    }
}
