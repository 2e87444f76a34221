//! The running state of an aggregator in one bucket.
//!
//! It has exactly the numbers that Redis stores for a rule's open bucket, so a bucket goes on unchanged after a load.

use super::{Aggregator, Bucket, Weighted};
use crate::sample::Sample;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum State {
    /// Only the end that the aggregator needs is kept up to date.
    Extremes {
        max: f64,
        min: f64,
    },
    /// A sum, a count or the last value.
    Number(f64),
    /// Once the sum has overflowed, `total` is the mean itself.
    Mean {
        total: f64,
        count: f64,
        has_overflowed: bool,
    },
    First(Option<f64>),
    Moments {
        sum: f64,
        squares: f64,
        count: u64,
    },
    Weighted(Weighted),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Accumulator {
    pub aggregator: Aggregator,
    pub state: State,
}

impl Accumulator {
    /// An empty one. Only `twa` uses the bucket and the last sample `before` it.
    #[inline]
    pub fn new(aggregator: Aggregator, bucket: Bucket, before: Option<Sample>) -> Self {
        use Aggregator::*;
        let state = match aggregator {
            Min | Max | Range => State::Extremes { max: f64::MIN, min: f64::MAX },
            Sum | Count | CountNan | CountAll | Last => State::Number(0.0),
            Avg => State::Mean { total: 0.0, count: 0.0, has_overflowed: false },
            First => State::First(None),
            StdP | StdS | VarP | VarS => State::Moments { sum: 0.0, squares: 0.0, count: 0 },
            Twa => State::Weighted(Weighted::new(bucket, before)),
        };
        Self { aggregator, state }
    }

    /// The same numbers for another bucket.
    pub fn moved_to(mut self, bucket: Bucket) -> Self {
        if let State::Weighted(weighted) = &mut self.state {
            weighted.bucket = bucket;
        }
        self
    }

    /// Whether it has counted something that changes a bucket's value.
    pub fn has_counted(&self) -> bool {
        if let State::Weighted(weighted) = self.state {
            return weighted.count > 0;
        }
        *self != Self::new(self.aggregator, Bucket { start: 0, end: 0 }, None)
    }

    /// Adds the next sample, which the aggregator must [take](Aggregator::takes).
    #[inline]
    pub fn add(&mut self, sample: Sample) {
        let (aggregator, value) = (self.aggregator, sample.value);
        match &mut self.state {
            State::Extremes { max, min } => {
                if aggregator != Aggregator::Min && value > *max {
                    *max = value;
                }
                if aggregator != Aggregator::Max && value < *min {
                    *min = value;
                }
            }
            State::Number(last) if aggregator == Aggregator::Last => *last = value,
            State::Number(sum) if aggregator == Aggregator::Sum => *sum += value,
            State::Number(count) => *count += f64::from(aggregator != Aggregator::CountNan || value.is_nan()),
            State::Mean { total, count, has_overflowed } => add_to_mean(total, count, has_overflowed, value),
            State::First(first) => _ = first.get_or_insert(value),
            State::Moments { sum, squares, count } => {
                *sum += value;
                *squares += value * value;
                *count = count.saturating_add(1);
            }
            State::Weighted(weighted) => weighted.add(sample),
        }
    }

    /// The value of a bucket that is not empty. Only `twa` uses the first sample `after` it.
    pub fn value(&self, after: Option<Sample>) -> f64 {
        match self.state {
            State::Extremes { min, .. } if self.aggregator == Aggregator::Min => min,
            State::Extremes { max, .. } if self.aggregator == Aggregator::Max => max,
            State::Extremes { max, min } => max - min,
            State::Number(number) => number,
            State::Mean { total, has_overflowed: true, .. } => total,
            State::Mean { total, count, .. } => total / count,
            State::First(first) => first.unwrap_or(f64::NAN),
            State::Moments { sum, squares, count } => spread(self.aggregator, sum, squares, count as f64),
            State::Weighted(weighted) => weighted.mean(after),
        }
    }
}

#[inline]
fn add_to_mean(total: &mut f64, count: &mut f64, has_overflowed: &mut bool, value: f64) {
    *count += 1.0;
    if !total.is_finite() || !value.is_finite() {
        *total += value;
    } else if *has_overflowed {
        *total += value / *count - *total / *count;
    } else if (*total + value).is_infinite() {
        (*total, *has_overflowed) = (*total / *count + value / *count, true);
    } else {
        *total += value;
    }
}

/// A variance or a standard deviation.
fn spread(aggregator: Aggregator, sum: f64, squares: f64, count: f64) -> f64 {
    if count <= 1.0 {
        return 0.0;
    }
    let mean = sum / count;
    let mut variance = (squares - 2.0 * sum * sum / count + mean * mean * count) / count;
    // Rounding can take the variance of equal values below zero.
    if variance < 0.0 {
        variance = 0.0;
    }
    if matches!(aggregator, Aggregator::StdS | Aggregator::VarS) {
        variance = variance * count / (count - 1.0);
    }
    if matches!(aggregator, Aggregator::StdP | Aggregator::StdS) { variance.sqrt() } else { variance }
}
