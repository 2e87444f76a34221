//! What a write that Redis has run first does to the destinations of rules.
//!
//! Redis records only the write to the source. Where its rules give another sound result, a replay gives that too. Where the result
//! depends on the release, or has no meaning, the write is *in doubt*, and stops a move.

use crate::aggregation::{Aggregator, Bucket};
use crate::links::Links;
use crate::rule::{Output, Rule};
use crate::sample::{Sample, TIME_MAX};
use crate::samples::Samples;
use crate::series::{Delivery, Series};
use simurgh_protocol::CommandError;

/// A change of a source.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    Put(Sample),
    Remove(u64, u64),
}

impl Change {
    /// The error of a change that is in doubt. Without `links`, dead rules count too.
    pub fn doubt(self, series: &Series, links: Option<&Links>) -> Option<CommandError> {
        let mut alive = series.rules.iter().filter(|rule| links.is_none_or(|it| it.has_destination(&rule.destination)));
        let rule = alive.find(|rule| match self {
            Self::Put(sample) => doubts_sample(rule, sample, &series.samples),
            Self::Remove(from, to) => doubts_removal(rule, from, to, &series.samples),
        })?;
        let destination = rule.destination.escape_ascii();
        Some(CommandError::Owned(format!("ERR TSDB: Redis may have computed other buckets for {destination}")))
    }
}

fn doubts_sample(rule: &Rule, sample: Sample, samples: &Samples) -> bool {
    // If TS.DEL has emptied the series, Redis writes the next bucket even without a number.
    let Some(last) = samples.last() else { return sample.value.is_nan() };
    let bucket = rule.grid.bucket(sample.time);
    if sample.time > last.time {
        return rule.aggregator == Aggregator::Twa && sample.value.is_nan() && !is_open_at(rule, sample.time);
    }
    let is_unopened = bucket.contains(last.time) && !is_open_at(rule, last.time);
    is_unopened || sample.value.is_nan() || doubts_revision(rule, bucket, samples)
}

fn doubts_removal(rule: &Rule, from: u64, to: u64, samples: &Samples) -> bool {
    let Some(last) = samples.last() else { return false };
    if from > to || [from, to].iter().any(|time| doubts_revision(rule, rule.grid.bucket(last.time.min(*time)), samples))
    {
        return true;
    }
    let latest = rule.grid.bucket(last.time);
    let keeps_any_since =
        |start| to < last.time || samples.forward(start, TIME_MAX).next().is_some_and(|it| it.time < from);
    if to < latest.start || !keeps_any_since(0) {
        return false;
    }
    rule.aggregator == Aggregator::Twa || !is_open_at(rule, last.time) || !keeps_any_since(latest.start)
}

fn is_open_at(rule: &Rule, time: u64) -> bool {
    rule.open.is_some_and(|open| open.bucket.contains(time))
}

/// When Redis computes a bucket again, it takes a NaN for a number, and `countNaN` takes a number for a NaN.
fn doubts_revision(rule: &Rule, bucket: Bucket, samples: &Samples) -> bool {
    let is_nan = |sample: Sample| sample.value.is_nan();
    let is_beside_nan = || {
        (bucket.start > 0 && samples.backward(0, bucket.start - 1).next().is_some_and(is_nan))
            || samples.forward(bucket.end, TIME_MAX).next().is_some_and(is_nan)
    };
    rule.aggregator == Aggregator::CountNan
        || samples.forward(bucket.start, bucket.end - 1).any(is_nan)
        || (rule.aggregator == Aggregator::Twa && is_beside_nan())
}

/// As [`Series::put`]. Redis writes no bucket in which `countNaN` has counted nothing.
pub(crate) fn put(series: &mut Series, sample: Sample) -> Vec<Delivery> {
    let mut deliveries = series.put(sample);
    deliveries.retain(|(destination, outputs)| {
        !matches!(outputs[..], [Output::Put(Sample { value: 0.0, .. })])
            || series.rule_to(destination).is_none_or(|rule| rule.aggregator != Aggregator::CountNan)
    });
    deliveries
}

/// As [`Series::remove`]. Redis's rules also follow a removal of nothing, but not beyond the last sample.
pub(crate) fn remove(series: &mut Series, from: u64, to: u64) -> (usize, Vec<Delivery>) {
    let Some(last) = series.samples.last().filter(|_| from <= to) else { return (0, Vec::new()) };
    let count = series.samples.remove(from, to, &series.settings);
    let range = (from.min(last.time), to.min(last.time));
    let follow = |rule: &mut Rule| (rule.destination.clone(), rule.follow_removal(range, last.time, &series.samples));
    (count, series.rules.iter_mut().map(follow).collect())
}
