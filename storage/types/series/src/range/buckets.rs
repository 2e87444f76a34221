//! Runs a query with AGGREGATION.
//!
//! Buckets are always computed forwards. A reverse query does so for one window of buckets after the other, from the last, and
//! turns each around. Both directions thus give the same values.

use super::scan::Scan;
use super::{Aggregation, EMPTY_BUCKETS_MAX, EmptyCount, RangeQuery, RowSink, TOO_MANY_EMPTY};
use crate::aggregation::{Accumulator, Aggregator, Bucket, mean_between};
use crate::sample::{Sample, TIME_MAX};
use simurgh_protocol::CommandError;

const WINDOW_BUCKETS: usize = 1 << 15;

pub(super) struct Buckets<'a> {
    pub query: &'a RangeQuery,
    pub aggregation: &'a Aggregation,
    pub scan: Scan<'a>,
    pub empty: &'a mut EmptyCount,
}

/// The bucket that is being filled.
struct Row<'a> {
    aggregators: &'a [Aggregator],
    accumulators: Vec<Accumulator>,
    values: Vec<f64>,
    /// The part of the bucket that lies in the query's range.
    span: Bucket,
    /// The latest sample so far that is not NaN.
    last_number: Option<Sample>,
    has_numbers: bool,
    has_samples: bool,
}

fn is_number(sample: &Sample) -> bool {
    !sample.value.is_nan()
}

impl Buckets<'_> {
    pub fn run(&mut self, sink: RowSink<'_>) -> Result<(), CommandError> {
        let Some((from, to)) = self.extent() else { return Ok(()) };
        if self.query.is_reverse { self.backward(from, to, sink) } else { self.forward(from, to, sink) }
    }

    /// The times whose buckets may give rows. Empty buckets are answered only between the first sample and the last.
    fn extent(&self) -> Option<(u64, u64)> {
        let (mut from, mut to) = (self.query.from, self.query.to);
        if self.aggregation.shows_empty {
            from = from.max(self.scan.forward(0, to).next()?.time);
            to = to.min(self.scan.backward(from, TIME_MAX).next()?.time);
        }
        (from <= to).then_some((from, to))
    }

    fn forward(&mut self, from: u64, to: u64, sink: RowSink<'_>) -> Result<(), CommandError> {
        let (aggregation, mut row) = (self.aggregation, Row::new(self.aggregation, self.number_before(from)));
        let mut samples = self.scan.forward(from, to);
        let mut waiting = samples.next();
        let mut ahead = self.scan.forward(from, TIME_MAX).filter(is_number).peekable();
        let mut next = from;
        while let Some(time) = if aggregation.shows_empty { Some(next) } else { waiting.map(|it| it.time) }
            && time <= to
        {
            let bucket = aggregation.grid.bucket(time);
            row.begin(Bucket { start: bucket.start.max(self.query.from), end: bucket.end.min(self.query.to) });
            if let Some(first) = waiting.filter(|sample| sample.time < bucket.end) {
                row.add(first);
                waiting = samples.find(|sample| !row.add_if_before(*sample, bucket.end));
            }
            next = bucket.end;
            let after = aggregation.is_weighted().then(|| {
                while ahead.next_if(|sample| sample.time < next.min(self.query.to + 1)).is_some() {}
                ahead.peek().copied()
            });
            if self.shows(&row)? && !sink(bucket.start + aggregation.shown_offset, row.values(after.flatten())) {
                break;
            }
        }
        Ok(())
    }

    fn number_before(&self, time: u64) -> Option<Sample> {
        let to = time.checked_sub(1).filter(|_| self.aggregation.needs_neighbours())?;
        self.scan.backward(0, to).find(is_number)
    }

    fn shows(&mut self, row: &Row<'_>) -> Result<bool, CommandError> {
        if !row.is_empty() || !self.aggregation.shows_empty {
            return Ok(!row.is_empty());
        }
        self.empty.0 += 1;
        if self.empty.0 > EMPTY_BUCKETS_MAX { Err(TOO_MANY_EMPTY) } else { Ok(true) }
    }

    fn backward(&mut self, from: u64, mut to: u64, sink: RowSink<'_>) -> Result<(), CommandError> {
        let mut left = self.query.count;
        while let Some(start) = self.window_start(from, to, left.min(WINDOW_BUCKETS)) {
            let (mut times, mut values) = (Vec::new(), Vec::new());
            self.forward(start, to, &mut |time, row| {
                times.push(time);
                values.extend_from_slice(row);
                true
            })?;
            let mut rows = times.iter().zip(values.chunks_exact(self.query.width())).rev();
            if !rows.all(|(time, row)| sink(*time, row)) || start == from {
                break;
            }
            (to, left) = (start - 1, left - times.len());
        }
        Ok(())
    }

    /// Where the last `count` rows up to `to` begin. `None` if there is no row.
    fn window_start(&self, from: u64, to: u64, count: usize) -> Option<u64> {
        let Aggregation { grid, aggregators, shows_empty, .. } = self.aggregation;
        if *shows_empty {
            let time = to.saturating_sub(grid.duration.saturating_mul(count as u64 - 1));
            return Some(grid.bucket(time).start.max(from));
        }
        let mut taken = self.scan.backward(from, to).filter(|sample| aggregators.iter().any(|it| it.takes(*sample)));
        let mut start = grid.bucket(taken.next()?.time).start;
        for _ in 1..count {
            let Some(earlier) = taken.find(|sample| sample.time < start) else { return Some(from) };
            start = grid.bucket(earlier.time).start;
        }
        Some(start.max(from))
    }
}

impl<'a> Row<'a> {
    fn new(aggregation: &'a Aggregation, last_number: Option<Sample>) -> Self {
        Self {
            aggregators: &aggregation.aggregators,
            accumulators: Vec::new(),
            values: Vec::new(),
            span: Bucket { start: 0, end: 0 },
            last_number,
            has_numbers: false,
            has_samples: false,
        }
    }

    fn begin(&mut self, span: Bucket) {
        (self.span, self.has_numbers, self.has_samples) = (span, false, false);
        self.accumulators.clear();
        self.accumulators.extend(self.aggregators.iter().map(|it| Accumulator::new(*it, span, self.last_number)));
    }

    #[inline]
    fn add_if_before(&mut self, sample: Sample, end: u64) -> bool {
        if sample.time < end {
            self.add(sample);
        }
        sample.time < end
    }

    #[inline]
    fn add(&mut self, sample: Sample) {
        if is_number(&sample) {
            (self.last_number, self.has_numbers) = (Some(sample), true);
        }
        for accumulator in self.accumulators.iter_mut().filter(|it| it.aggregator.takes(sample)) {
            accumulator.add(sample);
            self.has_samples = true;
        }
    }

    fn is_empty(&self) -> bool {
        !self.has_samples
    }

    /// `after` is the first number after the bucket.
    fn values(&mut self, after: Option<Sample>) -> &[f64] {
        let value_of = |accumulator: &Accumulator| match (accumulator.aggregator, self.last_number, after) {
            (aggregator, ..) if self.has_numbers || aggregator.is_count() => accumulator.value(after),
            (Aggregator::Sum, ..) => 0.0,
            (Aggregator::Last, Some(before), _) => before.value,
            (Aggregator::Twa, Some(before), Some(after)) => mean_between(before, after, self.span),
            (_, _, _) => f64::NAN,
        };
        self.values.clear();
        self.values.extend(self.accumulators.iter().map(value_of));
        &self.values
    }
}
