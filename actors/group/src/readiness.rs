//! Whether this node is fit for clients. The HTTP probes ask here, and so does `simurgh health`, through INFO.

use simurgh_cluster::group::{GroupState, GroupView, Hindrance, NodeHealth, NodeRole};
use simurgh_node::Node;
use simurgh_protocol::config::ConfigKey;
use simurgh_store::configuration::Configuration;

/// The word for why the node does not count in its group. Once it counts, a rollout goes on to the next node.
pub fn absence(node: &Node, view: &GroupView) -> Option<&'static str> {
    let Some(own) = view.node(view.own_id).filter(|_| view.state != GroupState::NoMajority) else {
        return Some(view.state.name());
    };
    if is_deleted(node.configuration(), view) {
        Some(GroupState::Removed.name())
    } else if own.health != NodeHealth::Online {
        Some(own.health.name())
    } else {
        (own.role == NodeRole::Joining).then_some(own.role.name())
    }
}

/// `del-node` leaves a cluster of one node without slots. Only a node without `group-peers` is meant to begin like that.
fn is_deleted(configuration: &Configuration, view: &GroupView) -> bool {
    let Some(map) = view.map.as_ref().filter(|map| map.nodes.len() == 1) else { return false };
    map.groups.values().all(|group| group.slots.is_empty())
        && !configuration.current().settings.words(ConfigKey::GroupPeers).is_empty()
}

/// Why a write with this node's `group-durability` would not commit here.
pub fn own_hindrance(node: &Node, view: &GroupView) -> Option<Hindrance> {
    let waits_for_members = node.configuration().current().config.group_durability.waits_for_members();
    view.node(view.own_id)?.hindrance.filter(|hindrance| waits_for_members || !hindrance.concerns_members())
}

/// Both in one word, which is `ok` for a fit node.
pub fn readiness(node: &Node, view: &GroupView) -> &'static str {
    own_hindrance(node, view).map(Hindrance::name).or_else(|| absence(node, view)).unwrap_or("ok")
}
