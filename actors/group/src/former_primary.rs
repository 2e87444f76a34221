//! Sends clients away from a former primary.
//!
//! Until its successor is known, all nodes still name it, so clients connect to it again. Some libraries ask for the primary only
//! when their connection ends, and would get `-READONLY` for ever.

use simurgh_cluster::group::GroupView;
use simurgh_node::Node;

/// Follows a change of the view. Cluster clients need none of this, because they follow `-MOVED`.
pub(super) fn dismiss_clients(node: &Node, before: &GroupView, now: &GroupView) {
    let is_replaced = before.last_primary == Some(before.own_id) && now.last_primary != Some(now.own_id);
    if !is_replaced || node.store().layout().hasher.is_for_cluster() {
        return;
    }
    node.group().note_replaced();
    // Clients that wait for the end of the load send no write that could be refused.
    if node.store().loading().is_loading() {
        node.clients().all().iter().filter(|client| !client.subscriptions.any()).for_each(|client| client.kill());
    }
}
