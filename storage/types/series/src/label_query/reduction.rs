//! GROUPBY and REDUCE. Samples are reduced as they come, so the memory grows with the rows of the reply.

use crate::aggregation::{Accumulator, Aggregator, Bucket, State};
use crate::range::RangeQuery;
use crate::sample::{Sample, reply_row};
use simurgh_protocol::Reply;
use std::collections::BTreeMap;

/// The numbers that stand for a row in a message.
pub(super) const ROW_NUMBERS: usize = 3;

/// The rows of one group. Its series must come in the order of their keys, so that every node rounds a sum alike.
#[derive(Debug)]
pub(super) struct Reduction {
    reducer: Aggregator,
    /// All ones in a reverse query. It turns a time into its place in the reply, and back.
    order_mask: u64,
    rows_max: usize,
    rows: BTreeMap<u64, Row>,
}

/// The [`State`] of a reducer, in a third of its bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Row {
    numbers: [f64; 2],
    /// The samples that the reducer has taken.
    count: u64,
}

impl Reduction {
    pub fn new(reducer: Aggregator, range: &RangeQuery) -> Self {
        let order_mask = if range.is_reverse { u64::MAX } else { 0 };
        Self { reducer, order_mask, rows_max: range.count, rows: BTreeMap::new() }
    }

    /// Returns whether the reply has become a row longer.
    pub fn add(&mut self, sample: Sample) -> bool {
        let before = self.rows.len();
        let row = self.rows.entry(sample.time ^ self.order_mask).or_default();
        if self.reducer.takes(sample) {
            row.add(self.reducer, sample);
        }
        if self.rows.len() > self.rows_max {
            self.rows.pop_last();
        }
        self.rows.len() > before
    }

    /// Its times, and [`ROW_NUMBERS`] numbers for each.
    pub fn export(self) -> (Vec<u64>, Vec<f64>) {
        let times = self.rows.keys().map(|place| place ^ self.order_mask).collect();
        (times, self.rows.into_values().flat_map(|row| [row.numbers[0], row.numbers[1], row.count as f64]).collect())
    }

    /// Adds what another node has [exported](Reduction::export).
    pub fn import(&mut self, times: &[u64], numbers: &[f64]) {
        for (time, &[first, second, count]) in times.iter().zip(numbers.as_chunks::<ROW_NUMBERS>().0) {
            let row = self.rows.entry(time ^ self.order_mask).or_default();
            *row = row.joined(self.reducer, Row { numbers: [first, second], count: count as u64 });
            if self.rows.len() > self.rows_max {
                self.rows.pop_last();
            }
        }
    }

    pub fn reply(self, reply: &mut Reply) {
        reply.array(self.rows.len());
        for (place, row) in self.rows {
            let has_value = row.count > 0 || self.reducer.is_count();
            let value = if has_value { row.unpack(self.reducer).value(None) } else { f64::NAN };
            reply_row(reply, place ^ self.order_mask, &[value]);
        }
    }
}

impl Row {
    fn unpack(self, reducer: Aggregator) -> Accumulator {
        let Self { numbers: [first, second], count } = self;
        let mut accumulator = Accumulator::new(reducer, Bucket { start: 0, end: 0 }, None);
        accumulator.state = match accumulator.state {
            empty if count == 0 => empty,
            State::Extremes { .. } => State::Extremes { max: first, min: second },
            State::Number(_) => State::Number(first),
            State::Mean { .. } => State::Mean { total: first, count: count as f64, has_overflowed: second != 0.0 },
            State::Moments { .. } => State::Moments { sum: first, squares: second, count },
            State::First(_) | State::Weighted(_) => unreachable!("the parser takes no such reducer"),
        };
        accumulator
    }

    fn joined(self, reducer: Aggregator, other: Self) -> Self {
        if self.count == 0 || other.count == 0 {
            return if self.count == 0 { other } else { self };
        }
        let count = self.count.saturating_add(other.count);
        let sums = [0, 1].map(|at| self.numbers[at] + other.numbers[at]);
        let share_of_mean = |row: Self| row.unpack(reducer).value(None) * (row.count as f64 / count as f64);
        let numbers = match self.unpack(reducer).state {
            State::Extremes { max, min } => [max.max(other.numbers[0]), min.min(other.numbers[1])],
            State::Mean { .. } if sums[0].is_infinite() || sums[1] != 0.0 => {
                [share_of_mean(self) + share_of_mean(other), 1.0]
            }
            State::Mean { .. } | State::Number(_) | State::Moments { .. } | State::First(_) | State::Weighted(_) => {
                sums
            }
        };
        Self { numbers, count }
    }

    fn add(&mut self, reducer: Aggregator, sample: Sample) {
        let mut accumulator = self.unpack(reducer);
        accumulator.add(sample);
        self.count = self.count.saturating_add(1);
        self.numbers = match accumulator.state {
            State::Extremes { max, min } => [max, min],
            State::Number(number) => [number, 0.0],
            State::Mean { total, has_overflowed, .. } => [total, has_overflowed.into()],
            State::Moments { sum, squares, .. } => [sum, squares],
            State::First(_) | State::Weighted(_) => unreachable!("the parser takes no such reducer"),
        };
    }
}
