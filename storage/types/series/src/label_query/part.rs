//! The answer for some of the slots, and the copies of series that it is computed from.

use super::reduction::Reduction;
use super::{LabelQuery, ShownLabels, Subject};
use crate::labels::Labels;
use crate::range::EmptyCount;
use crate::sample::Sample;
use crate::samples::Samples;
use crate::series::Series;
use serde::{Deserialize, Serialize};
use simurgh_protocol::CommandError;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A part holds its rows until the merge, and a compressed sample grows up to 64 times when it becomes a row.
pub(crate) const VALUES_MAX: usize = 10_000_000;
/// The error of a part that would have too many values.
pub const TOO_MANY_VALUES: CommandError = CommandError::Text(
    "ERR TSDB: the series have more than 10000000 values in the range. Use COUNT, AGGREGATION or a narrower filter",
);
/// A value with its time: in a message, in a part, and in the merge or the reply.
const VALUE_BYTES: usize = 48;
/// The steps of about 30 ns that any match takes.
const MATCH_STEPS: usize = 16;

/// What a query needs of one series. It is quick to make, and later changes of the series leave it alone.
#[derive(Debug)]
pub struct Capture {
    key: Arc<[u8]>,
    labels: Labels,
    last: Option<Sample>,
    samples: Samples,
}

impl Capture {
    /// All that a query needs if it [needs only the index](LabelQuery::needs_only_index).
    pub fn of_index(key: Arc<[u8]>, labels: Labels) -> Self {
        Self { key, labels, last: None, samples: Samples::default() }
    }

    /// Whether its query may have to read from the disk.
    pub fn has_pages(&self) -> bool {
        self.samples.history().is_some()
    }
}

impl LabelQuery {
    /// Captures a match. `open` is its open bucket, if the query [shows those](LabelQuery::shows_open_buckets).
    pub fn capture(&self, key: Arc<[u8]>, series: &Series, open: Option<Sample>) -> Capture {
        let mut capture = Capture::of_index(key, Labels::default());
        if !matches!(self.shown, ShownLabels::None) || matches!(self.subject, Subject::Range(_, Some(_))) {
            capture.labels = series.labels.clone();
        }
        match &self.subject {
            Subject::Key | Subject::Labels(_) => {}
            Subject::LastSample { .. } => capture.last = open.or(series.samples.last()),
            Subject::Range(range, _) => capture.samples = range.share(&series.samples, open),
        }
        capture
    }

    /// Estimates the work of answering for a capture, in steps of about 30 ns.
    pub fn steps(&self, capture: &Capture) -> usize {
        MATCH_STEPS + if let Subject::Range(range, _) = &self.subject { range.steps(&capture.samples) } else { 0 }
    }
}

/// The matches of some slots. Another node can send it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Part {
    pub(super) matches: Vec<Match>,
    #[serde(skip)]
    value_count: usize,
    /// A lower limit than the usual one.
    #[serde(skip)]
    values_max: Option<usize>,
    #[serde(skip)]
    empty: EmptyCount,
    /// In a [reducing](Part::reducing) part: the groups by their label's value. Their matches have no rows.
    #[serde(skip)]
    pub(super) groups: Option<BTreeMap<Vec<u8>, Reduction>>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Match {
    pub key: Vec<u8>,
    /// As [`Labels::as_bytes`] gives them. Empty unless the reply needs them.
    pub labels: Vec<u8>,
    pub times: Vec<u64>,
    /// For each time, one value for each aggregator, or the numbers of a [packed](Part::pack) row.
    pub values: Vec<f64>,
}

impl Part {
    /// Lets an empty part reduce groups while it reads. It must get its matches in the order of their keys.
    #[must_use]
    pub fn reducing(self) -> Self {
        Self { groups: Some(BTreeMap::new()), ..self }
    }

    /// Prepares it for sending: the reduced rows of each group go into the group's first match.
    pub fn pack(&mut self, query: &LabelQuery) {
        let (Some(mut groups), Subject::Range(_, Some(grouping))) = (self.groups.take(), &query.subject) else {
            return;
        };
        for found in &mut self.matches {
            if let Some(group) = found.labels().get(&grouping.label).and_then(|value| groups.remove(value)) {
                (found.times, found.values) = group.export();
            }
        }
    }

    /// Drops the matches whose keys do not pass.
    pub fn retain(&mut self, passes: &dyn Fn(&[u8]) -> bool) {
        self.matches.retain(|found| passes(&found.key));
    }

    /// An empty part that fails with [`TOO_MANY_VALUES`] once it and its merge would take more than about `bytes_max`.
    pub fn within(bytes_max: usize) -> Self {
        Self { values_max: Some((bytes_max / VALUE_BYTES).min(VALUES_MAX)), ..Self::default() }
    }

    /// Estimates the work of merging it, in steps of about 30 ns.
    pub fn steps(&self) -> usize {
        self.matches.iter().map(|found| MATCH_STEPS + found.values.len()).sum()
    }

    /// The keys of its series.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.matches.iter().map(|found| &found.key[..])
    }

    /// Runs the query on one more series.
    pub fn add(&mut self, query: &LabelQuery, capture: &Capture) -> Result<(), CommandError> {
        let mut found =
            Match { key: capture.key.to_vec(), labels: capture.labels.as_bytes().to_vec(), ..Match::default() };
        let values_max = self.values_max.unwrap_or(VALUES_MAX);
        let mut group = None;
        if let Subject::Range(range, Some(grouping)) = &query.subject {
            let Some(value) = capture.labels.get(&grouping.label) else {
                self.matches.push(found);
                return Ok(());
            };
            let new = || Reduction::new(grouping.reducer, range);
            group = self.groups.as_mut().map(|groups| groups.entry(value.to_vec()).or_insert_with(new));
        }
        let mut add_row = |time: u64, values: &[f64]| {
            if let Some(group) = &mut group {
                self.value_count += usize::from(group.add(Sample { time, value: values[0] }));
            } else {
                found.times.push(time);
                found.values.extend_from_slice(values);
                self.value_count += values.len();
            }
            self.value_count <= values_max
        };
        if let Subject::Range(range, _) = &query.subject {
            capture.samples.checked(|| range.run(&capture.samples, &mut self.empty, &mut add_row))?;
        } else if let Some(last) = capture.last {
            add_row(last.time, &[last.value]);
        }
        self.matches.push(found);
        if self.value_count <= values_max { Ok(()) } else { Err(TOO_MANY_VALUES) }
    }
}
