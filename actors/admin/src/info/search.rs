//! INFO search: the node's indexes together. It never waits for the indexer.

use super::{InfoSource, Lines};
use simurgh_storage::SLOTS;

pub(super) fn search(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (indexes, bytes) = (source.node.store().indexes(), source.node.store().memory().index_bytes());
    let (index_set, cursors) = (indexes.index_set(), indexes.cursors.lock().count());
    let building = || index_set.members.values().map(|member| &member.life).filter(|life| !life.is_walked());
    let least_slots = building().map(|life| life.walked_slots()).min().unwrap_or(SLOTS);
    lines.field("search_number_of_indexes", index_set.members.len());
    lines.field("search_used_memory_indexes", bytes);
    // Redis gives this size in mebibytes, without a unit.
    lines.field("search_used_memory_indexes_human", format_args!("{:.2}", bytes as f64 / f64::from(1 << 20)));
    lines.field("search_global_idle", cursors);
    lines.field("search_global_total", cursors);
    lines.field("search_errors_indexing_failures", indexes.backlog.failures());
    lines.field("search_building_indexes", building().count());
    lines.field("search_build_progress", format_args!("{:.5}", least_slots as f64 / SLOTS as f64));
    lines.field("search_queued_bytes", indexes.backlog.queued_bytes());
    lines.field("search_pending_vectors", indexes.backlog.unlinked_vectors());
}
