//! The metrics of search indexes. A node without an index has none of them.

use super::exposition::Exposition;
use super::info_fields::InfoFields;

/// Field of INFO, metric and help.
const GAUGES: [(&str, &str, &str); 8] = [
    ("search_number_of_indexes", "simurgh_search_indexes", "Search indexes."),
    ("search_used_memory_indexes", "simurgh_search_memory_bytes", "Memory of all indexes."),
    ("search_building_indexes", "simurgh_search_building_indexes", "Indexes whose queries wait for a build."),
    ("search_build_progress", "simurgh_search_build_progress_ratio", "The least progress of a build; 1 without any."),
    ("search_queued_bytes", "simurgh_search_queued_bytes", "Changed documents that wait for the indexer."),
    ("search_pending_vectors", "simurgh_search_pending_vectors", "Vectors that are not in their graph yet."),
    ("search_global_total", "simurgh_search_cursors", "Open cursors of FT.AGGREGATE."),
    ("search_errors_indexing_failures", "simurgh_search_indexing_failures", "Refused documents since each build."),
];

pub(super) fn write(info: &InfoFields<'_>, page: &mut Exposition) {
    if info.get("search_number_of_indexes") != "0" {
        GAUGES.into_iter().for_each(|(field, name, help)| page.gauge(name, help).value(info.get(field)));
    }
}
