//! INFO group: the group as this node sees it.

use super::{InfoSource, Lines};
use simurgh_cluster::group::{Hindrance, NodeRole, NodeView};
use simurgh_group::readiness::readiness;

pub(super) fn group(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let Some(view) = source.node.group().view() else { return };
    let role = match view.node(view.own_id).map(|own| own.role) {
        None => "none",
        Some(NodeRole::Arbiter) => "arbiter",
        Some(_) if source.node.store().replication().is_replica() => "replica",
        Some(_) => "primary",
    };
    let name_of = |node: Option<&NodeView>| node.map(|node| node.entry.name.clone()).unwrap_or_default();
    let leader = view.leader.and_then(|leader| view.map.as_ref()?.nodes.get(&leader));
    let durability = source.node.configuration().current().config.group_durability;
    lines.field("group_enabled", 1);
    lines.field("group_name", &view.service);
    lines.field("group_state", view.state.name());
    lines.field("group_node_name", &view.own_name);
    lines.field("group_role", role);
    lines.field("group_epoch", view.epoch);
    lines.field("group_primary", name_of(view.primary()));
    lines.field("group_leader", leader.map_or("", |entry| &entry.name));
    lines.field("group_durability", durability.name());
    lines.field("group_weakened_writes", source.node.stats().group_weakened_writes.get());
    lines.field("group_log_cuts", source.node.stats().group_log_cuts.get());
    lines.field("group_nodes", view.nodes.len());
    lines.field("group_members", view.members);
    lines.field("group_acks", view.acks());
    lines.field("group_committed_offset", view.committed_offset);
    lines.field("group_protocol", view.version);
    lines.field("group_hindrance", view.hindrance().map_or("none", Hindrance::name));
    lines.field("group_readiness", readiness(source.node, &view));
    lines.field("group_differing_settings", view.differences().len());
    for (index, node) in view.nodes.iter().enumerate() {
        let (name, host, port) = (&node.entry.name, &node.entry.address.host, node.entry.address.port);
        let (role, voter, state, lag) = (node.role.name(), u8::from(node.is_voter), node.health.name(), node.lag_bytes);
        let hindrance = node.hindrance.map_or("none", Hindrance::name);
        let newest = node.newest_version.map_or(0, |version| version.0);
        lines.field(
            &format!("group_node{index}"),
            format_args!(
                "name={name},host={host},port={port},role={role},voter={voter},state={state},lag_bytes={lag},\
                 hindrance={hindrance},protocol_max={newest}"
            ),
        );
    }
}
