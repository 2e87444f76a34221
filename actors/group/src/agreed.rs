//! What a node does because its group has agreed on it, and not because of its own directives.

use simurgh_cluster::group::{GroupView, SavedState};
use simurgh_log::{Log, LogEvent};
use simurgh_store::configuration::Configuration;

/// Comes before the data is loaded.
pub(super) fn follow_saved_state(configuration: &Configuration, log: &Log, saved: &SavedState) {
    follow_durability(configuration, log, saved.waits_for_quorum());
}

pub(super) fn follow_view(configuration: &Configuration, log: &Log, view: &GroupView) {
    let Some(map) = &view.map else { return };
    follow_durability(configuration, log, map.waits_for_quorum);
}

/// A cache has no log to sync, so it stays asynchronous. The status names that difference.
fn follow_durability(configuration: &Configuration, log: &Log, waits_for_quorum: bool) {
    let changed = || {
        let live = configuration.current();
        let is_agreed = waits_for_quorum && live.config.append_only;
        (live.settings.is_quorum_agreed != is_agreed).then_some((live, is_agreed))
    };
    // A CONFIG SET may hold the lock for long, so it is taken only for a change.
    let Some(_alone) = changed().map(|_| configuration.changing.lock()) else { return };
    let Some((before, is_agreed)) = changed() else { return };
    let mut settings = before.settings.clone();
    settings.is_quorum_agreed = is_agreed;
    configuration.replace(settings);
    let live = configuration.current();
    if live.config.waits_for_quorum != before.config.waits_for_quorum {
        let durability = if live.config.waits_for_quorum { "quorum" } else { "async" };
        tracing::info!("group-durability auto means {durability} here, as on the other nodes of the cluster");
        log.tell(LogEvent::durability_of(&live.config));
    }
}
