//! The `search-*` directives as a query reads them.

use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_search::{OnTimeout, Scorer, Settings};
use simurgh_store::configuration::ActiveSettings;

/// A query may take this share of `maxmemory`, but at least the smallest value of its directive.
const MEMORY_SHARE: usize = 4;
const QUERY_BYTES_LEAST: usize = 1 << 20;

fn bytes_max(values: &ConfigValues, max_memory: usize) -> usize {
    let own = values.number(ConfigKey::SearchQueryMemoryMax);
    if max_memory == 0 { own } else { (max_memory / MEMORY_SHARE).max(QUERY_BYTES_LEAST).min(own) }
}

pub(crate) fn in_force(live: &ActiveSettings) -> Settings {
    let (values, defaults) = (&live.settings, Settings::default());
    Settings {
        timeout_ms: values.number(ConfigKey::SearchTimeout),
        on_timeout: if values.choice(ConfigKey::SearchOnTimeout) == "return" {
            OnTimeout::Return
        } else {
            OnTimeout::Fail
        },
        default_dialect: values.number(ConfigKey::SearchDefaultDialect),
        default_scorer: Scorer::named(values.choice(ConfigKey::SearchDefaultScorer).as_bytes())
            .unwrap_or(defaults.default_scorer),
        search_results_max: values.number(ConfigKey::SearchMaxSearchResults),
        aggregate_results_max: values.number(ConfigKey::SearchMaxAggregateResults),
        expansions_max: values.number(ConfigKey::SearchMaxPrefixExpansions),
        prefix_length_min: values.number(ConfigKey::SearchMinPrefix),
        cursor_idle_max_ms: values.number(ConfigKey::SearchCursorMaxIdle),
        query_bytes_max: bytes_max(values, live.config.max_memory_bytes as usize),
        ..defaults
    }
}
