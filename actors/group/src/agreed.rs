//! What a node does because its group has agreed on it, and not because of its own directives.

use simurgh_cluster::group::{GroupView, SavedState};
use simurgh_log::LogEvent;
use simurgh_node::Node;

/// Comes before the data is loaded.
pub(super) fn follow_saved_state(node: &Node, saved: &SavedState) {
    follow_durability(node, saved.waits_for_quorum());
}

pub(super) fn follow_view(node: &Node, view: &GroupView) {
    let Some(map) = &view.map else { return };
    follow_durability(node, map.waits_for_quorum);
}

/// A cache has no log to sync, so it stays asynchronous. The status names that difference.
fn follow_durability(node: &Node, waits_for_quorum: bool) {
    let changed = || {
        let live = node.configuration.current();
        let is_agreed = waits_for_quorum && live.config.append_only;
        (live.settings.is_quorum_agreed != is_agreed).then_some((live, is_agreed))
    };
    // A CONFIG SET may hold the lock for long, so it is taken only for a change.
    let Some(_alone) = changed().map(|_| node.configuration.changing.lock()) else { return };
    let Some((before, is_agreed)) = changed() else { return };
    let mut settings = before.settings.clone();
    settings.is_quorum_agreed = is_agreed;
    node.configuration.replace(settings);
    let live = node.configuration.current();
    if live.config.waits_for_quorum != before.config.waits_for_quorum {
        let durability = if live.config.waits_for_quorum { "quorum" } else { "async" };
        tracing::info!("group-durability auto means {durability} here, as on the other nodes of the cluster");
        node.store.log.tell(LogEvent::durability_of(&live.config));
    }
}
