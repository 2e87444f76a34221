//! `ts-compaction-policy`: the rules and destinations of a series that its first sample creates.
//!
//! They are recorded as TS.CREATE and TS.CREATERULE, so a replay needs no policy. Redis records only the client's command, so the
//! policy applies to its records as to a request.

use super::options::{Options, store_new};
use crate::aggregation::{self, Aggregator, Grid};
use crate::context::SeriesContext;
use crate::labels::Labels;
use crate::rule::Rule;
use crate::sample::Sample;
use crate::series::Series;
use crate::settings::Settings;
use simurgh_protocol::CommandError;
use simurgh_protocol::config::CompactionRule;

const OTHER_SLOT: CommandError = CommandError::Text(
    "CROSSSLOT With ts-compaction-policy a new series needs a hash tag in its key, so that its destinations share its slot",
);
const TOO_LARGE: CommandError = CommandError::Text(
    "ERR TSDB: the keys and labels of the destinations of ts-compaction-policy would exceed proto-max-bulk-len",
);
/// The most that a destination's key adds to that of its source.
const SUFFIX_BYTES_MAX: usize = 49;

/// Creates a series with its first sample. `record` is the request without its options.
pub(super) fn create_with_sample(
    cx: &mut dyn SeriesContext,
    options: Options<'_>,
    sample: Sample,
    record: &[&[u8]],
) -> Result<(), CommandError> {
    let mut series = options.new_series(cx)?;
    let is_own_record = cx.client_limits().is_none() && options.are_as_recorded(series.settings);
    let destinations = if is_own_record { Vec::new() } else { add_rules(cx, &mut series)? };
    series.put(sample);
    if destinations.is_empty() {
        store_new(cx, record, series);
        return Ok(());
    }
    let key = record[1];
    let rules = series.rules.clone();
    store_new(cx, &[b"TS.CREATE", key], series);
    for (rule, destination) in rules.iter().zip(destinations) {
        store_new(cx, &[b"TS.CREATE", &rule.destination], destination);
        let options = format!("AGGREGATION {} {} {}", rule.aggregator.name(), rule.grid.duration, rule.grid.alignment);
        let mut words: Vec<&[u8]> = vec![b"TS.CREATERULE", key, &rule.destination];
        words.extend(options.split(' ').map(str::as_bytes));
        cx.log_instead(&words);
    }
    cx.log_instead(record);
    Ok(())
}

/// Gives the series its rules, and returns their destinations. As in Redis, a rule is skipped if its key is taken.
fn add_rules(cx: &mut dyn SeriesContext, source: &mut Series) -> Result<Vec<Series>, CommandError> {
    let defaults = cx.defaults();
    let bytes = (source.name.len() + SUFFIX_BYTES_MAX + source.labels.bytes()).saturating_mul(defaults.rules.len());
    if cx.client_limits().is_some_and(|limits| bytes as u64 > limits.bulk_max) {
        return Err(TOO_LARGE);
    }
    let names = Vec::from_iter(defaults.rules.iter().map(|rule| destination_name(&source.name, rule)));
    if !names.iter().all(|name| cx.may_link(&source.name, name)) {
        return Err(OTHER_SLOT);
    }
    cx.reach(&names)?;
    let mut destinations = Vec::new();
    for (rule, name) in defaults.rules.iter().zip(names) {
        if cx.exists(&name) || source.rule_to(&name).is_some() {
            continue;
        }
        let settings = Settings { retention: rule.retention, ignored_time: 0, ignored_value: 0.0, ..defaults.settings };
        let labels = destination_labels(&source.labels, rule);
        destinations.push(Series { source: Some(source.name.clone()), ..Series::new(&name, settings, labels) });
        let aggregator = Aggregator::named(rule.aggregator.as_bytes()).ok_or(aggregation::UNKNOWN)?;
        let grid = Grid { duration: rule.duration, alignment: rule.alignment };
        source.rules.push(Rule::new(name, aggregator, grid));
    }
    source.rules.shrink_to_fit();
    Ok(destinations)
}

fn destination_name(source: &[u8], rule: &CompactionRule) -> Box<[u8]> {
    let alignment = if rule.alignment == 0 { String::new() } else { format!("_{}", rule.alignment) };
    [source, format!("_{}_{}{alignment}", rule.aggregator, rule.duration).as_bytes()].concat().into()
}

fn destination_labels(of_source: &Labels, rule: &CompactionRule) -> Labels {
    let duration = rule.duration.to_string();
    let own = ["aggregation", rule.aggregator, "time_bucket", &duration].map(str::as_bytes);
    Labels::of_words(&mut of_source.iter().flat_map(|(name, value)| [name, value]).chain(own))
}
