//! What a node does because its group has agreed on it, and not because of its own directives.

use simurgh_cluster::group::{GroupView, ProtocolVersion, SavedState};
use simurgh_node::Node;

/// Comes before the data is loaded.
pub(super) fn follow_saved_state(node: &Node, saved: &SavedState) {
    follow_durability(node, saved.waits_for_quorum());
    let may_go_back = saved.version().is_some_and(|version| !version.has_new_engine_format());
    if let Some(engine) = node.store.engine.as_ref().filter(|_| may_go_back) {
        engine.keep_format_6();
    }
    follow_format(node, saved.version());
}

pub(super) fn follow_view(node: &Node, view: &GroupView) {
    let Some(map) = &view.map else { return };
    follow_durability(node, map.waits_for_quorum);
    if let Some(engine) = node.store.engine.as_ref().filter(|_| view.version.has_new_engine_format()) {
        engine.end_format_6();
    }
    follow_format(node, Some(view.version));
}

fn follow_format(node: &Node, version: Option<ProtocolVersion>) {
    let may_go_back = version.is_some_and(|version| !version.has_paged_strings());
    node.store.engine.iter().for_each(|engine| engine.keep_format_8(may_go_back));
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
        node.store.log.set_group_durability(&live.config);
    }
}
