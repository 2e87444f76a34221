//! The metrics of a cluster, as this node sees it. A node without `cluster-enabled` has none of them.

use super::exposition::Exposition;
use super::info_fields::InfoFields;
use simurgh_cluster::group::{ClientRoute, GroupView, SlotMap};
use simurgh_node::Node;

/// Field of CLUSTER INFO, and redis_exporter's name for it.
const NUMBERS: [(&str, &str); 8] = [
    ("cluster_slots_assigned", "redis_cluster_slots_assigned"),
    ("cluster_slots_ok", "redis_cluster_slots_ok"),
    ("cluster_slots_pfail", "redis_cluster_slots_pfail"),
    ("cluster_slots_fail", "redis_cluster_slots_fail"),
    ("cluster_known_nodes", "redis_cluster_known_nodes"),
    ("cluster_size", "redis_cluster_size"),
    ("cluster_current_epoch", "redis_cluster_current_epoch"),
    ("cluster_my_epoch", "redis_cluster_my_epoch"),
];

pub(super) fn write(node: &Node, page: &mut Exposition) {
    let Some(view) = node.group().view().filter(|_| node.configuration().current().config.cluster.is_some()) else {
        return;
    };
    let text = SlotMap { view: &view, route: &ClientRoute::default() }.info();
    let info = InfoFields::parse(&text);
    page.gauge("redis_cluster_state", "1 if cluster_state of CLUSTER INFO is ok.")
        .value(u8::from(info.get("cluster_state") == "ok"));
    for (field, name) in NUMBERS {
        page.begin("gauge", name, format_args!("{field} of CLUSTER INFO."))
            .value(info.get(field).parse::<u64>().unwrap_or(0));
    }
    write_map(&view, page);
}

/// All are 0 until the node has joined.
fn write_map(view: &GroupView, page: &mut Exposition) {
    let map = view.map.as_deref();
    let own = map.and_then(|map| map.groups.get(&view.id));
    page.gauge("simurgh_cluster_groups", "Groups of the cluster, also those without slots.")
        .value(map.map_or(0, |map| map.groups.len()));
    page.gauge("simurgh_cluster_nodes_down", "Nodes of the whole cluster that are down.")
        .value(map.map_or(0, |map| map.nodes.keys().filter(|node| view.is_down(**node)).count()));
    page.gauge("simurgh_cluster_slots_owned", "Slots of this node's group.")
        .value(own.map_or(0, |group| group.slots.len()));
    page.gauge("simurgh_cluster_slots_open", "Slots that CLUSTER SETSLOT moves into or out of this node's group.")
        .value(own.map_or(0, |group| group.open.len()));
    let running = || map.into_iter().flat_map(|map| map.running_migrations()).map(|(_, migration)| migration);
    page.gauge("simurgh_cluster_migrations", "Running migrations of the whole cluster.").value(running().count());
    let exported: usize = running().filter(|it| it.from == view.id).map(|it| it.slots.len()).sum();
    let imported: usize = running().filter(|it| it.to == view.id).map(|it| it.slots.len()).sum();
    page.gauge("simurgh_cluster_slots_migrating", "Slots that running migrations take from or to this node's group.")
        .by("operation", [("export", exported), ("import", imported)]);
}
