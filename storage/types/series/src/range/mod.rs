//! A query of one series: a range of times, filters, and an aggregation.

mod buckets;
mod parse;
mod scan;

pub(crate) use parse::{RangeParser, parse_aggregators, parse_bounds};

use crate::aggregation::{Aggregator, Grid};
use crate::history::TOO_MANY_ROWS;
use crate::sample::{Sample, TIME_MAX};
use crate::samples::Samples;
use buckets::Buckets;
use scan::{SampleFilter, Scan};
use simurgh_protocol::CommandError;

/// The most empty buckets of one request. Nothing else bounds them: two samples can have 2^63 buckets between them.
const EMPTY_BUCKETS_MAX: usize = 1_000_000;
const TOO_MANY_EMPTY: CommandError = CommandError::Text(
    "ERR TSDB: the reply would have more than 1000000 empty buckets. Use COUNT, a shorter range or longer buckets",
);
/// Decoding takes a fraction of a step, and answering a row several.
const SAMPLES_PER_STEP: usize = 4;
const ROW_STEPS: usize = 2;

/// Takes a time with its values. Returns false to end the query.
pub(crate) type RowSink<'a> = &'a mut dyn FnMut(u64, &[f64]) -> bool;

#[derive(Clone, Debug)]
pub(crate) struct RangeQuery {
    pub from: u64,
    pub to: u64,
    pub is_reverse: bool,
    /// LATEST.
    pub shows_open_bucket: bool,
    /// The most rows.
    pub count: usize,
    filter: SampleFilter,
    aggregation: Option<Aggregation>,
}

#[derive(Clone, Debug)]
struct Aggregation {
    aggregators: Vec<Aggregator>,
    grid: Grid,
    /// How long after a bucket's start the time of its row lies.
    shown_offset: u64,
    shows_empty: bool,
}

/// The empty buckets that a request has answered.
#[derive(Debug, Default)]
pub(crate) struct EmptyCount(usize);

impl Aggregation {
    fn is_weighted(&self) -> bool {
        self.aggregators.contains(&Aggregator::Twa)
    }

    /// Whether a bucket depends on samples outside of it.
    fn needs_neighbours(&self) -> bool {
        self.shows_empty || self.is_weighted()
    }
}

impl RangeQuery {
    pub fn aggregators(&self) -> &[Aggregator] {
        self.aggregation.as_ref().map_or(&[], |aggregation| &aggregation.aggregators)
    }

    /// Has no effect on a query without AGGREGATION.
    pub fn set_aggregators(&mut self, aggregators: Vec<Aggregator>) {
        if let Some(aggregation) = &mut self.aggregation {
            aggregation.aggregators = aggregators;
        }
    }

    /// The values in a row.
    pub fn width(&self) -> usize {
        self.aggregators().len().max(1)
    }

    /// The times of the samples that the result may depend on.
    fn reach(&self) -> (u64, u64) {
        if self.aggregation.as_ref().is_some_and(Aggregation::needs_neighbours) {
            (0, TIME_MAX)
        } else {
            (self.from, self.to)
        }
    }

    /// A copy of what the query needs of a series, with the `open` bucket of its source's rule. Chunks are shared.
    pub fn share(&self, samples: &Samples, open: Option<Sample>) -> Samples {
        let (from, to) = self.reach();
        let mut copy = samples.share(from, to);
        open.into_iter().for_each(|open| copy.extend_copy(open));
        copy
    }

    /// Within a plan, asks for the pages that it will probably read of one of so many `keys`.
    pub fn touch(&self, samples: &Samples, keys: usize) {
        let is_plain = self.aggregation.is_none() && self.filter.passes_all();
        let count = if is_plain { self.count } else { usize::MAX };
        samples.touch_read(self.filter.narrow(self.from, self.to), count, self.is_reverse, keys);
    }

    /// Passes the rows to `sink`, in the order of the reply.
    pub fn run(&self, samples: &Samples, empty: &mut EmptyCount, sink: RowSink<'_>) -> Result<(), CommandError> {
        let scan = Scan { samples, filter: &self.filter };
        let rows_max = samples.values_max() / self.width();
        let wanted = self.count.min(rows_max + 1);
        let mut left = wanted;
        let mut counted = |time: u64, values: &[f64]| {
            left -= 1;
            sink(time, values) && left > 0
        };
        match &self.aggregation {
            Some(aggregation) => Buckets { query: self, aggregation, scan, empty }.run(&mut counted)?,
            None if self.is_reverse => _ = scan.backward(self.from, self.to).all(|it| counted(it.time, &[it.value])),
            None => _ = scan.forward(self.from, self.to).all(|it| counted(it.time, &[it.value])),
        }
        if wanted - left > rows_max { Err(TOO_MANY_ROWS) } else { Ok(()) }
    }

    /// Estimates the work from the chunks in reach, taking them for equally full.
    pub fn steps(&self, samples: &Samples) -> usize {
        let (from, to) = if self.filter.passes_all() { (self.from, self.to) } else { self.reach() };
        let per_chunk = samples.per_chunk();
        let mut read = samples.chunks_near(from, to) * per_chunk;
        let rows = match &self.aggregation {
            Some(aggregation) => {
                let first = samples.start().max(self.from);
                let span = samples.last().map_or(0, |last| last.time).min(self.to).saturating_sub(first);
                let most = read + if aggregation.shows_empty { EMPTY_BUCKETS_MAX } else { 0 };
                most.min((span / aggregation.grid.duration) as usize + 1)
            }
            None if self.filter.passes_all() => {
                read = read.min(self.count.saturating_add(per_chunk));
                read
            }
            None => read,
        };
        (read / SAMPLES_PER_STEP + rows.min(self.count) * ROW_STEPS) * self.width()
    }
}
