//! A rule: aggregates a series' samples, and says what its destination must get.
//!
//! The bucket of the latest sample is *open*, and exists only here. A sample in a later bucket closes it.

use crate::aggregation::{Accumulator, Aggregator, Bucket, Grid, State, Weighted};
use crate::sample::{Sample, TIME_MAX};
use crate::samples::Samples;

#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub destination: Box<[u8]>,
    pub aggregator: Aggregator,
    pub grid: Grid,
    /// `None` while the bucket has no sample that the aggregator takes.
    pub open: Option<OpenBucket>,
    /// Redis counts the latest bucket without opening it if a rule's first sample is late. The next bucket to open begins with that.
    pub unplaced: Option<Box<Accumulator>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenBucket {
    pub bucket: Bucket,
    pub accumulator: Accumulator,
}

/// A change of a destination.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Output {
    Put(Sample),
    /// The samples from one time to another.
    Remove(u64, u64),
}

impl OpenBucket {
    pub fn sample(&self, after: Option<Sample>) -> Sample {
        Sample { time: self.bucket.start, value: self.accumulator.value(after) }
    }

    /// Redis Stack stores a bucket as open after TS.DEL has removed all its samples. It then has no mean.
    fn is_emptied(&self) -> bool {
        matches!(self.accumulator.state, State::Mean { count: 0.0, .. } | State::Weighted(Weighted { count: 0, .. }))
    }

    /// The sample that `twa` carries into the next bucket.
    fn carried(&self) -> Option<Sample> {
        let State::Weighted(weighted) = self.accumulator.state else { return None };
        (weighted.count > 0 || weighted.has_before).then_some(weighted.previous)
    }
}

impl Rule {
    pub fn new(destination: Box<[u8]>, aggregator: Aggregator, grid: Grid) -> Self {
        Self { destination, aggregator, grid, open: None, unplaced: None }
    }

    /// Leaves what the open bucket has counted to the next one that opens.
    pub fn unplace(&mut self) {
        if let Some(open) = self.open.take() {
            self.unplaced = Some(Box::new(open.accumulator.moved_to(Bucket { start: 0, end: 0 })));
        }
    }

    /// Unlike a range, a rule of `countNaN` has a bucket for any sample. Stored logs and the other members of a group rely on that.
    fn takes(&self, sample: Sample) -> bool {
        self.aggregator == Aggregator::CountNan || self.aggregator.takes(sample)
    }

    /// The open bucket as LATEST shows it. A sum or a count is 0 if it has taken none of the bucket's samples.
    pub fn open_sample(&self, samples: &Samples) -> Option<Sample> {
        if let Some(open) = &self.open {
            return (!open.is_emptied()).then(|| open.sample(None));
        }
        let begins_at_zero = self.aggregator.is_count() || self.aggregator == Aggregator::Sum;
        let last = samples.last().filter(|last| begins_at_zero && !self.takes(*last))?;
        Some(Sample { time: self.grid.bucket(last.time).start, value: 0.0 })
    }

    /// Whether a sample at `time` may change the destination. `is_append` says that it is later than all others.
    #[inline]
    pub fn reaches_destination(&self, time: u64, is_append: bool) -> bool {
        self.open.as_ref().map_or(!is_append, |open| !open.bucket.contains(time))
    }

    /// Follows a sample that has just been put into `samples`.
    #[inline]
    pub fn follow(&mut self, sample: Sample, is_append: bool, samples: &Samples) -> Option<Output> {
        if is_append && self.open.as_ref().is_none_or(|open| sample.time >= open.bucket.start) {
            self.append(sample).map(Output::Put)
        } else {
            self.revise(self.grid.bucket(sample.time), samples)
        }
    }

    /// Returns the bucket that the sample has closed.
    fn append(&mut self, sample: Sample) -> Option<Sample> {
        let is_taken = self.takes(sample);
        // A time-weighted average needs a number to end its bucket with.
        if !is_taken && self.aggregator == Aggregator::Twa {
            return None;
        }
        let closed = self.open.take_if(|open| sample.time >= open.bucket.end);
        if is_taken {
            let open = self.open.get_or_insert_with(|| {
                let (bucket, before) = (self.grid.bucket(sample.time), closed.as_ref().and_then(OpenBucket::carried));
                let begun = self.unplaced.take().map(|unplaced| unplaced.moved_to(bucket));
                OpenBucket { bucket, accumulator: begun.unwrap_or(Accumulator::new(self.aggregator, bucket, before)) }
            });
            open.accumulator.add(sample);
        }
        closed.filter(|closed| !closed.is_emptied()).map(|closed| closed.sample(Some(sample)))
    }

    /// Computes a bucket anew, because one of its samples has changed.
    fn revise(&mut self, bucket: Bucket, samples: &Samples) -> Option<Output> {
        let latest = self.latest_bucket(samples.last()?.time);
        if bucket.start < latest.start {
            let removal = Output::Remove(bucket.start, bucket.start);
            return Some(self.closed_sample(bucket, samples).map_or(removal, Output::Put));
        }
        let revised = self.summarize(bucket, samples);
        if bucket == latest {
            self.reopen(revised);
            return None;
        }
        let closed = self.open.replace(revised?)?;
        Some(Output::Put(closed.sample(self.first_after(closed.bucket, samples))))
    }

    /// Follows the removal of the samples from `from` to `to`. `last_time` is that of the last sample before the removal.
    pub fn follow_removal(&mut self, (from, to): (u64, u64), last_time: u64, samples: &Samples) -> Vec<Output> {
        let (first, last) = (self.grid.bucket(from), self.grid.bucket(to));
        let mut outputs = vec![Output::Remove(first.start, last.start)];
        let Some(last_sample) = samples.last() else {
            self.reopen(None);
            return outputs;
        };
        let before = self.latest_bucket(last_time);
        let latest = self.grid.bucket(last_sample.time.min(before.start));
        let edges = [Some(first), Some(last).filter(|last| *last != first)].into_iter().flatten();
        let closed = edges.filter(|edge| edge.start < latest.start);
        outputs.extend(closed.filter_map(|edge| self.closed_sample(edge, samples)).map(Output::Put));
        if latest != before {
            outputs.push(Output::Remove(latest.start, latest.start));
        }
        if last.start >= latest.start {
            self.reopen(self.summarize(latest, samples));
        }
        outputs
    }

    fn reopen(&mut self, open: Option<OpenBucket>) {
        self.open = open;
        self.unplaced = None;
    }

    /// The bucket that is not closed yet.
    fn latest_bucket(&self, last_time: u64) -> Bucket {
        self.open.as_ref().map_or_else(|| self.grid.bucket(last_time), |open| open.bucket)
    }

    fn closed_sample(&self, bucket: Bucket, samples: &Samples) -> Option<Sample> {
        Some(self.summarize(bucket, samples)?.sample(self.first_after(bucket, samples)))
    }

    fn summarize(&self, bucket: Bucket, samples: &Samples) -> Option<OpenBucket> {
        let is_taken = |sample: &Sample| self.takes(*sample);
        let mut taken = samples.forward(bucket.start, bucket.end - 1).filter(is_taken).peekable();
        taken.peek()?;
        let needs_before = self.aggregator == Aggregator::Twa && bucket.start > 0;
        let before = needs_before.then(|| samples.backward(0, bucket.start - 1).find(is_taken)).flatten();
        let mut accumulator = Accumulator::new(self.aggregator, bucket, before);
        taken.for_each(|sample| accumulator.add(sample));
        Some(OpenBucket { bucket, accumulator })
    }

    fn first_after(&self, bucket: Bucket, samples: &Samples) -> Option<Sample> {
        let find = || samples.forward(bucket.end, TIME_MAX).find(|sample| !sample.value.is_nan());
        (self.aggregator == Aggregator::Twa).then(find).flatten()
    }
}
