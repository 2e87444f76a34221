//! What a write that Redis has run first does to the destinations of rules, and to samples beyond the retention.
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

/// The release of Redis that has run a write first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RedisRelease {
    /// One before Redis 8.
    Stack,
    /// Any.
    Unknown,
}

/// A change of a source.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    Put(Sample, RedisRelease),
    Remove(u64, u64),
}

impl Change {
    /// The error of a change that is in doubt. Without `links`, dead rules count too.
    pub fn doubt(self, series: &Series, links: Option<&Links>) -> Option<CommandError> {
        let mut alive = series.rules.iter().filter(|rule| links.is_none_or(|it| it.has_destination(&rule.destination)));
        let rule = alive.find(|rule| match self {
            Self::Put(sample, release) => doubts_sample(rule, sample, release, &series.samples),
            Self::Remove(from, to) => doubts_removal(rule, from, to, &series.samples),
        })?;
        let destination = rule.destination.escape_ascii();
        Some(CommandError::Owned(format!("ERR TSDB: Redis may have computed other buckets for {destination}")))
    }
}

fn doubts_sample(rule: &Rule, sample: Sample, release: RedisRelease, samples: &Samples) -> bool {
    let is_stack = release == RedisRelease::Stack;
    // Only increments by infinity give Redis Stack a NaN, and its rules take that for a number.
    if is_stack && sample.value.is_nan() {
        return true;
    }
    // If TS.DEL has emptied the series, Redis writes the next bucket even without a number.
    let Some(last) = samples.last() else { return sample.value.is_nan() };
    let bucket = rule.grid.bucket(sample.time);
    if sample.time > last.time {
        return rule.aggregator == Aggregator::Twa && sample.value.is_nan() && !is_open_at(rule, sample.time);
    }
    let is_unopened = bucket.contains(last.time) && !is_open_at(rule, last.time);
    (is_unopened && (!is_stack || rule.open.is_some()))
        || !sample.value.is_finite()
        || doubts_revision(rule, bucket, samples)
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

/// When Redis computes a bucket again, it takes a NaN for a number, and `countNaN` takes a number for a NaN. Infinity can make
/// the result a NaN, with which Redis Stack replaces no sample.
fn doubts_revision(rule: &Rule, bucket: Bucket, samples: &Samples) -> bool {
    let is_odd = |sample: Sample| !sample.value.is_finite();
    let is_beside_odd = || {
        (bucket.start > 0 && samples.backward(0, bucket.start - 1).next().is_some_and(is_odd))
            || samples.forward(bucket.end, TIME_MAX).next().is_some_and(is_odd)
    };
    rule.aggregator == Aggregator::CountNan
        || samples.forward(bucket.start, bucket.end - 1).any(is_odd)
        || (rule.aggregator == Aggregator::Twa && is_beside_odd())
}

/// As [`Series::put`]. Redis writes no bucket in which `countNaN` has counted nothing.
pub(crate) fn put(series: &mut Series, sample: Sample, release: RedisRelease) -> Vec<Delivery> {
    // In Redis Stack only a later sample opens a rule's first bucket.
    let opens_none = release == RedisRelease::Stack && !series.is_append(sample.time);
    let unopened = Vec::from_iter(series.rules.iter().filter(|_| opens_none).map(|rule| rule.open.is_none()));
    let mut deliveries = series.put(sample);
    for (rule, _) in series.rules.iter_mut().zip(unopened).filter(|(_, is_unopened)| *is_unopened) {
        rule.unplace();
    }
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
    let follow = |rule: &mut Rule| {
        (rule.destination.clone(), spare_replaced(rule.follow_removal(range, last.time, &series.samples)))
    };
    (count, series.rules.iter_mut().map(follow).collect())
}

/// Leaves a bucket that is written again out of the removal before it, so that its destination's last sample stays.
fn spare_replaced(mut outputs: Vec<Output>) -> Vec<Output> {
    if let [Output::Remove(from, to), later @ ..] = &mut outputs[..] {
        let is_put = |time| later.iter().any(|output| matches!(output, Output::Put(sample) if sample.time == time));
        let ends_with_put = is_put(*to) && from < to;
        *from += u64::from(is_put(*from));
        *to -= u64::from(ends_with_put);
    }
    outputs
}

/// Redis keeps samples beyond the retention until it frees their chunk, and shows them again if the retention then reaches them.
/// Which of them it still has depends on its release and its restarts.
pub(crate) fn revived(key: &[u8]) -> CommandError {
    let key = key.escape_ascii();
    CommandError::Owned(format!("ERR TSDB: Redis may have brought back samples of {key} that had passed the retention"))
}

/// Whether Redis may bring samples back if a series gets this retention.
pub(crate) fn revives_by_retention(series: &Series, retention: u64) -> bool {
    series.samples.last().is_some_and(|last| series.samples.reaches_hidden(last.time, retention))
}

/// The same if it loses the samples from `from` to `to`.
pub(crate) fn revives_by_removal(series: &Series, from: u64, to: u64) -> bool {
    let samples = &series.samples;
    if from == 0 || !samples.last().is_some_and(|last| (from..=to).contains(&last.time)) {
        return false;
    }
    let new_last = samples.backward(0, from - 1).next().unwrap_or_default();
    samples.reaches_hidden(new_last.time, series.settings.retention)
}
