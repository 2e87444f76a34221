//! Sends clients away from a former primary.
//!
//! Until its successor is known, all nodes still name it, so clients connect to it again. Some libraries ask for the primary only
//! when their connection ends, and would get `-READONLY` for ever.

use simurgh_cluster::group::GroupView;
use simurgh_node::registry::Clients;
use simurgh_store::control::group::GroupHandle;

/// Follows a change of the view. Cluster clients need none of this, because they follow `-MOVED`.
pub(super) fn dismiss_clients(
    group: &GroupHandle,
    clients: &Clients,
    is_loading: bool,
    before: &GroupView,
    now: &GroupView,
) {
    let is_replaced = before.last_primary == Some(before.own_id) && now.last_primary != Some(now.own_id);
    if !is_replaced {
        return;
    }
    group.note_replaced();
    // Clients that wait for the end of the load send no write that could be refused.
    if is_loading {
        clients.all().iter().filter(|client| !client.subscriptions.any()).for_each(|client| client.kill());
    }
}
