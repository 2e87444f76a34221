//! Aggregation: the buckets into which time is cut, and the functions that give a bucket one value.

mod accumulator;
mod weighted;

pub(crate) use accumulator::{Accumulator, State};
pub(crate) use weighted::{Weighted, mean_between};

use crate::sample::Sample;
use simurgh_protocol::CommandError;
use simurgh_protocol::number::parse_i64;

pub(crate) const MALFORMED: CommandError = CommandError::Text("ERR TSDB: Couldn't parse AGGREGATION");
pub(crate) const UNKNOWN: CommandError = CommandError::Text("ERR TSDB: Unknown aggregation type");

/// A function of a bucket's samples. The numbers are those of the stored form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aggregator {
    Min = 1,
    Max,
    Sum,
    Avg,
    Count,
    First,
    Last,
    Range,
    StdP,
    StdS,
    VarP,
    VarS,
    Twa,
    CountNan,
    CountAll,
}

impl Aggregator {
    const NAMES: [(Self, &str); 15] = [
        (Self::Min, "min"),
        (Self::Max, "max"),
        (Self::Sum, "sum"),
        (Self::Avg, "avg"),
        (Self::Count, "count"),
        (Self::First, "first"),
        (Self::Last, "last"),
        (Self::Range, "range"),
        (Self::StdP, "std.p"),
        (Self::StdS, "std.s"),
        (Self::VarP, "var.p"),
        (Self::VarS, "var.s"),
        (Self::Twa, "twa"),
        (Self::CountNan, "countnan"),
        (Self::CountAll, "countall"),
    ];

    pub fn named(word: &[u8]) -> Option<Self> {
        Self::NAMES.iter().find(|(_, name)| word.eq_ignore_ascii_case(name.as_bytes())).map(|(found, _)| *found)
    }

    pub fn numbered(number: u64) -> Option<Self> {
        Self::NAMES.iter().map(|(aggregator, _)| *aggregator).find(|aggregator| *aggregator as u64 == number)
    }

    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize - 1].1
    }

    /// Whether a sample counts. A bucket without such a sample is empty.
    #[inline]
    pub fn takes(self, sample: Sample) -> bool {
        self == Self::CountAll || sample.value.is_nan() == (self == Self::CountNan)
    }

    pub fn is_count(self) -> bool {
        matches!(self, Self::Count | Self::CountNan | Self::CountAll)
    }
}

/// Reads the duration of buckets.
pub(crate) fn parse_duration(word: &[u8]) -> Result<u64, CommandError> {
    let duration = u64::try_from(parse_i64(word).ok_or(MALFORMED)?).ok().filter(|duration| *duration > 0);
    duration.ok_or(CommandError::Text("ERR TSDB: bucketDuration must be greater than zero"))
}

/// Buckets of one duration, of which one begins at `alignment`. Both numbers have 63 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grid {
    pub duration: u64,
    pub alignment: u64,
}

/// The times from `start` to just before `end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bucket {
    pub start: u64,
    pub end: u64,
}

impl Grid {
    /// The bucket of a time. The first bucket is cut off at 0.
    pub fn bucket(&self, time: u64) -> Bucket {
        let offset = self.alignment % self.duration;
        let Some(distance) = time.checked_sub(offset) else { return Bucket { start: 0, end: offset } };
        let start = time - distance % self.duration;
        Bucket { start, end: start + self.duration }
    }
}

impl Bucket {
    pub fn contains(&self, time: u64) -> bool {
        (self.start..self.end).contains(&time)
    }
}
