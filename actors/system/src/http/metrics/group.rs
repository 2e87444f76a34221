//! The metrics of a group, as this node sees it. A node without a group has none of them.

use super::exposition::Exposition;
use super::info_fields::InfoFields;
use std::collections::BTreeMap;

const STATES: [&str; 6] = ["ok", "degraded", "no-primary", "no-majority", "joining", "removed"];
const ROLES: [&str; 4] = ["primary", "member", "joining", "arbiter"];
/// Further nodes count only in `simurgh_group_nodes`.
const NODES_MAX: usize = 64;

/// Field of INFO, metric and help.
const NUMBERS: [(&str, &str, &str); 6] = [
    ("group_epoch", "simurgh_group_epoch", "Grows at each change of the primary or the members."),
    ("group_nodes", "simurgh_group_nodes", "Nodes of the group, with arbiters and those that are joining."),
    ("group_members", "simurgh_group_members", "Nodes that count for the quorum of a write."),
    ("group_acks", "simurgh_group_acks", "Copies that a write needs."),
    ("group_committed_offset", "simurgh_group_committed_offset_bytes", "The offset that a quorum has."),
    (
        "group_differing_settings",
        "simurgh_group_differing_settings",
        "Settings of safety that differ from the primary's.",
    ),
];

pub(super) fn write(info: &InfoFields<'_>, page: &mut Exposition) {
    if info.get("group_enabled") != "1" {
        return;
    }
    let labels = [("group", "group_name"), ("node_name", "group_node_name"), ("durability", "group_durability")];
    page.gauge("simurgh_group_info", "The group and this node's name in it.")
        .labelled(&labels.map(|(label, field)| (label, info.get(field))), 1);
    page.gauge("simurgh_group_state", "1 for the state that the group is in.")
        .by("state", STATES.map(|state| (state, u8::from(state == info.get("group_state")))));
    page.gauge("simurgh_group_is_primary", "1 if this node is the primary.")
        .value(u8::from(info.get("group_role") == "primary"));
    for (field, name, help) in NUMBERS {
        page.gauge(name, help).value(info.get(field).parse::<u64>().unwrap_or(0));
    }
    nodes(info, page);
}

fn nodes(info: &InfoFields<'_>, page: &mut Exposition) {
    // A page must not repeat a series, so the lines are kept by name.
    let lines = (0..NODES_MAX).map(|index| info.get(&format!("group_node{index}")));
    let nodes: BTreeMap<&str, &str> = lines.map_while(|line| Some((field(line, "name")?, line))).collect();
    let is_up = |line: &str| u8::from(field(line, "state") != Some("down"));
    page.gauge("simurgh_group_node_up", "0 if a node is down.")
        .by("node_name", nodes.iter().map(|(name, line)| (name, is_up(line))));
    let is_syncing = |line: &str| u8::from(field(line, "state") == Some("syncing"));
    page.gauge("simurgh_group_node_syncing", "1 while a node is up and has not caught up.")
        .by("node_name", nodes.iter().map(|(name, line)| (name, is_syncing(line))));
    page.gauge("simurgh_group_node_hindered", "1 while a write would not commit on a node, with the cause.");
    for (name, line) in &nodes {
        let hindrance = field(line, "hindrance").unwrap_or("none");
        page.labelled(&[("node_name", name), ("hindrance", hindrance)], u8::from(hindrance != "none"));
    }
    let lag = |line: &str| field(line, "lag_bytes").and_then(|bytes| bytes.parse::<u64>().ok());
    page.gauge("simurgh_group_node_lag_bytes", "How far a node is behind the primary.")
        .by("node_name", nodes.iter().filter_map(|(name, line)| Some((name, lag(line)?))));
    page.gauge("simurgh_group_node_role", "1 for the role that a node has.");
    for (name, line) in nodes {
        for role in ROLES {
            page.labelled(&[("node_name", name), ("role", role)], u8::from(field(line, "role") == Some(role)));
        }
    }
}

/// The value of `name` in a line such as `name=a,role=member`.
fn field<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}
