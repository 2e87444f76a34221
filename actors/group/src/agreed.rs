//! What a node does because its group has agreed on it, and not because of its own directives.

use simurgh_cluster::group::{ClusterMap, GroupView, ProtocolVersion, SavedState};
use simurgh_log::{AofStage, Log, LogEvent};
use simurgh_protocol::config::DurabilityFacts;
use simurgh_store::configuration::Configuration;

/// Comes before the data is loaded.
pub(super) fn follow_saved_state(configuration: &Configuration, log: &Log, saved: &SavedState) {
    if let Some((map, version)) = saved.last_map() {
        follow_durability(configuration, log, map, version);
    }
}

pub(super) fn follow_view(configuration: &Configuration, log: &Log, view: &GroupView) {
    if let Some(map) = &view.map {
        follow_durability(configuration, log, map, view.version);
    }
}

/// A cache has no log to wait for, so it stays asynchronous. The status names that difference.
fn follow_durability(configuration: &Configuration, log: &Log, map: &ClusterMap, version: ProtocolVersion) {
    let changed = || {
        let live = configuration.current();
        let known = live.settings.durability_facts;
        let facts = DurabilityFacts {
            is_quorum_agreed: map.waits_for_quorum && live.config.append_only,
            is_upgrade_open: !version.has_replicated(),
            has_two_nodes: map.nodes.len() == 2,
            // Otherwise no write would be answered until the first base is complete.
            lacks_log: !live.config.append_only || (known.lacks_log && log.status().stage != AofStage::On),
        };
        (known != facts).then_some((live, facts))
    };
    // A CONFIG SET may hold the lock for long, so it is taken only for a change.
    let Some(_alone) = changed().map(|_| configuration.changing.lock()) else { return };
    let Some((before, facts)) = changed() else { return };
    let mut settings = before.settings.clone();
    settings.durability_facts = facts;
    configuration.replace(settings);
    let live = configuration.current();
    if live.config.group_durability != before.config.group_durability {
        tracing::info!("group-durability means {} here from now on", live.config.group_durability.name());
    }
    // The start tells the log by itself.
    if log.status().is_in_group {
        log.tell(LogEvent::durability_of(&live.config));
    }
}
